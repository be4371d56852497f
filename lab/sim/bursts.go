package sim

import "math/rand/v2"

// heavyScript counts 8 million steps in a burst, so the writes behind a few of them are postponed (fsm/burst.go).
// It takes little time: the comparison of a string with itself is charged by its length.
var heavyScript = words("EVAL", `local s = ('x'):rep(2^19)
for i = 1, 500 do local _ = s == s end
return redis.call('incr', KEYS[1])`, "1", "bursts")

// addBursts makes a plan with a client that sends heavy scripts. The others send their commands closer together.
func (p *Plan) addBursts() {
	p.Knobs.ThinkUs = min(p.Knobs.ThinkUs, 100_000)
	p.Clients = append(p.Clients, ClientPlan{Index: len(p.Clients), Operations: 12, Bursts: true})
}

// burstUser is that client.
type burstUser struct{ left int }

func (*burstUser) connected() {}

func (u *burstUser) next(rng *rand.Rand) [][][]byte {
	var out [][][]byte
	for range min(u.left, 1+rng.IntN(3)) {
		out = append(out, heavyScript, words("GET", "bursts"), words("INCR", "bursts"))
	}
	u.left -= len(out) / 3
	return out
}
