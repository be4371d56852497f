package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFloodOfLogLinesIsShortAndHidesNoOthers(t *testing.T) {
	for _, textBytes := range []int{1, 4000} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			dropped := 0
			log := withRateLimit(slog.New(slog.NewJSONHandler(&out, nil)), func() { dropped++ })
			refuse := func() { log.With("client", 1).Warn("refused", "text", strings.Repeat("x", textBytes)) }
			for range 10_000 {
				refuse()
			}
			if written := strings.Count(out.String(), "\n"); out.Len() > 300<<10 || written+dropped != 10_000 {
				t.Errorf("%d lines take %d bytes, and %d are dropped", written, out.Len(), dropped)
			}
			out.Reset()
			log.Info("another place")
			<-time.After(time.Minute)
			refuse()
			if text := out.String(); !strings.Contains(text, "another place") || !strings.Contains(text, `"suppressed":`) {
				t.Errorf("after the flood: %.300s", text)
			}
		})
	}
}

func TestALineEachSecondIsNeverDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := withRateLimit(slog.New(slog.NewJSONHandler(&strings.Builder{}, nil)), func() { t.Fatal("a line is dropped") })
		for range 10_000 {
			log.Info("the snapshot is written", "event", "snapshot", "index", 123456789, "bytes", 123456789)
			<-time.After(time.Second)
		}
	})
}

func TestTheLogFileFollowsARotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	file, err := openLogFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for name, rotate := range map[string]func() error{
		"rename":   func() error { return os.Rename(path, path+".1") },
		"delete":   func() error { return os.Remove(path) },
		"truncate": func() error { return os.Truncate(path, 0) },
	} {
		_, _ = file.Write([]byte("old\n"))
		if err := rotate(); err != nil {
			t.Fatal(err)
		}
		_, _ = file.Write([]byte("new\n"))
		if text, err := os.ReadFile(path); string(text) != "new\n" {
			t.Errorf("%s: the file has %q, %v", name, text, err)
		}
	}
}
