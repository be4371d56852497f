package server

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/replica/peer"
)

// Logins are throttled: a rate limit for each address makes guessing passwords slow.
// A delay of the wrong answers is not enough: a guesser opens many
// connections, and takes a short silence for a no. So after some wrong passwords, all logins of an
// address wait for their turn, right or wrong. Each wrong one delays the next turn.
//
// A wrong password that the address has sent before teaches it nothing. It needs no turn and delays
// none. So an application with an old password does not slow down its neighbours.

const (
	// An address may send loginBurst different wrong passwords at once, and then one per
	// loginInterval.
	loginBurst    = 16
	loginInterval = 100 * time.Millisecond
	// maxTurnWait limits the wait for a turn.
	maxTurnWait = 8 * time.Second
	// After loginBurst failed logins, repeated or not, a connection gets one per failureInterval.
	failureInterval = time.Second

	// maxAddrs and maxWrong limit the addresses that are remembered, and the passwords of each.
	maxAddrs = 1 << 14
	maxWrong = 128
)

// The errors of a login.
var (
	ErrWrongSecret    = errors.New("server: wrong password")
	ErrLoginThrottled = errors.New("server: too many wrong passwords from this address")
)

// loginThrottle has the addresses that have sent wrong passwords.
type loginThrottle struct {
	seed     maphash.Seed
	maxAddrs int
	mu       sync.Mutex
	byAddr   map[netip.Addr]*addrThrottle
}

type addrThrottle struct {
	turn    chan struct{} // full while a login has the turn; a channel serves its senders in order
	waiting int           // logins that have the turn or wait for it
	wrong   []uint64      // hashes of the newest wrong passwords
	// The times until which the guesses and failures would last if they had come evenly.
	wrongUntil, failedUntil time.Time
}

// newLoginThrottle remembers no more addresses than the memory allows clients; 0: it has no limit.
func newLoginThrottle(maxClients int64) *loginThrottle {
	addrs := int(min(cmp.Or(maxClients, maxAddrs), maxAddrs))
	return &loginThrottle{seed: maphash.MakeSeed(), maxAddrs: addrs, byAddr: map[netip.Addr]*addrThrottle{}}
}

// secret is what a client logs in with.
type secret struct {
	user, text string
	isToken    bool
}

// attempt is a login whose result the client does not know yet.
type attempt struct {
	from  netip.Addr
	hash  uint64 // of the secret
	right bool
}

func (g *loginThrottle) attempt(from net.Addr, given secret, right bool) attempt {
	ip := addrOf(from)
	if ip.Is6() { // one machine has a whole network
		network, _ := ip.Prefix(64)
		ip = network.Addr()
	}
	return attempt{ip, maphash.Comparable(g.seed, given), right}
}

// tryNow reports whether the client may learn the result at once.
func (g *loginThrottle) tryNow(a attempt) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if a.right && g.byAddr[a.from] == nil {
		return true
	}
	who := g.get(a.from)
	return (who.waiting == 0 || slices.Contains(who.wrong, a.hash)) && who.try(a) <= 0
}

// awaitTurn returns true when the client may learn the result, and false when ctx ends. A client that
// leaves has learnt nothing, so it does not use up a turn.
func (g *loginThrottle) awaitTurn(ctx context.Context, a attempt) bool {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()
	g.mu.Lock()
	who := g.get(a.from)
	who.waiting++
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		who.waiting--
	}()
	select {
	case who.turn <- struct{}{}:
		defer func() { <-who.turn }()
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		g.mu.Lock()
		wait := who.try(a)
		g.mu.Unlock()
		if wait <= 0 {
			return true
		}
		_ = await.Time(ctx, wait)
	}
	return false
}

// try returns how long an attempt must wait. If it need not wait, try records it.
func (who *addrThrottle) try(a attempt) time.Duration {
	if slices.Contains(who.wrong, a.hash) {
		return 0
	}
	now := time.Now()
	wait := who.wrongUntil.Sub(now.Add((loginBurst - 1) * loginInterval))
	if wait <= 0 && !a.right {
		who.wrongUntil = now.Add(max(who.wrongUntil.Sub(now), 0) + loginInterval)
		who.wrong = append(who.wrong[max(len(who.wrong)+1-maxWrong, 0):], a.hash)
	}
	return wait
}

// failed records a failed login. It returns how long the reply must wait.
func (g *loginThrottle) failed(from netip.Addr) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	who, now := g.get(from), time.Now()
	ahead := min(max(who.failedUntil.Sub(now), 0), loginBurst*failureInterval) + failureInterval
	who.failedUntil = now.Add(ahead)
	return ahead - loginBurst*failureInterval
}

func (g *loginThrottle) get(ip netip.Addr) *addrThrottle {
	who := g.byAddr[ip]
	if who == nil {
		if len(g.byAddr) >= g.maxAddrs {
			g.evict()
		}
		who = &addrThrottle{turn: make(chan struct{}, 1)}
		g.byAddr[ip] = who
	}
	return who
}

// evict makes room. It removes the addresses without recent failures, or all if that is too little.
func (g *loginThrottle) evict() {
	now := time.Now()
	maps.DeleteFunc(g.byAddr, func(_ netip.Addr, who *addrThrottle) bool {
		return who.waiting == 0 && who.failedUntil.Before(now)
	})
	if len(g.byAddr) > g.maxAddrs/2 {
		maps.DeleteFunc(g.byAddr, func(_ netip.Addr, who *addrThrottle) bool { return who.waiting == 0 })
	}
}

// waiter runs wait with a context that ends when the client leaves.
type waiter func(wait func(context.Context))

// throttleLogin returns the result of a login when the client may learn it. Before that, nothing that others
// can see may depend on the password, not even a metric. confirm has the last word.
func (s *Server) throttleLogin(from net.Addr, given secret, seemsRight bool, confirm func() bool, park waiter) error {
	a := s.throttle.attempt(from, given, seemsRight)
	hasTurn := s.throttle.tryNow(a)
	if !hasTurn {
		park(func(ctx context.Context) { hasTurn = s.throttle.awaitTurn(ctx, a) })
	}
	if hasTurn && confirm() {
		return nil
	}
	s.metrics.FailedLogins.Inc()
	s.warnRateLimited("authentication failed", "event", "auth", "client", from.String())
	if !hasTurn {
		return ErrLoginThrottled
	}
	if wait := s.throttle.failed(a.from); wait > 0 {
		park(func(ctx context.Context) { _ = await.Time(ctx, wait) })
	}
	return ErrWrongSecret
}

// maxPeerAddrs is more than a cluster has members.
const maxPeerAddrs = 1024

// NewPeerThrottle returns the same throttle for a port for nodes. It is a separate one, because a client with a wrong
// password must not delay a member at its address.
func NewPeerThrottle() peer.Throttle {
	g := newLoginThrottle(maxPeerAddrs)
	return func(ctx context.Context, from net.Addr, guess []byte, isRight bool) bool {
		a := g.attempt(from, secret{text: string(guess)}, isRight)
		return g.tryNow(a) || g.awaitTurn(ctx, a)
	}
}
