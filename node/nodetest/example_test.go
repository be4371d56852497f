package nodetest_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"redoubt/node/nodetest"
)

// exampleT stands for the argument of a test, because an example has none.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()            {}
func (*exampleT) Failed() bool       { return false }
func (t *exampleT) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) TempDir() string {
	dir, err := os.MkdirTemp("", "nodetest")
	if err != nil {
		panic(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (t *exampleT) end() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}

func ExampleStart() {
	t := new(exampleT) // a test uses its *testing.T
	defer t.end()
	ctx := context.Background()

	cluster := nodetest.Start(t, 3)
	client := redis.NewClient(&redis.Options{Addr: cluster.Leader()})
	defer client.Close()
	client.Set(ctx, "greeting", "hello", 0)

	cluster.KillLeader()

	client = redis.NewClient(&redis.Options{Addr: cluster.Leader()})
	defer client.Close()
	fmt.Println(client.Get(ctx, "greeting").Val())
	// Output: hello
}
