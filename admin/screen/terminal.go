package screen

import (
	"context"
	"errors"
	"io"
	"time"

	tea "charm.land/bubbletea/v2"
)

// Program is what a Terminal shows. One goroutine calls its methods, so it needs no lock.
type Program interface {
	Frame(width, height int) string
	// Poll returns the job that gets new figures, or nil. Only one of these jobs runs at a time.
	Poll() Job
	// Press handles a key, such as "k" or "enter". It may return a job.
	Press(key string) Job
}

// Job runs in the background and must not touch the Program. The function that it returns may.
type Job func() (finish func())

// Terminal shows a Program on the whole screen.
type Terminal struct {
	Title     string
	PollEvery time.Duration
	DrawEvery time.Duration // a frame is also drawn after each key and each job
	Keys      io.Reader     // may be nil
	Out       io.Writer
}

// Run returns when the user quits or ctx ends. It does not wait for jobs.
func (t Terminal) Run(ctx context.Context, p Program) error {
	m := &model{Terminal: t, program: p}
	program := tea.NewProgram(m,
		tea.WithContext(ctx), tea.WithInput(t.Keys), tea.WithOutput(t.Out), tea.WithoutSignalHandler())
	_, err := program.Run()
	if errors.Is(err, tea.ErrProgramKilled) && ctx.Err() != nil {
		return nil
	}
	return err
}

// model connects a Program to bubbletea.
type model struct {
	Terminal
	program       Program
	width, height int // 0 = still unknown
}

type (
	drawMsg   struct{}
	pollMsg   struct{}
	finishMsg func()
)

func after(d time.Duration, msg tea.Msg) tea.Cmd {
	return tea.Tick(d, func(time.Time) tea.Msg { return msg })
}

func start(job Job) tea.Cmd {
	if job == nil {
		return nil
	}
	return func() tea.Msg { return finishMsg(job()) }
}

func (m *model) Init() tea.Cmd { return tea.Batch(after(0, pollMsg{}), after(m.DrawEvery, drawMsg{})) }

func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case drawMsg:
		return m, after(m.DrawEvery, drawMsg{})
	case pollMsg: // the timer starts now, but its message waits for the job
		return m, tea.Sequence(start(m.program.Poll()), after(m.PollEvery, pollMsg{}))
	case finishMsg:
		msg()
	case tea.KeyPressMsg:
		if key := msg.String(); key != "q" && key != "ctrl+c" && key != "esc" {
			return m, start(m.program.Press(key))
		}
		return m, tea.Quit
	}
	return m, nil
}

func (m *model) View() tea.View {
	v := tea.View{AltScreen: true, WindowTitle: m.Title}
	if m.width > 0 {
		v.SetContent(m.program.Frame(m.width, m.height))
	}
	return v
}
