package commandgen

import (
	"crypto/sha1" // for the names of scripts
	"encoding/hex"
	"strconv"
)

// Random scripts run random commands. The commands are passed as arguments after the keys, each
// as the number of its words and the words. So there are only a few different scripts. They
// return the replies of the commands.
const (
	runCommands = `local replies, at = {}, 1
while at <= #ARGV do
  local words = tonumber(ARGV[at])
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + words))
  at = at + words + 1
end
return replies`
	// runReads is a separate script for EVAL_RO, which does not store scripts here, but does in
	// Redis.
	runReads = "-- reads\n" + runCommands
	// runLibrary contains the functions run and read, and one that returns its arguments.
	runLibrary = "#!lua name=lib\nlocal function run(KEYS, ARGV) " + runCommands + " end\n" +
		"redis.register_function('run', run)\n" +
		"redis.register_function{function_name='read', callback=run, flags={'no-writes'}}\n" +
		"redis.register_function('words', function(KEYS, ARGV) return ARGV end)"
)

// runners contains the first argument of each command that runs such a script.
var runners = map[string]string{
	"eval": runCommands, "eval_ro": runReads, "evalsha": nameOf(runCommands), "evalsha_ro": nameOf(runCommands),
	"fcall": "run", "fcall_ro": "read",
}

func nameOf(script string) string {
	sum := sha1.Sum([]byte(script))
	return hex.EncodeToString(sum[:])
}

// script appends the arguments of a command that runs a script.
func (g *Generator) script(dst [][]byte, runner string) [][]byte {
	dst = append(dst, []byte(runner), []byte("0"))
	for range 1 + g.rng.IntN(4) {
		f := g.form()
		for tries := 0; f.Sweeping || f.Group == scripting; tries++ {
			if tries == 100 {
				return dst // without further commands
			}
			f = g.form()
		}
		words := g.Make(f)
		dst = append(append(dst, []byte(strconv.Itoa(len(words)))), words...)
	}
	return dst
}

const scripting = "scripting" // the group

// IsRunner reports whether text is a script of a Generator, or names one.
func IsRunner(text string) bool {
	switch text {
	case runCommands, runReads, nameOf(runCommands), "run", "read":
		return true
	}
	return false
}
