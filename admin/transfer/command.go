package transfer

import (
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
)

// dbCommand is a command for one database.
type dbCommand struct {
	db   int
	args []string
}

func in(db int, args ...string) dbCommand { return dbCommand{db, args} }

func (c dbCommand) name() string { return strings.ToUpper(c.args[0]) }

// bytes is about the memory that a server needs to queue the command.
func (c dbCommand) bytes() int {
	const overhead = 64
	n := overhead
	for _, arg := range c.args {
		n += overhead + len(arg)
	}
	return n
}

func (c dbCommand) argBytes() [][]byte {
	args := make([][]byte, len(c.args))
	for i, arg := range c.args {
		args[i] = []byte(arg)
	}
	return args
}

// keys returns the keys that the command may change. Unknown commands have none.
func (c dbCommand) keys() (keys []key) {
	args := c.argBytes()
	spec, _ := registry.Commands.Resolve(args)
	if spec == nil || spec.Name == "spublish" {
		return nil
	}
	found, _ := spec.Keys(args) // the target refuses a command whose keys cannot be found
	for _, name := range found {
		keys = append(keys, key{c.db, string(name)})
	}
	switch spec.Name {
	case "move":
		keys = append(keys, key{int(number(c.args[2])), c.args[1]})
	case "copy":
		for i := 3; i+1 < len(c.args); i++ {
			if strings.EqualFold(c.args[i], "DB") {
				keys = append(keys, key{int(number(c.args[i+1])), c.args[2]})
			}
		}
	}
	return keys
}

// appendOfReplica converts a command that Redis has written for its replicas or its AOF, so that a client can send it.
// It appends the result to commands.
func appendOfReplica(commands []dbCommand, db int, args []string) []dbCommand {
	for _, args := range withoutIDMP(args) {
		commands = append(commands, dbCommand{db, withPortablePayload(withoutLimit(withPublicName(args)))})
	}
	return commands
}

// withoutLimit removes LIMIT from XADD and XTRIM with an exact trim. A Redis sends it to its
// replicas, which ignore it, but refuses it from clients.
func withoutLimit(args []string) []string {
	if name := strings.ToUpper(args[0]); name != "XADD" && name != "XTRIM" {
		return args
	}
	limit, isExact := 0, false
options:
	for i := 2; i+1 < len(args); i++ {
		switch strings.ToUpper(args[i]) {
		case "NOMKSTREAM", "KEEPREF", "DELREF", "ACKED":
		case "LIMIT":
			limit, i = i, i+1
		case "MAXLEN", "MINID":
			isExact, i = args[i+1] == "=", i+2
		default:
			break options
		}
	}
	if isExact && limit > 0 {
		return slices.Delete(args, limit, limit+2)
	}
	return args
}

// delayMs is added to every expiry at the target of Follow, until Release. If keys expired there by
// themselves, a key or a hash field could be lost whose expiry a client has extended, because that
// change arrives later. Any expiry between the years 3084 and 4199 is a delayed one. Later ones
// are not changed.
const delayMs = 1 << 45

// delayExpiry returns the command with delayed expiries, if it sets any. The feed and snapshots use
// these forms:
//
//	SET key value PXAT ms
//	HSETEX key PXAT ms …
//	PEXPIREAT key ms
//	HPEXPIREAT key ms …
//	RESTORE key ms payload …
func delayExpiry(args []string) []string {
	i, name := 0, strings.ToUpper(args[0])
	switch name {
	case "SET":
		i = 4
	case "HSETEX":
		i = 3
	case "PEXPIREAT", "HPEXPIREAT", "RESTORE":
		i = 2
	}
	if i == 0 || i >= len(args) {
		return args
	}
	args = slices.Clone(args)
	if ms, err := strconv.ParseInt(args[i], 10, 64); err == nil {
		args[i] = decimal(withDelay(ms))
	}
	if name == "RESTORE" {
		args[3] = string(rdb.WithFieldExpiries([]byte(args[3]), withDelay))
	}
	return args
}

func withDelay(ms int64) int64 {
	if ms > 0 && ms < delayMs {
		return ms + delayMs
	}
	return ms
}

// withoutDelay returns the expiry that a key has after Release.
func withoutDelay(ms int64) int64 {
	if ms >= delayMs && ms < 2*delayMs {
		return ms - delayMs
	}
	return ms
}

// withPortablePayload converts the payload of RESTORE and FUNCTION RESTORE. A server sends it to its
// replicas as it got it, which may be in a newer version than ours.
func withPortablePayload(args []string) []string {
	i := 3
	if len(args) > 2 && strings.EqualFold(args[0], "FUNCTION") && strings.EqualFold(args[1], "RESTORE") {
		i = 2
	} else if len(args) <= i || !strings.EqualFold(args[0], "RESTORE") {
		return args
	}
	args[i] = string(rdb.Portable([]byte(args[i])))
	return args
}
