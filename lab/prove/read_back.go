package prove

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
)

// batch is the number of keys or jobs in one command. It is small, because the server may have other work.
const batch = 500

// ending is what a node has after the clients have stopped.
type ending struct {
	node string
	at   int64
	// gone has the confirmed writes and jobs that the node does not have, as indexes into the history.
	gone []int
}

// readBack returns what is gone. All nodes that confirm writes must agree, because one of them may be an
// old primary whose data will be dropped. What is gone must stay so for Config.Settle, because it may be
// on its way.
func (r *run) readBack(ctx context.Context, history []probe.Operation) (*ending, error) {
	var first *ending // of those that are equal to the newest
	for began := time.Now(); ; _ = await.Time(ctx, failedPause) {
		if r.report.Aborted != "" {
			return nil, errors.New("the keys had to be deleted at once")
		}
		end, err := r.readAllNodes(history)
		switch {
		case err != nil:
			first = nil
		case len(end.gone) == 0:
			return end, nil
		case first == nil || !slices.Equal(first.gone, end.gone):
			first, err = end, errors.New("the data still changes")
		case time.Duration(end.at-first.at) >= r.config.Settle:
			return end, nil
		}
		if first != nil {
			_ = await.Time(ctx, r.config.Settle)
		}
		if err != nil && time.Since(began) > r.config.Patience+2*r.config.Settle {
			return nil, err
		}
	}
}

func (r *run) readAllNodes(history []probe.Operation) (agreed *ending, err error) {
	var failures []error
	for i := range r.config.Servers {
		c := r.newClientAt(i)
		if _, err := c.ask("INCR", r.prefix+markerKey); err != nil {
			failures = append(failures, err)
			continue
		}
		end, err := c.readEnding(history)
		c.guard() // it may have evicted keys since the clients stopped
		c.Disconnect()
		if err != nil {
			return nil, err
		}
		if agreed != nil && !slices.Equal(agreed.gone, end.gone) {
			return nil, fmt.Errorf("%s and %s both confirm writes, but have different data", agreed.node, end.node)
		}
		agreed = end
	}
	if agreed == nil {
		return nil, errors.Join(failures...)
	}
	return agreed, nil
}

func (c *client) readEnding(history []probe.Operation) (*ending, error) {
	// A late RPOPLPUSH may still move a job. In this order of the lists it cannot hide the job.
	jobs := map[string]bool{}
	for _, list := range []string{queueKey, takenKey} {
		if err := c.readList(c.prefix+list, jobs); err != nil {
			return nil, err
		}
	}
	var writes, pushes []int
	for i, op := range history {
		switch {
		case !op.Known:
		case op.Verb == take:
			jobs[op.Reply] = true // a worker has it
		case op.Verb == push:
			pushes = append(pushes, i)
		case strings.HasPrefix(op.Key, c.prefix+writeKey):
			writes = append(writes, i)
		}
	}
	gone := slices.DeleteFunc(pushes, func(i int) bool { return jobs[history[i].Arg] })
	for some := range slices.Chunk(writes, batch) {
		command := []string{"MGET"}
		for _, i := range some {
			command = append(command, history[i].Key)
		}
		v, err := c.ask(command...)
		if err != nil {
			return nil, err
		}
		if len(v.Array) != len(some) {
			return nil, fmt.Errorf("%s: MGET of %d keys returns %d values", c.Node().Name(), len(some), len(v.Array))
		}
		for at, i := range some {
			if v.Array[at].Str != history[i].Arg {
				gone = append(gone, i)
			}
		}
	}
	if _, err := c.ask("INCR", c.prefix+markerKey); err != nil { // it has not become a replica in the meantime
		return nil, err
	}
	return &ending{c.Node().Name(), c.Recorder.Now(), gone}, c.checkMajority()
}

func (c *client) readList(key string, into map[string]bool) error {
	for from := 0; ; from += batch {
		v, err := c.ask("LRANGE", key, strconv.Itoa(from), strconv.Itoa(from+batch-1))
		if err != nil {
			return err
		}
		for _, job := range probe.Texts(v) {
			into[job] = true
		}
		if len(v.Array) < batch {
			return nil
		}
		if from > int(c.Recorder.Now()/int64(pause))*c.clientsPerWorkload() {
			return fmt.Errorf("%s: %s has more jobs than the clients have pushed", c.Node().Name(), key)
		}
	}
}

// cleanUp deletes the keys of the run through each node that allows it. One such node is enough.
func (r *run) cleanUp(history []probe.Operation) error {
	keys := map[string]bool{r.prefix + markerKey: true, r.prefix + takenKey: true}
	for _, op := range history {
		keys[op.Key] = true
	}
	var failures []error
	for i := range r.config.Servers {
		c := r.newClientAt(i)
		if err := c.deleteKeys(slices.Collect(maps.Keys(keys))); err != nil {
			failures = append(failures, err)
		}
		c.Disconnect()
	}
	if len(failures) < len(r.config.Servers) {
		return nil
	}
	return errors.Join(failures...)
}

func (c *client) deleteKeys(keys []string) error {
	for some := range slices.Chunk(keys, batch) {
		if _, err := c.ask(append([]string{"DEL"}, some...)...); err != nil {
			return err
		}
	}
	return c.checkMajority()
}
