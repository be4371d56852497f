package server

import (
	"io"
	"testing"
	"time"
)

func TestSavesLeaveMostTimeToClients(t *testing.T) {
	for _, test := range []struct {
		took time.Duration
		err  error
		want time.Duration
	}{
		{time.Millisecond, nil, time.Second},
		{time.Millisecond, io.ErrShortWrite, 5 * time.Second},
		{time.Minute, nil, 4 * time.Minute},
		{time.Minute, io.ErrShortWrite, 4 * time.Minute},
	} {
		if got := pauseAfterSave(test.took, test.err); got != test.want {
			t.Errorf("after %s with the error %v: got %s, want %s", test.took, test.err, got, test.want)
		}
	}
}
