package expr

// parseTime is C's strptime. The result is Null if the text does not begin as the layout says. As in Redis, the
// parts that the layout lacks are those of day 0 of January 1900, and a time zone has no effect.
func parseTime(c Counter, args []Value) (Value, error) {
	c.Count(len(args[0].Text) / scannedPerStep)
	r := dateReader{rest: args[0].Text, date: date{year: 1900, month: 1}}
	for part := range directives(c, args[1].Text) {
		r.read(part)
		if r.hasFailed {
			return Value{Kind: Null}, nil
		}
	}
	if r.hasHalfDays {
		r.hour = r.hour%12 + 12*r.halfDay
	}
	days := daysOf(r.year, r.month, r.day)
	return NumberOf(float64(days*secondsPerDay + r.hour*3600 + r.minute*60 + r.second)), nil
}

// dateReader collects the parts of a date from a text.
type dateReader struct {
	date
	rest        []byte
	hasFailed   bool
	hasHalfDays bool  // the hours count from 1 to 12
	halfDay     int64 // 1 after noon
}

func (r *dateReader) read(part directive) {
	switch {
	case part.isConversion:
		r.convert(part.letter)
	case isSpace(part.letter):
		r.skip(isSpace)
	case len(r.rest) > 0 && r.rest[0] == part.letter:
		r.rest = r.rest[1:]
	default:
		r.hasFailed = true
	}
}

func (r *dateReader) convert(letter byte) {
	switch letter {
	case 's':
		r.date = dateOf(r.number(0, maxSeconds))
	case 'Y':
		r.year = r.number(0, 9999)
	case 'y':
		r.year = 1969 + (r.number(0, 99)+31)%100
	case 'm':
		r.month = r.number(1, 12)
	case 'b', 'B':
		r.month = r.name(monthNames) + 1
	case 'd', 'e':
		r.day = r.number(1, 31)
	case 'j':
		r.month, r.day = 1, r.number(1, 366)
	case 'H', 'k':
		r.hour, r.hasHalfDays = r.number(0, 23), false
	case 'I', 'l':
		r.hour, r.hasHalfDays = r.number(1, 12), true
	case 'p':
		r.halfDay = r.name(halfDayNames)
	case 'M':
		r.minute = r.number(0, 59)
	case 'S':
		r.second = r.number(0, 61)
	case 'a', 'A':
		r.name(weekdayNames)
	case 'u', 'w':
		r.number(0, 7)
	case 'z':
		r.zoneOffset()
	case 'Z':
		r.skip(isSpace)
		r.skip(func(c byte) bool { return !isSpace(c) })
	default:
		r.hasFailed = true
	}
}

func (r *dateReader) skip(belongs func(byte) bool) { r.rest = r.rest[skip(r.rest, 0, belongs):] }

// number reads at most as many digits as the highest number has. It stops before a digit that cannot fit.
func (r *dateReader) number(lowest, highest int64) (n int64) {
	r.skip(isSpace)
	length := 0
	for room := highest; room > 0 && n*10 <= highest && isAt(r.rest, length, "0123456789"); room /= 10 {
		n = n*10 + int64(r.rest[length]-'0')
		length++
	}
	r.rest = r.rest[length:]
	if length == 0 || n < lowest || n > highest {
		r.hasFailed = true
		return lowest
	}
	return n
}

// name reads one of the names, or its first three letters, in any case. It returns its position.
func (r *dateReader) name(names []string) int64 {
	for i, name := range names {
		length := 0
		for length < min(len(name), len(r.rest)) && lowerASCII(name[length]) == lowerASCII(r.rest[length]) {
			length++
		}
		if length < len(name) {
			length = min(length, 3)
		}
		if length == len(name) || length == 3 {
			r.rest = r.rest[length:]
			return int64(i)
		}
	}
	r.hasFailed = true
	return 0
}

// zoneOffset reads Z, or an offset such as +02, +0200 or +02:00.
func (r *dateReader) zoneOffset() {
	r.skip(isSpace)
	switch {
	case isAt(r.rest, 0, "Z"):
		r.rest = r.rest[1:]
	case isAt(r.rest, 0, "+-"):
		r.rest = r.rest[1:]
		r.number(0, 99)
		r.skip(func(c byte) bool { return c == ':' })
		r.skip(isDigit)
	default:
		r.hasFailed = true
	}
}
