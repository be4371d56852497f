package chaos

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"redoubt/resp"
)

// transcript has all that one connection of [pipelines] has sent and received.
type transcript struct {
	key, node   string
	commands    []sentCommand // the index is the number of a command
	surplus     []resp.Value  // replies for which there was no command
	remoteReads []remoteRead
}

type sentCommand struct {
	isWrite  bool
	pipeline int        // number of the first command that was sent together with it
	reply    resp.Value // zero = none
}

// remoteRead is a read of a witness.
type remoteRead struct {
	node      string
	confirmed int // number of a write that was confirmed before the read began
	reply     resp.Value
}

// Outcomes of a sentCommand.
const (
	answered = "answered"
	refused  = "refused"
	unknown  = "unknown"
)

// noWrite is the last number of an empty list.
const noWrite = -1

func (c *sentCommand) errorCode() string {
	if c.reply.Err() == nil {
		return ""
	}
	return resp.ErrorReply(c.reply.Str).Code()
}

func (c *sentCommand) outcome() string {
	switch {
	case c.reply.Type == 0, c.errorCode() == "UNCERTAIN":
		return unknown
	case c.reply.Err() != nil:
		return refused
	}
	return answered
}

func (c *sentCommand) isConfirmedWrite() bool { return c.isWrite && c.outcome() == answered }

// check compares the replies with the final list. It returns only the first mistake, because others follow from it.
func (t *transcript) check(list []string) error {
	if len(t.surplus) > 0 {
		return fmt.Errorf("the reply %v belongs to no command", t.surplus[0])
	}
	places, err := t.places(list)
	if err != nil {
		return err
	}
	lastConfirmed := noWrite
	for number, c := range t.commands {
		if err := t.checkReply(number, lastConfirmed, places); err != nil {
			return fmt.Errorf("command %d got the reply %v, but %w", number, c.reply, err)
		}
		if c.isConfirmedWrite() {
			lastConfirmed = number
		}
	}
	for _, r := range t.remoteReads {
		if err := checkRead(r.reply, r.confirmed, len(t.commands), places); err != nil {
			return fmt.Errorf("a read at %s got the reply %v, but %w", r.node, r.reply, err)
		}
	}
	return nil
}

// places returns the position of each executed write in the list, from 1.
func (t *transcript) places(list []string) (map[int]int64, error) {
	places, last := map[int]int64{}, noWrite
	for i, element := range list {
		number, err := strconv.Atoi(element)
		switch {
		case err != nil || number < 0 || number >= len(t.commands) || !t.commands[number].isWrite:
			return nil, fmt.Errorf("nobody has written %q", element)
		case places[number] != 0:
			return nil, fmt.Errorf("write %d was executed twice", number)
		case number < last:
			return nil, fmt.Errorf("write %d was executed after write %d", number, last)
		}
		places[number], last = int64(i+1), number
	}
	return places, nil
}

func (t *transcript) checkReply(number, lastConfirmed int, places map[int]int64) error {
	c, place := t.commands[number], places[number]
	switch {
	case c.outcome() == unknown:
		return nil
	case c.outcome() == refused:
		return t.checkRefusal(number, places)
	case !c.isWrite:
		return checkRead(c.reply, lastConfirmed, number, places)
	case place == 0:
		return errors.New("it was not executed")
	case c.reply.Int != place:
		return fmt.Errorf("it is at position %d", place)
	}
	return nil
}

func (t *transcript) checkRefusal(number int, places map[int]int64) error {
	c := t.commands[number]
	switch {
	case !resp.ErrorReply(c.reply.Str).NotExecuted():
		return errors.New("no fault explains this error")
	case places[number] != 0:
		return errors.New("it was executed")
	case !slices.Contains([]string{"CLUSTERDOWN", "LOADING", "TRYAGAIN"}, c.errorCode()):
		return nil
	}
	for i := c.pipeline; i < len(t.commands) && t.commands[i].pipeline == c.pipeline; i++ {
		if places[i] != 0 || t.commands[i].isWrite && t.commands[i].errorCode() == "UNCERTAIN" {
			return fmt.Errorf("a library would then repeat write %d of the same pipeline", i)
		}
	}
	return nil
}

// checkRead checks that a read has seen the write confirmed, and no write from the number end on.
func checkRead(reply resp.Value, confirmed, end int, places map[int]int64) error {
	seen, err := strconv.Atoi(reply.Str)
	switch {
	case reply.Null:
		seen = noWrite
	case err != nil:
		return errors.New("it is a read")
	case places[seen] == 0:
		return errors.New("that write is not in the list")
	}
	switch {
	case seen < confirmed:
		return fmt.Errorf("write %d was confirmed before", confirmed)
	case seen >= end:
		return errors.New("that write was sent later")
	}
	return nil
}
