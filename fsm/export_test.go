package fsm

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

func TestAnExportNeedsNoMemoryForAValue(t *testing.T) {
	slow.Test(t)
	const (
		withGroup  = "redis.pcall('xgroup','create',k,'g',0,'mkstream') "
		boundBytes = 2 << 20
	)
	shapes := append(slices.Clone(coldShapes), []coldShape{
		{name: "pending entries", keys: 1, items: 60_000, fill: strings.Replace(addEntry, "v(200)", "1", 1)},
		{name: "consumers", keys: 1, items: 30_000, fill: withGroup + "r('xgroup','createconsumer',k,'g',v(200))"},
		{name: "groups", keys: 1, items: 30_000, fill: "r('xgroup','create',k,v(200),0,'mkstream')"},
		{name: "long entries", keys: 1, items: 100, fill: "r('xadd',k,i,'f',v(100000))"},
		{name: "a long element", keys: 1, items: 1, fill: "r('rpush',k,('v'):rep(3e6))"},
		{name: "a long field", keys: 1, items: 1, fill: "r('hsetex',k,'ex',999,'fields',1,i,('v'):rep(3e6))"},
		{name: "expired fields", keys: 1, items: 30_000, fill: "r('hsetex',k,'ex',1+i%2*999,'fields',1,i,v(400))"},
	}...)
	values := &watchedValues{t: t, valuesElsewhere: valuesElsewhere{all: make([]byte, 0, 64<<20)}}
	for _, sh := range shapes {
		values.all = values.all[:0]
		config := Config{Values: values, Budget: smallBudget}
		s, err := RestoreThin(bytes.NewReader(sh.thinImage(t, config)), config)
		if err != nil {
			t.Fatal(err)
		}
		s.now += 5000
		grownBytes, _ := values.watch(s, func() {
			err = s.View().WriteRDB(RDBOptions{}, func([]byte) error {
				values.measure()
				return nil
			})
		})
		if err != nil || grownBytes > boundBytes {
			t.Errorf("%s: the heap grows by %d KB: %v", sh.name, grownBytes>>10, err)
		}
	}
}

func TestAnExportFailsWithoutRoomForALongCopy(t *testing.T) {
	for _, fill := range []string{
		"r('xadd','k',1,'f',('v'):rep(1e6))",
		"r('xgroup','create','k',('g'):rep(1e6),0,'mkstream')",
		"r('xgroup','create','k','g',0,'mkstream') r('xgroup','createconsumer','k','g',('c'):rep(1e6))",
	} {
		s := newest(Config{})
		applyAlone(s, evalOf(fill))
		for want, fits := range map[error]bool{nil: true, errNoMemoryForExport: false} {
			err := s.WriteRDB(RDBOptions{MakeRoom: func(int) bool { return fits }}, func([]byte) error { return nil })
			if !errors.Is(err, want) {
				t.Errorf("%s: fits is %v: %v", fill, fits, err)
			}
		}
	}
}

func TestAnExportAsksForTheMemoryOfAnEntryWithManyFields(t *testing.T) {
	for _, textBytes := range []int{0, 1, 200} {
		s, askedBytes := newest(Config{}), int64(0)
		fields := slices.Repeat([]string{strings.Repeat("a", textBytes)}, 50_000)
		applyAlone(s, commandIn(0, append([]string{"XADD", "k", "*"}, fields...)...))
		options := RDBOptions{MakeRoom: func(bytes int) bool {
			askedBytes += int64(bytes)
			return true
		}}
		bytes := allocatedBy(func() { _ = s.WriteRDB(options, func([]byte) error { return nil }) })
		if bytes > askedBytes*5/4+1<<20 {
			t.Errorf("fields of %d bytes: it allocates %d KB, and asks for %d KB", textBytes, bytes>>10, askedBytes>>10)
		}
	}
}

// The check of a value comes before its first piece.
func TestAnExportEndsWithinALargeValue(t *testing.T) {
	stopped := errors.New("stopped")
	for _, fill := range []string{"for i=1,3000 do r('rpush','k',('v'):rep(900)) end", "r('set','k',('v'):rep(3e6))"} {
		warm := newest(Config{})
		applyAlone(warm, evalOf(fill))
		cold, _ := onSlowDisk(fill)
		for _, s := range []*Store{warm, cold} {
			checks, sentBytes := 0, 0
			check := func() error {
				checks++
				if checks < 3 {
					return nil
				}
				return stopped
			}
			err := s.View().WriteRDB(RDBOptions{Check: check}, func(piece []byte) error {
				sentBytes += len(piece)
				return nil
			})
			if !errors.Is(err, stopped) || sentBytes > 0 {
				t.Errorf("%s, with %d cold bytes: %v after %d bytes", fill, s.ColdBytes(), err, sentBytes)
			}
		}
	}
}
