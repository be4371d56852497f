package config

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A setting of a module has two spellings. Redis 8 has a parameter, such as search-default-dialect. The module has an
// option, such as DEFAULT_DIALECT, for the arguments of loadmodule and for FT.CONFIG. This file has both.

// Option is the name that a module has for a parameter or a setting of the cluster.
type Option struct {
	Name, Parameter string
	Help            string
	isYesOrNo       bool
}

// optionsOfTheCluster change the answers of searches, so they are settings of the cluster (fsm/settings.go).
func optionsOfTheCluster() []Option {
	return []Option{
		{Name: "DEFAULT_DIALECT", Parameter: "search-default-dialect", Help: "The dialect of a query that names none."},
		{Name: "DEFAULT_SCORER", Parameter: "search-default-scorer", Help: "The scorer of a query that names none."},
		{Name: "TIMEOUT", Parameter: "search-timeout", Help: "The TIMEOUT of a query that names none. 0 is no limit."},
		{
			Name: "ON_TIMEOUT", Parameter: "search-on-timeout",
			Help: "With fail, search-timeout gives an error. With return, the search goes on until it is whole.",
		},
		{
			Name: "BM25STD_TANH_FACTOR", Parameter: "search-bm25std-tanh-factor",
			Help: "The scorer BM25STD.TANH divides by it.",
		},
	}
}

// withOptions takes the options of a module for a parameter, with spaces between them.
func withOptions(options, name, usual string, f form) Parameter {
	p := parameter(name, usual, f)
	p.options = strings.Fields(options)
	return p
}

func ofSearch() []*Family {
	const maxCursorIdleMs = 300_000
	idlesLonger := func(_ *Settings, value string) bool {
		ms, _ := strconv.ParseInt(value, 10, 64) // it has the form of a number
		return ms > maxCursorIdleMs
	}
	return []*Family{
		family(NoEffect, "Search has no such limit, so no result is cut short. The limits of commands apply.",
			withOptions("MAXSEARCHRESULTS", "search-max-search-results", unlimited, resultLimit),
			withOptions("MAXAGGREGATERESULTS", "search-max-aggregate-results", unlimited, resultLimit),
			withOptions("MAXPREFIXEXPANSIONS MAXEXPANSIONS", "search-max-prefix-expansions", unlimited, resultLimit),
			withOptions("MINPREFIX", "search-min-prefix", "1", positive),
			withOptions("INDEX_CURSOR_LIMIT", "search-index-cursor-limit", "128", longCount)),
		family(Limited, "A cursor ends after 300 seconds without a read, so no longer time is accepted.",
			withOptions("CURSOR_MAX_IDLE", "search-cursor-max-idle", strconv.Itoa(maxCursorIdleMs), longCount),
		).refusing(idlesLonger),
		family(Fixed, "A search that lacks memory gives an error, never a part of the result.",
			withOptions("ON_OOM", "search-on-oom", "fail", oneOf("fail return ignore"))),
		family(Fixed, "The rules for words, stems and positions cannot be changed, and search has no extensions.",
			withOptions("MINSTEMLEN", "search-min-stem-len", "4", positive),
			withOptions("MULTI_TEXT_SLOP", "search-multi-text-slop", "100", count),
			withOptions("FRISOINI", "search-friso-ini", "", anyText),
			withOptions("EXTLOAD", "search-ext-load", "", anyText)),
		tuningOfSearch(),
	}
}

func tuningOfSearch() *Family {
	f := family(NoEffect, "They tune threads and data structures that only the search of Redis has.")
	for line := range strings.Lines(`NOGC search-no-gc no
		GCSCANSIZE search-gc-scan-size 100
		FORK_GC_CLEAN_THRESHOLD search-fork-gc-clean-threshold 100
		FORK_GC_RETRY_INTERVAL search-fork-gc-retry-interval 5
		FORK_GC_RUN_INTERVAL search-fork-gc-run-interval 30
		FORKGC_SLEEP_BEFORE_EXIT search-fork-gc-sleep-before-exit 0
		WORKERS WORKER_THREADS search-workers 0
		MIN_OPERATION_WORKERS search-min-operation-workers 4
		WORKERS_PRIORITY_BIAS_THRESHOLD PRIVILEGED_THREADS_NUM search-workers-priority-bias-threshold 1
		SEARCH_THREADS search-threads 20
		CONN_PER_SHARD search-conn-per-shard 0
		CURSOR_REPLY_THRESHOLD search-cursor-reply-threshold 1
		TOPOLOGY_VALIDATION_TIMEOUT search-topology-validation-timeout 30000
		BG_INDEX_SLEEP_GAP search-bg-index-sleep-gap 100
		INDEXER_YIELD_EVERY_OPS search-indexer-yield-every-ops 1000
		MAXDOCTABLESIZE search-max-doctablesize 1000000
		MIN_PHONETIC_TERM_LEN search-min-phonetic-term-len 3
		NO_MEM_POOLS search-no-mem-pools no
		PARTIAL_INDEXED_DOCS search-partial-indexed-docs no
		RAW_DOCID_ENCODING search-raw-docid-encoding no
		TIERED_HNSW_BUFFER_LIMIT search-tiered-hnsw-buffer-limit 1024
		UNION_ITERATOR_HEAP search-union-iterator-heap 20
		VSS_MAX_RESIZE search-vss-max-resize 0
		ENABLE_UNSTABLE_FEATURES search-enable-unstable-features no
		_BG_INDEX_MEM_PCT_THR search-_bg-index-mem-pct-thr 100
		_BG_INDEX_OOM_PAUSE_TIME search-_bg-index-oom-pause-time 0
		_FREE_RESOURCE_ON_THREAD search-_free-resource-on-thread yes
		_NUMERIC_COMPRESS search-_numeric-compress no
		_NUMERIC_RANGES_PARENTS search-_numeric-ranges-parents 0
		_PRINT_PROFILE_CLOCK search-_print-profile-clock yes
		_PRIORITIZE_INTERSECT_UNION_CHILDREN search-_prioritize-intersect-union-children no
		_MIN_TRIM_DELAY_MS search-_min-trim-delay-ms 2000
		_MAX_TRIM_DELAY_MS search-_max-trim-delay-ms 5000
		_TRIMMING_STATE_CHECK_DELAY_MS search-_trimming-state-check-delay-ms 100
		_SIMULATE_IN_FLEX search-_simulate-in-flex no`) {
		words := strings.Fields(line)
		last := len(words) - 1
		p := Parameter{options: words[:last-1], Name: words[last-1], usual: words[last], form: longCount}
		if p.usual == "yes" || p.usual == "no" {
			p.form = yesOrNo
		}
		f.Parameters = append(f.Parameters, p)
	}
	return f
}

// A filter must not depend on the settings of a server, because the feed has its commands as they were sent.
func ofFilters() *Family {
	return family(Fixed, "Create the filter with BF.RESERVE, BF.INSERT or CF.RESERVE, which take most of these values.",
		withOptions("ERROR_RATE", "bf-error-rate", "0.01", fraction),
		withOptions("INITIAL_SIZE", "bf-initial-size", "100", positive),
		parameter("bf-expansion-factor", "2", count),
		parameter("cf-bucket-size", "2", positive),
		parameter("cf-initial-size", "1024", positive),
		parameter("cf-max-iterations", "20", positive),
		parameter("cf-expansion-factor", "1", count),
		withOptions("CF_MAX_EXPANSIONS", "cf-max-expansions", "32", positive))
}

// The same holds for a time series.
func ofTimeSeries() []*Family {
	return []*Family{
		family(Fixed, "Give these values to TS.CREATE or TS.ADD, and make rules with TS.CREATERULE.",
			withOptions("RETENTION_POLICY", "ts-retention-policy", "0", longCount),
			withOptions("DUPLICATE_POLICY", "ts-duplicate-policy", "block", oneOf("block first last min max sum")),
			withOptions("COMPACTION_POLICY", "ts-compaction-policy", "", anyText),
			withOptions("IGNORE_MAX_TIME_DIFF", "ts-ignore-max-time-diff", "0", longCount),
			withOptions("IGNORE_MAX_VAL_DIFF", "ts-ignore-max-val-diff", "0", fraction)),
		family(NoEffect, "Time series have their own chunks, which are always compressed, and no threads.",
			withOptions("CHUNK_SIZE_BYTES", "ts-chunk-size-bytes", "4096", positive),
			withOptions("ENCODING CHUNK_TYPE", "ts-encoding", "compressed", oneOf("compressed uncompressed")),
			withOptions("NUM_THREADS", "ts-num-threads", "3", positive)),
	}
}

// unlimited is the highest limit of results in Redis, which stands for none.
const unlimited = "2147483648"

var (
	resultLimit = form{read: func(text string) (string, error) {
		if strings.EqualFold(text, "unlimited") || text == "-1" {
			return unlimited, nil
		}
		return longCount.clamped(0, math.MaxInt32+1).read(text)
	}}

	fraction = form{read: func(text string) (string, error) {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return "", errors.New("argument couldn't be parsed into a number")
		}
		return strconv.FormatFloat(f, 'f', -1, 64), nil
	}}
)

// OptionsOf lists the options of a module of registry.Modules.
func OptionsOf(module string) (all []Option) {
	var families []*Family
	switch module {
	case "search":
		all, families = optionsOfTheCluster(), ofSearch()
	case "bf":
		families = []*Family{ofFilters()}
	case "timeseries":
		families = ofTimeSeries()
	}
	for _, f := range families {
		for _, p := range f.Parameters {
			for _, name := range p.options {
				all = append(all, Option{name, p.Name, f.Why, p.usual == "yes" || p.usual == "no"})
			}
		}
	}
	return all
}

// FindOption ignores the case of the name.
func FindOption(module, name string) (_ Option, found bool) {
	all := OptionsOf(module)
	i := slices.IndexFunc(all, func(o Option) bool { return strings.EqualFold(o.Name, name) })
	if i < 0 {
		return Option{}, false
	}
	return all[i], true
}

// CutValue takes the words after the option. It returns the value of its parameter, and the remaining words.
func (o Option) CutValue(words []string) (value string, rest []string, ok bool) {
	switch {
	case o.Name == "NOGC" || o.Name == "NO_MEM_POOLS": // they have no value
		return "yes", words, true
	case len(words) == 0:
		return "", nil, false
	case o.isYesOrNo:
		value = map[string]string{"true": "yes", "1": "yes", "false": "no", "0": "no"}[strings.ToLower(words[0])]
	}
	return cmp.Or(value, words[0]), words[1:], true
}

// Shown returns the value of the parameter as FT.CONFIG GET has it. That is a text or nil.
func (o Option) Shown(value string) any {
	switch {
	case o.isYesOrNo:
		return strconv.FormatBool(value == "yes")
	case value == "":
		return nil
	case value == unlimited && parameters()[o.Parameter].usual == unlimited:
		return "unlimited"
	}
	return value
}

// retiredOptions have tuned older versions of search, and have no parameter. The number is that of their values.
var retiredOptions = map[string]int{
	"GC_POLICY": 1, "MT_MODE": 1, "INDEX_THREADS": 1, "CONCURRENT_WRITE_MODE": 0, "SAFEMODE": 0,
	"FORK_GC_CLEAN_NUMERIC_EMPTY_NODES": 0, "_FORK_GC_CLEAN_NUMERIC_EMPTY_NODES": 1,
}
