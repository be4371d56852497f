package transfer

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/rdb"
)

// What streams have got with Redis 8.6 and 8.8: IDMP and XNACK.

// withoutIDMP replaces XADD with IDMP or IDMPAUTO. Redis sends it to its replicas with the id of the entry, but
// refuses that from clients. If the id is still *, the message was a duplicate, and no command is left.
func withoutIDMP(args []string) [][]string {
	if !strings.EqualFold(args[0], "XADD") || len(args) < 2 {
		return [][]string{args}
	}
	var names, trim []string // the producer, and its iid if the command has one
	rest := args[2:]
options:
	for len(rest) > 3 {
		words := 1
		switch strings.ToUpper(rest[0]) {
		case "IDMP":
			words, names = 3, rest[1:3]
		case "IDMPAUTO":
			words, names = 2, rest[1:2]
		case "NOMKSTREAM": // the stream existed, or the command would not be here
		case "MAXLEN", "MINID", "LIMIT":
			words = 2
			if rest[1] == "=" || rest[1] == "~" {
				words = 3
			}
			fallthrough
		case "KEEPREF", "DELREF", "ACKED":
			trim = append(trim, rest[:words]...)
		default:
			break options
		}
		rest = rest[words:]
	}
	switch {
	case names == nil || len(rest) < 3:
		return [][]string{args}
	case rest[0] == "*":
		return nil
	case len(names) == 1:
		names = []string{names[0], string(rdb.AutoIID(in(0, rest[1:]...).argBytes()))}
	}
	key := args[1]
	commands := [][]string{append([]string{"XADD", key}, rest...), {"XIDMPRECORD", key, names[0], names[1], rest[0]}}
	if len(trim) > 1 { // a word for the references alone trims nothing
		commands = append(commands, append([]string{"XTRIM", key}, trim...))
	}
	return commands
}

// hasIDMP reports whether the server can take what streams remember for IDMP. XIDMPRECORD came with Redis 8.6.2.
func (i info) hasIDMP() bool {
	return i.isRedoubt() || i.isAtLeast(8, 6) && !slices.Contains([]string{"8.6.0", "8.6.1"}, i["redis_version"])
}

// withKnownStreams returns a command as a server without IDMP or XNACK can execute it. The first has no use for iids.
// The second gets a released entry as a payload has it, see rdb.Consumer.HoldsReleased.
func (i info) withKnownStreams(args []string) []string {
	switch name := strings.ToUpper(args[0]); {
	case (name == "XCFGSET" || name == "XIDMPRECORD") && !i.hasIDMP():
		return []string{"TYPE", args[1]} // each command needs a reply
	case name == "RESTORE" && !i.isAtLeast(8, 6):
		args = slices.Clone(args)
		args[3] = string(rdb.ForRedis72([]byte(args[3])))
	case name == "XNACK" && !i.isAtLeast(8, 8) && len(args) == 10:
		key, group, id, count := args[1], args[2], args[6], args[8]
		if slices.Equal(args, xnack(key, group, id, count)) {
			return []string{"XCLAIM", key, group, "", "0", id, "TIME", "0", "RETRYCOUNT", count, "FORCE", "JUSTID"}
		}
	}
	return args
}

// xnack has the form of the feed.
func xnack(key, group, id, deliveries string) []string {
	return []string{"XNACK", key, group, "FAIL", "IDS", "1", id, "RETRYCOUNT", deliveries, "FORCE"}
}

// released adds the entries of a group that belong to no consumer, in the order of their release. It uses up
// g.Pending.
func (b *builder) released(g *rdb.Group) {
	isOwned := func(p rdb.Pending) bool { return !g.Consumers[p.Consumer].HoldsReleased() }
	released := slices.DeleteFunc(g.Pending, isOwned)
	slices.SortStableFunc(released, func(a, b rdb.Pending) int { return cmp.Compare(a.DeliveredMs, b.DeliveredMs) })
	for _, p := range released {
		b.add(xnack(b.key.name, string(g.Name), streamID(p.ID), strconv.FormatUint(p.Deliveries, 10))...)
	}
}

// idmp adds the iids of a stream, whose entries must exist. No command can set its two counters.
func (b *builder) idmp(d *rdb.IDMP) {
	name, seconds := b.key.name, int64(d.DurationSeconds)
	b.add("XCFGSET", name, "IDMP-DURATION", decimal(seconds), "IDMP-MAXSIZE", decimal(int64(d.MaxSize)))
	for _, p := range d.Producers {
		for _, m := range p.Messages {
			b.add("XIDMPRECORD", name, string(p.Name), string(m.IID), streamID(m.ID))
		}
	}
}
