package expr

import "math"

const (
	secondsPerDay = 24 * 3600
	// maxSeconds is about a billion years. A time beyond it, in either direction, has no date.
	maxSeconds = 1 << 55
)

// date is a time in the Gregorian calendar.
type date struct {
	unix                 int64
	year, month, day     int64 // month and day count from 1
	hour, minute, second int64
	weekday, yearDay     int64 // from 0, which is Sunday and the first of January
}

// ofDate makes a function of a time from 1970 on. Its result for any other argument is Null.
func ofDate(part func(date) int64) application {
	return func(c Counter, args []Value) (Value, error) {
		seconds := floatOrNaN(c, args[0])
		if !hasDate(seconds) || seconds < 0 {
			return Value{Kind: Null}, nil
		}
		return NumberOf(float64(part(dateOf(int64(seconds))))), nil
	}
}

func hasDate(seconds float64) bool { return math.Abs(seconds) <= maxSeconds }

func dateOf(unix int64) date {
	const daysIn400Years, thursday = 146097, 4
	days, seconds := floorDivide(unix, secondsPerDay)
	d := date{unix: unix, hour: seconds / 3600, minute: seconds / 60 % 60, second: seconds % 60}
	_, d.weekday = floorDivide(days+thursday, 7)

	// Both estimates are never too low, and at most a little too high.
	years, _ := floorDivide(days*400, daysIn400Years)
	d.year = 1970 + years + 1
	for daysOf(d.year, 1, 1) > days {
		d.year--
	}
	d.yearDay = days - daysOf(d.year, 1, 1)
	d.month = min(d.yearDay/29+1, 12)
	for daysOf(d.year, d.month, 1) > days {
		d.month--
	}
	d.day = days - daysOf(d.year, d.month, 1) + 1
	return d
}

// daysOf returns the days since 1970. The day may lie outside the month.
func daysOf(year, month, day int64) int64 {
	// Here a year begins with March, so that a leap day is its last one. Each five months then have 153 days.
	const daysBefore1970 = 719468
	if month <= 2 {
		year, month = year-1, month+12
	}
	fours, _ := floorDivide(year, 4)
	hundreds, _ := floorDivide(year, 100)
	fourHundreds, _ := floorDivide(year, 400)
	return 365*year + fours - hundreds + fourHundreds + (153*(month-3)+2)/5 + day - 1 - daysBefore1970
}

// isoWeek returns the year and the week by ISO 8601. A week belongs to the year of its Thursday.
func (d date) isoWeek() (year, week int64) {
	thursday := dateOf(d.unix + (3-d.daysSinceMonday())*secondsPerDay)
	return thursday.year, thursday.yearDay/7 + 1
}

func (d date) daysSinceMonday() int64 { return (d.weekday + 6) % 7 }

// floorDivide divides by a positive number. The rest is never negative.
func floorDivide(a, b int64) (whole, rest int64) {
	whole, rest = a/b, a%b
	if rest < 0 {
		return whole - 1, rest + b
	}
	return whole, rest
}
