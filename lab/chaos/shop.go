package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"redoubt/lab/probe"
	"redoubt/resp"
)

// shop is the workload that fills the cluster. It adds products until writes get -OOM, presses against the limit
// for some seconds, deletes some products, and adds others. All the time it changes, reads and searches them.
type shop struct {
	*notes
	hasIndex bool
	numbers  atomic.Uint64 // of products, so far
	shelves  [shopClients]shelf
}

// shelf has the products of one client. Nobody else writes them.
type shelf struct {
	products []product // their newest versions are confirmed
	// doubtful products had a write with an unknown outcome. It may still be executed, so they are not used again.
	doubtful []product
	fullAt   time.Time // of the first -OOM since the last deletions; zero = none
	surplus  int       // how many products must be deleted
}

const (
	shopClients = 4
	shopBatch   = 16 // products in one transaction
	// pressTime is how long a client goes on writing after its first -OOM.
	pressTime = 10 * time.Second
	// surplusShare is the share of the products that are then deleted.
	surplusShare = 0.08
	// Until the cluster has been full, most steps add products. Later few do, so that it stays near its limit.
	firstAddPercent, laterAddPercent = 60, 12
	shopPause                        = 10 * time.Millisecond
)

// timesFull counts how often a client has met the limit.
const timesFull = "times at the limit"

func newShop() *shop { return &shop{notes: newNotes("shop", WrongProduct)} }

func (s *shop) run(ctx context.Context, all clients) {
	if !s.hasIndex {
		c := caller{Nodes: all.nodes}
		_, err := c.Retry(ctx, createProductIndex())
		c.Disconnect()
		if err != nil {
			return // verify reports it
		}
		s.hasIndex = true
	}
	all.run(ctx, shopClients, func(c *client) time.Duration {
		s.step(c, &s.shelves[c.number])
		if c.rng.IntN(50) == 0 {
			c.Next()
		}
		return shopPause
	})
}

func (s *shop) step(c *client, own *shelf) {
	addPercent := firstAddPercent
	if s.count(timesFull, 0) > 0 {
		addPercent = laterAddPercent
	}
	isPressing := !own.fullAt.IsZero()
	switch p := c.rng.IntN(100); {
	case own.surplus > 0:
		s.delete(c, own)
	case isPressing && time.Since(own.fullAt) > pressTime:
		own.endPressing()
	case isPressing || p < addPercent || len(own.products) == 0:
		s.add(c, own)
	case p >= 99:
		_, out := c.Command(probe.ReplyTimeout, browse(c.rng)...)
		s.isAcknowledged(out)
	case p%2 == 0:
		s.change(c, own)
	default:
		s.read(c, own.products[c.rng.IntN(len(own.products))])
	}
}

func (own *shelf) endPressing() {
	own.fullAt = time.Time{}
	own.surplus = int(surplusShare * float64(len(own.products)))
}

// take removes a random product from the shelf.
func (own *shelf) take(c *client) product {
	i, last := c.rng.IntN(len(own.products)), len(own.products)-1
	p := own.products[i]
	own.products[i] = own.products[last]
	own.products = own.products[:last]
	return p
}

// write sends a command or a transaction. If its outcome is unknown, the products become doubtful.
func (s *shop) write(c *client, own *shelf, products []product, commands ...[]string) probe.Result {
	values, out := c.Exchange(probe.ReplyTimeout, commands...)
	switch {
	case s.isAcknowledged(out):
		for _, reply := range values[len(values)-1].Array {
			if reply.Err() != nil {
				s.mistake("a transaction has the reply %v", reply)
			}
		}
	case out.Result == probe.UnknownOutcome:
		own.doubtful = append(own.doubtful, products...)
	case out.Why == "OOM" && own.fullAt.IsZero():
		own.fullAt = time.Now()
		s.count(timesFull, 1)
	}
	return out.Result
}

func (s *shop) add(c *client, own *shelf) {
	var products []product
	var commands [][]string
	for range shopBatch {
		p := product{number: s.numbers.Add(1)}
		products, commands = append(products, p), append(commands, p.write())
	}
	if s.write(c, own, products, probe.Multi(commands...)...) == probe.Acknowledged {
		own.products = append(own.products, products...)
		s.count("added", shopBatch)
	}
}

// change writes the next version of a product, and reads it.
func (s *shop) change(c *client, own *shelf) {
	old := own.take(c)
	p := product{old.number, old.version + 1}
	switch s.write(c, own, []product{p}, p.write()) {
	case probe.Acknowledged:
		own.products = append(own.products, p)
		s.count("changed", 1)
		if c.rng.IntN(4) == 0 {
			c.Next()
			s.read(c, p)
		}
	case probe.Refused:
		own.products = append(own.products, old)
	}
}

// delete deletes some random products, and searches for one of them at another node.
func (s *shop) delete(c *client, own *shelf) {
	var products []product
	command := []string{"DEL"}
	for range min(4*shopBatch, own.surplus) {
		p := own.take(c)
		products, command = append(products, p), append(command, p.key())
	}
	if s.write(c, own, products, command) == probe.Refused {
		own.products = append(own.products, products...)
		return
	}
	own.surplus -= len(products)
	s.count("deleted", len(products))
	if p := products[0]; p.isDocument() && !slices.Contains(own.doubtful, p) {
		c.Next()
		if found, out := c.Command(probe.ReplyTimeout, p.search()...); s.isAcknowledged(out) && found.Array[0].Int > 0 {
			s.mistake("a search at %s finds %s, which was deleted", c.Node().ID, p.key())
		}
	}
}

// read compares a product with its confirmed version, also in the index.
func (s *shop) read(c *client, p product) {
	if v, out := c.Command(probe.ReplyTimeout, p.read()...); s.isAcknowledged(out) {
		s.compare(c.Node().ID, p, v)
	}
	if !p.isDocument() {
		return
	}
	if found, out := c.Command(probe.ReplyTimeout, p.search()...); s.isAcknowledged(out) {
		s.count("searches", 1)
		if !slices.Equal(probe.Texts(found)[1:], []string{p.key()}) {
			s.mistake("a search at %s for version %d of %s finds %v", c.Node().ID, p.version, p.key(), found)
		}
	}
}

func (s *shop) compare(node string, p product, reply resp.Value) {
	s.count("compared", 1)
	if !p.matches(reply) {
		s.mistake("%s at %s does not have its confirmed version %d, but %.100s", p.key(), node, p.version, reply)
	}
}

// verify makes room, so that the other workloads can complete their work. It deletes the doubtful products.
func (s *shop) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	if !s.hasIndex {
		return errors.New("the index could not be created")
	}
	for i := range s.shelves {
		own := &s.shelves[i]
		if !own.fullAt.IsZero() {
			own.endPressing()
		}
		gone := slices.Concat(own.doubtful, own.products[:own.surplus])
		own.products, own.doubtful, own.surplus = own.products[own.surplus:], nil, 0
		for some := range slices.Chunk(gone, batchKeys) {
			command := []string{"DEL"}
			for _, p := range some {
				command = append(command, p.key())
			}
			if _, err := c.Retry(ctx, command); err != nil {
				return fmt.Errorf("DEL: %w", err)
			}
		}
	}
	return nil
}

// finish reads all products, and counts the documents in the index.
func (s *shop) finish(ctx context.Context, c *caller) error {
	documents := int64(0)
	for _, own := range s.shelves {
		for some := range slices.Chunk(own.products, batchKeys) {
			var commands [][]string
			for _, p := range some {
				commands = append(commands, p.read())
				if p.isDocument() {
					documents++
				}
			}
			replies, err := c.Retry(ctx, commands...)
			if err != nil {
				return fmt.Errorf("reading all products: %w", err)
			}
			for i, p := range some {
				s.compare(c.Node().ID, p, replies[i])
			}
		}
		c.Next()
	}
	found, err := c.Retry(ctx, countProducts())
	if err == nil && found[0].Array[0].Int != documents {
		return fmt.Errorf("the index has %d documents, but %d are confirmed", found[0].Array[0].Int, documents)
	}
	return err
}
