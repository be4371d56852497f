package transfers

import (
	"bytes"
	"cmp"
	"maps"
	"strings"
	"time"
)

// knowledge is what the oracles remember of a run.
type knowledge struct {
	states     map[uint64]int // the digests of all states of sources, each with its last version
	named      map[value]bool // the data that the user has allowed to delete
	failed     contents       // keys whose commands have failed at the target, as the source had them then
	handedOver *process       // it has given the target to the clients

	isHarmed       bool // a fault has happened after which a person may have to decide
	isChanged      bool // a client or eviction has changed the target
	isLoaded       bool // a process of load has written its last transaction
	isEvicted      bool
	isRewound      bool // a server has lost writes, or a name has led elsewhere
	isPauseInDoubt bool // a source has restarted during a cut-over
}

// observed is what the oracles remember of a process.
type observed struct {
	replace    string
	hasRival   bool
	isMisled   bool // the name of the source has led it to the target
	firstState int  // version of the source at its beginning

	source, target *server
	sourceVersion  int            // when it last asked for the head of the source
	snapshot       []byte         // the last one that it was sent
	ancestors      map[string]int // the positions whose data this snapshot supersedes
	surveyedServer *server
	surveyed       contents // the target when it last began to look at it
}

func (w *world) noteState(s *server) {
	s.version++
	if s.isSource() {
		w.states[s.contents().digest()] = s.version
	}
}

func (s *server) isSource() bool { return strings.HasSuffix(s.name, "source") }

func (w *world) noteHead(p *process, s *server) {
	if s.isSource() && w.handedOver == nil {
		p.source, p.sourceVersion = s, s.version
	}
}

func (w *world) noteSnapshot(p *process, s *server, file []byte) {
	p.snapshot, p.ancestors = file, maps.Clone(s.past)
	p.ancestors[s.history] = s.offset()
	w.states[s.contents().digest()] = s.version
}

// noteSurvey is called for FUNCTION LIST, with which a transfer begins to look at the data of a target.
func (w *world) noteSurvey(p *process, s *server) {
	p.surveyedServer, p.surveyed = s, maps.Clone(s.contents())
}

// checkWrite checks what a command or transaction of a transfer does to a server.
func (w *world) checkWrite(p *process, s *server, write func() []byte) []byte {
	s.tick()
	before, markBefore := maps.Clone(s.contents()), s.mark()
	reply := write()
	after, mark := s.contents(), s.mark()
	p.target, w.isTurningPoint = s, true
	switch {
	case w.job == load:
		w.isLoaded = w.isLoaded || strings.Contains(s.do(0, "GET", "redoubt:import:"+p.name).Str, " ended ")
		for _, k := range sortedKeys(before, nil) {
			if before[k].isForeign() && before[k] != after[k] && !w.overwrite {
				w.fail("nothing is deleted", "load has changed %v of another client", k)
			}
		}
	case mark != nil && mark.state == "copying":
		for _, k := range sortedKeys(before, nil) {
			if _, ok := after[k]; !ok && !w.mayDelete(p, k, before[k], markBefore) {
				w.fail("nothing is deleted", "a new copy has deleted %v = %q at %s, with the mark %v",
					k, before[k].text, s.name, markBefore)
			}
		}
	case mark != nil && mark.state == "following":
		if _, ok := w.states[after.digest()]; !ok && !w.isChanged && len(w.failed) == 0 {
			w.fail("states of the source", "the source never had this state: %v", after)
		}
	case markBefore != nil && markBefore.state == "following" && mark != nil &&
		(mark.state == "ended" || mark.state == "releasing") && p.isCuttingOver && !p.isMisled:
		w.handedOver = p
	}
	return reply
}

// mayDelete reports whether a new copy may delete a key.
func (w *world) mayDelete(p *process, k key, v value, m *mark) bool {
	if p.replace != "" && w.named[v] {
		return true
	}
	if v.isForeign() {
		// Only a cluster in import mode can check and delete in one step.
		return p.surveyed[k] != v && (w.job == follow || p.replace != "" || m == nil)
	}
	if m == nil {
		return false
	}
	end, ok := p.ancestors[m.history]
	return ok && m.offset <= end
}

// checkFailure checks that a transfer has a reason to ask the user, and then answers as one would.
func (w *world) checkFailure(p *process, err error) {
	text := err.Error()
	_, name, asks := strings.Cut(text, "--replace=")
	switch {
	case p.exported.Len() > 0:
		w.fail("equal contents", "export has failed, but has written %d bytes", p.exported.Len())
	case strings.Contains(text, "differ from the source") && !w.isHarmed:
		w.fail("no false alarm", "%v", err)
	case !asks:
	case w.isHarmed || strings.Contains(text, "the source is empty"):
		if w.isHealed || w.chance(0.5) {
			w.replace, w.named = name[:8], map[value]bool{}
			for _, data := range []contents{p.surveyed, p.surveyedServer.contents()} {
				for _, v := range data {
					w.named[v] = true
				}
			}
		}
	case !p.hasRival:
		w.fail("no false alarm", "%v", err)
	}
}

// checkCaughtUp checks that the target has all writes from before the process.
func (w *world) checkCaughtUp(p *process) {
	if w.isChanged || w.isRewound || p.hasRival {
		return
	}
	for k, v := range w.failed {
		// A key is not compared while it changes all the time, or if it is about to expire.
		if w.source.contents()[k] != v || v.expireAt != 0 || w.target.contents()[k].expireAt != 0 {
			return
		}
	}
	if version, ok := w.states[w.target.contents().digest()]; !ok || version < p.firstState {
		w.fail("equal contents", "follow has caught up, but the target lacks writes: %v", w.target.contents())
	}
}

// checkSuccess ends the run, but other processes get the time to give up.
func (w *world) checkSuccess(p *process) {
	w.winner, w.write, w.faultsLeft = p, func() {}, 0
	w.after(300, w.killAll)
	if w.job == export {
		if !bytes.Equal(p.exported.Bytes(), p.snapshot) {
			w.fail("equal contents", "the file is not what the source has sent")
		}
		return
	}
	source, target := cmp.Or(p.source, w.source), cmp.Or(p.target, w.target)
	// No transfer can know what happens after it has last asked the source.
	if !w.isPauseInDoubt || source.version == p.sourceVersion {
		w.pass(1100 * time.Millisecond) // a transfer does not compare keys that are about to expire
		w.checkEqual(source, target)
	}
}

func (w *world) checkEnd() {
	if w.job == load && w.result.Stats.Processes > 1 || w.winner.err != nil {
		w.pass(lease + time.Second)
	}
	target := cmp.Or(w.winner.target, w.target)
	if m := target.mark(); m == nil || m.state == "ended" || !w.winner.hasRival { // else a rival has begun a new copy
		w.checkNothingIsLeft(target)
	}
}

func (w *world) checkEqual(source, target *server) {
	source.data, target.data = nil, nil
	a, b := source.contents(), target.contents()
	for _, k := range sortedKeys(a, b) {
		_, exists := b[k]
		isExcused := w.job == load && (b[k].isForeign() || !exists && w.isEvicted)
		if a[k] != b[k] && !isExcused {
			w.fail("equal contents", "%v is %v at the source and %v at the target", k, a[k], b[k])
		}
	}
}

func (w *world) checkNothingIsLeft(s *server) {
	for _, k := range s.keys() {
		if k.isOwn() {
			w.fail("nothing is left", "%s still has %v", s.name, k)
		}
	}
	if s.store.Import().IsOn {
		w.fail("nothing is left", "%s is still in import mode", s.name)
	}
}
