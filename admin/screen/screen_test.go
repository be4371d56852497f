package screen

import (
	"math"
	"slices"
	"testing"

	tea "charm.land/bubbletea/v2"
)

func TestBars(t *testing.T) {
	unknown := math.NaN()
	for _, tt := range []struct {
		name          string
		curve         []float64
		width, height int
		want          []string
	}{
		{"empty", nil, 3, 1, []string{"   "}},
		{"newest on the right", []float64{1, 2, 4}, 5, 1, []string{"  ▂▄█"}},
		{"only what fits", []float64{9, 1, 2, 4}, 3, 1, []string{"▂▄█"}},
		{"zero is seen, unknown is not", []float64{0, unknown, 4}, 3, 1, []string{"▁ █"}},
		{"all zero", []float64{0, 0}, 2, 1, []string{"▁▁"}},
		{"two lines", []float64{1, 2, 3, 4}, 4, 2, []string{"  ▄█", "▄███"}},
	} {
		if got := Bars(tt.curve, Highest(tt.width, tt.curve), tt.width, tt.height, '▁'); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	got := Bars([]float64{9, 0, 1, 4, 8}, 8, 6, 2, '·')
	want := []string{
		" █   █",
		" █·▂██",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// echo shows the last key whose job has finished.
type echo struct{ text string }

func (e *echo) Frame(int, int) string { return e.text }
func (e *echo) Poll() Job             { return nil }
func (e *echo) Press(key string) Job {
	return func() func() { return func() { e.text = key } }
}

func TestKeys(t *testing.T) {
	m := &model{program: &echo{"no key"}}
	want := func(when, text string) {
		t.Helper()
		if got := m.View().Content; got != text {
			t.Errorf("%s the screen is %q, want %q", when, got, text)
		}
	}
	want("before the size is known", "")
	m.Update(tea.WindowSizeMsg{Width: 80, Height: 24})
	_, job := m.Update(tea.KeyPressMsg{Code: tea.KeyEnter})
	finish := job()
	want("while the job runs", "no key")
	m.Update(finish)
	want("after the job", "enter")
	for _, msg := range []tea.KeyPressMsg{{Code: 'q', Text: "q"}, {Code: 'c', Mod: tea.ModCtrl}, {Code: tea.KeyEscape}} {
		if _, cmd := m.Update(msg); cmd == nil || cmd() != tea.Quit() {
			t.Errorf("%s does not quit", msg)
		}
	}
}

// A program that is paused has no job. It must be polled again nevertheless.
func TestPollsGoOnWithoutAJob(t *testing.T) {
	m := &model{program: &echo{}}
	if _, cmd := m.Update(pollMsg{}); cmd == nil || cmd() != (pollMsg{}) {
		t.Error("no poll follows")
	}
}
