// Command rueidis sends pipelines: see doc.go of package clients. It is a module of its own, so that redoubt does
// not depend on the library.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/redis/rueidis"
)

func main() {
	if os.Args[1] == "version" {
		fmt.Println("rueidis", rueidis.LibVer)
		return
	}
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: os.Args[3:]}) // it finds out the mode
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(send(client, lines.Text()))
	}
}

func send(client rueidis.Client, line string) error {
	how, list, _ := strings.Cut(line, ":")
	if how == "transaction" {
		list = "MULTI," + list + ",EXEC"
	}
	var commands rueidis.Commands
	for text := range strings.SplitSeq(list, ",") {
		commands = append(commands, build(client, strings.Fields(text)))
	}
	if how == "command" {
		return client.Do(context.Background(), commands[0]).Error()
	}
	for _, result := range client.DoMulti(context.Background(), commands...) {
		if err := result.Error(); err != nil && !rueidis.IsRedisNil(err) {
			return err
		}
	}
	return nil
}

// build uses the typed builders, because they say which commands may be repeated.
func build(client rueidis.Client, words []string) rueidis.Completed {
	switch b := client.B(); words[0] {
	case "GET":
		return b.Get().Key(words[1]).Build()
	case "INCR":
		return b.Incr().Key(words[1]).Build()
	case "EVAL":
		return b.Eval().Script(words[1]).Numkeys(1).Key(words[3]).Arg(words[4:]...).Build()
	case "MULTI":
		return b.Multi().Build()
	default:
		return b.Exec().Build()
	}
}
