package server

import (
	"strings"
	"testing"
)

func TestPhases(t *testing.T) {
	t.Parallel()
	const panics = phase(255)
	// One row for each phase, one column for each phase that is entered.
	for from, row := range [][]phase{
		running: {panics, inExec, blocked, paused, working, closing, ended},
		inExec:  {running, panics, panics, panics, panics, closing, ended},
		blocked: {running, panics, panics, panics, panics, closing, ended},
		paused:  {running, panics, panics, panics, panics, closing, ended},
		working: {running, panics, panics, panics, panics, closing, ended},
		closing: {closing, closing, closing, closing, closing, closing, ended},
		ended:   {ended, ended, ended, ended, ended, ended, ended},
	} {
		for next, want := range row {
			s := session{phase: phase(from)}
			func() {
				defer func() {
					if recover() != nil {
						s.phase = panics
					}
				}()
				s.enter(phase(next))
			}()
			if s.phase != want {
				t.Errorf("entering %d in phase %d gives %d, want %d", next, from, s.phase, want)
			}
		}
	}
}

// A command with a minus gets no reply.
func TestReplyModes(t *testing.T) {
	t.Parallel()
	for _, commands := range []string{
		"get skip -get get",
		"skip -skip -get get",
		"skip on get",
		"skip -off -get -skip -get on get",
		"-off reset get",
		"skip -reset get",
	} {
		var s session
		for word := range strings.FieldsSeq(commands) {
			name, wantMuted := strings.CutPrefix(word, "-")
			s.replies.beginCommand()
			switch name {
			case "on":
				s.replies = repliesOn
			case "off":
				s.replies = repliesOff
			case "skip":
				s.replies.skip()
			case "reset":
				s.reset()
			}
			if s.replies.mutes() != wantMuted {
				t.Errorf("%s: wrong at %s", commands, word)
			}
			s.replies.endCommand()
		}
	}
}

func TestResetKeepsTheLibrary(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, nil).addr)
	w.do(t, "CLIENT SETINFO LIB-NAME lib", "CLIENT SETINFO LIB-VER 1.2", "CLIENT SETNAME joe", "CLIENT NO-EVICT ON", "CLIENT NO-TOUCH ON", "RESET")
	awaitField(t, w, "CLIENT INFO", " name= ", " flags=N ", " lib-name=lib lib-ver=1.2")
}
