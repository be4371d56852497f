package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

// TestCompatUsers gives the same random rules to a user of Redis and to a user of redoubt. It
// compares which commands the two users may run.
func TestCompatUsers(t *testing.T) {
	dial := startRedis(t)
	runs := uint64(40)
	if testing.Short() {
		runs = 5
	}
	denied, asked := 0, 0
	for seed := range runs {
		seed += uint64(*compatSeed)
		rng := rand.New(rand.NewPCG(seed, 0))
		redis, ours := dial(2), newSession(2, wallClock)
		ask := func(pipeline [][][]byte) {
			t.Helper()
			theirs, mine := redis.pipeline(t, pipeline), ours.run(t, pipeline)
			for i := range pipeline {
				if string(theirs[i]) != string(mine[i]) {
					t.Fatalf("seed %d: %s\nredis   %s\nredoubt %s\nhis rules: %s", seed, quoteCommand(pipeline[i]),
						showReply(theirs[i]), showReply(mine[i]), ours.origin.users.Named("bob"))
				}
				if mine[i][0] == '$' {
					denied++
				}
			}
			asked += len(pipeline)
		}
		commands := randomRequests(rng)
		redis.pipeline(t, [][][]byte{words("ACL", "DELUSER", "bob")})
		ask([][][]byte{words("ACL", "SETUSER", "bob")})
		for range 30 {
			set := words("ACL", "SETUSER", "bob")
			for range 1 + rng.IntN(4) {
				set = append(set, []byte(randomRule(rng)))
			}
			pipeline := [][][]byte{set}
			for range 100 {
				pipeline = append(pipeline, append(words("ACL", "DRYRUN", "bob"), commands()...))
			}
			ask(pipeline)
			compareUser(t, redis.pipeline(t, [][][]byte{words("ACL", "GETUSER", "bob")})[0], ours.run(t, [][][]byte{words("ACL", "GETUSER", "bob")})[0])
		}
	}
	t.Logf("%d requests, %d%% of them denied", asked, 100*denied/asked)
}

func compareUser(t *testing.T, redis, ours []byte) {
	t.Helper()
	describe := func(reply []byte) string {
		u := pairs(decodeReply(reply))
		text := fmt.Sprint(u["flags"], u["passwords"], u["commands"], u["keys"], u["channels"])
		for _, s := range u["selectors"].([]any) {
			text += fmt.Sprint(pairs(s)["commands"], pairs(s)["keys"], pairs(s)["channels"])
		}
		return text
	}
	if r, o := describe(redis), describe(ours); r != o {
		t.Errorf("ACL GETUSER\nredis   %s\nredoubt %s", r, o)
	}
}

// comparedSpecs are the commands that both servers have.
func comparedSpecs() (specs []*command.Spec) {
	command.Each(func(s *command.Spec) {
		if s.Since <= comparedVersion && s.Group != "sentinel" {
			specs = append(specs, s)
		}
	})
	return specs
}

func randomRule(rng *rand.Rand) string {
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	specs := comparedSpecs()
	name := specs[rng.IntN(len(specs))].Name
	pattern := pick("a*", "b", "*", "[ab]*", "news", "x y", "")
	switch rng.IntN(12) {
	case 0, 1:
		return pick("+", "-") + "@" + pick(command.Categories()...)
	case 2, 3:
		return pick("+", "-") + name
	case 4:
		return pick("+get|a", "+select|1", "+SELECT|0", "-select|1", "+nosuch", "-@nosuch", "+config|nosuch", "+get|a|b", "+config|get|a")
	case 5, 6:
		return pick("~", "%R~", "%W~", "%RW~", "%WR~", "%~", "%X~", "%R") + pattern
	case 7:
		return "&" + pattern
	case 8:
		var inner []string
		for range rng.IntN(4) {
			if rule := randomRule(rng); !strings.ContainsAny(rule, "()<>#!") && strings.HasPrefix(rule, "+") {
				inner = append(inner, rule)
			}
		}
		return "(" + strings.Join(append(inner, pick("~a*", "%R~b", "allkeys", "allchannels")), " ") + ")"
	case 9:
		return pick("on", "off", "nopass", "resetpass", ">secret", ">other", "#12", "reset", "clearselectors", "sanitize-payload")
	}
	return pick("allkeys", "resetkeys", "allchannels", "resetchannels", "+@all", "-@all", "allcommands", "nocommands", "", "nosuch")
}

// randomRequests returns a function that generates commands, including Session commands.
func randomRequests(rng *rand.Rand) func() [][]byte {
	g := syntax.NewGenerator(rng, syntax.Config{
		Forms: command.Forms(), Keys: []string{"a", "a1", "b", "b1", "c"}, Databases: 3, OddShare: 0.1,
		Value: func() string { return "value" }, DurationMs: func() int64 { return 1000 }, MomentMs: func() int64 { return 1000 },
	})
	specs := comparedSpecs()
	return func() [][]byte {
		for {
			args := g.Command()
			if rng.IntN(3) == 0 {
				s := specs[rng.IntN(len(specs))]
				args = words(strings.Split(s.Name, "|")...)
				for len(args) < max(s.Arity, -s.Arity)+rng.IntN(2) {
					args = append(args, []byte([]string{"a", "news", "b", "1"}[rng.IntN(4)]))
				}
			}
			s := command.LookupArgs(args)
			if s != nil && !isNewer(args) && !isUnsentRequest(s, args) {
				return args
			}
		}
	}
}

// isUnsentRequest: Redis does not find all keys of some commands. redoubt does, see optionKeys.
func isUnsentRequest(s *command.Spec, args [][]byte) bool {
	if findsOwnKeys(s) {
		found, err := s.FindKeys(args)
		return err != nil || !slices.Equal(found, s.AccessedKeys(args))
	}
	return s.Name == "pfmerge" && len(args) == 2
}

// findsOwnKeys reports whether the row has keys that only the options of the command show.
func findsOwnKeys(s *command.Spec) bool {
	return slices.Contains([]string{"georadius", "georadiusbymember", "migrate", "sort", "xread", "xreadgroup"}, s.Name)
}
