package server

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// refusingNode answers each batch that has the key "refused" with an error.
type refusingNode struct {
	Node
	refusal   string
	meanwhile func() // is called before a refusal; it may be nil
}

func (n *refusingNode) Execute(b *batch.Batch) error {
	if !slices.ContainsFunc(b.Commands, isRefused) {
		return n.Node.Execute(b)
	}
	if n.meanwhile != nil {
		n.meanwhile()
	}
	b.Fail(n.refusal)
	<-b.Done()
	return nil
}

func isRefused(f fsm.Command) bool {
	if f.Exec != nil {
		return slices.ContainsFunc(f.Exec.Commands, isRefused)
	}
	return len(f.Args) > 1 && string(f.Args[1]) == "refused"
}

func startRefusing(t *testing.T, n *refusingNode) *instance {
	return startNodes(t, 1, nil, patient, func(real Node) Node {
		n.Node = real
		return n
	})[0]
}

// errorCodes reads replies, and returns the codes of their errors without repetitions.
func (w *wire) errorCodes(t *testing.T, replies int) string {
	t.Helper()
	var codes []string
	for range replies {
		if text, isError := strings.CutPrefix(w.reply(t), "-"); isError {
			codes = append(codes, resp.ErrorReply(text).Code())
		}
	}
	return strings.Join(slices.Compact(codes), " ")
}

func TestNoErrorMakesALibraryRepeatAWrite(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const (
		cut  = "CLIENT INFO," // ends a batch
		same = "its own code"
	)
	manyReads := strings.Repeat("GET a,", maxBatchCommands)
	for _, refusal := range []string{resp.ErrLoading, resp.ErrClusterDown, resp.ErrTryAgain, resp.ErrDiverged} {
		code := resp.ErrorReply(refusal).Code()
		w := dial(t, "tcp", startRefusing(t, &refusingNode{refusal: refusal}).addr)
		for _, tc := range []struct{ name, pipeline, want string }{
			{"a read, then a write", "GET refused," + cut + "INCR n", "NOTEXECUTED"},
			{"one read after a pipeline that has written", "GET refused", same},
			{"one write", "INCR refused", same},
			{"a write, then a read", "INCR n," + cut + "GET refused", "NOTEXECUTED"},
			{"two writes", "INCR refused," + cut + "INCR n", "NOTEXECUTED"},
			{"a script", "GET refused," + cut + `EVAL "redis.call(unpack(ARGV))" 0 INCR n`, "NOTEXECUTED"},
			{"a message", "GET refused," + cut + "PUBLISH c m", "NOTEXECUTED"},
			{"a transaction, then a read", "MULTI,INCR n,EXEC," + cut + "GET refused", "NOTEXECUTED"},
			{"a refused transaction", "MULTI,GET refused,INCR n,EXEC", same},
			{"a pipeline that is refused as a whole", "GET refused,INCR n", same},
			{"only reads are executed", "GET a," + cut + "INCR refused", same},
			{"the write is in the next piece", "GET refused," + manyReads + "INCR n", "NOTEXECUTED"},
			{"the write is in the piece before", "INCR n," + manyReads + "GET refused", "NOTEXECUTED"},
			{"the replies leave before a wait", "GET refused,BLPOP empty 0.001,INCR n", "NOTEXECUTED"},
			{"a script's own error", `INCR n,EVAL "return redis.error_reply('` + code + ` mine')" 0`, same},
		} {
			lines := strings.Split(tc.pipeline, ",")
			w.send(t, strings.Join(lines, "\r\n")+"\r\n")
			if got, want := w.errorCodes(t, len(lines)), strings.Replace(tc.want, same, code, 1); got != want {
				t.Errorf("%s, %s: the errors have the codes %q, want %q", code, tc.name, got, want)
			}
		}
	}
}

func TestRefusalBeforeTheRestOfThePipelineHasArrived(t *testing.T) {
	t.Parallel()
	var client atomic.Pointer[wire]
	rest := make(chan string, 1)
	in := startRefusing(t, &refusingNode{refusal: resp.ErrClusterDown, meanwhile: func() {
		client.Load().Write([]byte(<-rest))
	}})
	long := "GET refused\r\nGET " + strings.Repeat("k", packetBytes) + "\r\n"
	for _, tc := range []struct{ name, first, meanwhile, afterReplies string }{
		{"it ends inside a command", long + "INC", "", "R n\r\n"},
		{"the rest arrives during the batch", long, "INCR n\r\n", ""},
	} {
		w := dial(t, "tcp", in.addr)
		client.Store(w)
		rest <- tc.meanwhile
		w.send(t, tc.first)
		if got := w.errorCodes(t, 2); got != "NOTEXECUTED" {
			t.Errorf("%s: the first piece has the codes %q", tc.name, got)
		}
		w.send(t, tc.afterReplies)
		if got := w.errorCodes(t, 1); got != "" {
			t.Errorf("%s: the write gets %s", tc.name, got)
		}
	}
}

// A library may send a long pipeline in pieces that end with a command.
func TestRefusalAfterTheRepliesToALongPiece(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", startRefusing(t, &refusingNode{refusal: resp.ErrClusterDown}).addr)
	long := strings.Repeat("k", packetBytes)
	for _, tc := range []struct {
		name   string
		pieces [][]string
		want   string
	}{
		{"a long pipeline", [][]string{{"INCR n", "GET " + long}}, "NOTEXECUTED"},
		{"the next attempt", nil, "CLUSTERDOWN"},
		{"reads come between", [][]string{{"INCR n", "GET " + long}, {"GET " + long}}, "NOTEXECUTED"},
		{"a short piece is the last one", [][]string{{"INCR n", "GET " + long}, {"GET n"}}, "CLUSTERDOWN"},
		{"one long command", [][]string{{"SET k " + long}}, "CLUSTERDOWN"},
		{"only reads", [][]string{{"GET n", "GET " + long}}, "CLUSTERDOWN"},
	} {
		for _, piece := range tc.pieces {
			w.do(t, piece...)
		}
		w.send(t, "GET refused\r\n")
		if got := w.errorCodes(t, 1); got != tc.want {
			t.Errorf("%s: the error has the code %q, want %q", tc.name, got, tc.want)
		}
	}
}

// deposedNode leads until it has executed a write.
type deposedNode struct {
	Node
	isDeposed atomic.Bool
}

func (n *deposedNode) Execute(b *batch.Batch) error {
	err := n.Node.Execute(b)
	n.isDeposed.CompareAndSwap(false, b.Index > 0)
	return err
}

func (n *deposedNode) Recent() *replica.Status {
	s := *n.Node.Recent()
	if n.isDeposed.Load() {
		s.Leader, s.ClusterAddrs = "n2", map[raft.NodeID]string{"n2": "n2:7000"}
	}
	return &s
}

func TestNoRedirectionAfterAWriteOfThePipeline(t *testing.T) {
	t.Parallel()
	in := startNodes(t, 1, nil, patient, func(real Node) Node { return &deposedNode{Node: real} })[0]
	port := listen(t)
	go in.ServeCluster(port)
	w := dial(t, "tcp", port.Addr().String())
	w.send(t, "MULTI\r\nINCR n\r\nEXEC\r\nCLIENT INFO\r\nGET n\r\n")
	if got := w.errorCodes(t, 5); got != "" {
		t.Errorf("the pipeline gets %s", got)
	}
	w.want(t, "GET n", "-MOVED 3432 n2:7000\r\n")
}
