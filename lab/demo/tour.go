package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"redoubt/admin/monitor"
	"redoubt/admin/screen"
	"redoubt/lab/cluster"
)

const (
	lookLength = 150 * time.Millisecond // between two looks at the cluster
	spinLength = 100 * time.Millisecond // between two frames
	maxEvents  = 200
)

// Run shows the demo in a terminal until the user quits or ctx ends. It returns an error if the
// last proof failed.
func Run(ctx context.Context, config Config, in io.Reader, out io.Writer) (err error) {
	fmt.Fprintf(out, "starting %d nodes …\n", config.Nodes)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	t := &tour{ctx: ctx}
	if t.stage, err = Open(ctx, config, t.note); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer func() {
		stop() // Close waits for the current act
		err = errors.Join(err, t.stage.Close())
	}()
	t.story, t.selected = t.stage.Story(), t.stage.Cluster.Nodes[0].ID
	terminal := screen.Terminal{Title: "redoubt demo", PollEvery: lookLength, DrawEvery: spinLength, Keys: in, Out: out}
	err = terminal.Run(ctx, t)
	fmt.Fprintf(out, "\n%s\n", plainLook(t.look)) // the screen of the tour is gone now
	if t.result != "" {
		fmt.Fprintf(out, "\n%s\n", strings.Join(paragraphs(t.result, textWidth), "\n"))
	}
	return errors.Join(err, t.failure)
}

// tour is the screen.Program of Run.
type tour struct {
	scene
	ctx     context.Context // its end stops the current act
	stage   *Stage
	began   time.Time // of the current act
	failure error     // of the last proof

	mu    sync.Mutex
	noted []monitor.Event
}

// note keeps an event for the next frames. Any goroutine may call it.
func (t *tour) note(e monitor.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noted = screen.Last(append(t.noted, e), maxEvents)
}

func (t *tour) Frame(width, height int) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events, t.runningFor = t.noted, time.Since(t.began)
	return t.frame(width, height)
}

func (t *tour) Poll() screen.Job {
	return func() func() {
		look := t.stage.Look()
		return func() {
			t.look = look
			t.move(0) // the selected node may have been removed
		}
	}
}

// Press handles a key. Only one act at a time may change the cluster, so keys that would start another
// one are ignored.
func (t *tour) Press(key string) screen.Job {
	switch {
	case key == "up":
		t.move(-1)
	case key == "down":
		t.move(1)
	case slices.ContainsFunc(t.stage.nodes(), func(n *cluster.Node) bool { return n.ID == "n"+key }):
		t.selected = "n" + key
	case t.running != "":
	case key == "enter" || key == "space":
		return t.enter()
	default:
		n := t.move(0)
		if name, act := actOfKey(key, n); act != nil {
			return t.start(name, func(a *actor) { act(a, n) }, t.keyDone)
		}
	}
	return nil
}

// move moves the selection by some rows and returns the selected node. After the last node comes the
// first one, which also takes the place of a node that was removed.
func (t *tour) move(rows int) *cluster.Node {
	nodes := t.stage.nodes()
	i := max(0, slices.IndexFunc(nodes, func(n *cluster.Node) bool { return n.ID == t.selected }))
	n := nodes[(i+rows+len(nodes))%len(nodes)]
	t.selected = n.ID
	return n
}

// enter starts the next act, or goes to the next step.
func (t *tour) enter() screen.Job {
	acts := t.story[t.step].Acts
	if t.act == len(acts) {
		t.step, t.act, t.result = t.step+1, 0, ""
		return nil
	}
	_, button := t.next()
	return t.start(button, acts[t.act].do, t.actDone)
}

// start returns the job that performs an act. done gets its result.
func (t *tour) start(name string, act func(*actor), done func(result string, err error)) screen.Job {
	t.running, t.began = name, time.Now()
	return func() func() {
		result, err := t.stage.perform(t.ctx, act)
		return func() {
			t.running = ""
			done(result, err)
		}
	}
}

func (t *tour) keyDone(_ string, err error) {
	if err != nil {
		t.stage.warn("%v", err)
	}
}

// actDone shows the result of an act and prepares the next one. If the act has failed, Enter repeats
// the step from its first act.
func (t *tour) actDone(result string, err error) {
	t.result, t.failed = result, err != nil
	last := t.step == len(t.story)-1
	if last {
		t.failure = err
	}
	switch {
	case err != nil:
		t.result, t.act = err.Error(), 0 // the acts of a step depend on each other
	case last:
		t.over = true
	default:
		t.act++
	}
}
