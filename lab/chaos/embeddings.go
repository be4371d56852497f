package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"redoubt/lab/probe"
	"redoubt/resp"
)

// embeddings is a workload with one vector set for the whole run. Its client adds, replaces and removes elements, and
// searches them through another node.
type embeddings struct {
	*notes
	numbers   uint64      // of elements, so far
	confirmed []embedding // their newest versions
	// doubtful elements had a write with an unknown outcome. It may still be executed, so they are not used again.
	// They are removed after their round, and once more after the next.
	doubtful, wereDoubtful []embedding
}

// embedding is an element. Its number and its version determine its vector and its attributes.
type embedding struct{ number, version uint64 }

const (
	embeddingsKey = "embeddings"
	maxEmbeddings = 3000 // enough for several partitions
	// With so many dimensions, no two random vectors are close.
	embeddingDimensions = 32
)

func (e embedding) name() string       { return fmt.Sprint("element", e.number) }
func (e embedding) attributes() string { return fmt.Sprintf(`{"version":%d}`, e.version) }

// command begins with the vector of the element.
func (e embedding) command(name string, rest ...string) []string {
	command := []string{name, embeddingsKey, "VALUES", strconv.Itoa(embeddingDimensions)}
	rng := rand.New(rand.NewPCG(e.number, e.version))
	for range embeddingDimensions {
		command = append(command, strconv.Itoa(rng.IntN(2001)-1000))
	}
	return append(command, rest...)
}

func (e embedding) add() []string    { return e.command("VADD", e.name(), "SETATTR", e.attributes()) }
func (e embedding) remove() []string { return []string{"VREM", embeddingsKey, e.name()} }
func (e embedding) search() []string { return e.command("VSIM", "TRUTH", "WITHATTRIBS", "COUNT", "1") }

func (s *embeddings) run(ctx context.Context, all clients) {
	all.run(ctx, 1, func(c *client) time.Duration {
		switch p := c.rng.IntN(100); {
		case len(s.confirmed) == 0 || p < 70 && len(s.confirmed) < maxEmbeddings:
			s.numbers++
			s.put(c, embedding{number: s.numbers})
		case p%2 == 0:
			old := s.take(c)
			if s.put(c, embedding{old.number, old.version + 1}) == probe.Refused {
				s.confirmed = append(s.confirmed, old)
			}
		default:
			s.remove(c, s.take(c))
		}
		return between(c.rng, 0, 80*time.Millisecond)
	})
}

// take removes a random element from the confirmed ones.
func (s *embeddings) take(c *client) embedding {
	i := c.rng.IntN(len(s.confirmed))
	e := s.confirmed[i]
	s.confirmed = slices.Delete(s.confirmed, i, i+1)
	return e
}

// write sends a command for an element, and checks its reply.
func (s *embeddings) write(c *client, e embedding, command []string, wantsOne bool) probe.Result {
	v, out := c.Command(probe.ReplyTimeout, command...)
	if s.isAcknowledged(out) {
		s.count(command[0], 1)
		if (v.Int == 1) != wantsOne {
			s.mistake("%s for version %d of %s has the reply %v", command[0], e.version, e.name(), v)
		}
	} else if out.Result != probe.Refused {
		s.doubtful = append(s.doubtful, e)
	}
	return out.Result
}

func (s *embeddings) put(c *client, e embedding) probe.Result {
	result := s.write(c, e, e.add(), e.version == 0)
	if result != probe.Acknowledged {
		return result
	}
	s.confirmed = append(s.confirmed, e)
	if c.rng.IntN(4) == 0 {
		c.Next()
		if found, out := c.Command(probe.ReplyTimeout, e.search()...); s.isAcknowledged(out) {
			s.compareHit(e, found)
		}
	}
	return result
}

// remove also searches the element afterwards, exactly or in the index.
func (s *embeddings) remove(c *client, e embedding) {
	switch s.write(c, e, e.remove(), true) {
	case probe.Refused:
		s.confirmed = append(s.confirmed, e)
	case probe.Acknowledged:
		search := e.command("VSIM")
		if c.rng.IntN(2) == 0 {
			search = append(search, "TRUTH")
		}
		c.Next()
		found, out := c.Command(probe.ReplyTimeout, search...)
		if s.isAcknowledged(out) && slices.Contains(probe.Texts(found), e.name()) {
			s.mistake("a search at %s finds %s, which was removed", c.Node().ID, e.name())
		}
	}
}

func (s *embeddings) compareHit(e embedding, found resp.Value) {
	s.count("searches", 1)
	if !slices.Equal(probe.Texts(found), []string{e.name(), e.attributes()}) {
		s.mistake("a search for version %d of %s finds %v", e.version, e.name(), found)
	}
}

func (s *embeddings) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	for _, e := range slices.Concat(s.wereDoubtful, s.doubtful) {
		if _, err := c.Retry(ctx, e.remove()); err != nil {
			return fmt.Errorf("VREM: %w", err)
		}
	}
	s.wereDoubtful, s.doubtful = s.doubtful, nil
	return s.compare(ctx, c.Retry)
}

// compare checks that the set has exactly the confirmed elements, and searches some of them.
func (s *embeddings) compare(ctx context.Context, read keyspace) error {
	all, err := read(ctx, []string{"VRANGE", embeddingsKey, "-", "+"}, []string{"VCARD", embeddingsKey})
	if err != nil {
		return fmt.Errorf("VRANGE: %w", err)
	}
	var names []string
	for some := range slices.Chunk(s.confirmed, 100) {
		commands := [][]string{some[0].search()}
		for _, e := range some {
			names, commands = append(names, e.name()), append(commands, []string{"VGETATTR", embeddingsKey, e.name()})
		}
		replies, err := read(ctx, commands...)
		if err != nil {
			return fmt.Errorf("reading all elements: %w", err)
		}
		s.compareHit(some[0], replies[0])
		for i, e := range some {
			if found := replies[1+i]; found.Str != e.attributes() {
				s.mistake("version %d of %s has the attributes %v", e.version, e.name(), found)
			}
		}
	}
	slices.Sort(names)
	s.count("compared", len(names))
	if found := probe.Texts(all[0]); !slices.Equal(found, names) || all[1].Int != int64(len(names)) {
		s.mistake("the set has %d elements and VCARD is %d, but %d are confirmed%s",
			len(found), all[1].Int, len(names), firstDifference(found, names))
	}
	return nil
}
