package transfer

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// The commands that a transfer needs, with arguments that do no harm in a transaction that is never
// executed. Without a right, a transfer could fail after hours.
const (
	readRights = "SELECT 0, SCAN 0, TIME, EXISTS k, TYPE k, DUMP k, PTTL k, PEXPIRETIME k, FUNCTION LIST, GETRANGE k 0 0, " +
		"LRANGE k 0 0, SSCAN k 0, HSCAN k 0, ZSCAN k 0, XRANGE k - +, XINFO STREAM k, XINFO GROUPS k, XPENDING k g, " +
		"FT._LIST, FT.INFO v"
	loadRights = readRights +
		", GET k, SET k v, DEL k, RESTORE k 0 v, APPEND k v, RPUSH k v, SADD k v, ZADD k 0 v, HSET k f v, " +
		"XADD k 0-1 f v, PEXPIRE k 1, PEXPIREAT k 1, PERSIST k, RENAME k k, RENAMENX k k"
	pauseRights = "CLIENT PAUSE 0, CLIENT UNPAUSE"
)

// writeRights returns all commands that a source may send.
func writeRights() string {
	rights := loadRights + ", PUBLISH k v, FUNCTION LOAD v, FUNCTION DELETE v, FUNCTION RESTORE v, FUNCTION FLUSH"
	for _, spec := range registry.Commands.Rows() {
		isSent := spec.Class == command.Write && spec.Flags&(command.FlagWrite|command.FlagBlocking) == command.FlagWrite
		if isSent && spec.Group != "server" {
			rights += ", " + strings.ToUpper(spec.Name) + strings.Repeat(" 1", max(spec.Arity, -spec.Arity)-1)
		}
	}
	return rights + ", FLUSHDB, FLUSHALL, SWAPDB 0 0"
}

// checkRights queues commands in a transaction and drops it. The server checks rights when it queues.
// ownKey stands for k: it is a key that the user surely needs.
func (l *link) checkRights(rights, ownKey string) error {
	var commands [][]string
	for text := range strings.SplitSeq(rights, ", ") {
		commands = append(commands, strings.Fields(strings.ReplaceAll(text+" ", " k ", " "+ownKey+" ")))
	}
	var missing []string
	reason, unknown := "", ""
	err := l.insist(func() error {
		defer l.close()
		if _, err := l.demand([]string{"MULTI"}); err != nil {
			return err
		}
		missing = nil
		err := l.send(commands...)
		for i := 0; i < len(commands) && err == nil; i++ {
			v, lost := l.conn.Receive()
			err = classify(lost)
			if resp.ErrorCode(v.Err()) == "NOPERM" && !slices.Contains(missing, commands[i][0]) {
				missing, reason = append(missing, commands[i][0]), v.Str
			}
			if isUnknown(v.Err()) && slices.Contains([]string{"CLIENT", "EVAL", "RESTORE", "SCAN"}, commands[i][0]) {
				// Every version has these commands.
				unknown = commands[i][0]
			}
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case missing != nil:
		return refuse("%s: the user lacks the right to %s (%s): add it with ACL SETUSER, or use another user",
			l.addr, strings.Join(missing, ", "), reason)
	case unknown == "CLIENT":
		return refuse("%s does not know CLIENT, so it cannot hold back writes: use --pause 0, and stop the clients that write before the cut-over", l.addr)
	case unknown != "":
		return refuse("%s does not know %s: remove its rename-command, or use another server", l.addr, unknown)
	}
	return nil
}

func isUnknown(err error) bool {
	return err != nil && strings.Contains(err.Error(), "ERR unknown command")
}

// isBuiltIn reports whether the server says that a command does not belong to a module. Commands for
// debugging, such as PFDEBUG, do not count: they change no contents.
func (l *link) isBuiltIn(name string) (bool, error) {
	replies, err := l.ask([]string{"COMMAND", "INFO", name})
	if err != nil {
		return false, err
	}
	flags := at(at(replies[0], 0), 2).Array
	return len(flags) > 0 &&
		!slices.ContainsFunc(flags, func(v resp.Value) bool { return v.Str == "module" || v.Str == "admin" }), nil
}

// settings returns the settings with these names that the server shows. Some servers forbid CONFIG.
func (l *link) settings(names ...string) (map[string]string, error) {
	var queries [][]string
	for _, name := range names {
		queries = append(queries, []string{"CONFIG", "GET", name})
	}
	replies, err := l.ask(queries...)
	values := map[string]string{}
	for i, v := range replies {
		if len(v.Array) == 2 {
			values[names[i]] = v.Array[1].Str
		}
	}
	return values, err
}

// limits are the sizes that a target accepts.
type limits struct{ argumentBytes, transactionBytes int }

// check returns an error if the server cannot be the target. It also reads the limits.
func (t *target) check(rights string) error {
	values, err := t.settings("proto-max-bulk-len", "client-query-buffer-limit")
	if err != nil {
		return err
	}
	t.limits = limits{math.MaxInt32, 32 << 20}
	if n := number(values["proto-max-bulk-len"]); n > 0 {
		t.limits.argumentBytes = int(n)
	}
	if n := number(values["client-query-buffer-limit"]); n > 0 {
		t.limits.transactionBytes = int(n) / 8 * 7
	}
	if keyBytes := number(t.info["maxmemory_pinned"]); keyBytes > 0 { // small nodes take less
		entryBytes := fsm.PlanForKeys(keyBytes).MaxEntryBytes()
		t.limits.transactionBytes = int(min(int64(t.limits.transactionBytes), entryBytes/8*7))
	}
	policy := t.info["maxmemory_policy"]
	switch {
	case !t.info.isAtLeast(7, 0):
		return refuse("%s is Redis %s: the target must be Redis 7.0 or newer, Valkey or redoubt",
			t.addr, t.info["redis_version"])
	case !t.info.isRedoubt() && t.info["cluster_enabled"] == "1":
		return refuse(
			"%s is a node of a Redis Cluster: the target must have all keys, so use a Redis without cluster mode",
			t.addr)
	case !t.info.isRedoubt() && t.info["role"] == "slave":
		return refuse("%s is a replica: name its master", t.addr)
	case t.usesImportMode && number(t.info["raft_command_level"]) < fsm.LevelEffects:
		return refuse("%s is not a cluster of this version of redoubt: check --addr, or upgrade all nodes", t.addr)
	case t.isStandby && t.info.maxMemoryBytes() > 0 && policy != "noeviction":
		return refuse("%s would evict keys that the cluster has: set its maxmemory-policy to noeviction, which is %s",
			t.addr, policy)
	}
	return t.checkRights(rights, t.key)
}

// checkLoop returns an error if the source is a copy of the target. Each change would return to its
// origin and be executed again, for ever.
func checkLoop(source, target *link) error {
	replies, err := source.ask(selectDB(0), []string{"GET", FollowKey}, []string{"GET", MigrateKey})
	if err != nil {
		return err
	}
	for i, remedy := range []string{
		"run redoubt follow --to redis://" + source.addr + " --release first",
		"end the import with its cut-over first, or stop it and delete the key " + MigrateKey,
	} {
		m := parseMark(replies[i+1].Str)
		if m.history != "" && m.state != ended &&
			(m.history == target.info.history() || relationOf(target.info, m.position) != isOther) {
			return refuse("%s is a copy of %s, so each change would go round in a loop: %s",
				source.addr, target.addr, remedy)
		}
	}
	return nil
}

// checkRoom returns an error if the target cannot hold a snapshot.
func (t *target) checkRoom(s *snapshot) error {
	if err := t.needsDatabase(s.highestDB); err != nil {
		return err
	}
	now, err := t.askInfo()
	least := s.bytes
	if !now.isRedoubt() { // Redis stores numbers in fewer bytes
		least = min(least, s.file.Size())
	}
	if limit := now.maxMemoryBytes(); err == nil && limit > 0 && least > limit {
		return refuse("the data needs more than %s, but maxmemory of %s is %s: give the target more memory",
			megabytes(least), t.addr, megabytes(limit))
	}
	return err
}

// checkIDMP refuses a target that would forget ids of IDMP too early. Redis does not tell its replicas which limits a
// new stream has got.
func checkIDMP(source, target *link) error {
	if source.info.isRedoubt() {
		return nil
	}
	names := []string{"stream-idmp-duration", "stream-idmp-maxsize"}
	wanted, err := source.settings(names...)
	found, targetErr := target.settings(names...)
	for _, name := range names {
		if there, ok := found[name]; ok && number(there) < number(wanted[name]) {
			return refuse("new streams would forget ids of IDMP that the source still knows: "+
				"send CONFIG SET %s %s to %s", name, wanted[name], target.addr)
		}
	}
	return errors.Join(err, targetErr)
}

// nameWhatStays says which users and settings of the source the target lacks. They are not copied,
// because the target may have others on purpose.
func nameWhatStays(source, target *link) (lines []string, err error) {
	var users [2][]string
	var values [2]map[string]string
	for i, l := range []*link{source, target} {
		replies, err := l.ask([]string{"ACL", "USERS"})
		if err != nil {
			return nil, err
		}
		for _, user := range replies[0].Array {
			users[i] = append(users[i], user.Str)
		}
		if values[i], err = l.settings("databases", "maxmemory-policy", "notify-keyspace-events"); err != nil {
			return nil, err
		}
	}
	if !source.info.isRedoubt() && source.info["cluster_enabled"] == "1" {
		lines = append(lines, "The source is a node of a Redis Cluster: the target gets only the keys of this shard.")
	}
	isAtTarget := func(user string) bool { return slices.Contains(users[1], user) }
	lacking := slices.DeleteFunc(slices.Clone(users[0]), isAtTarget)
	if len(users[0]) > 0 && len(users[1]) > 0 && len(lacking) > 0 {
		lines = append(lines, fmt.Sprintf("The target lacks the users %q: create them with ACL SETUSER.", lacking))
	}
	for _, name := range slices.Sorted(maps.Keys(values[0])) {
		if there, ok := values[1][name]; ok && there != values[0][name] {
			lines = append(lines, fmt.Sprintf("The setting %s is %q at the source and %q at the target.",
				name, values[0][name], there))
		}
	}
	return lines, nil
}
