package sim

import (
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// seen is the input of an operation for the checker.
type seen struct {
	verb, arg, reply string
	known            bool
	user, position   int // among the known operations of that user on the key, from 0
}

// momentBits leaves room for many commits within one moment.
const momentBits = 20

// porcupineTimeout limits the check of one key. If the checker needs longer, the run fails too,
// because the plan is too large.
const porcupineTimeout = 30 * time.Second

// checkHistory asks porcupine whether some order of the operations on each key explains all replies
// that the clients have seen. Porcupine knows nothing about logs and indexes.
// For operations with an unknown outcome, it gets only the committed ones and their commit
// times. Trying all their possible orders would take too long.
func (w *World) checkHistory() {
	var keys []string
	byKey := map[string][]porcupine.Operation{}
	type userKey struct {
		user int
		key  string
	}
	positions := map[userKey]int{}
	add := func(user int, args [][]byte, reply string, known bool, call, ret int64) {
		if sameCommand(args, longWrite) || sameCommand(args, longRead) || sameCommand(args, lowLimits) {
			return
		}
		in := seen{verb: string(args[0]), reply: reply, known: known}
		if len(args) > 2 {
			in.arg = string(args[2])
		}
		key := string(args[1])
		if known {
			in.user, in.position = user, positions[userKey{user, key}]
			positions[userKey{user, key}]++
		}
		if byKey[key] == nil {
			keys = append(keys, key)
		}
		byKey[key] = append(byKey[key], porcupine.Operation{ClientId: user, Input: in, Call: call, Return: ret})
	}
	for _, op := range w.oracle.history {
		if op.outcome == outcomeDone || op.executed {
			add(op.user, op.args, string(op.reply), true, op.call<<momentBits, (op.ret+1)<<momentBits-1)
		}
	}
	commands := int64(0) // in the order of the log
	for _, c := range w.oracle.committedUnknown() {
		for _, args := range w.oracle.unanswered(c) {
			commands++
			if at := c.committedAt<<momentBits + commands; string(args[0]) != "GET" {
				add(c.session.user.index, args, "", false, at, at)
			}
		}
	}
	for _, key := range keys {
		ops := byKey[key]
		if result := porcupine.CheckOperationsTimeout(orderedRegister, ops, porcupineTimeout); result != porcupine.Ok {
			w.fail("history", "the %d operations on %s: %v", len(ops), key, result)
			w.picture = func(path string) error {
				_, info := porcupine.CheckOperationsVerbose(orderedRegister, ops, porcupineTimeout)
				return porcupine.VisualizePath(orderedRegister, info, path)
			}
		}
	}
}

// maxRegisterClients is the most clients of a plan with Registers.
const maxRegisterClients = 5

// orderedRegister is register for clients whose commands take effect in the order in which they were sent. Without this
// rule, porcupine would also try all orders within a long pipeline.
var orderedRegister = porcupine.Model{
	Init: func() any { return orderedState{} },
	Step: func(state, input, _ any) (bool, any) {
		next, op := state.(orderedState), input.(seen)
		if op.known && op.user < maxRegisterClients {
			if op.position != next.positions[op.user] {
				return false, nil
			}
			next.positions[op.user]++
		}
		ok, value := register.Step(next.value, op, nil)
		next.value = value.(string)
		return ok, next
	},
	DescribeOperation: register.DescribeOperation,
}

type orderedState struct {
	value     string
	positions [maxRegisterClients]int
}

// register is the model of one key with SET, GET, GETSET, APPEND and INCR. "" is a missing key,
// because these commands never leave an empty string.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		old, op := state.(string), input.(seen)
		var reply, next string
		switch op.verb {
		case "SET":
			reply, next = "+OK\r\n", op.arg
		case "GET":
			reply, next = bulk(old), old
		case "GETSET":
			reply, next = bulk(old), op.arg
		case "APPEND":
			next = old + op.arg
			reply = ":" + strconv.Itoa(len(next)) + "\r\n"
		case "INCR":
			n, _ := strconv.Atoi(old) // the key never has another value
			next = strconv.Itoa(n + 1)
			reply = ":" + next + "\r\n"
		}
		return !op.known || reply == op.reply, next
	},
	DescribeOperation: func(input, _ any) string {
		op := input.(seen)
		if !op.known {
			return op.verb + " " + op.arg + " ?"
		}
		return strings.TrimSpace(op.verb+" "+op.arg) + " -> " + strings.TrimSpace(op.reply)
	},
}

func bulk(s string) string {
	if s == "" {
		return "$-1\r\n"
	}
	return "$" + strconv.Itoa(len(s)) + "\r\n" + s + "\r\n"
}
