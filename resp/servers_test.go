package resp

import "testing"

func TestWhatAnErrorSaysAboutItsCommand(t *testing.T) {
	type meaning struct{ temporary, notExecuted, unavailable bool }
	for reply, want := range map[ErrorReply]meaning{
		ErrClusterDown:         {true, true, true},
		ErrTryAgain:            {true, true, true},
		ErrLoading:             {true, true, true},
		"OOM no memory":        {false, true, false},
		"MISCONF no disk":      {false, true, false},
		"UNCERTAIN no leader":  {false, false, true},
		"ERR a script stopped": {false, false, false},
	} {
		if got := (meaning{reply.IsTemporary(), reply.NotExecuted(), IsUnavailable(reply)}); got != want {
			t.Errorf("%q: %+v, want %+v", reply, got, want)
		}
	}
}
