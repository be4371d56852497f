package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
	"redoubt/internal/humanize"
)

const (
	readTime = 4 * time.Second // to read what will happen
	lookTime = 3 * time.Second // to read the result

	textWidth = 78
)

// Play shows the whole story as plain text, without keys. It returns an error if an act or the
// proof fails, or if ctx ends before. speed divides the pauses.
func Play(ctx context.Context, config Config, speed float64, w io.Writer) (err error) {
	out := log.New(w, "", 0) // has a lock, because events come from several goroutines
	out.Printf("redoubt demo: starting %d nodes on this machine", config.Nodes)
	s, err := Open(ctx, config, func(e monitor.Event) { out.Print(plainEvent(e)) })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	tell := func(text string) { out.Printf("%s\n\n", strings.Join(paragraphs(text, textWidth), "\n")) }
	pause := func(d time.Duration) { _ = await.Time(ctx, time.Duration(float64(d)/speed)) }
	story := s.Story()
	for i, step := range story {
		out.Printf("\n── %d of %d: %s ──\n\n", i+1, len(story), step.Title)
		for _, act := range step.Acts {
			tell(act.Text)
			pause(readTime)
			result, err := s.perform(ctx, act.do)
			switch {
			case ctx.Err() != nil:
				return errors.New("interrupted before the proof")
			case err != nil:
				return fmt.Errorf("%s: %w", act.Button, err)
			}
			out.Printf("\n%s\n\n=> %s\n\n", plainLook(s.Look()), strings.Join(paragraphs(result, textWidth-3), "\n   "))
			pause(lookTime)
		}
		if step.After != "" {
			tell(step.After)
		}
	}
	return nil
}

func plainEvent(e monitor.Event) string {
	sign := " "
	if e.Level != monitor.LevelInfo {
		sign = "!"
	}
	return fmt.Sprintf("    %s %s %s", e.At.Format(eventTime), sign, e.Text)
}

// plainLook has the table of nodes and the results of the clients, without colours.
func plainLook(l Look) string {
	return fmt.Sprintf("%s\n  writes: %s confirmed, %s refused, %s of unknown outcome; longest gap %s",
		ansi.Strip(strings.Join(l.table(80, ""), "\n")),
		humanize.Comma(l.Confirmed), humanize.Comma(l.Refused), humanize.Comma(l.Unknown), short(l.LongestGap))
}
