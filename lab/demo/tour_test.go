package demo

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/cluster/testprogram"
)

// program is built once for all tests.
var program string

func TestMain(m *testing.M) { testprogram.Main(m, &program) }

// keyboard presses keys and waits for the jobs that they start.
type keyboard struct {
	t *testing.T
	m *tour
}

func (k *keyboard) press(names ...string) {
	k.t.Helper()
	for _, name := range names {
		if job := k.m.Press(name); job != nil {
			job()()
		}
	}
}

func newKeyboard(t *testing.T, s *Stage, story []Step) *keyboard {
	return &keyboard{t, &tour{ctx: t.Context(), stage: s, scene: scene{story: story, selected: "n1"}}}
}

// paper returns a tour without a real cluster.
func paper(t *testing.T, story []Step) *keyboard {
	s := &Stage{Cluster: &cluster.Cluster{}, say: func(monitor.Event) {}}
	for _, n := range cast(3).Nodes {
		s.Cluster.Nodes = append(s.Cluster.Nodes, &cluster.Node{ID: n.ID, Addr: n.Addr})
	}
	return newKeyboard(t, s, story)
}

func TestSelect(t *testing.T) {
	k := paper(t, []Step{{"one", []Act{{Text: "text", Button: "button"}}, ""}})
	for _, tt := range []struct {
		keys string
		want string
	}{{"", "n1"}, {"3", "n3"}, {"down", "n1"}, {"up", "n3"}, {"2", "n2"}, {"9", "n2"}, {"x", "n2"}} {
		if tt.keys != "" {
			k.press(tt.keys)
		}
		if got := k.m.selected; got != tt.want {
			t.Errorf("after %q: %s, want %s", tt.keys, got, tt.want)
		}
	}
}

// Enter executes an act, then the next one, and then goes to the next step. If an act fails, the
// error is shown and Enter repeats the step from its first act.
func TestStoryGoesOn(t *testing.T) {
	var did []string
	fails := true
	act := func(name string) Act {
		return Act{name + " text", name + " button", func(a *actor) {
			did = append(did, name)
			if name == "b" && fails {
				a.must(errors.New("b went wrong"))
			}
			a.conclude("%s result", name)
		}}
	}
	k := paper(t, []Step{{"one", []Act{act("a"), act("b")}, "that was one"}, {"two", []Act{act("c")}, ""}})
	for i, want := range []struct{ key, title, text, button, result string }{
		{"", "one", "a text", "a button", ""},
		{"enter", "one", "b text", "b button", "a result"},
		{"space", "one", "a text", "a button", "b went wrong"},
		{"enter", "one", "b text", "b button", "a result"},
		{"enter", "one", "that was one", "go on: two", "b result"},
		{"enter", "two", "c text", "c button", ""},
		{"enter", "two", farewell, "prove it again", "c result"},
		{"enter", "two", farewell, "prove it again", "c result"},
	} {
		if want.key != "" {
			k.press(want.key)
		}
		s := &k.m.scene
		title := s.story[s.step].Title
		text, button := s.next()
		if title != want.title || text != want.text || button != want.button || s.result != want.result {
			t.Errorf("%d: %q, %q, %q, %q, want %q", i, title, text, button, s.result, want)
		}
		if s.failed != (want.result == "b went wrong") {
			t.Errorf("%d: failed is %v", i, s.failed)
		}
		if len(did) == 2 {
			fails = false
		}
	}
	if got := strings.Join(did, ""); got != "ababcc" {
		t.Errorf("it did %s", got)
	}
}

// While a job runs, no key starts another one.
func TestOneJobAtATime(t *testing.T) {
	k := paper(t, []Step{{"one", []Act{{"text", "button", func(*actor) {}}}, ""}})
	job := k.m.Press("enter")
	for _, key := range []string{"enter", "k", "r", "z", "p", "t"} {
		k.press(key)
		if k.m.running != "button" || k.m.over {
			t.Fatalf("%s started a job", key)
		}
	}
	k.press("2")
	if k.m.selected != "n2" {
		t.Error("no node can be selected while a job runs")
	}
	job()()
	if k.m.running != "" || !k.m.over {
		t.Errorf("after the job: running %q, over %v", k.m.running, k.m.over)
	}
}

// faults matches the warnings about what the user has done.
var faults = regexp.MustCompile(`^n\d( was killed| is frozen| is cut off|> REDOUBT MEMBER REMOVE)`)

// onStage returns a tour with a real cluster.
func onStage(t *testing.T) *keyboard {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	s, err := Open(t.Context(), Config{Program: program, Nodes: 3}, func(e monitor.Event) {
		// The only other warnings are the errors of keys.
		if e.Level != monitor.LevelInfo && !faults.MatchString(e.Text) {
			t.Error(e.Text)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		var looking sync.WaitGroup
		looking.Go(func() { s.Look() }) // like a screen that is still updated during Close
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		looking.Wait()
		if left, _ := os.ReadDir(os.Getenv("TMPDIR")); len(left) > 0 {
			t.Errorf("%s is left behind", left[0].Name())
		}
	})
	return newKeyboard(t, s, s.Story())
}

func (k *keyboard) await(what string, done func(l Look) bool) {
	k.t.Helper()
	await.Until(k.t, what, func() bool { return done(k.m.stage.Look()) })
}

// TestKeys presses each key on a real cluster. At the end it checks that no write was lost, and
// that the proof would detect a lost write.
func TestKeys(t *testing.T) {
	k := onStage(t)
	s := k.m.stage
	is := func(state State, i int) func(Look) bool {
		return func(l Look) bool { return l.Nodes[i].State == state }
	}
	answers := func(i int) func(Look) bool {
		return func(l Look) bool {
			m := l.Member(l.Nodes[i].ID)
			return l.Nodes[i].State == Up && m != nil && m.Figures != nil && m.Ready
		}
	}
	k.press("2", "k")
	k.await("n2 to be down", is(Down, 1))
	k.press("k")
	k.await("n2 to be back", answers(1))
	k.press("z")
	k.await("n2 to be frozen", is(Paused, 1))
	k.press("z")
	k.await("n2 to go on", answers(1))
	k.press("3", "p")
	k.await("n3 to be cut off", is(Cut, 2))
	k.press("1", "p") // heals the network, whichever node is selected
	k.await("n3 to be heard again", answers(2))
	pid := s.Cluster.Nodes[0].Pid()
	k.press("r")
	k.await("n1 to be restarted", answers(0))
	if now := s.Cluster.Nodes[0].Pid(); now == pid || now == 0 {
		t.Errorf("n1 has pid %d, had %d", now, pid)
	}
	for _, id := range []string{"1", "2"} {
		k.await("a leader", func(l Look) bool { return l.Leader != "" && answers(0)(l) && answers(1)(l) })
		if s.Cluster.Leader() == s.Cluster.Node("n"+id) {
			continue
		}
		k.press(id, "t")
		k.await("n"+id+" to lead", func(l Look) bool { return l.Leader == "n"+id })
		break
	}
	k.press("2", "k") // the proof repairs the cluster
	k.await("writes", func(l Look) bool { return l.Confirmed > 50 })

	result, err := s.perform(t.Context(), (*actor).prove)
	if err != nil || !strings.HasPrefix(result, "Proved. ") {
		t.Fatalf("%q, %v", result, err)
	}
	k.await("the clients to write again", func(l Look) bool { return l.PerSecond["n3"] > 0 })
	if _, err := do(s.Cluster.Nodes[0], "DEL", s.Load.writers[2].ledger[0].Key); err != nil {
		t.Fatal(err)
	}
	want := "demo:n3:0000000 was confirmed and is not there, read through n1"
	if _, err := s.perform(t.Context(), (*actor).prove); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("after a DEL: %v, want %s", err, want)
	}
}

// An act ends at its first error. Deferred steps still run, and their errors are added.
func TestActEndsAtItsFirstError(t *testing.T) {
	first, second := errors.New("first"), errors.New("second")
	_, err := new(Stage).perform(t.Context(), func(a *actor) {
		defer a.must(second)
		a.must(first)
		t.Error("the act went on")
	})
	if !errors.Is(err, first) || !errors.Is(err, second) {
		t.Errorf("%v, want both errors", err)
	}
	defer func() {
		if cause := recover(); cause != "a bug" {
			t.Errorf("the panic is %v", cause)
		}
	}()
	_, _ = new(Stage).perform(t.Context(), func(*actor) { panic("a bug") })
}
