package transfer

import (
	"slices"

	"redoubt/fsm/search"
)

// No command lists the dictionaries of FT.DICTADD. So a transfer adds the words of its file to those of the target,
// and compares nothing.

// dictionaryCommands returns the commands that add the words of rdb.ModuleData.Payload.
func dictionaryCommands(payload []byte) (commands []dbCommand, err error) {
	const maxArgs = 200
	err = search.ReadDictionaries(payload, func(name, word string) {
		if n := len(commands); n == 0 || commands[n-1].args[1] != name || len(commands[n-1].args) == maxArgs {
			commands = append(commands, in(0, "FT.DICTADD", name))
		}
		last := &commands[len(commands)-1]
		last.args = append(last.args, word)
	})
	return commands, err
}

func (l *loader) dictionaries() error {
	const commandsAtOnce = 8
	for commands := range slices.Chunk(l.snapshot.dictionaries, commandsAtOnce) {
		replies, err := l.commit(commands, l.next)
		for err == nil && replies == nil { // they were lost, and it does no harm to add a word twice
			replies, err = l.commit(commands, l.next)
		}
		if isUnknown(err) {
			l.differences.add("the dictionary %.200q (the target lacks FT.DICTADD)", commands[0].args[1])
			return nil
		}
		if err != nil {
			return err
		}
		for i, reply := range replies {
			if reply.Err() != nil {
				l.differences.add("the dictionary %.200q (%v)", commands[i].args[1], reply.Err())
			}
		}
	}
	return nil
}
