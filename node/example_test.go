package node_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"redoubt/node"
	"redoubt/resp"
)

func ExampleStart() {
	dir, err := os.MkdirTemp("", "redoubt")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	n, err := node.Start(context.Background(), node.Config{
		Flags: []string{"--addr", "127.0.0.1:0", "--data-dir", dir},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()

	client, err := resp.Dial(n.Addr(), time.Minute) // or any other client of Redis
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	reply, err := client.Call("INCRBY", "visits", "3")
	fmt.Println(reply.Int, err)
	// Output: 3 <nil>
}
