package clients

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// goRedis is the client program for go-redis. The test binary runs it if goRedisEnv is set. Its
// value says whether the client repeats commands automatically.
func goRedis(args []string, repeats bool) {
	redis.SetLogger(quiet{})
	ctx := context.Background()
	switch args[0] {
	case "version":
		fmt.Fprintln(os.Stdout, "go-redis", redis.Version())
		return
	case "pipelines":
		client := connectGoRedis(args[1], args[2:], repeats)
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			fmt.Fprintln(os.Stdout, sendWithGoRedis(ctx, client, lines.Text()))
		}
		return
	}
	client, key := connectGoRedis(args[0], args[2:], repeats), args[1]
	pace := time.NewTicker(10 * time.Millisecond)
	for range pace.C {
		if n, err := client.Incr(ctx, key).Result(); err != nil {
			fmt.Fprintln(os.Stdout, "-", err)
		} else {
			fmt.Fprintln(os.Stdout, n)
		}
	}
}

func connectGoRedis(mode string, addrs []string, repeats bool) (client redis.UniversalClient) {
	retries := 0
	if !repeats {
		retries = -1
	}
	switch mode {
	case "plain":
		client = redis.NewClient(&redis.Options{Addr: addrs[0], MaxRetries: retries})
	case "sentinel":
		client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "redoubt", SentinelAddrs: addrs, MaxRetries: retries})
	case "cluster":
		// By default it notices a dead leader only after a minute: https://github.com/redis/go-redis/issues/3979.
		// If a connection breaks, it repeats the command up to MaxRedirects times, even with MaxRetries -1.
		client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs, MaxRetries: retries, MaxRedirects: retries, ClusterStateReloadInterval: time.Second})
	}
	return client
}

func sendWithGoRedis(ctx context.Context, client redis.UniversalClient, line string) error {
	how, list, _ := strings.Cut(line, ":")
	pipeline := client.Pipeline()
	if how == "transaction" {
		pipeline = client.TxPipeline()
	}
	for text := range strings.SplitSeq(list, ",") {
		var args []any
		for word := range strings.FieldsSeq(text) {
			args = append(args, word)
		}
		if how == "command" {
			return client.Do(ctx, args...).Err()
		}
		pipeline.Do(ctx, args...)
	}
	_, err := pipeline.Exec(ctx)
	return err
}

type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}
