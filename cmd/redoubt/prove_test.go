package main

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

func TestProveKeepsCommasInCommands(t *testing.T) {
	c, args, _ := findCommand([]string{"prove", "a:1", "--fault", "cut 6379,16379", "--fault", "kill"})
	err := c.parse(args)
	if got := c.flags.(*proveCommand).Fault; err != nil || len(got) != 2 || got[0] != "cut 6379,16379" {
		t.Errorf("commands %q, %v", got, err)
	}
}

func TestProveTakesAddressesAsOtherTools(t *testing.T) {
	for _, line := range []string{"--addr a:1,b:2", "--addr a:1 --addr b:2", "a:1,b:2", "a:1 redis://:x,y@b:2"} {
		c, args, _ := findCommand(strings.Fields("prove " + line))
		err := c.parse(args)
		o, wrong := c.flags.(*proveCommand).config(io.Discard)
		if err != nil || wrong != nil || len(o.Servers) != 2 || o.Servers[0].Addr != "a:1" || o.Servers[1].Addr != "b:2" {
			t.Errorf("%s: %+v, %v, %v", line, o.Servers, err, wrong)
		}
	}
}

func TestProveUsage(t *testing.T) {
	for _, args := range []string{"--fault true", "--sentinel a", "http://a", "a:1 --duration 1h", "a:1 --rounds 0", "a:1 --wait=-1", "a:1 --patience 0s", "a:1 --user u"} {
		var stdout, stderr bytes.Buffer
		if code := runCommand(t.Context(), "prove", strings.Fields(args), &stdout, &stderr); code != exitUsage || stderr.Len() == 0 {
			t.Errorf("prove %s: code %d, %q", args, code, &stderr)
		}
	}
}
