package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestFirstComeFirstServed sends random pushes, pops and disconnections of clients to a store
// and to a simple model. The client that has waited longest must get an element, for any of its
// keys. If a client has disconnected, its element must return to its end of the list.
func TestFirstComeFirstServed(t *testing.T) {
	for range 300 {
		seed := uint64(time.Now().UnixNano())
		w := waitingWorld{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), store: newest(Config{}), lists: map[string][]string{}}
		for w.step = range 200 {
			w.next()
		}
	}
}

type waitingWorld struct {
	t       *testing.T
	seed    uint64
	step    int
	rng     *rand.Rand
	store   *Store
	lists   map[string][]string // the queues of the model
	clients []*waitingUser      // in the order in which they began to wait
	made    int
}

type waitingUser struct {
	since   uint64
	command Command
	keys    []string
	right   bool
	got     string // the element that it got; "": none yet
	from    string // the key of this element
}

func (w *waitingWorld) next() {
	keys := []string{"a", "b", "c"}
	w.rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	keys = keys[:1+w.rng.IntN(len(keys))]
	switch choice := w.rng.IntN(10); {
	case choice < 4:
		w.made++
		element := fmt.Sprint(w.made)
		list, name := w.lists[keys[0]], "RPUSH"
		if w.rng.IntN(2) == 0 {
			name, list = "LPUSH", append([]string{element}, list...)
		} else {
			list = append(list, element)
		}
		w.lists[keys[0]] = list
		w.run(commandIn(0, name, keys[0], element))
		w.serve(keys[0])
	case choice < 8:
		w.pop(keys)
	case len(w.clients) > 0:
		w.end(w.rng.IntN(len(w.clients)), choice == 8)
	}
	for _, key := range []string{"a", "b", "c"} {
		reply := showReply(w.store.ReadBatch([]Command{commandIn(0, "LRANGE", key, "0", "-1")}, 1, nil))
		if want := fmt.Sprintf("%q", w.lists[key]); reply != want {
			w.t.Fatalf("seed %d, step %d: %s is %s, want %s", w.seed, w.step, key, reply, want)
		}
	}
}

func (w *waitingWorld) run(c Command) string {
	entry := AppendEntry(nil, []Command{c})
	Stamp(entry, 1, 1)
	SetOrigin(entry, Origin{Boot: 1, Seq: 1})
	reply := w.store.Apply(w.store.Index()+1, entry, nil)
	if len(reply) == 0 {
		return ""
	}
	return showReply(reply)
}

// pop adds a client that pops an element or waits.
func (w *waitingWorld) pop(keys []string) {
	u := &waitingUser{keys: keys, right: w.rng.IntN(2) == 0}
	name := "BLPOP"
	if u.right {
		name = "BRPOP"
	}
	u.command = commandIn(0, append(append([]string{name}, keys...), "0")...)
	u.command.Waiting = &Waiting{}
	reply := w.run(u.command)
	w.give(u)
	if want := u.reply(); reply != want {
		w.t.Fatalf("seed %d, step %d: %s %q: %s, want %s", w.seed, w.step, name, keys, reply, want)
	}
	if u.got == "" {
		u.since = w.store.Index()
		w.clients = append(w.clients, u)
	}
}

// give pops an element from the first list that has one.
func (w *waitingWorld) give(u *waitingUser) {
	for _, key := range u.keys {
		if list := w.lists[key]; len(list) > 0 {
			at := 0
			if u.right {
				at = len(list) - 1
			}
			u.got, u.from, w.lists[key] = list[at], key, slices.Delete(slices.Clone(list), at, at+1)
			return
		}
	}
}

func (u *waitingUser) reply() string {
	if u.got == "" {
		return ""
	}
	return fmt.Sprintf("[%q %q]", u.from, u.got)
}

func (w *waitingWorld) serve(key string) {
	for _, u := range w.clients {
		if u.got == "" && slices.Contains(u.keys, key) {
			w.give(u)
		}
	}
}

// end makes a client read its element or, if it has disconnected, return the element.
func (w *waitingWorld) end(i int, gone bool) {
	u := w.clients[i]
	w.clients = slices.Delete(w.clients, i, i+1)
	if !gone {
		u.command.Waiting = &Waiting{Since: u.since, Stop: true}
		if got, want := w.run(u.command), u.reply(); got != want {
			w.t.Fatalf("seed %d, step %d: the client that waited for %q since %d gets %s, want %s", w.seed, w.step, u.keys, u.since, got, want)
		}
		return
	}
	w.run(Command{Gone: &Gone{Since: u.since}})
	if u.got == "" {
		return
	}
	if list := w.lists[u.from]; u.right {
		w.lists[u.from] = append(slices.Clone(list), u.got)
	} else {
		w.lists[u.from] = append([]string{u.got}, list...)
	}
	w.serve(u.from)
}
