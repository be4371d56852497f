package server

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
	"redoubt/resp/redistest"
	"redoubt/server/config"
)

func TestParametersOfRedis(t *testing.T) {
	t.Parallel()
	var level slog.Leveler
	in := start(t, func(v *config.Settings) { level = v.Leveler() })
	w := dial(t, "tcp", in.addr)
	const failed = "-ERR CONFIG SET failed (possibly related to argument "
	for _, step := range [][2]string{
		{`CONFIG SET HZ 20 lua-time-limit 7 save "60 1" appendonly YES loglevel warning list-compress-depth 1`, "+OK"},
		{"CONFIG GET Hz h[z] busy-*", "*4 $2 Hz $2 20 $20 busy-reply-threshold $1 7"},
		{"CONFIG GET log*level sav?", "*6 $9 log-level $4 warn $8 loglevel $7 warning $4 save $4 60 1"},
		// None of the following changes anything.
		{"CONFIG SET hz 30 loglevel debug list-compress-depth 2 appendonly no", failed + "'appendonly') - can't set immutable config. Every write"},
		{"CONFIG SET hz 30 loglevel debug list-compress-depth x", failed + "'list-compress-depth') - argument couldn't be parsed"},
		{"CONFIG SET hz 30 hz 30", failed + "'hz') - duplicate parameter"},
		{"CONFIG SET hz 30 dir /tmp", failed + "'dir') - can't set immutable config"},
		{"CONFIG SET port 1", failed + "'port') - can't set immutable config"},
		{`CONFIG SET masterauth ""`, failed + "'masterauth') - can't set immutable config"},
		{"CONFIG SET ignore-warnings " + strings.Repeat("x", 5000), failed + "'ignore-warnings') - argument is too long"},
		{"CONFIG GET hz list-compress-depth", "*4 $2 hz $2 20 $19 list-compress-depth $1 1"},
		{"CONFIG SET slowlog-log-slower-than 0", "+OK"},
		{"CONFIG SET tls-key-file-pass hunter2", failed},
	} {
		if got := strings.ReplaceAll(w.do(t, step[0]), "\r\n", " "); !strings.HasPrefix(got, step[1]) {
			t.Errorf("%.80s: %s, want %s", step[0], got, step[1])
		}
	}
	if level.Level() != slog.LevelWarn {
		t.Errorf("the level of the log is %v", level.Level())
	}
	if got := w.do(t, "SLOWLOG GET"); strings.Contains(got, "hunter2") || !strings.Contains(got, "tls-key-file-pass") {
		t.Errorf("SLOWLOG GET: %q", got)
	}
}

func TestMinReplicasToWriteIsLimitedByTheMajority(t *testing.T) {
	t.Parallel()
	for voters, most := range map[int]int{1: 0, 3: 1} {
		w := dial(t, "tcp", startCluster(t, voters, nil)[0].addr)
		w.want(t, fmt.Sprint("CONFIG SET min-replicas-to-write ", most), "+OK\r\n")
		w.wantError(t, fmt.Sprint("CONFIG SET min-slaves-to-write ", most+1), "ERR", "a majority of the voters")
		w.want(t, "CONFIG GET min-replicas-to-write", fmt.Sprintf("*2\r\n$21\r\nmin-replicas-to-write\r\n$1\r\n%d\r\n", most))
	}
}

// redoubt knows every parameter of Redis. Those without effect have the same defaults, accept the same
// values, and show them in the same way.
func TestParametersAreThoseOfRedis(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	theirs := dial(t, "unix", redistest.StartVersion(t, redistest.Redis72))
	ours := dial(t, "tcp", start(t, nil).addr)
	for i, name := range strings.Split(theirs.do(t, "CONFIG GET *"), "\r\n") {
		if i%4 == 2 && name != "masterauth" && ours.do(t, "CONFIG GET "+name) == "*0\r\n" {
			t.Errorf("%s is unknown", name)
		}
	}
	// Redis acts on these, or checks them with the help of the system.
	onlyDefault := []string{"oom-score-adj", "locale-collate", "proc-title-template", "cluster-announce-hostname",
		"cluster-announce-human-nodename", "activedefrag", "cluster-link-sendbuf-limit"}
	values := []string{"x", "YES", "no", "-1", "0", "1", "01", "11", "100", "101", "1001", "65536", "2147483648", "1mb", `""`,
		`"60 0"`, `"0 1"`, `"1 2 3"`, `"1 2 3000"`, "swapdb", "clients", "hostname", "panic", `"nosave now"`, `"save nosave"`}
	same := func(command string) {
		if got, want := ours.do(t, command), theirs.do(t, command); got != want {
			t.Errorf("%s: %q, Redis has %q", command, got, want)
		}
	}
	for _, f := range config.Families() {
		for _, p := range f.Parameters {
			isOfModule := strings.HasPrefix(p.Name, "search-") || strings.HasPrefix(p.Name, "ts-") // this Redis has none
			if f.Treatment != config.NoEffect || isOfModule {
				continue
			}
			if p.Name != "logfile" { // redistest may set it
				same("CONFIG GET " + p.Name)
			}
			if p.AtStart {
				if got := theirs.do(t, "CONFIG SET "+p.Name+" 1"); !strings.Contains(got, "can't set") {
					t.Errorf("Redis can change %s: %q", p.Name, got)
				}
			} else if !slices.Contains(onlyDefault, p.Name) {
				for _, value := range values {
					same("CONFIG SET " + p.Name + " " + value)
					same("CONFIG GET " + p.Name)
				}
			}
			if p.Alias != "" {
				same("CONFIG GET " + p.Alias)
			}
		}
	}
}
