package fsm

import "math"

// The state has two times. Log time never goes back. It measures how long keys live, and all stored
// times are log times. The date follows the leader's clock, also when this is set back. Clients send
// and see dates. Both times are equal until a clock is set back.

// ClockStepMs: an entry whose time is more than this before the date sets the date back.
const ClockStepMs = 5000

// DateAfter returns the date after an entry with the time entryMs, from Level2 on.
func DateAfter(dateMs, entryMs int64) int64 {
	if entryMs > 0 && entryMs < dateMs-ClockStepMs {
		return entryMs
	}
	return max(dateMs, entryMs)
}

// advance moves both times to the time of an entry.
func (s *executor) advance(entryMs int64) {
	before := s.Date()
	switch date := DateAfter(before, entryMs); {
	case s.level < Level2:
	case date < before:
		s.aheadMs = uint64(s.now - date)
		s.setRequestsBack()
	case date-before > s.AheadMs()/2:
		// Probably the clock was behind and is right again. Keys must not expire because of that.
		s.aheadMs = uint64(max(0, s.now-date))
	}
	s.now = max(s.now, s.logTime(entryMs))
}

// Date returns the date in ms.
func (s *state) Date() int64 { return s.now - s.AheadMs() }

// AheadMs returns how far log time is ahead of the date. If the date advances by more than half of
// this in one entry, the difference shrinks instead. So a leader writes entries more often.
func (s *state) AheadMs() int64 { return int64(s.aheadMs) }

// logTime converts a date. Numbers below 1 are no dates and stay as they are.
func (s *state) logTime(dateMs int64) int64 {
	if dateMs <= 0 {
		return dateMs
	}
	return min(dateMs, math.MaxInt64-s.AheadMs()) + s.AheadMs()
}

// dateOf is the inverse of logTime.
func (s *state) dateOf(logMs int64) int64 {
	if logMs <= 0 {
		return logMs
	}
	return max(logMs-s.AheadMs(), 1)
}
