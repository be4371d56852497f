package transfer

import (
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
)

// long builds a value that is too long for one RESTORE under a temporary name, compares it with
// the file, and renames it. So clients never see an incomplete value.
func (l *loader) long(k key, f *rdb.File, e *rdb.Entry) error {
	if err := l.send(); err != nil {
		return err
	}
	wanted, err := l.wanted([]key{k})
	if err != nil || !wanted[0] {
		return err
	}
	known, err := l.snapshot.describeLong(f)
	if err != nil {
		return err
	}
	temp := key{k.db, l.tempKey()}
	l.tempDB = k.db
	w := tempWriter{loader: l, temp: temp}
	b := builder{key: temp, isStandby: l.snapshot.isStandby, write: w.write}
	b.isForRedis = !l.info.isRedoubt()
	if err := b.build(e.Value, &known); err != nil {
		return err
	}
	found, nowMs, err := l.readNow([]key{temp})
	if err != nil {
		return err
	}
	found[0].expireAt = 0
	drop := in(k.db, "DEL", temp.name)
	if how := difference(&known.content, &found[0], nowMs); how != "" {
		l.differences.add("%s (%s%s)", k, how, w.refusal)
		_, err := l.commit([]dbCommand{drop}, l.next)
		return err
	}
	expire, rename := in(k.db, "PERSIST", temp.name), in(k.db, "RENAMENX", temp.name, k.name)
	if e.ExpireAt != 0 {
		expire = in(k.db, "PEXPIREAT", temp.name, decimal(e.ExpireAt))
	}
	if l.Overwrite {
		rename.args[0] = "RENAME"
	}
	known.content.expireAt = withoutDelay(e.ExpireAt)
	l.next.sum += l.share(k, func() content { return known.content })
	replies, err := l.commit([]dbCommand{in(k.db, "EXISTS", temp.name), expire, rename, drop}, l.next)
	switch {
	case replies != nil && replies[0].Int == 0 && known.content.digest(nowMs) != 0:
		l.differences.add("%s (the target has evicted it)", k)
	case replies != nil && replies[2].Type == ':' && replies[2].Int == 0:
		l.existing.add("%s", k)
	default: // RENAME fails if the key has already expired
		l.keys++
	}
	return err
}

// tempWriter sends the commands for a temporary key to the target.
type tempWriter struct {
	*loader
	temp    key
	refusal string // the first error reply, for a message
}

func (w *tempWriter) write(commands []dbCommand) error {
	err := w.ctx.Err()
	for len(commands) > 0 && err == nil {
		n := w.fitting(commands)
		err = w.send(commands[:n:n])
		commands = commands[n:]
	}
	return err
}

func (w *tempWriter) send(commands []dbCommand) error {
	if w.lease > 0 {
		commands = append(commands, in(w.temp.db, "PEXPIRE", w.temp.name, decimal(w.lease.Milliseconds())))
	}
	replies, err := w.commit(commands, w.next)
	for _, v := range replies {
		if v.Err() != nil && w.refusal == "" {
			w.refusal = ": " + v.Str
		}
	}
	return err
}

// builder makes the commands that build a long value.
type builder struct {
	key       key
	isStandby bool // the file is from a target of Follow
	write     func([]dbCommand) error

	isForRedis bool // the target lacks the commands of redoubt

	commands []dbCommand
	items    int
	bytes    int
	err      error // of write
}

// build writes a value.
func (b *builder) build(v *rdb.Value, known *longValue) error {
	if err := b.value(v, known); err != nil {
		return err
	}
	b.flush()
	return b.err
}

// add adds a command. It sends the commands when there are enough.
func (b *builder) add(args ...string) {
	b.commands = append(b.commands, dbCommand{b.key.db, args})
	b.count(args)
}

// more adds items to the last command if it has the same name. Otherwise it begins a new command.
func (b *builder) more(name string, items ...string) {
	if last := len(b.commands) - 1; last < 0 || b.commands[last].args[0] != name {
		b.commands = append(b.commands, in(b.key.db, name, b.key.name))
	}
	last := &b.commands[len(b.commands)-1]
	last.args = append(last.args, items...)
	b.count(items)
}

func (b *builder) count(args []string) {
	b.items++
	for _, arg := range args {
		b.bytes += len(arg)
	}
	if b.items >= 2*maxBatchCommands || b.bytes >= maxBatchBytes/2 {
		b.flush()
	}
}

func (b *builder) flush() {
	commands := b.commands
	b.commands, b.items, b.bytes = nil, 0, 0
	if b.err == nil {
		b.err = b.write(commands)
	}
}

// value returns errors of the file. Errors of the target are in b.err.
func (b *builder) value(v *rdb.Value, known *longValue) error {
	switch v.Kind {
	case keyspace.Missing:
		return b.registered(v, known.content.header)
	case keyspace.String:
		return v.Chunks(maxBatchBytes/2, func(chunk []byte) { b.add("APPEND", b.key.name, string(chunk)) })
	case keyspace.Stream:
		return b.stream(v, known.pending)
	default:
		return b.collection(v)
	}
}

func (b *builder) collection(v *rdb.Value) error {
	return v.Items(func(item rdb.Item) {
		text := string(item.Text)
		switch v.Kind {
		case keyspace.List:
			b.more("RPUSH", text)
		case keyspace.Set:
			b.more("SADD", text)
		case keyspace.SortedSet:
			b.more("ZADD", string(item.Value), text)
		case keyspace.Hash:
			if b.isStandby {
				item.ExpireAt = withoutDelay(item.ExpireAt)
			}
			b.more("HSET", text, string(item.Value))
			if item.ExpireAt != 0 {
				b.add("HPEXPIREAT", b.key.name, decimal(item.ExpireAt), "FIELDS", "1", text)
			}
		case keyspace.String, keyspace.Stream, keyspace.Pinned: // they do not come here
		}
	})
}

// stream builds a stream. XCLAIM makes only existing entries pending. So a pending entry that was
// deleted is added, claimed, and deleted again.
func (b *builder) stream(v *rdb.Value, pending []rdb.StreamID) error {
	name := b.key.name
	deleted := pending[:0] // it never overtakes the IDs that are left
	var first *rdb.StreamID
	addDeletedBefore := func(id *rdb.StreamID) {
		for ; len(pending) > 0 && (id == nil || rdb.CompareIDs(pending[0], *id) <= 0); pending = pending[1:] {
			if id == nil || pending[0] != *id {
				b.add("XADD", name, streamID(pending[0]), "deleted", "")
				deleted = append(deleted, pending[0])
			}
		}
	}
	s, err := v.Stream(func(id rdb.StreamID, fields [][]byte) {
		addDeletedBefore(&id)
		if first == nil {
			first = &id
		}
		args := []string{"XADD", name, streamID(id)}
		for _, f := range fields {
			args = append(args, string(f))
		}
		b.add(args...)
	})
	if err != nil {
		return err
	}
	addDeletedBefore(nil)
	b.groups(s)
	if s.IDMP != nil {
		b.idmp(s.IDMP)
	}
	if first != nil { // unlike XDEL, this does not change the highest deleted ID
		b.add("XTRIM", name, "MINID", streamID(*first))
	}
	for _, id := range deleted {
		b.more("XDEL", streamID(id))
	}
	b.add("XSETID", name, streamID(s.Last), "ENTRIESADDED", strconv.FormatUint(s.Added, 10),
		"MAXDELETEDID", streamID(s.Deleted))
	return nil
}

func (b *builder) groups(s *rdb.Stream) {
	name := b.key.name
	for _, g := range s.Groups {
		create := []string{"XGROUP", "CREATE", name, string(g.Name), streamID(g.Last), "MKSTREAM"}
		if s.SaysRead {
			create = append(create, "ENTRIESREAD", decimal(g.Read))
		}
		b.add(create...)
		for _, c := range g.Consumers {
			if !c.HoldsReleased() {
				b.add("XGROUP", "CREATECONSUMER", name, string(g.Name), string(c.Name))
			}
		}
		for _, p := range g.Pending {
			if g.Consumers[p.Consumer].HoldsReleased() {
				continue
			}
			b.add("XCLAIM", name, string(g.Name), string(g.Consumers[p.Consumer].Name), "0", streamID(p.ID),
				"TIME", decimal(p.DeliveredMs), "RETRYCOUNT", strconv.FormatUint(p.Deliveries, 10), "FORCE", "JUSTID")
		}
		b.released(&g)
	}
}
