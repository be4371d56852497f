package main

import (
	"bytes"
	"os"
	"testing"
)

func TestDashboardIsUpToDate(t *testing.T) {
	committed, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(committed, generate()) {
		t.Errorf(`%s is not what this program writes: change the program, and run "make dashboard"`, path)
	}
}
