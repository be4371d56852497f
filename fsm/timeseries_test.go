package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
)

// seriesModel is a time series with the policy LAST.
type seriesModel struct {
	samples     map[int64]float64
	retentionMs int64
}

func (m *seriesModel) lastMs() int64 {
	return slices.Max(append(slices.Collect(maps.Keys(m.samples)), 0))
}

func (m *seriesModel) remove(from, to int64) (removed int) {
	before := len(m.samples)
	maps.DeleteFunc(m.samples, func(ms int64, _ float64) bool { return from <= ms && ms <= to })
	return before - len(m.samples)
}

func (m *seriesModel) trim() {
	if m.retentionMs > 0 {
		m.remove(0, m.lastMs()-m.retentionMs-1)
	}
}

var modelAggregations = map[string]func([]float64) float64{
	"min": slices.Min[[]float64], "max": slices.Max[[]float64], "sum": sumOfValues,
	"avg":   func(v []float64) float64 { return sumOfValues(v) / float64(len(v)) },
	"count": func(v []float64) float64 { return float64(len(v)) },
	"first": func(v []float64) float64 { return v[0] },
	"last":  func(v []float64) float64 { return v[len(v)-1] },
	"range": func(v []float64) float64 { return slices.Max(v) - slices.Min(v) },
	"var.p": func(v []float64) (variance float64) {
		for _, x := range v {
			variance += math.Pow(x-sumOfValues(v)/float64(len(v)), 2) / float64(len(v))
		}
		return variance
	},
}

func sumOfValues(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

// buckets returns pairs of a time and a value.
func (m *seriesModel) buckets(
	from, to int64, kind string, durationMs, alignMs int64, isReverse bool,
) (all [][2]float64) {
	times, values := slices.Sorted(maps.Keys(m.samples)), []float64(nil)
	times = slices.DeleteFunc(times, func(ms int64) bool { return ms < from || ms > to })
	start := func(ms int64) int64 { return max(ms-(ms+durationMs*alignMs-alignMs)%durationMs, 0) }
	for i, ms := range times {
		values = append(values, m.samples[ms])
		if i+1 == len(times) || start(times[i+1]) != start(ms) {
			all, values = append(all, [2]float64{float64(start(ms)), modelAggregations[kind](values)}), nil
		}
	}
	if isReverse {
		slices.Reverse(all)
	}
	return all
}

func lineOf(db int, format string, args ...any) Command {
	return commandIn(db, strings.Fields(fmt.Sprintf(format, args...))...)
}

func wantSamples(t *testing.T, s *Store, c Command, want [][2]float64) {
	t.Helper()
	isNear := func(a, b [2]float64) bool {
		return a[0] == b[0] && (math.Abs(a[1]-b[1]) < 1e-9 || math.IsNaN(a[1]) && math.IsNaN(b[1]))
	}
	if got := samplesOf(t, s, c); !slices.EqualFunc(got, want, isNear) {
		t.Fatalf("%s replies %v, want %v", quoteCommand(c.Args), got, want)
	}
}

// In half of the runs the series has a retention. In the others it has rules, whose results must
// always be those of a range.
func TestTimeSeriesFollowAPlainModel(t *testing.T) {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng, kinds := rand.New(rand.NewPCG(seed, 0)), slices.Sorted(maps.Keys(modelAggregations))
	for run := range 4 {
		s, m := newest(withColdValues(Config{})), seriesModel{samples: map[int64]float64{}}
		storeWith(t, s, "TS.CREATE k DUPLICATE_POLICY last CHUNK_SIZE 48 ENCODING "+
			pickOf(rng, "compressed", "uncompressed"))
		rules, ruleMs, ruleAlignMs := kinds[:run%2*len(kinds)], 1+rng.Int64N(200), rng.Int64N(300)
		for _, kind := range rules {
			storeWith(t, s, "TS.CREATE "+kind,
				fmt.Sprint("TS.CREATERULE k ", kind, " AGGREGATION ", kind, " ", ruleMs, " ", ruleAlignMs))
		}
		for range 1500 {
			lastMs := m.lastMs()
			from := rng.Int64N(lastMs + 5)
			to := from + rng.Int64N(pickOf[int64](rng, 3, 30, 30, 600))
			switch n := rng.IntN(100); {
			case n < 80:
				ms := pickOf(rng, lastMs+5, lastMs+rng.Int64N(30), from)
				value := float64(rng.IntN(99)-9) / pickOf(rng, 1.0, 10, 7)
				isKept := m.retentionMs == 0 || ms >= lastMs-m.retentionMs
				if reply := applyAlone(s, lineOf(0, "TS.ADD k %d %v", ms, value)); isKept != (reply[0] == ':') {
					t.Fatalf("the sample at %d gets %q; the last one is at %d", ms, reply, lastMs)
				} else if isKept {
					m.samples[ms] = value
				}
			case n < 83:
				if rng.IntN(3) == 0 {
					from, to = max(lastMs-(to-from), 0), lastMs
				}
				got, want := applyAlone(s, lineOf(0, "TS.DEL k %d %d", from, to)), m.remove(from, to)
				if got != fmt.Sprintf(":%d\r\n", want) {
					t.Fatalf("TS.DEL k %d %d replies %q, want %d", from, to, got, want)
				}
			case n == 83 && len(rules) == 0:
				m.retentionMs = pickOf[int64](rng, 0, 0, 100, 500, 3000)
				storeWith(t, s, fmt.Sprint("TS.ALTER k RETENTION ", m.retentionMs))
			case n == 84:
				if len(rules) > 0 {
					s = load(t, fileOfSeries(t, s))
				} else {
					applyAlone(s, commandIn(0, "RESTORE", "k", "0", payloadOfKey(s, "k"), "REPLACE"))
				}
				storeWith(t, s, "RENAME k moved", "RENAME moved k")
				for s.Spill() {
				}
			case n < 90 && len(rules) > 0:
				kind := pickOf(rng, rules...)
				wantSamples(t, s, lineOf(0, "TS.RANGE %s - + LATEST", kind),
					m.buckets(0, lastMs, kind, ruleMs, ruleAlignMs, false))
			default:
				name, kind := pickOf(rng, "RANGE", "REVRANGE"), pickOf(rng, kinds...)
				durationMs, alignMs := 1+rng.Int64N(50), rng.Int64N(99)
				wantSamples(t, s, lineOf(0, "TS.%s k %d %d ALIGN %d AGGREGATION %s %d",
					name, from, to, alignMs, kind, durationMs),
					m.buckets(from, to, kind, durationMs, alignMs, name == "REVRANGE"))
				wantSamples(t, s, lineOf(0, "TS.%s k - +", name),
					m.buckets(0, lastMs, "last", 1, 0, name == "REVRANGE"))
				info := decodeReply([]byte(applyAlone(s, lineOf(0, "TS.INFO k")))).([]any)
				if info[1] != int64(len(m.samples)) {
					t.Fatalf("TS.INFO has %v samples, want %d", info[1], len(m.samples))
				}
			}
			m.trim()
		}
		checkStore(t, s)
	}
}

const allAggregations = "min max sum avg count first last range std.p std.s var.p var.s twa countnan countall"

// samplesOf returns the pairs of a time and a value in the reply to a range.
func samplesOf(t *testing.T, s *Store, c Command) (samples [][2]float64) {
	t.Helper()
	lines := strings.Split(applyAlone(s, c), "\r\n")
	if lines[0][0] != '*' {
		t.Fatalf("%s replies %s", quoteCommand(c.Args), lines[0])
	}
	for i := 2; i+1 < len(lines); i += 3 {
		ms, _ := strconv.ParseFloat(lines[i][1:], 64)
		value, _ := strconv.ParseFloat(lines[i+1][1:], 64)
		samples = append(samples, [2]float64{ms, value})
	}
	return samples
}

// A twin without a retention gets the same samples in the order of their times. The results of its rules are right.
func TestRulesDependOnNeitherOrderNorRetention(t *testing.T) {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, bucketMs := range []int64{7, 100, 1000, 100_000} {
		retentionMs := 20 + rng.Int64N(300)
		s := storeWith(t, newest(Config{}), fmt.Sprint("TS.CREATE k DUPLICATE_POLICY last RETENTION ", retentionMs))
		twin := storeWith(t, newest(Config{}), "TS.CREATE k")
		for kind := range strings.FieldsSeq(allAggregations) {
			rule := fmt.Sprint("TS.CREATERULE k ", kind, " AGGREGATION ", kind, " ", bucketMs)
			storeWith(t, s, "TS.CREATE "+kind, rule)
			storeWith(t, twin, "TS.CREATE "+kind, rule)
		}
		samples, lastMs := map[int64]float64{}, retentionMs
		for range 600 {
			ms := lastMs + pickOf(rng, 1, 0, rng.Int64N(30), -rng.Int64N(retentionMs), -retentionMs)
			if rng.IntN(50) == 0 {
				ms = lastMs + 2*retentionMs
			}
			samples[ms], lastMs = float64(rng.IntN(999))/7, max(lastMs, ms)
			storeWith(t, s, fmt.Sprint("TS.ADD k ", ms, " ", samples[ms]))
		}
		for _, ms := range slices.Sorted(maps.Keys(samples)) {
			storeWith(t, twin, fmt.Sprint("TS.ADD k ", ms, " ", samples[ms]))
		}
		for kind := range strings.FieldsSeq(allAggregations) {
			all := lineOf(0, "TS.RANGE %s - + LATEST", kind)
			wantSamples(t, s, all, samplesOf(t, twin, all))
		}
		checkStore(t, s)
	}
}

func TestAReverseRangeHasTheSameBuckets(t *testing.T) {
	s := storeWith(t, newest(Config{}), "TS.CREATE k",
		"TS.MADD k 1 nan k 22 1 k 25 2 k 27 nan k 51 nan k 70 8 k 71 3 k 75 90 k 120 4 k 121 5")
	for kind := range strings.FieldsSeq(strings.Replace(allAggregations, "twa", "", 1)) {
		for _, options := range []string{"", "EMPTY", "EMPTY FILTER_BY_VALUE 0 9", "EMPTY FILTER_BY_TS 22 70 121"} {
			want := samplesOf(t, s, lineOf(0, "TS.RANGE k - + AGGREGATION %s 10 %s", kind, options))
			slices.Reverse(want)
			wantSamples(t, s, lineOf(0, "TS.REVRANGE k - + AGGREGATION %s 10 %s", kind, options), want)
		}
	}
}

func TestTheVarianceDoesNotDependOnTheLevel(t *testing.T) {
	for _, level := range []int64{0, 1e3, 1e9, -1e12} {
		s := storeWith(t, newest(Config{}), "TS.CREATE k", "TS.CREATE v", "TS.CREATERULE k v AGGREGATION var.p 10")
		for ms := range int64(4) {
			storeWith(t, s, fmt.Sprint("TS.ADD k ", ms, " ", level+ms))
		}
		wantSamples(t, s, lineOf(0, "TS.RANGE k - + AGGREGATION var.p 10"), [][2]float64{{0, 1.25}})
		wantSamples(t, s, lineOf(0, "TS.RANGE v - + LATEST"), [][2]float64{{0, 1.25}})
	}
}

// regularSeries has a sample each second, of a value that wanders and has one decimal.
func regularSeries(t *testing.T, s *Store, options string, samples int) *Store {
	storeWith(t, s, "TS.CREATE k "+options)
	for first := 0; first < samples; first += 1000 {
		line := []byte("TS.MADD")
		for i := first; i < first+1000; i++ {
			line = fmt.Appendf(line, " k %d %.1f", 1_800_000_000_000+1000*int64(i),
				50+20*math.Sin(float64(i)/50)+float64(i*i%13))
		}
		storeWith(t, s, string(line))
	}
	return s
}

func TestRegularSamplesTakeAtMostThreeBytes(t *testing.T) {
	const samples = 50_000
	s := regularSeries(t, newest(Config{}), "", samples)
	t.Logf("%.2f bytes for a sample", float64(s.space.Bytes())/samples)
	if s.space.Bytes() > 3*samples {
		t.Errorf("%d samples take %d bytes", samples, s.space.Bytes())
	}
	s = regularSeries(t, newest(Config{}), "RETENTION 1000000", samples)
	if s.space.Bytes() > 5000 {
		t.Errorf("1,000 samples that the retention keeps take %d bytes", s.space.Bytes())
	}
}

// A shorter retention leaves most old chunks for later, and must hide them for good.
func TestExpiredSamplesNeverComeBack(t *testing.T) {
	for line, want := range map[string]int64{
		"TS.ALTER k RETENTION 0": 3, "TS.DEL k 1800009998000 +": 1, "TS.DEL k - +": 0,
	} {
		s := storeWith(t, regularSeries(t, newest(Config{}), "", 10_000), "TS.ALTER k RETENTION 2000", line)
		info := decodeReply([]byte(applyAlone(s, lineOf(0, "TS.INFO k")))).([]any)
		if info[1] != want || s.space.Bytes() > 1000 {
			t.Errorf("after %s there are %v samples in %d bytes, want %d", line, info[1], s.space.Bytes(), want)
		}
	}
}

func TestTimeSeriesWaitForTheirLevel(t *testing.T) {
	payload := payloadOfKey(storeWith(t, newest(Config{}), "TS.ADD k 1 1 LABELS a b"), "k")
	s := newest(Config{HighestLevel: 6})
	for _, c := range append(commandsOf("TS.CREATE k LABELS a b", "TS.ADD k 1 1", "TS.INCRBY k 1"),
		commandIn(0, "RESTORE", "k", "0", payload)) {
		if reply := applyAlone(s, c); reply != "-"+resp.ErrLevel+"\r\n" || s.space.Bytes() > 0 {
			t.Errorf("%s replies %q, and leaves %d bytes", c.Args[0], reply, s.space.Bytes())
		}
	}
}

func TestARangeDoesNotPayForTheHistory(t *testing.T) {
	short := regularSeries(t, newest(Config{}), "LABELS a b", 10_000)
	long := regularSeries(t, newest(withColdValues(Config{})), "LABELS a b", 100_000)
	for long.Spill() {
	}
	if long.ColdBytes() < long.space.Bytes()/2 {
		t.Errorf("only %d of %d bytes are cold", long.ColdBytes(), long.space.Bytes())
	}
	for _, line := range []string{
		"TS.RANGE k 1800005000000 1800005100000", "TS.REVRANGE k - 1800005000000 COUNT 100", "TS.RANGE k - + COUNT 5",
		"TS.RANGE k - + FILTER_BY_TS 1800000001000 1800009000000",
		"TS.MRANGE 1800005000000 1800006000000 AGGREGATION twa 60000 EMPTY FILTER a=b",
	} {
		want, shortSteps := replyAndSteps(short, line)
		got, longSteps := replyAndSteps(long, line)
		t.Logf("%s: %d and %d steps", line, shortSteps, longSteps)
		if got != want || got[0] != '*' || shortSteps == 0 || longSteps > 2*shortSteps {
			t.Errorf("%s takes %d and %d steps, and replies %.50q and %.50q", line, shortSteps, longSteps, want, got)
		}
	}
}

func replyAndSteps(s *Store, line string) (reply string, steps int64) {
	const limit = 1 << 30
	result := s.ReadPart(commandsOf(line), 1, ReadLimits{Steps: limit}, nil)
	return string(result.Replies), limit - s.reads.steps
}

func TestTheFeedHasTheTimeOfEachSample(t *testing.T) {
	for line, want := range map[string]string{
		"TS.ADD k * 1":                     "ts.add k 1000 1",
		"TS.MADD k 1 1 k * 2 k 1 3 x 1 1":  "ts.madd k 1 1; ts.madd k 1000 2; ts.add:dest of sums",
		"TS.INCRBY n 2 LABELS a b":         "ts.incrby n 2 TIMESTAMP 1000 LABELS a b",
		"TS.DECRBY k 2 TIMESTAMP *":        "ts.decrby k 2 TIMESTAMP 1000",
		"TS.INCRBY n 2 LABELS timestamp *": "ts.incrby n 2 TIMESTAMP 1000 LABELS timestamp *",
		"TS.DELETERULE k sums":             "TS.DELETERULE k sums; ts.deleterule:dest of sums",
	} {
		s, feed := newest(Config{}), &heard{}
		storeWith(t, s, "TS.CREATE k", "TS.CREATE sums", "TS.CREATERULE k sums AGGREGATION sum 10").Listen(feed)
		applyAlone(s, commandsOf(line)[0])
		var got []string
		for _, c := range feed.changes {
			got = append(got, cmp.Or(string(bytes.Join(c.Command, []byte(" "))), c.Event+" of "+string(c.Key)))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: the feed has %q, want %s", line, got, want)
		}
	}
}

// Each kind of rule moves in the middle of a bucket.
func TestRulesGoOnAfterAnExport(t *testing.T) {
	s := storeWith(t, newest(Config{}), "TS.CREATE source")
	for kind := range strings.FieldsSeq(allAggregations) {
		storeWith(t, s, "TS.CREATE "+kind, "TS.CREATERULE source "+kind+" AGGREGATION "+kind+" 10")
	}
	storeWith(t, s, "TS.MADD source 3 1 source 12 5 source 14 nan source 15 -2.5")
	file := fileOfSeries(t, s)
	if bytes.Count(file, []byte("\x05\x08countall")) != 2 {
		t.Error("the module takes the name of a key from its value, but the file has it only in the rule")
	}
	const later = "TS.MADD source 17 4 source 25 1"
	imported := storeWith(t, load(t, file), later)
	(&typeTest{T: t}).wantSame("the import", payloads(imported), payloads(storeWith(t, s, later)))
	wantSamples(t, imported, lineOf(0, "TS.RANGE sum - +"), [][2]float64{{0, 1}, {10, 6.5}})
	applyAlone(s, commandIn(0, "RESTORE", "source", "0", payloadOfKey(s, "source"), "REPLACE"))
	wantSamples(t, storeWith(t, s, "TS.ADD source 99 1"), lineOf(0, "TS.RANGE sum 20 +"), nil) // DUMP has no rules
}

func fileOfSeries(t *testing.T, s *Store) (file []byte) {
	err := s.WriteRDB(RDBOptions{}, func(piece []byte) error { file = append(file, piece...); return nil })
	if err != nil {
		t.Fatal(err)
	}
	return file
}
