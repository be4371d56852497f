package bench

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/secure"
)

// Options are the options of Run. DefaultOptions sets all of them.
type Options struct {
	Addrs    []string       `json:"addrs"` // HOST:PORT; connections are distributed to them in turn
	User     string         `json:"-"`     // "" = default user
	Password string         `json:"-"`
	DB       int            `json:"db"`
	TLS      *secure.Dialer `json:"-"` // nil = plain text

	Connections int     `json:"connections"`
	Pipeline    int     `json:"pipeline"`        // requests in a batch
	Rate        float64 `json:"rate_per_second"` // for all connections together; 0 = closed loop
	Compat      bool    `json:"compat"`          // through go-redis

	Commands   Mix     `json:"commands"`
	Keys       int     `json:"keys"`
	Zipf       float64 `json:"zipf"` // exponent, above 1; 0 = all keys are equally likely
	ValueBytes Range   `json:"value_bytes"`
	Fill       bool    `json:"fill"` // first store all keys, if a command reads them
	Seed       uint64  `json:"seed"`

	Duration time.Duration `json:"duration_ns"`
	Requests int64         `json:"requests"`  // 0 = run for Duration; otherwise Duration is ignored
	Warmup   time.Duration `json:"warmup_ns"` // before the measured part
	Timeout  time.Duration `json:"timeout_ns"`
	Interval time.Duration `json:"interval_ns"` // of Result.Series and of calls of progress; 0 = 1/50 of Duration
}

// DefaultOptions uses 50 connections for ten seconds to a local node on the default port.
func DefaultOptions() Options {
	return Options{
		Addrs:       []string{"127.0.0.1:6379"},
		Connections: 50, Pipeline: 1,
		Commands: Mix{{"get", 4}, {"set", 1}}, Keys: 100_000, ValueBytes: Range{64, 64}, Fill: true, Seed: 1,
		Duration: 10 * time.Second, Warmup: time.Second, Timeout: 5 * time.Second,
	}
}

const (
	maxConnections = 100_000
	maxPipeline    = 100_000
	maxValueBytes  = 512 << 20
	maxWeight      = 1000
)

// Check returns all errors in the options.
func (o *Options) Check() error {
	var errs []error
	refuse := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if len(o.Addrs) == 0 {
		refuse("no address to connect to")
	}
	if o.Connections < 1 || o.Connections > maxConnections {
		refuse("%d connections: not between 1 and %d", o.Connections, maxConnections)
	}
	if o.Pipeline < 1 || o.Pipeline > maxPipeline {
		refuse("pipeline %d: not between 1 and %d", o.Pipeline, maxPipeline)
	}
	if o.Rate < 0 {
		refuse("rate %v is negative", o.Rate)
	}
	if len(o.Commands) == 0 {
		refuse("no commands")
	}
	if o.Keys < 1 || o.Keys > maxKeys {
		refuse("%d keys: not between 1 and %d", o.Keys, int64(maxKeys))
	}
	if o.Zipf != 0 && o.Zipf <= 1 {
		refuse("zipf %v: the exponent must be above 1, or 0 for a uniform distribution", o.Zipf)
	}
	if o.ValueBytes.Min < 0 || o.ValueBytes.Min > o.ValueBytes.Max || o.ValueBytes.Max > maxValueBytes {
		refuse("values of %v bytes: not a range between 0 and %d", o.ValueBytes, maxValueBytes)
	}
	if o.Requests < 0 || o.Requests == 0 && o.Duration <= 0 {
		refuse("a duration or a number of requests is required")
	}
	if o.Warmup < 0 || o.Timeout <= 0 || o.Interval < 0 {
		refuse("warm-up and interval must not be negative, and timeout must be positive")
	}
	return errors.Join(errs...)
}

// interval returns the time between two points of the series. It is short enough for a chart and
// long enough for a percentile.
func (o *Options) interval() time.Duration {
	if o.Interval > 0 {
		return o.Interval
	}
	if o.Requests > 0 {
		return 200 * time.Millisecond
	}
	return min(max(o.Duration/50, 50*time.Millisecond), time.Second)
}

// Range is a range of numbers, including Min and Max. Its text form is "64" or "64-1024".
type Range struct{ Min, Max int }

func (r Range) String() string {
	if r.Min == r.Max {
		return strconv.Itoa(r.Min)
	}
	return fmt.Sprintf("%d-%d", r.Min, r.Max)
}

// MarshalText returns the text form of r.
func (r Range) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the text form.
func (r *Range) UnmarshalText(text []byte) error {
	from, to, isRange := strings.Cut(string(text), "-")
	if !isRange {
		to = from
	}
	var err, err2 error
	r.Min, err = strconv.Atoi(from)
	r.Max, err2 = strconv.Atoi(to)
	if err != nil || err2 != nil {
		return fmt.Errorf("%q is neither a number nor a range such as 64-1024", text)
	}
	return nil
}

// Mix says how often each command is sent, relative to the others. Its text form is "get=4,set=1".
// The default weight is 1.
type Mix []Share

// Share is one command of a Mix.
type Share struct {
	Command string
	Weight  int
}

func (m Mix) String() string {
	parts := make([]string, len(m))
	for i, s := range m {
		parts[i] = s.Command
		if len(m) > 1 {
			parts[i] += "=" + strconv.Itoa(s.Weight)
		}
	}
	return strings.Join(parts, ",")
}

// MarshalText returns the text form of m.
func (m Mix) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText parses the text form. It also accepts "mixed", which means four reads per write.
func (m *Mix) UnmarshalText(text []byte) error {
	*m = nil
	if string(text) == "mixed" {
		text = []byte("get=4,set=1")
	}
	for part := range strings.SplitSeq(string(text), ",") {
		name, number, hasWeight := strings.Cut(strings.TrimSpace(part), "=")
		s := Share{Command: strings.ToLower(name), Weight: 1}
		if !slices.Contains(CommandNames(), s.Command) {
			return fmt.Errorf("unknown command %q; there are %s", name, strings.Join(CommandNames(), ", "))
		}
		if hasWeight {
			n, err := strconv.Atoi(number)
			if err != nil || n < 1 || n > maxWeight {
				return fmt.Errorf("%s: %q is not a weight between 1 and %d", name, number, maxWeight)
			}
			s.Weight = n
		}
		*m = append(*m, s)
	}
	return nil
}
