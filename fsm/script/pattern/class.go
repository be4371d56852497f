package pattern

import "strings"

const escape = '%'

// matchClass reports whether c is in the class that a letter after % means. Any other character
// after % means itself.
func matchClass(c, class byte) bool {
	isIn := false
	switch class | 0x20 {
	case 'a':
		isIn = isLetter(c)
	case 'c':
		isIn = c < ' ' || c == 0x7f
	case 'd':
		isIn = isDigit(c)
	case 'l':
		isIn = 'a' <= c && c <= 'z'
	case 'p':
		isIn = '!' <= c && c <= '~' && !isLetter(c) && !isDigit(c)
	case 's':
		isIn = c == ' ' || '\t' <= c && c <= '\r'
	case 'u':
		isIn = 'A' <= c && c <= 'Z'
	case 'w':
		isIn = isLetter(c) || isDigit(c)
	case 'x':
		isIn = isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f'
	case 'z':
		isIn = c == 0
	default:
		return class == c
	}
	isUpper := class < 'a'
	return isIn != isUpper
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// matchSet reports whether c is in the set, which begins with [ and ends with ].
func matchSet(c byte, set string) bool {
	members, isNegated := strings.CutPrefix(set[1:len(set)-1], "^")
	for i := 0; i < len(members); i++ {
		switch {
		case members[i] == escape:
			i++
			if matchClass(c, members[i]) {
				return !isNegated
			}
		case i+2 < len(members) && members[i+1] == '-':
			if members[i] <= c && c <= members[i+2] {
				return !isNegated
			}
			i += 2
		case members[i] == c:
			return !isNegated
		}
	}
	return isNegated
}

// matchItem reports whether c matches one item of a pattern: a character, a class or a set.
func matchItem(c byte, item string) bool {
	switch item[0] {
	case '.':
		return true
	case escape:
		return matchClass(c, item[1])
	case '[':
		return matchSet(c, item)
	}
	return item[0] == c
}
