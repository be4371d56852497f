package expr

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

type tally struct{ steps, bytes int }

func (t *tally) Count(steps int)    { t.steps += steps }
func (t *tally) Allocate(bytes int) { t.bytes += bytes }

func str(s string) Value { return StringOf([]byte(s)) }

func list(items ...Value) Value { return Value{Kind: List, List: items} }

var null = Value{Kind: Null}

func show(v Value) string {
	switch v.Kind {
	case Number:
		return string(v.Bytes())
	case String:
		return "'" + string(v.Bytes()) + "'"
	case List:
		var items []string
		for _, item := range v.List {
			items = append(items, show(item))
		}
		return fmt.Sprint(items)
	}
	return [...]string{Missing: "missing", Null: "null"}[v.Kind]
}

var row = map[string]Value{
	"n":     NumberOf(7),
	"price": {Kind: Number, Number: 1.5, Text: []byte("1.50")},
	"s":     str("Hello"),
	"a-b":   str("dash"),
	"null":  null,
	"long":  str(strings.Repeat("a", 1<<20)),
}

// evaluate returns the value of an expression for the row. It spoils the source after Parse.
func evaluate(c Counter, source string) (Value, error) {
	text := []byte(source)
	e, err := Parse(c, text)
	if err != nil {
		return Value{}, err
	}
	clear(text)
	var properties []Value
	for _, name := range e.Properties() {
		properties = append(properties, row[name])
	}
	return e.Evaluate(c, properties)
}

const examples = `
1 + 2 * 3 - 4 / 8                  → 6.5
(1 + 2) * 3                        → 9
10-2-3                             → 5
2 * 3 ^ 2                          → 18
2 ^ 3 ^ 2                          → 512
-2 ^ 2                             → 4
@n - -1e1                          → 17
-7 % 4 + 5.5 % 2                   → -1.5
1 / 0                              → nan
0 / 0                              → nan
inf - inf                          → nan
-inf                               → -inf
1 / 3                              → 0.333333333333
2 ^ 62                             → 4611686018427387904
2 ^ 63                             → 9.22337203685e+18
"2" * '3' + ""                     → 6
@s + 1                             → Could not convert value to a number
@price                             → 1.50
@price * 1                         → 1.5
@a\-b                              → 'dash'
"a\"b\\c\d"                        → 'a"b\c\d'

1 || 0 && 0                        → 1
0 && 1 || 2                        → 1
!1 == 2                            → 1
!0 && 0                            → 0
1 + 1 == 2                         → 1
"10" < "9"                         → 1
"10" < 9                           → 0
@s == 1                            → 0
@s != 1                            → 1
1 <= @s                            → Error converting string 'Hello' to number
NULL < -inf && @null == NULL       → 1
0/0 >= 1 && 0/0 <= 1 && 0/0 == 1   → 1
0/0 > 1 || 0/0 < 1 || 0/0 != 1     → 0
!!5 + !(!"7")                      → 12
!!!5                               → 0
split("a,b") == split("a,c")       → 1
split("") < split("a")             → 1
split("b") < "a"                   → 1
split("1") < 2                     → Error converting string '' to number
!"" && !split("") && split("a")    → 1

@none                              → Could not find the value for a parameter name, consider using EXISTS if applicable for none
exists(@none) && @none > 1         → 0
exists(@null) || @none             → 1
exists(@n) + exists(lower(1))      → 2
exists(@s + 1)                     → Could not convert value to a number
case(@n > 1, "big", @none)         → 'big'
case("", @none, 2)                 → 2

ABS(-2) + ceil(0.1) + floor(-0.1)  → 2
sqrt(-1)                           → nan
log("a")                           → nan
log(exp(2))                        → 2
log2(2 ^ 29) == 29                 → 1
log2(3.14)                         → 1.65076455912
to_number("1e3")                   → 1000
to_number("1 ")                    → to_number: cannot convert string '1 '
to_str(@n / 2)                     → '3.5'
geodistance("13.361389,38.115556", 15.087269, 37.502669)  → 166274.26
geodistance(13.361389, 38.115556, "15.087269 37.502669")  → 166274.26
geodistance(3479099956230698, 3479447370796909)           → 166274.15
geodistance(0, 0, 90, 0)           → 10010367
geodistance("1,", "1,2")           → nan
geodistance(0, inf, 0, 0)          → nan

upper("aä")                        → 'Aä'
lower("AÄ")                        → 'aÄ'
upper(1)                           → null
strlen("ä")                        → 2
strlen(1)                          → Invalid type (1) for argument 0 in function 'strlen'. VALIDATE_ARG__STRING(v, 0) was false.
substr(@s, 1, 3)                   → 'ell'
substr(@s, -4, -1)                 → 'ell'
substr(@s, 3, inf)                 → 'lo'
substr(@s, -9, 2)                  → ''
substr(1, 0, 1)                    → Invalid type for substr. Expected string
contains("aaab", "aa")             → 2
contains("ab", "")                 → 3
startswith(@s, "He")               → 1
format("%s %s%% %s", @s, @n, NULL) → 'Hello 7% (null)'
format("%")                        → Bad format string!
format("%s")                       → Not enough arguments for format
format("%d", 1)                    → Unknown format specifier passed
split(" a, b c ,, ,d")             → ['a' 'b c' 'd']
split("-a-;b|-", ";|", "-")        → ['a' 'b']

timefmt(1517417144)                → '2018-01-31T16:45:44Z'
timefmt(-1, "%c")                  → 'Wed Dec 31 23:59:59 1969'
timefmt(0, "%-d %_m %k %P %C %g %U %W %u %w %s %Z %q %% %") → '1  1  0 am 19 70 00 00 4 4 0 GMT %q % %'
timefmt(inf)                       → null
timefmt(0, @long)                  → null
minute(1517417144)                 → 1517417100
hour(1517417144)                   → 1517414400
day(1517417144)                    → 1517356800
month(1517417144)                  → 1514764800
dayofweek(1517417144)              → 3
dayofmonth(1517417144)             → 31
dayofyear(1517417144)              → 30
monthofyear(1517417144)            → 0
year(1517417144)                   → 2018
year(-1)                           → null
parsetime("20180131", "%Y%m%d")    → 1517356800
parsetime("1/2/70 12:00:01 am", "%D %r")                  → 86401
parsetime("1970-01-01T00:00:00+02:00!", "%FT%T%z!")       → 0
parsetime("2018-13-01", "%F")      → null
parsetime("", "")                  → -2209075200

                                   → Syntax error at offset 0 near ''
(1                                 → Syntax error at offset 2 near ''
@n = 1                             → Syntax error at offset 3 near '='
-@n                                → Syntax error at offset 1 near '@n'
"a                                 → Syntax error at offset 0 near '"'
abs(1,)                            → Syntax error at offset 6 near ')'
hello                              → Unknown symbol 'hello'
concat(1)                          → Unknown function name 'concat'
substr("a")                        → Function 'substr' expects 3 arguments, but got 1
split()                            → Function 'split' expects between 1 and 3 arguments, but got 0
matched_terms()                    → The function matched_terms is not supported
`

func TestExpressions(t *testing.T) {
	for line := range strings.Lines(examples) {
		source, want, isExample := strings.Cut(line, "→")
		if !isExample {
			continue
		}
		source, want = strings.TrimSpace(source), strings.TrimSpace(want)
		v, err := evaluate(&tally{}, source)
		got := show(v)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s is %s, want %s", source, got, want)
		}
	}
}

func TestAChainOfComparisonsIsAmbiguous(t *testing.T) {
	for source, want := range map[string]string{
		"1 < @n < 5":            "Syntax error at offset 7 near '<'",
		"abs(1 == 1 + 0 != 0)":  "Syntax error at offset 15 near '!='",
		"(1 < @n) < 5":          "<nil>",
		"1 < @n && @n + 1 < 5":  "<nil>",
		"1 * 2 + 3 < 4 || 5<=6": "<nil>",
	} {
		e, err := Parse(&tally{}, []byte(source))
		if err != nil {
			t.Fatalf("a stored index with the filter %s would not load: %v", source, err)
		}
		if got := fmt.Sprint(e.Ambiguity()); got != want {
			t.Errorf("%s has the ambiguity %s, want %s", source, got, want)
		}
	}
}

func TestPropertiesAreDistinct(t *testing.T) {
	e, err := Parse(&tally{}, []byte(`@b + abs(@a) * @b + strlen("@c") + @größe`))
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"b", "a", "größe"}; !slices.Equal(e.Properties(), want) {
		t.Errorf("the properties are %q, want %q", e.Properties(), want)
	}
}

func TestDepthIsBoundedButLengthIsNot(t *testing.T) {
	for _, opening := range []string{"(", "!", "abs(", "2^"} {
		if _, err := evaluate(&tally{}, strings.Repeat(opening, 10_000)+"1"); err != errTooDeep {
			t.Errorf("many of %q give %v, want %v", opening, err, errTooDeep)
		}
	}
	if v, err := evaluate(&tally{}, strings.Repeat("1+", 10_000)+"1"); v.Number != 10_001 {
		t.Errorf("a long sum is %s, %v", show(v), err)
	}
}

func TestLongValuesAreCounted(t *testing.T) {
	for source, least := range map[string]tally{
		`@long == @long`:                         {steps: 1000},
		`startswith(@long, @long)`:               {steps: 1000},
		`split(@long, "a")`:                      {steps: 10_000},
		`parsetime(@long, @long)`:                {steps: 100_000},
		`contains(@long, substr(@long, 0, 999))`: {steps: 1_000_000},
		`upper(@long)`:                           {steps: 10_000, bytes: 1 << 20},
		`format("%s%s", @long, @long)`:           {steps: 10_000, bytes: 2 << 20},
	} {
		var got tally
		if _, err := evaluate(&got, source); err != nil || got.steps < least.steps || got.bytes < least.bytes {
			t.Errorf("%s counts %+v with the error %v, want at least %+v", source, got, err, least)
		}
	}
}

func TestDatesAreThoseOfPackageTime(t *testing.T) {
	const layout, goLayout = "%a %A %b %B %e %m-%d %j %y %T %I %p", "Mon Monday Jan January _2 01-02 002 06 15:04:05 03 PM"
	rapid.Check(t, func(t *rapid.T) {
		start := rapid.Int64Range(-30_000_000_000, 200_000_000_000).Draw(t, "seconds")
		for day := range int64(370) {
			seconds := start + day*(secondsPerDay+1)
			moment := time.Unix(seconds, 0).UTC()
			isoYear, week := moment.ISOWeek()
			want := fmt.Sprintf("%d %02d %s %d", isoYear, week, moment.Format(goLayout), moment.Year())
			got, _ := formatTime(&tally{}, []Value{NumberOf(float64(seconds)), str("%G %V " + layout + " %Y")})
			if string(got.Text) != want {
				t.Fatalf("%d is %s, want %s", seconds, got.Text, want)
			}
			back, _ := parseTime(&tally{}, []Value{got, str("%Y %S " + layout + " %Y")})
			if back.Number != float64(seconds) {
				t.Fatalf("%s is %s, want %d", got.Text, show(back), seconds)
			}
		}
	})
}

func TestOrderAndKeys(t *testing.T) {
	// The values of one line are equal.
	rising := [][]Value{
		{null},
		{NumberOf(math.NaN()), {Kind: Number, Number: math.Copysign(math.NaN(), -1)}},
		{NumberOf(math.Inf(-1))},
		{NumberOf(0), NumberOf(math.Copysign(0, -1))},
		{NumberOf(1.5), row["price"]},
		{str(""), StringOf(nil)},
		{str("1.5")},
		{str("1.50")},
		{list()},
		{list(str("a"))},
		{list(str("a"), str("b"))},
		{list(str("ab"))},
	}
	for i := range rising {
		for j := range rising {
			a, b := rising[i][0], rising[j][len(rising[j])-1]
			if got, want := Compare(a, b), max(-1, min(i-j, 1)); got != want {
				t.Errorf("%s and %s compare as %d, want %d", show(a), show(b), got, want)
			}
			if got := bytes.HasPrefix(AppendKey(nil, a), AppendKey(nil, b)); got != (i == j) {
				t.Errorf("the key of %s begins with that of %s: %v", show(a), show(b), got)
			}
		}
	}
	if !bytes.Equal(AppendKey(nil, Value{}), AppendKey(nil, null)) {
		t.Error("Missing and Null are different groups")
	}
}

func FuzzExpression(f *testing.F) {
	for line := range strings.Lines(examples) {
		source, _, _ := strings.Cut(line, "→")
		f.Add(strings.TrimSpace(source))
	}
	f.Fuzz(func(t *testing.T, source string) {
		if strings.Contains(source, "long") {
			t.Skip("the counter of this test has no limit")
		}
		v, err := evaluate(&tally{}, source)
		if err == nil && v.Kind == Missing {
			t.Error("the result is Missing")
		}
		if math.IsNaN(v.Number) && math.Float64bits(v.Number) != math.Float64bits(math.NaN()) {
			t.Errorf("a NaN has the bits %x", math.Float64bits(v.Number))
		}
	})
}
