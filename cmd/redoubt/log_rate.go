package main

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Clients can cause log lines, and the log may share its volume with the data. So each place in the code has a rate
// limit. One limit for the whole log would let a flood hide all other lines.
const (
	logBytesPerSecond = 256
	logBurst          = 1024 * time.Second // so many seconds of that rate may come at once
	logLineBytes      = 128                // besides its message and its attributes
)

// rateLimitedHandler drops the records beyond that rate. The next one from the same place says how many.
type rateLimitedHandler struct {
	slog.Handler
	limits *logLimits
}

type logLimits struct {
	onDrop func()

	mu     sync.Mutex
	places map[uintptr]logPlace // by slog.Record.PC
}

type logPlace struct {
	paidAt     time.Time // when the rate has made up for all earlier lines
	suppressed int
}

// withRateLimit returns a logger that writes to log. It has no limit while log writes debug lines.
func withRateLimit(log *slog.Logger, onDrop func()) *slog.Logger {
	return slog.New(rateLimitedHandler{log.Handler(), &logLimits{onDrop: onDrop, places: map[uintptr]logPlace{}}})
}

func (h rateLimitedHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.Enabled(ctx, slog.LevelDebug) {
		return h.Handler.Handle(ctx, r)
	}
	suppressed, isAllowed := h.limits.allow(r.PC, bytesOfRecord(&r))
	if !isAllowed {
		return nil
	}
	if suppressed > 0 {
		r = r.Clone()
		r.Add("suppressed", suppressed)
	}
	return h.Handler.Handle(ctx, r)
}

func (h rateLimitedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return rateLimitedHandler{h.Handler.WithAttrs(attrs), h.limits}
}

func (h rateLimitedHandler) WithGroup(name string) slog.Handler {
	return rateLimitedHandler{h.Handler.WithGroup(name), h.limits}
}

func (l *logLimits) allow(pc uintptr, bytes int) (suppressed int, isAllowed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	place, now := l.places[pc], time.Now()
	debt := max(0, place.paidAt.Sub(now))
	if debt > logBurst {
		l.places[pc] = logPlace{place.paidAt, place.suppressed + 1}
		l.onDrop()
		return 0, false
	}
	cost := time.Duration(bytes) * time.Second / logBytesPerSecond
	l.places[pc] = logPlace{paidAt: now.Add(debt + cost)}
	return place.suppressed, true
}

// bytesOfRecord estimates the length of a line.
func bytesOfRecord(r *slog.Record) int {
	bytes := logLineBytes + len(r.Message)
	for attr := range r.Attrs {
		bytes += len(attr.Key) + len(attr.Value.String())
	}
	return bytes
}
