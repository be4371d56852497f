package fsm

// optionKeys returns a function that finds the keys of a command in the same way as the command
// itself: it reads one option after the other, from args[first] on, and skips their values. A
// KeySpec only searches for a word. values contains the number of values of each option.
func optionKeys(first int, values map[string]int) func(args [][]byte) []foundKey {
	return func(args [][]byte) (found []foundKey) {
		if first > 1 {
			found = append(found, foundKey{1, "RO access"})
		}
		for i := first; i < len(args); i++ {
			var lower [maxNameBytes]byte
			word := string(lowerASCII(lower[:0], args[i][:min(len(args[i]), maxNameBytes)]))
			switch word {
			case "store", "storedist":
				if i+1 < len(args) {
					found = append(found, foundKey{i + 1, "OW update"})
				}
			case "streams":
				for at := i + 1; at <= i+(len(args)-1-i)/2; at++ {
					found = append(found, foundKey{at, "RO access"})
				}
				return found
			}
			i += values[word]
		}
		return found
	}
}

// migrateKeys finds the keys of MIGRATE: either one key before the options, or all keys after
// the word KEYS.
func migrateKeys(args [][]byte) (found []foundKey) {
	const flags = "RW access delete"
	if len(args) > 3 && len(args[3]) > 0 {
		return []foundKey{{3, flags}}
	}
	for i := 6; i < len(args); i++ {
		switch {
		case optionIs(args[i], "auth"):
			i++
		case optionIs(args[i], "auth2"):
			i += 2
		case optionIs(args[i], "keys"):
			for at := i + 1; at < len(args); at++ {
				found = append(found, foundKey{at, flags})
			}
			return found
		}
	}
	return found
}

// The number of values of the options of some commands.
var (
	sortValues  = map[string]int{"limit": 2, "by": 1, "get": 1, "store": 1}
	geoValues   = map[string]int{"count": 1, "store": 1, "storedist": 1}
	xreadValues = map[string]int{"block": 1, "count": 1, "group": 2}
)
