package transfer

import (
	"context"
	"fmt"
	"strconv"
	"strings"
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
	}
	if err := t.takeOver(); err != nil {
		return err
	}
	if t.mark.state == partial {
		t.Output.Result("The target has only a part of its last transaction, which was too long for it.")
	}
	if _, err := t.commit(nil, mark{position: t.mark.position, state: releasing}); err != nil {
		return err
	}
	return t.release()
}

// releaseScript restores the real expiry of all KEYS that have a delayed one, and returns their
// number. It does not change a key to which a client has given a new expiry.
const releaseScript = `
local delay, released = tonumber(ARGV[1]), 0
for _, key in ipairs(KEYS) do
	local at = redis.call('PEXPIRETIME', key)
	if at >= delay and at < 2 * delay then
		redis.call('PEXPIREAT', key, string.format('%.0f', at - delay))
		released = released + 1
	end
end
return released`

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
			if strings.Contains(now[fmt.Sprint("db", db)], "expires=0,") {
				continue
			}
			if err := t.releaseDatabase(db, &released); err != nil {
				return err
			}
		}
	}
	// A client may have deleted the mark, so this is no transaction.
	if _, err := t.askIn(0, "DEL", t.key); err != nil {
		return err
	}
	t.say("released: %d keys have their original expiry again", released)
	return nil
}

func (t *target) releaseDatabase(db int, released *int64) error {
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
		if *released += v.Int; err != nil || next == "0" {
			return err
		}
		cursor = next
		if err := t.step(func() string { return fmt.Sprintf("%d keys released", *released) }); err != nil {
			return err
		}
	}
}
