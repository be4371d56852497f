package config

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
)

func TestLoadModule(t *testing.T) {
	const ofRedis8, ofStack = " --loadmodule /usr/local/lib/redis/modules/", " --loadmodule /opt/redis-stack/lib/"
	testShapes(t, []shape{
		{line: "--loadmodule rejson.so --port 1", want: "port=1", warning: "ReJSON is built in"},
		{line: `--loadmodule "/my modules/librejson.so"`, warning: "ReJSON is built in"},
		{line: `"--loadmodule ./redisbloom.so ERROR_RATE 0.010"`, warning: "bf is built in"},
		{line: "--loadmodule redisbloom.so ERROR_RATE 0.1", refusal: "BF.RESERVE"},
		{
			line:    "--loadmodule redisearch.so default_dialect 2 NOGC MT_MODE MT_MODE_FULL MAXSEARCHRESULTS -1 TIMEOUT 500",
			want:    "search-default-dialect=2 search-no-gc=yes search-max-search-results=2147483648 search-timeout=500",
			warning: "search is built in",
		},
		{
			line: noCommand, files: files{"/redis-stack.conf": "loadmodule \"/a b/redisearch.so\" DEFAULT_SCORER tfidf"},
			want: "search-default-scorer=tfidf", warning: "search is built in",
		},
		{line: noCommand + `"REDISEARCH_ARGS=DEFAULT_DIALECT 3"`, want: "search-default-dialect=3", warning: "REDISEARCH_ARGS"},
		{line: "--search-default-dialect 2 --search-workers 4", want: "search-default-dialect=2 search-workers=4"},
		{line: "--loadmodule redisearch.so DEFAULT_DIALECT 5", refusal: "DEFAULT_DIALECT: argument must be between 1 and 4"},
		{line: "--loadmodule redisearch.so DEFAULT_DIALECT", refusal: "needs a value"},
		{line: "--loadmodule redisearch.so ERROR_RATE 0.01", refusal: "search has no option ERROR_RATE"},
		{line: "--loadmodule redisearch.so MINSTEMLEN 2", refusal: "search-min-stem-len"},
		{line: "--search-cursor-max-idle 300001", refusal: "300 seconds"},
		{
			line: noCommand, files: files{"/redis-stack.conf": "loadmodule /a/redisearch.so MINPREFIX 1\nloadmodule rejson.so"},
			warning: "search is built in",
		},
		{
			line: "--requirepass a" + ofRedis8 + "/redisbloom.so" + ofRedis8 + "/redisearch.so" +
				ofRedis8 + "/redistimeseries.so" + ofRedis8 + "/rejson.so",
			want: "requirepass=a", warning: "timeseries is built in",
		},
		{
			line: "--protected-mode no --daemonize no" + ofStack + "rediscompat.so" +
				ofStack + "redisearch.so MAXSEARCHRESULTS 10000" + ofStack + "redistimeseries.so" + ofStack + "rejson.so" +
				ofStack + "redisbloom.so" + ofStack + "redisgears.so v8-plugin-path /a.so --requirepass a",
			want: "requirepass=a", warning: "redisgears.so has no effect: redoubt lacks",
		},
		{line: "--loadmodule redistimeseries.so DUPLICATE_POLICY BLOCK NUM_THREADS 8", warning: "is built in"},
		{line: "--loadmodule redistimeseries.so RETENTION_POLICY 20", refusal: "ts-retention-policy"},
		{line: "--ts-compaction-policy max:1m:1d", refusal: "TS.CREATERULE"},
		{line: "--loadmodule /modules/redisgears.so", refusal: "has no modules"},
		{line: "--loadmodule /rejson.so/other.so rejson.so", refusal: "has no modules"},
		{line: "--loadmodule", refusal: "takes one value, not 0"},
	})
}

func TestLoadModuleAmongTheFlagsOfRedoubt(t *testing.T) {
	s, err := Read(strings.Fields("--loadmodule /a/redisearch.so TIMEOUT 0 --maxclients 7"), nil)
	if err != nil || s.MaxClients != 7 || !strings.Contains(s.Warnings()[0], "search is built in") {
		t.Errorf("the error is %v, and the settings are %+v", err, s)
	}
}

func TestEachOptionHasAParameterThatTakesWhatItShows(t *testing.T) {
	s := Default()
	for _, o := range slices.Concat(OptionsOf("search"), OptionsOf("bf")) {
		if fsm.IsSetting([]byte(o.Parameter)) {
			continue
		}
		before := s.Parameters()[o.Parameter]
		shown, _ := o.Shown(before).(string)
		value, rest, _ := o.CutValue([]string{shown})
		why, exists := s.SetParameter(o.Parameter, value)
		if !exists || why != "" || len(rest) == 0 && s.Parameters()[o.Parameter] != before {
			t.Errorf("%s shows %q, and as a value for %s that is refused or differs: %s", o.Name, shown, o.Parameter, why)
		}
	}
}
