package chaos

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
)

// sessions is a workload of keys that expire. Each must exist until its time, and not longer.
type sessions struct {
	*notes
	recent [sessionClients][]session // confirmed ones, by client; the oldest first
}

type session struct {
	key, value string
	end        time.Time
}

const (
	sessionClients = 3
	recentSessions = 2000
	longestSession = time.Minute
	// expiryMargin is how far the time of the log may be from that of the clients.
	expiryMargin = time.Second
)

func (s *sessions) run(ctx context.Context, all clients) {
	all.run(ctx, sessionClients, func(c *client) time.Duration {
		own := &s.recent[c.number]
		key := fmt.Sprintf("session:%d:%d:%d", all.round, c.number, c.steps)
		end := time.Now().Add(between(c.rng, 0, longestSession))
		opened := session{key, randomText(c.rng, c.rng.IntN(2000)), end}
		endMs := strconv.FormatInt(end.UnixMilli(), 10)
		_, out := c.Command(probe.ReplyTimeout, "SET", key, opened.value, "PXAT", endMs)
		if s.isAcknowledged(out) {
			*own = append((*own)[max(0, len(*own)-recentSessions):], opened)
		}
		if c.rng.IntN(20) == 0 {
			c.Next()
		}
		if len(*own) > 0 {
			s.visit(c, (*own)[c.rng.IntN(len(*own))])
		}
		return between(c.rng, 0, 30*time.Millisecond)
	})
}

func (s *sessions) visit(c *client, visited session) {
	called := time.Now()
	v, out := c.Command(probe.ReplyTimeout, "GET", visited.key)
	switch {
	case !s.isAcknowledged(out):
	case v.Null && time.Until(visited.end) > expiryMargin:
		s.mistake("%s is gone at %s, %v before its time", visited.key, c.Node().ID, time.Until(visited.end))
	case v.Null:
		s.count("expired", 1)
	case v.Str != visited.value:
		s.mistake("%s has another value at %s", visited.key, c.Node().ID)
	case called.Sub(visited.end) > expiryMargin:
		s.mistake("%s exists at %s, %v after its time", visited.key, c.Node().ID, called.Sub(visited.end))
	default:
		s.count("alive", 1)
	}
}

// verify has nothing to do, because visit has found all mistakes.
func (s *sessions) verify(context.Context, *caller, []probe.Operation) error { return nil }

// finish waits until all keys with an expiry have been deleted. Then the later checks compare data that do not change.
func (s *sessions) finish(ctx context.Context, c *caller) error {
	for {
		info, err := c.Retry(ctx, []string{"INFO", "keyspace"})
		if err != nil || strings.Contains(info[0].Str, ",expires=0,") {
			return err
		}
		if await.Time(ctx, time.Second) != nil {
			return errors.New("keys with an expiry remain: " + info[0].Str)
		}
	}
}
