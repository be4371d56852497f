package expr

import (
	"iter"
	"strconv"
)

// maxTimeBytes is the longest result of timefmt, as in Redis.
const maxTimeBytes = 1023

var (
	weekdayNames = []string{"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"}
	monthNames   = []string{
		"January", "February", "March", "April", "May", "June",
		"July", "August", "September", "October", "November", "December",
	}
	halfDayNames = []string{"AM", "PM"}
)

// shorthands has the conversions that stand for other layouts in C's default locale.
var shorthands = map[byte][]byte{
	'c': []byte("%a %b %e %H:%M:%S %Y"),
	'D': []byte("%m/%d/%y"),
	'x': []byte("%m/%d/%y"),
	'F': []byte("%Y-%m-%d"),
	'r': []byte("%I:%M:%S %p"),
	'R': []byte("%H:%M"),
	'T': []byte("%H:%M:%S"),
	'X': []byte("%H:%M:%S"),
	'h': []byte("%b"),
	'n': []byte("\n"),
	't': []byte("\t"),
}

// directive is one conversion of a layout, such as %-d, or one ordinary byte.
type directive struct {
	letter       byte
	isConversion bool
	flag         byte // '-' for no padding, '_' for blanks, '0' for zeros, or 0
}

// directives yields the parts of a layout, without shorthands.
func directives(c Counter, layout []byte) iter.Seq[directive] {
	return func(yield func(directive) bool) { walkLayout(c, layout, yield) }
}

func walkLayout(c Counter, layout []byte, yield func(directive) bool) (wantsMore bool) {
	wantsMore = true
	for i := 0; i < len(layout) && wantsMore; i++ {
		c.Count(1)
		var d directive
		if layout[i] == '%' && i+1 < len(layout) {
			i++
			if isAt(layout, i, "-_0") && i+1 < len(layout) {
				d.flag = layout[i]
				i++
			}
			d.isConversion = layout[i] != '%'
		}
		d.letter = layout[i]
		if d.isConversion && shorthands[d.letter] != nil {
			wantsMore = walkLayout(c, shorthands[d.letter], yield)
		} else {
			wantsMore = yield(d)
		}
	}
	return wantsMore
}

// formatTime is C's strftime. The result is Null if it would be empty or too long, or if the time has no date.
func formatTime(c Counter, args []Value) (Value, error) {
	layout := []byte("%FT%TZ")
	if len(args) > 1 {
		layout = args[1].Text
	}
	seconds := floatOrNaN(c, args[0])
	if !hasDate(seconds) || len(layout) == 0 {
		return Value{Kind: Null}, nil
	}
	d := dateOf(int64(seconds))
	var result []byte
	for part := range directives(c, layout) {
		result = d.appendPart(result, part)
		if len(result) > maxTimeBytes {
			return Value{Kind: Null}, nil
		}
	}
	return StringOf(append(newText(c, len(result)), result...)), nil
}

func (d date) appendPart(dst []byte, part directive) []byte {
	if !part.isConversion {
		return append(dst, part.letter)
	}
	if name := d.name(part.letter); name != "" {
		return append(dst, name...)
	}
	n, width := d.number(part.letter)
	if width == 0 {
		return append(dst, '%', part.letter)
	}
	padding := byte('0')
	switch {
	case part.flag == '-':
		width = 1
	case part.flag == '_', part.flag == 0 && (part.letter == 'e' || part.letter == 'k' || part.letter == 'l'):
		padding = ' '
	}
	digits := strconv.FormatInt(n, 10)
	for range width - len(digits) {
		dst = append(dst, padding)
	}
	return append(dst, digits...)
}

// name returns the text of a conversion, or "" if it stands for no name.
func (d date) name(letter byte) string {
	switch letter {
	case 'a':
		return weekdayNames[d.weekday][:3]
	case 'A':
		return weekdayNames[d.weekday]
	case 'b':
		return monthNames[d.month-1][:3]
	case 'B':
		return monthNames[d.month-1]
	case 'p':
		return halfDayNames[d.hour/12]
	case 'P':
		return [...]string{"am", "pm"}[d.hour/12]
	case 'z':
		return "+0000"
	case 'Z':
		return "GMT"
	}
	return ""
}

// number returns the number of a conversion and its least width. The width is 0 if it stands for no number.
func (d date) number(letter byte) (n int64, width int) {
	century, yearOfCentury := floorDivide(d.year, 100)
	switch letter {
	case 's':
		return d.unix, 1
	case 'Y':
		return d.year, 1
	case 'C':
		return century, 2
	case 'y':
		return yearOfCentury, 2
	case 'm':
		return d.month, 2
	case 'd', 'e':
		return d.day, 2
	case 'j':
		return d.yearDay + 1, 3
	case 'H', 'k':
		return d.hour, 2
	case 'I', 'l':
		return (d.hour+11)%12 + 1, 2
	case 'M':
		return d.minute, 2
	case 'S':
		return d.second, 2
	case 'w':
		return d.weekday, 1
	case 'u':
		return d.daysSinceMonday() + 1, 1
	case 'U':
		return (d.yearDay + 7 - d.weekday) / 7, 2
	case 'W':
		return (d.yearDay + 7 - d.daysSinceMonday()) / 7, 2
	case 'V':
		_, week := d.isoWeek()
		return week, 2
	case 'G':
		year, _ := d.isoWeek()
		return year, 1
	case 'g':
		year, _ := d.isoWeek()
		_, yearOfCentury = floorDivide(year, 100)
		return yearOfCentury, 2
	}
	return 0, 0
}
