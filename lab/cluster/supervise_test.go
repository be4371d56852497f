package cluster

import "testing"

// Supervise says "killed" only if a signal ended the node.
func TestSuperviseSaysHowANodeEnded(t *testing.T) {
	for code, want := range map[int]string{-1: "was killed", 1: "ended with code 1 (its log is n1.log)"} {
		if got := ending(code, "n1.log"); got != want {
			t.Errorf("code %d: %q, want %q", code, got, want)
		}
	}
}
