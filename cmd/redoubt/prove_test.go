package main

import (
	"bytes"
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

func TestProveUsage(t *testing.T) {
	for _, args := range []string{"", "http://a", "a:1 --duration 1h", "a:1 --rounds 0", "a:1 --wait=-1", "a:1 --patience 0s", "a:1 --user u"} {
		var stdout, stderr bytes.Buffer
		if code := runCommand(t.Context(), "prove", strings.Fields(args), &stdout, &stderr); code != exitUsage || stderr.Len() == 0 {
			t.Errorf("prove %s: code %d, %q", args, code, &stderr)
		}
	}
}
