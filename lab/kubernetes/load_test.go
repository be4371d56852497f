package kubernetes

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"redoubt/internal/await"
)

// load writes a new key every 10 ms, through the service for clients.
type load struct {
	client *redis.Client
	paused sync.Mutex

	mu         sync.Mutex
	confirmed  []string // keys, each with its name as its value
	last       time.Time
	longestGap time.Duration // between two confirmed writes, since the last check
}

func (o *operator) connect(release string) *redis.Client {
	logging.Disable() // connections break on purpose
	client := redis.NewClient(&redis.Options{
		Addr:        release + ".default.svc:6379",
		Password:    o.password(),
		DialTimeout: time.Second, ReadTimeout: 2 * time.Second, DialerRetries: 1, MaxRetries: -1,
	})
	o.t.Cleanup(func() { client.Close() })
	return client
}

func (o *operator) startLoad(release string) *load {
	l := &load{client: o.connect(release), last: time.Now()}
	var wg sync.WaitGroup
	o.t.Cleanup(wg.Wait)
	ctx := o.t.Context()
	wg.Go(func() {
		for i := 0; await.Time(ctx, 10*time.Millisecond) == nil; i++ {
			l.paused.Lock()
			if key := "key" + strconv.Itoa(i); l.client.Set(ctx, key, key, 0).Err() == nil {
				l.confirm(key)
			}
			l.paused.Unlock()
		}
	})
	return l
}

func (l *load) confirm(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = append(l.confirmed, key)
	l.longestGap, l.last = max(l.longestGap, time.Since(l.last)), time.Now()
}

func (l *load) keys() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.confirmed)
}

// check waits for new writes, and then reads all.
func (l *load) check(t *testing.T) {
	t.Helper()
	before := len(l.keys())
	await.Until(t, "100 more confirmed writes", func() bool { return len(l.keys()) >= before+100 })
	l.readBack(t, l.client)
	l.mu.Lock()
	defer l.mu.Unlock()
	t.Logf("%d confirmed writes are there; the longest pause was %.1f s", len(l.confirmed), l.longestGap.Seconds())
	l.longestGap = 0
}

func (l *load) readBack(t *testing.T, client *redis.Client) {
	t.Helper()
	for keys := range slices.Chunk(l.keys(), 1000) {
		var got []any
		await.Until(t, "a read succeeds", func() bool {
			var err error
			got, err = client.MGet(t.Context(), keys...).Result()
			return err == nil
		})
		for i, key := range keys {
			if got[i] != key {
				t.Fatalf("the confirmed key %s has the value %v", key, got[i])
			}
		}
	}
}
