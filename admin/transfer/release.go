package transfer

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"redoubt/internal/humanize"
)

// Release makes the target of Follow an ordinary Redis: keys get their real expiry, and the mark is
// deleted. It needs only o.Target. Clients may use the target at the same time.
func Release(ctx context.Context, o Options) error {
	t := newTarget(newProcess(ctx, o, o.Target.Timeout), FollowKey)
	defer t.close()
	if err := t.readMark(); err != nil {
		return err
	}
	switch t.mark.state {
	case "", ended:
		return refuse("%s follows no cluster: there is no key %s", t.addr, FollowKey)
	case copying:
		return refuse("%s has only a part of the data: its copy was not completed", t.addr)
	case following, partial, releasing:
	}
	next := mark{position: t.mark.position, number: t.mark.number + 1, state: releasing, owner: t.owner}
	v, err := t.askIn(0, "EVAL", beginReleaseScript, "1", t.key, next.String())
	switch {
	case err != nil:
		return err
	case v.Null:
		return refuse("%s has just lost its position, or gets a new copy: run this command again", t.addr)
	case parseMark(v.Str).state == partial || t.mark.state == partial && parseMark(v.Str) == next:
		t.Output.Result("The target has only a part of its last transaction, which was too long for it.")
	}
	t.mark = next
	return t.release()
}

// beginReleaseScript replaces the mark, which ends a Follow that still runs, and returns the old one.
// It is no transaction, because a Redis whose memory is full refuses those.
const beginReleaseScript = `#!lua flags=allow-oom
local old = redis.call('GET', KEYS[1])
if not old or string.find(old, ' ` + string(copying) + ` ') then
	return false
end
redis.call('SET', KEYS[1], ARGV[1])
return old`

// releaseScript restores the real expiry of all KEYS that have a delayed one, and returns their
// number. It does not change a key to which a client has given a new expiry. It also runs when
// the memory is full.
const releaseScript = `#!lua flags=allow-oom
local delay, released = tonumber(ARGV[1]), 0
for _, key in ipairs(KEYS) do
	local at = redis.call('PEXPIRETIME', key)
	if at >= delay and at < 2 * delay then
		redis.call('PEXPIREAT', key, string.format('%.0f', at - delay))
		released = released + 1
	end
end
return released`

// releaseFieldsScript does the same for some fields of one hash. It returns the next cursor and the
// number of fields.
const releaseFieldsScript = `#!lua flags=allow-oom
local key, delay, released = KEYS[1], tonumber(ARGV[1]), 0
if redis.call('TYPE', key).ok ~= 'hash' then
	return {'0', 0}
end
local page = redis.call('HSCAN', key, ARGV[2], 'COUNT', 200)
for i = 1, #page[2], 2 do
	local at = redis.call('HPEXPIRETIME', key, 'FIELDS', 1, page[2][i])[1]
	if at and at >= delay and at < 2 * delay then
		redis.call('HPEXPIREAT', key, string.format('%.0f', at - delay), 'FIELDS', 1, page[2][i])
		released = released + 1
	end
end
return {page[1], released}`

func (t *target) release() error {
	released := int64(0)
	// A pass may miss a key that a client renames or moves, so repeat until a pass finds nothing.
	for before := int64(-1); released != before; {
		before = released
		now, err := t.askInfo()
		if err != nil {
			return err
		}
		for _, db := range now.databases() {
			counts := now[fmt.Sprint("db", db)] + ","
			withFields := now.letsFieldsExpire() && !strings.Contains(counts, "subexpiry=0,") &&
				!strings.Contains(counts, "volatile_items=0,")
			if strings.Contains(counts, "expires=0,") && !withFields {
				continue
			}
			if err := t.releaseDatabase(db, withFields, &released); err != nil {
				return err
			}
		}
	}
	// A client may have deleted the mark, so this is no transaction.
	if _, err := t.askIn(0, "DEL", t.key); err != nil {
		return err
	}
	t.say("released: %s got the original expiry back", humanize.Count(released, "key"))
	return nil
}

func (t *target) releaseDatabase(db int, withFields bool, released *int64) error {
	for cursor := "0"; ; {
		keys, next, err := t.scan(db, cursor)
		if err != nil {
			return err
		}
		eval := []string{"EVAL", releaseScript, strconv.Itoa(len(keys))}
		for _, k := range keys {
			eval = append(eval, k.name)
		}
		v, err := t.askIn(db, append(eval, decimal(delayMs))...)
		*released += v.Int
		if err == nil && withFields {
			err = t.releaseHashes(keys, released)
		}
		if err != nil || next == "0" {
			return err
		}
		cursor = next
		if err := t.step(func() string { return fmt.Sprintf("%d keys released", *released) }); err != nil {
			return err
		}
	}
}

// releaseHashes releases the fields of those keys that are hashes with fields that expire.
func (t *target) releaseHashes(keys []key, released *int64) error {
	kinds, err := t.askEach(keys, []string{"TYPE"})
	if err != nil {
		return err
	}
	var hashes []key
	for i, k := range keys {
		if kinds[i][0].Str == "hash" {
			hashes = append(hashes, k)
		}
	}
	contents, err := t.read(hashes, false)
	for i, c := range contents {
		fields := int64(0)
		for cursor := ""; cursor != "0" && len(c.expiring) > 0; {
			v, err := t.askIn(hashes[i].db, "EVAL", releaseFieldsScript,
				"1", hashes[i].name, decimal(delayMs), max(cursor, "0"))
			if err != nil {
				return err
			}
			cursor, fields = max(at(v, 0).Str, "0"), fields+at(v, 1).Int
		}
		*released += min(fields, 1)
	}
	return err
}
