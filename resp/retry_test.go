package resp

import (
	"strings"
	"testing"
)

// The replies may be long, so the memory has no room for a copy.
func TestWithoutRetryChangesTheCodesInPlace(t *testing.T) {
	const other = "$3\r\nabc\r\n-ERR LOADING\r\n"
	given, want := other, other
	for _, text := range []string{ErrLoading, ErrTryAgain, ClusterDown("no leader"), ErrLoading} {
		_, rest, _ := strings.Cut(text, " ")
		given, want = given+"-"+text+"\r\n"+other, want+"-NOTEXECUTED "+rest+"\r\n"+other
	}
	replies := append(make([]byte, 0, len(given)+WithoutRetryBytes([]byte(given))), given...)
	got := WithoutRetry(replies)
	if isInPlace := &got[0] == &replies[0]; string(got) != want || !isInPlace {
		t.Errorf("got %q, want %q; in place: %t", got, want, isInPlace)
	}
}
