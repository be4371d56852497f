package fsm

import (
	"bufio"
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// mayDiffer lists the commands whose replies may differ from Redis's, with the reason and with
// the parts that must still be equal. Errors must always be equal.
var mayDiffer = map[string]struct {
	reason string
	agree  func(args [][]byte, redis, ours []byte) bool
}{
	"keys":         {"the order is each server's own", sameElements},
	"hgetall":      {"a hash table has no order", sameElements},
	"hkeys":        {"a hash table has no order", sameElements},
	"hvals":        {"a hash table has no order", sameElements},
	"hscan":        {"the order and the cursors are each server's own", sameScan(2)},
	"hrandfield":   {"it is random", sameLength},
	"smembers":     {"a hash table has no order", sameElements},
	"sinter":       {"a hash table has no order", sameElements},
	"sunion":       {"a hash table has no order", sameElements},
	"sdiff":        {"a hash table has no order", sameElements},
	"sscan":        {"the order and the cursors are each server's own", sameScan(2)},
	"srandmember":  {"it is random", sameLength},
	"spop":         {"it is random", sameLength},
	"zscan":        {"the order and the cursors are each server's own", sameScan(2)},
	"zrandmember":  {"it is random", sameLength},
	"geosearch":    {"without an order it is each server's own", samePlaces},
	"georadius":    {"without an order it is each server's own", samePlaces},
	"georadius_ro": {"without an order it is each server's own", samePlaces},

	"georadiusbymember":    {"without an order it is each server's own", samePlaces},
	"georadiusbymember_ro": {"without an order it is each server's own", samePlaces},

	"function|list":   {"the order is each server's own", sameElements},
	"function|dump":   {"texts are packed by Redis, and the order is each server's own", sameKind},
	"sort":            {"what is equal to BY is in any order", sameSort},
	"sort_ro":         {"what is equal to BY is in any order", sameSort},
	"scan":            {"the order and the cursors are each server's own", sameScan(1)},
	"randomkey":       {"it is random", func(_ [][]byte, redis, ours []byte) bool { return isBulk(redis) && isBulk(ours) }},
	"ttl":             {"time passes between the two", within(2)},
	"expiretime":      {"time passes between the two", within(2)},
	"pttl":            {"time passes between the two", within(2000)},
	"pexpiretime":     {"time passes between the two", within(2000)},
	"xpending":        {"time passes between the two", sameButTimes},
	"xreadgroup":      {"time passes between the two, and CLAIM shows it", sameButTimes},
	"xinfo|consumers": {"time passes between the two", sameButTimes},
	"xinfo|stream":    {"time passes between the two, and redoubt has no radix tree", sameButTimes},
	"object|encoding": {"Redis remembers that a list was larger", sameEncoding},
	"object|idletime": {"reads leave no trace in redoubt", sameKind},
	"object|refcount": {"Redis shares small integers among keys", sameKind},
	"lolwut":          {"each server draws something else", func(_ [][]byte, _, _ []byte) bool { return true }},
	"dump":            {"the forms of values are others", sameKind},
	"memory|usage":    {"it is an estimate, and Redis gives one for an expired key", func(_ [][]byte, _, _ []byte) bool { return true }},
}

// unsent lists the commands that are not sent because the two servers are known to behave
// differently.
var unsent = []struct {
	reason string
	is     func(args [][]byte, s *compatSession) bool
}{
	{"commands that are younger than the Redis that is compared", func(args [][]byte, _ *compatSession) bool {
		if isCommand(args, "command") && len(args) > 2 {
			args = args[2:]
		}
		return isNewer(args)
	}},
	{"EVAL_RO: redoubt does not keep the script for EVALSHA and SCRIPT EXISTS", func(args [][]byte, _ *compatSession) bool {
		commands, _ := syntax.Scripted(args)
		return isCommand(args, "eval_ro") && commands == nil
	}},
	{"SCRIPT DEBUG: Redis does not take it in a pipeline", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "script") && len(args) > 1 && isCommand(args[1:], "debug")
	}},
	{"LOLWUT: each server draws its own picture, and Redis has arguments for it", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "lolwut")
	}},
	{"slots: the Redis that is compared is no cluster", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "cluster")
	}},
	{"ACL: TestCompatUsers compares it; users do not go with a connection", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "acl")
	}},
	{"XADD *: the ids are those of each server's clock", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "xadd") && hasOption(args, "*")
	}},
	{"XREAD BLOCK: redoubt does not wait yet", func(args [][]byte, _ *compatSession) bool {
		return (isCommand(args, "xread") || isCommand(args, "xreadgroup")) && hasOption(args, "BLOCK")
	}},
	{"BITFIELD SET of the least integers under OVERFLOW SAT: Redis overflows", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "bitfield") && hasOption(args, "SAT") && hasOption(args, "-9223372036854775808")
	}},
	{"BITFIELD that makes a string longer and then fails: Redis tells neither WATCH nor subscribers", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "bitfield") && hasOption(args, "FAIL")
	}},
	{"COMMAND GETKEYS of a PFMERGE without a source: Redis finds no key", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "command") && len(args) == 4 && isCommand(args[2:], "pfmerge")
	}},
	{"COMMAND GETKEYS of a SORT with STORE: it may be the pattern of a GET", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "command") && len(args) > 2 && isCommand(args[2:], "sort") && hasOption(args, "STORE")
	}},
	{"XSETID with MAXDELETEDID: no entry had that id, which XTRIM MINID ~ believes", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "xsetid") && hasOption(args, "MAXDELETEDID")
	}},
	{"LSET with an index of more than 32 bits: Redis 7.2 cuts it off, and changes another element", func(args [][]byte, _ *compatSession) bool {
		if !isCommand(args, "lset") || len(args) < 3 {
			return false
		}
		index, _ := resp.ParseInt(args[2])
		return index != int64(int32(index))
	}},
	{"RESTORE with a ttl that ends after the highest date: Redis overflows", func(args [][]byte, _ *compatSession) bool {
		if !isCommand(args, "restore") || len(args) < 3 || hasOption(args, "ABSTTL") {
			return false
		}
		ttl, _ := resp.ParseInt(args[2])
		return ttl > math.MaxInt64-wallClock()
	}},
	{"ANY of a geo command: it replies what the server finds first", func(args [][]byte, _ *compatSession) bool {
		return bytes.HasPrefix(bytes.ToLower(args[0]), []byte("geo")) && hasOption(args, "ANY")
	}},
	{"STOREDIST: the last digits of a distance are each processor's own with Redis", func(args [][]byte, _ *compatSession) bool {
		return hasOption(args, "STOREDIST")
	}},
	{"GEORADIUSBYMEMBER with a wrong radius or unit: Redis accepts it when there is no key", func(args [][]byte, _ *compatSession) bool {
		if len(args) < 5 || !bytes.HasPrefix(bytes.ToLower(args[0]), []byte("georadiusbymember")) {
			return false
		}
		radius, ok := parseDouble(args[3])
		isUnit := slices.Contains([]string{"m", "km", "ft", "mi"}, strings.ToLower(string(args[4])))
		return !ok || radius < 0 || !isUnit
	}},
	{"WEIGHTS with STORE: it makes places beyond the poles, around which Redis does not find all", func(args [][]byte, _ *compatSession) bool {
		return hasOption(args, "WEIGHTS") && bytes.HasSuffix(bytes.ToLower(args[0]), []byte("store"))
	}},
	{"SORT with BY and STORE: what is equal to BY is stored in any order", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "sort") && hasOption(args, "BY") && hasOption(args, "STORE")
	}},
	{"PFADD of several elements: Redis adds some to a damaged value before it replies the error", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "pfadd") && len(args) > 3
	}},
	{"SORT of numbers with STORE: Redis may take the errno of an earlier command for its own", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "sort") && hasOption(args, "STORE") && !hasOption(args, "ALPHA")
	}},
	{"ranges by name where scores differ: they have no meaning, and Redis begins anywhere", func(args [][]byte, s *compatSession) bool {
		return isByName(args) && !s.oneScore
	}},
	{"DBSIZE after a deadline in the past: each server has its own moment to remove such a key", func(args [][]byte, s *compatSession) bool {
		return isCommand(args, "dbsize") && s.past
	}},
}

// comparedVersion is the version of redistest.Redis72, as far as it matters for Spec.Since.
const comparedVersion = "7.2.0"

func isUnsent(args [][]byte, s *compatSession) bool {
	commands, isWhole := syntax.Scripted(args)
	if !isWhole {
		return true
	}
	for _, inner := range commands {
		if isUnsent(inner, s) || isCommand(inner, "spop") || isCommand(inner, "pfcount") || isCommand(inner, "sort") || isCommand(inner, "sort_ro") {
			return true // compatSession.next cannot make the two servers equal again
		}
	}
	for i := range unsent {
		if unsent[i].is(args, s) {
			return true
		}
	}
	return false
}

// isByName reports whether a command is for a range of members by name.
func isByName(args [][]byte) bool {
	return bytes.Contains(bytes.ToLower(args[0]), []byte("lex")) || hasOption(args, "BYLEX") && !hasOption(args, "BYSCORE")
}

func isCommand(args [][]byte, name string) bool { return strings.EqualFold(string(args[0]), name) }

func hasOption(args [][]byte, name string) bool {
	return slices.ContainsFunc(args[1:], func(arg []byte) bool { return strings.EqualFold(string(arg), name) })
}

// sameReply compares two replies to a command.
func (c *comparer) sameReply(args [][]byte, redis, ours []byte) bool {
	if bytes.Equal(redis, ours) {
		return true
	}
	s := command.LookupArgs(args)
	if s != nil && strings.HasPrefix(s.Name, "sort") && string(redis) == "-"+resp.ErrSortNotFloat+"\r\n" {
		return true // it may have used the errno of an earlier command
	}
	if s == nil || redis[0] == '-' || ours[0] == '-' {
		return false
	}
	if commands, _ := syntax.Scripted(args); commands != nil {
		return c.sameReplies(commands, redis, ours)
	}
	known, ok := mayDiffer[s.Name]
	return ok && !c.needsOrder(s.Name, args, redis) && known.agree(args, redis, ours)
}

// sameReplies compares the replies of the commands in a script.
func (c *comparer) sameReplies(commands [][][]byte, redis, ours []byte) bool {
	head := []byte("*" + strconv.Itoa(len(commands)) + "\r\n")
	if !bytes.HasPrefix(redis, head) || !bytes.HasPrefix(ours, head) {
		return false
	}
	r, o := bufio.NewReader(bytes.NewReader(redis[len(head):])), bufio.NewReader(bytes.NewReader(ours[len(head):]))
	return !slices.ContainsFunc(commands, func(args [][]byte) bool {
		theirs, err1 := redistest.ReadReply(r, nil)
		own, err2 := redistest.ReadReply(o, nil)
		return err1 != nil || err2 != nil || !c.sameReply(args, theirs, own)
	})
}

func sameKind(_ [][]byte, redis, ours []byte) bool { return redis[0] == ours[0] }

func sameEncoding(_ [][]byte, redis, ours []byte) bool {
	return decodeReply(redis) == "quicklist" && decodeReply(ours) == "listpack"
}

// sameScan compares scans that return everything in one call. at is the position of the cursor.
func sameScan(at int) func(args [][]byte, redis, ours []byte) bool {
	return func(args [][]byte, redis, ours []byte) bool {
		complete := []byte("*2\r\n$1\r\n0\r\n")
		return string(args[at]) != "0" || !bytes.HasPrefix(redis, complete) || !bytes.HasPrefix(ours, complete) || sameElements(nil, redis, ours)
	}
}

// samePlaces also allows Redis to find nothing around a member, although the member is at
// distance 0 from itself. The reason: a sum of two scores may be an invalid position, and then
// Redis searches in a random area.
func samePlaces(args [][]byte, redis, ours []byte) bool {
	around := hasOption(args, "FROMMEMBER") || bytes.Contains(bytes.ToLower(args[0]), []byte("bymember"))
	return sameElements(args, redis, ours) || around && string(redis) == "*0\r\n"
}

// sameLength compares only the lengths of random replies: null, a string, or the number of
// elements.
func sameLength(_ [][]byte, redis, ours []byte) bool {
	if redis[0] != '$' {
		return bytes.HasPrefix(ours, redis[:bytes.IndexByte(redis, '\n')])
	}
	return isBulk(redis) && isBulk(ours)
}

func isBulk(reply []byte) bool { return reply[0] == '$' && reply[1] != '-' }

// within compares integers with a tolerance; 0 and negative numbers must be equal.
func within(tolerance int64) func(args [][]byte, redis, ours []byte) bool {
	return func(_ [][]byte, redis, ours []byte) bool {
		r, ok1 := resp.ParseInt(bytes.TrimSpace(redis[1:]))
		o, ok2 := resp.ParseInt(bytes.TrimSpace(ours[1:]))
		return redis[0] == ':' && ours[0] == ':' && ok1 && ok2 && r >= 0 && o >= 0 && max(r-o, o-r) <= tolerance
	}
}

// sameButTimes compares replies about streams, in which some numbers are times in milliseconds. All
// other numbers must be equal. A pending entry has its time directly before its number of deliveries.
func sameButTimes(_ [][]byte, redis, ours []byte) bool {
	r, o := bytes.Split(redis, []byte("\r\n")), bytes.Split(ours, []byte("\r\n"))
	if len(r) != len(o) {
		return false
	}
	named := []string{"idle", "inactive", "seen-time", "active-time", "radix-tree-keys", "radix-tree-nodes"}
	for i := range r {
		if bytes.Equal(r[i], o[i]) {
			continue
		}
		isLoose := i > 0 && slices.Contains(named, string(r[i-1])) || i+1 < len(r) && bytes.HasPrefix(r[i+1], []byte(":"))
		if !isLoose || len(r[i]) == 0 || len(o[i]) == 0 || !within(2000)(nil, r[i], o[i]) {
			return false
		}
	}
	return true
}

func sameSort(args [][]byte, redis, ours []byte) bool {
	if hasOption(args, "LIMIT") {
		return hasOption(args, "BY") && sameLength(args, redis, ours)
	}
	return hasOption(args, "BY") && sameElements(args, redis, ours)
}

func sameElements(_ [][]byte, redis, ours []byte) bool {
	sorted := func(b []byte) []byte {
		lines := bytes.Split(b, []byte("\r\n"))
		slices.SortFunc(lines, bytes.Compare)
		return bytes.Join(lines, []byte("\r\n"))
	}
	return bytes.Equal(sorted(redis), sorted(ours))
}

// expiredKeys has, for each key that has expired in redoubt, the notification of its deletion.
type expiredKeys map[string]bool

func (e expiredKeys) note(ours []string) {
	for _, message := range ours {
		if before, after, ok := strings.Cut(message, "__:expired"); ok {
			e[before+"__:del"+after] = true
		}
	}
}

// withoutLateDeletions removes one known difference from the notifications of Redis. A command that
// stores an empty result deletes its destination. If that has expired, Redis reports "del", and redoubt
// reports "expired".
func (e expiredKeys) withoutLateDeletions(pipeline [][][]byte, redis, ours []string) (kept []string) {
	stores := slices.ContainsFunc(pipeline, func(args [][]byte) bool {
		text := bytes.ToLower(bytes.Join(args, nil))
		return bytes.Contains(text, []byte("store")) || bytes.Contains(text, []byte("bitop")) || isCommand(args, "exec")
	})
	ours = slices.DeleteFunc(slices.Clone(ours), isExpiry)
	for _, message := range slices.DeleteFunc(redis, isExpiry) {
		if isShared := len(kept) < len(ours) && ours[len(kept)] == message; stores && e[message] && !isShared {
			delete(e, message)
		} else {
			kept = append(kept, message)
		}
	}
	return kept
}
