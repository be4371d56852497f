package sim

import (
	"fmt"
	"math/rand/v2"
)

// queueUser is a client that adds elements to queues, or waits for them. Each element is added
// only once.
type queueUser struct{ user, left, made int }

func (q *queueUser) connected() {}

func (q *queueUser) next(rng *rand.Rand) [][][]byte {
	if q.left <= 0 {
		return nil
	}
	q.left--
	key, other := pick(rng, "q0", "q1"), pick(rng, "q0", "q1")
	timeout := pick(rng, "0.2", "1", "0")
	if q.user%2 == 0 {
		q.made++
		element := fmt.Sprintf("<%d.%d>", q.user, q.made)
		return [][][]byte{words(pick(rng, "LPUSH", "RPUSH"), key, element)}
	}
	switch rng.IntN(6) {
	case 0:
		return [][][]byte{words("LPOP", key)}
	case 1:
		return [][][]byte{words("BLMPOP", timeout, "2", key, other, pick(rng, "LEFT", "RIGHT"), "COUNT", "3")}
	case 2:
		return [][][]byte{words("BLMOVE", key, other, pick(rng, "LEFT", "RIGHT"), "LEFT", timeout)}
	default:
		return [][][]byte{words(pick(rng, "BLPOP", "BRPOP"), key, other, timeout)}
	}
}
