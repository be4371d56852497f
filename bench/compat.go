package bench

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// compatLink sends batches through a go-redis client that has one connection.
type compatLink struct{ client *redis.Client }

func dialCompat(ctx context.Context, addr string, o *Options) (link, error) {
	c := redis.NewClient(&redis.Options{
		Dialer: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return o.Dialer.Dial(ctx, net.Dialer{Timeout: o.Timeout}, addr, o.Timeout)
		},
		Addr: addr, Username: o.User, Password: o.Password, DB: o.DB,
		// A retry would be a request that is not counted, and it could execute a write twice.
		MaxRetries: -1, DialerRetries: 1, PoolSize: 1,
		DialTimeout: o.Timeout, ReadTimeout: o.Timeout, WriteTimeout: o.Timeout, PoolTimeout: o.Timeout,
	})
	if err := c.Ping(ctx).Err(); err != nil {
		c.Close()
		return nil, err
	}
	return &compatLink{client: c}, nil
}

func (l *compatLink) close() { l.client.Close() }

func (l *compatLink) roundTrip(batch []request) error {
	// The client has its own timeouts. An interrupted run waits for its replies.
	ctx := context.Background()
	cmds := make([]*redis.Cmd, len(batch))
	for i := range batch {
		args := make([]any, len(batch[i].args))
		for j, a := range batch[i].args {
			args[j] = a
		}
		cmds[i] = redis.NewCmd(ctx, args...)
	}
	if len(cmds) == 1 {
		_ = l.client.Process(ctx, cmds[0]) // the command contains its error
	} else {
		p := l.client.Pipeline()
		for _, c := range cmds {
			_ = p.Process(ctx, c) // only queued; Exec sends it
		}
		_, _ = p.Exec(ctx) // each command contains its error
	}
	now := time.Now()
	for i, c := range cmds {
		p, err := compatReply(c)
		if err != nil {
			return err
		}
		batch[i].reply, batch[i].arrived = p, now
	}
	return nil
}

// compatReply determines the RESP2 type of a reply from go-redis's result.
func compatReply(c *redis.Cmd) (reply, error) {
	v, err := c.Result()
	var said redis.Error
	switch {
	case errors.Is(err, redis.Nil):
		return reply{kind: '$', null: true}, nil
	case errors.As(err, &said):
		code, _, _ := strings.Cut(said.Error(), " ")
		return reply{kind: '-', code: code}, nil
	case err != nil:
		return reply{}, err
	}
	switch v.(type) {
	case int64:
		return reply{kind: ':'}, nil
	case []any:
		return reply{kind: '*'}, nil
	}
	return reply{kind: anyString}, nil
}
