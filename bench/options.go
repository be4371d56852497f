package bench

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/tlsconf"
)

// Options are the options of Run. DefaultOptions sets all of them.
// The tags make them flags of redoubt bench.
type Options struct {
	Addrs    []string        `json:"addrs" name:"addr" group:"Access" placeholder:"LIST" shown:"127.0.0.1:6379" help:"HOST:PORT,… The connections are spread over all addresses."`
	User     string          `json:"-" placeholder:"NAME" env:"REDOUBT_USER" shown:"default" help:"Or REDOUBT_USER in the environment."`
	Password string          `json:"-" placeholder:"TEXT" env:"REDOUBT_PASSWORD" help:"Or REDOUBT_PASSWORD in the environment, which other users of the machine cannot see."`
	DB       int             `json:"db" placeholder:"N" default:"0" help:"Number of the database."`
	Dialer   *tlsconf.Dialer `json:"-" name:"-"` // nil = plain text

	Connections int     `json:"connections" group:"Load" placeholder:"N" help:"Number of connections."`
	Pipeline    int     `json:"pipeline" placeholder:"N" help:"Requests that a connection sends together."`
	Rate        float64 `json:"rate_per_second" placeholder:"N" default:"0" help:"Open loop: requests per second of all connections together. The latency includes the delay of late requests. 0 is a closed loop."`
	NoWait      bool    `json:"no_wait,omitempty" help:"With --rate: do not wait for replies before sending more."`
	WaitAOF     bool    `json:"wait_aof,omitempty" name:"wait-aof" help:"End each pipeline with WAITAOF 1 1 0. So Redis confirms a write only when it is also on the disk of a replica."`
	Compat      bool    `json:"compat" help:"Use go-redis instead of raw connections."`

	Commands   Mix     `json:"commands" group:"Requests" placeholder:"LIST" help:"Commands with weights, for example get=4,set=1, which is also called \"mixed\"."`
	Keys       int     `json:"keys" placeholder:"N" help:"Number of keys."`
	HotPercent int     `name:"hot" json:"hot_percent,omitempty" placeholder:"PERCENT" default:"0" help:"Send this part of the requests to a tenth of the keys, and the others to the rest. 0 uses all keys equally."`
	Zipf       float64 `json:"zipf" placeholder:"S" default:"0" help:"Use some keys more often than others: exponent of Zipf's law, above 1. 0 uses all keys equally."`
	ValueBytes Range   `json:"value_bytes" placeholder:"N" help:"Length of a value, or a range, such as 64-1024."`
	Fill       bool    `json:"fill" placeholder:"yes|no" shown:"yes" help:"First store all keys if one of the commands reads."`
	Seed       uint64  `json:"seed" placeholder:"N" help:"The same seed gives each connection the same requests."`

	Duration time.Duration `json:"duration_ns" group:"Time" placeholder:"TIME" help:"Length of the measurement."`
	Requests int64         `json:"requests" placeholder:"N" default:"0" help:"Stop after this number of requests instead."`
	Warmup   time.Duration `json:"warmup_ns" placeholder:"TIME" help:"Time before the measurement begins."`
	Timeout  time.Duration `json:"timeout_ns" placeholder:"TIME" help:"Maximum time to wait for a reply."`
	Interval time.Duration `json:"interval_ns" placeholder:"TIME" shown:"a fiftieth of the duration" help:"Length of an interval in the results and the progress."`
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
	if o.WaitAOF && o.Compat {
		refuse("wait-aof needs raw connections, so it excludes compat")
	}
	if o.NoWait && (o.Rate == 0 || o.WaitAOF || o.Compat) {
		refuse("no-wait needs a rate, and excludes wait-aof and compat")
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
	if o.HotPercent < 0 || o.HotPercent > 100 || o.HotPercent > 0 && (o.Zipf != 0 || o.Keys < 10) {
		refuse("hot %d: it must be from 0 to 100, needs ten keys, and excludes zipf", o.HotPercent)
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
