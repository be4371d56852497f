package config

import (
	"strings"
	"testing"
)

func TestLoadModule(t *testing.T) {
	const ofRedis8, ofStack = " --loadmodule /usr/local/lib/redis/modules/", " --loadmodule /opt/redis-stack/lib/"
	testShapes(t, []shape{
		{line: "--loadmodule rejson.so --port 1", want: "port=1", warning: "ReJSON is built in"},
		{line: `--loadmodule "/my modules/librejson.so"`, warning: "ReJSON is built in"},
		{line: `"--loadmodule ./redisbloom.so ERROR_RATE 0.1"`, warning: "bf is built in"},
		{
			line: noCommand, files: files{"/redis-stack.conf": "loadmodule /a/redisearch.so MINPREFIX 1\nloadmodule rejson.so"},
			warning: "search is built in",
		},
		{
			line: "--requirepass a" + ofRedis8 + "/redisbloom.so" + ofRedis8 + "/redisearch.so" +
				ofRedis8 + "/redistimeseries.so" + ofRedis8 + "/rejson.so",
			want: "requirepass=a", warning: "redistimeseries.so has no effect: redoubt lacks",
		},
		{
			line: "--protected-mode no --daemonize no" + ofStack + "rediscompat.so" +
				ofStack + "redisearch.so MAXSEARCHRESULTS 10000" + ofStack + "redistimeseries.so" + ofStack + "rejson.so" +
				ofStack + "redisbloom.so" + ofStack + "redisgears.so v8-plugin-path /a.so --requirepass a",
			want: "requirepass=a", warning: "redisgears.so has no effect: redoubt lacks",
		},
		{line: "--loadmodule /modules/redistimeseries.so", refusal: "has no modules"},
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
