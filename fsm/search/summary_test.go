package search

import (
	"testing"

	"redoubt/fsm/search/text"
)

// uncounted is a Call that can only count.
type uncounted struct{ Call }

func (uncounted) Count(int)    {}
func (uncounted) Allocate(int) {}

func TestMatchesThatOverlapOrTouchShareTheirTags(t *testing.T) {
	marked := &markedText{Call: uncounted{}, text: []byte("我喜欢编程的人们")}
	for _, from := range []int{0, 3, 9, 18} { // pairs of characters
		marked.matches = append(marked.matches, match{Span: text.Span{From: from, To: from + 6}})
	}
	got := marked.in(style{tags: &tags{[]byte("("), []byte(")")}})
	if want := "(我喜欢编程)的(人们)"; string(got) != want {
		t.Errorf("the text is %s, want %s", got, want)
	}
}
