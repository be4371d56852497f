package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strconv"

	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/lab/traffic"
	"redoubt/resp"
)

// runServer sends the loads to a whole server under callgrind. One connection sends one pipeline at a time, so the
// server forms the same batches in each run.
func (o *options) runServer(ctx context.Context, dir string, loads []traffic.Load) error {
	ports, claim, err := freeport.Reserve(2)
	if err != nil {
		return err
	}
	defer claim.Close()
	port := strconv.Itoa(ports[0])
	addr, peerAddr := net.JoinHostPort("127.0.0.1", port), fmt.Sprint("127.0.0.1:", ports[1])
	server := callgrind(ctx, dir, "redoubt/server.echo", o.Redoubt, "serve", "--addr", addr, "--peer-addr", peerAddr,
		"--http-addr", "", "--event-loops", "1", "--data-dir", filepath.Join(dir, "data"), "--log-level", "error")
	if o.Redis != "" {
		server = callgrind(ctx, dir, "echoCommand", o.Redis, "--port", port, "--bind", "127.0.0.1", "--dir", dir,
			"--save", "", "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0",
			"--hz", "1")
	}
	if err := server.Start(); err != nil {
		return err
	}
	defer func() {
		_ = server.Process.Kill() // it may have ended
		_ = server.Wait()
	}()
	client, err := awaitWrites(ctx, addr)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, l := range loads {
		before, measured := pipelinesOf(&l)
		for _, phase := range [][][]traffic.Command{before, measured} {
			if err := send(client, phase); err != nil {
				return fmt.Errorf("%s: %w", l.Name, err)
			}
		}
	}
	return nil
}

func awaitWrites(ctx context.Context, addr string) (client *resp.Client, err error) {
	ctx, cancel := context.WithTimeout(ctx, await.Patience)
	defer cancel()
	err = await.Done(ctx, "the server", func() (bool, error) {
		c, err := resp.Dial(addr, await.Patience)
		if err != nil {
			return false, nil
		}
		if _, err := c.Call("DEL", "nothing"); err != nil {
			return false, c.Close()
		}
		client = c
		return true, nil
	})
	return client, err
}

// send ends with an ECHO. Callgrind writes its counts when the server enters the function of that command.
func send(client *resp.Client, pipelines [][]traffic.Command) error {
	for _, pipeline := range pipelines {
		for _, args := range pipeline {
			if err := client.SendBytes(args...); err != nil {
				return err
			}
		}
		if err := client.Flush(); err != nil {
			return err
		}
		for range pipeline {
			reply, err := client.Receive()
			if err == nil {
				err = reply.Err()
			}
			if err != nil {
				return err
			}
		}
	}
	_, err := client.Call("ECHO", "mark")
	return err
}
