package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/server/config"
)

// A slow reader of the log causes lost lines, but no delay. When it reads again, the log says how
// many lines are missing.
func TestLogWithoutAReader(t *testing.T) {
	read, write := io.Pipe() // has no buffer, so a write waits for the reader
	log, out := openLog(load(t), write)
	line := strings.Repeat("x", 1000)
	const lines = 2 * maxWaitingBytes / 1000
	for range lines {
		log.Info(line)
	}
	dropped := int(out.dropped.Load())
	if dropped == 0 || dropped >= lines {
		t.Fatalf("%d of %d lines dropped", dropped, lines)
	}
	go func() {
		out.close(time.Minute)
		write.Close()
	}()
	text, err := io.ReadAll(read)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(string(text), line); got != lines-dropped {
		t.Errorf("%d lines came, %d of %d were dropped", got, dropped, lines)
	}
	if want := fmt.Sprintf(`"event":"log","lines":%d}`+"\n", dropped); !strings.HasSuffix(string(text), want) {
		t.Errorf("the log does not end with %s", want)
	}
}

// failing refuses writes as long as err is set.
type failing struct {
	err  error
	text strings.Builder
}

func (f *failing) Write(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	return f.text.Write(p)
}

// A full disk also causes lost lines only.
func TestLogThatCannotBeWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &failing{err: errors.New("no space left on device")}
		log, out := openLog(load(t), file)
		for range 3 {
			log.Info("lost")
		}
		synctest.Wait()
		file.err = nil
		log.Info("written")
		out.close(time.Minute)
		if got := file.text.String(); strings.Contains(got, "lost") || !strings.Contains(got, "written") ||
			!strings.Contains(got, `"event":"log","lines":3}`) || out.dropped.Load() != 3 {
			t.Errorf("%d lines dropped, and the log has: %s", out.dropped.Load(), got)
		}
	})
}

// A node that ends does not wait long for a reader.
func TestCloseWithoutAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read, write := io.Pipe()
		log, out := openLog(load(t), write)
		log.Info("the last words")
		began := time.Now()
		out.close(flushTimeout)
		if took := time.Since(began); took != flushTimeout {
			t.Errorf("closed after %s", took)
		}
		read.Close()
	})
}

func load(t *testing.T, args ...string) *config.Settings {
	t.Helper()
	c, err := config.Load(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}
