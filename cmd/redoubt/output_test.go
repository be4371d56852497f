package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/server/config"
)

// A slow reader of the log causes lost lines, but no delay. When it reads again, the log says how
// many lines are missing, at the place of each gap.
func TestLogWithoutAReader(t *testing.T) {
	line := strings.Repeat("x", 1000)
	const flood = 2 * maxWaitingBytes / 1000
	synctest.Test(t, func(t *testing.T) {
		read, write := io.Pipe() // has no buffer, so a write waits for the reader
		log, out := openLog(load(t), write)
		defer out.close(time.Minute)
		defer read.Close()
		reader := bufio.NewScanner(read)
		for gap := range 2 {
			// The writer must wait for the reader before the flood. Else it takes lines in the middle, which makes two gaps.
			log.Info("first")
			synctest.Wait()
			before := out.dropped.Load()
			for range flood {
				log.Info(line)
			}
			dropped := int(out.dropped.Load() - before)
			if dropped == 0 || dropped >= flood {
				t.Fatalf("gap %d: %d of %d lines dropped", gap, dropped, flood)
			}
			want := slices.Concat(
				[]string{"first"},
				slices.Repeat([]string{line}, flood-dropped),
				[]string{fmt.Sprintf(`"event":"log","lines":%d}`, dropped)},
			)
			for i, part := range want {
				if !reader.Scan() || !strings.Contains(reader.Text(), part) {
					t.Errorf("gap %d: line %d is %.200s, want %.200s in it", gap, i, reader.Text(), part)
					return
				}
			}
		}
	})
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
