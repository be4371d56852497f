package transfer

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// The types of package registry. In Redis they belong to modules.

// unknownModule returns the name of the type of an entry, if that belongs to a module and redoubt does not have it.
func unknownModule(e *rdb.Entry) string {
	if e.Value == nil || registry.Named(e.Value.Module) != nil {
		return ""
	}
	return e.Value.Module
}

// isReplicatedError reports whether a command may have failed at the source in the same way.
func isReplicatedError(name, errText string) bool {
	spec := registry.Commands.Lookup([]byte(name))
	if spec == nil {
		return false
	}
	t := registry.OfGroup(spec.Group)
	return t != nil && slices.Contains(t.ReplicatedErrors, errText)
}

// addRegistered reads the value of a module.
func (c *content) addRegistered(v *rdb.Value) error {
	t := registry.Named(v.Module)
	if t == nil {
		return fmt.Errorf("a value of the module type %s", v.Module)
	}
	var header []byte
	data := xxhash.New()
	addData := func(b []byte) {
		c.bytes += int64(len(b))
		_, _ = data.Write(b) // a Digest never fails
	}
	err := v.ReadModule(func(r *rdb.ModuleReader) {
		if t.Content == nil {
			r.Rest(addData)
		} else {
			header = t.Content(r, addData)
		}
	})
	c.setRegistered(t, header, data)
	return err
}

// setRegistered takes one hash of all data, because servers cut them into different chunks.
func (c *content) setRegistered(t *datatype.Type, header []byte, data *xxhash.Digest) {
	c.kind, c.header = t.Kind, header
	c.add(hashOf(data.Sum64(), header))
}

// contentOfDump is contentOfPayload, but it asks Redis for what its DUMP may have left out.
func (l *link) contentOfDump(k key, payload []byte) (content, error) {
	c := contentOfPayload(payload)
	if c.header == nil || c.isDamaged || l.info.isRedoubt() {
		return c, nil
	}
	v, _ := rdb.OpenAnyVersion(payload, math.MaxInt32)
	t := registry.Named(v.Module)
	if t.Omitted == nil {
		return c, nil
	}
	var questions [][]string
	var remedy string
	_ = v.ReadModule(func(r *rdb.ModuleReader) { // it has just been read
		remedy = t.Omitted(r, func(name string, args ...string) {
			questions = append(questions, append([]string{name, k.name}, args...))
		})
	})
	for page := range slices.Chunk(questions, pageKeys) {
		replies, err := l.ask(append([][]string{selectDB(k.db)}, page...)...)
		if err != nil {
			return c, err
		}
		if err := replies[1].Err(); resp.ErrorCode(err) == "NOPERM" {
			c.omission = "it cannot be checked: " + err.Error()
			break
		}
		if slices.ContainsFunc(replies[1:], func(v resp.Value) bool { return v.Type == '$' && !v.Null }) {
			c.omission = remedy
			break
		}
		if err := l.step(func() string { return "reading " + k.String() }); err != nil {
			return c, err
		}
	}
	return c, nil
}

// registered builds the value of a module.
func (b *builder) registered(v *rdb.Value, header []byte) error {
	t, name := registry.Named(v.Module), b.key.name
	if t.Rebuild != nil && !b.isForRedis {
		return v.ReadModule(func(r *rdb.ModuleReader) {
			t.Rebuild(r, func(command string, args ...string) { b.add(append([]string{command, name}, args...)...) })
		})
	}
	if t.LoadChunk == "" {
		payload, err := v.ModulePayload()
		if err == nil {
			b.add("RESTORE", name, "0", string(payload))
		}
		return err
	}
	iterator := int64(1)
	b.add(t.LoadChunk, name, decimal(iterator), string(header))
	return v.ReadModule(func(r *rdb.ModuleReader) {
		t.Content(r, func(chunk []byte) {
			iterator += int64(len(chunk))
			if bytes.Count(chunk, []byte{0}) < len(chunk) { // the new value has zeros already
				b.add(t.LoadChunk, name, decimal(iterator), string(chunk))
			}
		})
	})
}

// registered reads a value of a module. typeName is the reply of TYPE.
func (r *longReader) registered(typeName string) {
	t := registry.Named(typeName)
	if t == nil {
		r.found.isModule = true
		return
	}
	if t.ScanDump != "" && r.chunks(t) {
		return
	}
	if payload := r.get("DUMP", r.key.name); r.err == nil && !payload.Null {
		r.found, r.err = r.contentOfDump(r.key, []byte(payload.Str))
	}
}

// chunks returns false if the server gives none. That is so for an empty cuckoo filter.
func (r *longReader) chunks(t *datatype.Type) (ok bool) {
	reply := r.get(t.ScanDump, r.key.name, "0")
	header, data := at(reply, 1).Str, xxhash.New()
	for at(reply, 0).Int != 0 {
		reply = r.get(t.ScanDump, r.key.name, decimal(at(reply, 0).Int))
		_, _ = data.WriteString(at(reply, 1).Str) // a Digest never fails
	}
	if header != "" {
		r.found.setRegistered(t, []byte(header), data)
	}
	return header != ""
}
