package server

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/glob"
	"redoubt/raft"
	"redoubt/replica/changes"
	"redoubt/resp"
	"redoubt/server/config"
)

func adminHandlers() []row {
	return []row{
		{name: "config|get", handle: configGet, barrier: true, report: true},
		{name: "config|set", handle: configSet, barrier: true},
		{name: "config|resetstat", handle: configResetStat, barrier: true, costly: true},
		{name: "config|rewrite", handle: configRewrite},
		{name: "ft.config", handle: searchConfig, barrier: true},
		{name: "migrate", handle: migrate, barrier: true},
		{name: "module|list", handle: moduleList, local: true},
		{name: "monitor", handle: monitor, barrier: true},
		{name: "time", handle: timeNow, quick: true, local: true},
		{name: "wait", handle: wait, barrier: true, local: true},
		{name: "waitaof", handle: waitAOF, barrier: true, local: true},
	}
}

func moduleList(c *conn, _ [][]byte, dst []byte) []byte { return c.appendReport(dst, modules()) }

func modules() (list []any) {
	for _, name := range registry.Modules() {
		list = append(list, resp.Map{"name", name, "ver", registry.ModuleVersion, "path", "", "args", []any{}})
	}
	return list
}

func timeNow(_ *conn, _ [][]byte, dst []byte) []byte {
	now := time.Now()
	dst = resp.AppendArray(dst, 2)
	dst = resp.AppendBulkString(dst, strconv.FormatInt(now.Unix(), 10))
	return resp.AppendBulkString(dst, strconv.Itoa(now.Nanosecond()/1000))
}

// parameters returns those of this node and the settings of the cluster. The caller owns the map.
func (s *Server) parameters() map[string]string {
	all := s.settings.load().Parameters()
	s.node.Status().Store.Settings.Each(func(name, value string) { all[name] = value })
	return all
}

func configGet(c *conn, args [][]byte, dst []byte) []byte {
	all := c.server.parameters()
	found := map[string]string{}
	m := glob.Matcher{MustStop: c.pollOfCommand()}
	for _, asked := range args[2:] {
		pattern := bytes.ToLower(asked)
		if value, ok := all[string(pattern)]; ok { // as in Redis, the reply spells it as the client did
			found[string(asked)] = value
			delete(all, string(pattern))
		} else if bytes.ContainsAny(pattern, "*?[") && len(pattern) <= maxConfigPatternBytes {
			for name, value := range all {
				if m.Match(pattern, []byte(name)) {
					found[name] = value
					delete(all, name)
				}
			}
		}
		if m.HasStopped {
			return resp.AppendError(dst, resp.ErrClosedInQueue)
		}
	}
	dst = resp.AppendMap(dst, len(found), c.proto)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		dst = resp.AppendBulkString(dst, name)
		dst = resp.AppendBulkString(dst, found[name])
	}
	return dst
}

// maxConfigPatternBytes limits the work for one pattern of CONFIG GET. A longer one matches nothing.
const maxConfigPatternBytes = 1024

// configSet changes all given parameters or none. Commands that change only settings of the cluster
// usually do not get here, see fsm.ForLog.
func configSet(c *conn, args [][]byte, dst []byte) []byte {
	if len(args)%2 != 0 {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	var own, ofCluster [][]byte
	namesRequirePass, namesRetention := false, false
	for pair := range slices.Chunk(args[2:], 2) {
		namesRequirePass = namesRequirePass || isWord(pair[0], "requirepass")
		namesRetention = namesRetention || isWord(pair[0], "changes-retention")
		if fsm.IsSetting(pair[0]) {
			ofCluster = append(ofCluster, pair...)
		} else {
			own = append(own, pair...)
		}
	}
	voters := c.server.node.Recent().Config.Count(raft.Voter)
	setOwn := func(v *config.Settings) (errText string) {
		v.Voters = voters
		return setAll(v, own)
	}
	before, after := c.server.settings.Current(), c.server.settings.Current()
	if errText := setOwn(&after); errText != "" {
		return resp.AppendError(dst, errText)
	}
	if len(ofCluster) > 0 {
		set := commandOf(0, "REDOUBT", append([][]byte{[]byte("SET")}, ofCluster...)...)
		set.User = c.user.Load() // the right may be gone at the entry's place in the log
		if reply := c.server.execute(set); reply[0] == '-' {
			return append(dst, reply...)
		}
	}
	if err := c.server.followRequirePass(&before, &after, namesRequirePass); err != nil {
		return resp.AppendError(dst, err.Error())
	}
	if namesRetention {
		c.socket.Detach() // it writes files
		c.server.settingFeed.Lock()
		defer c.server.settingFeed.Unlock()
		if err := c.server.node.SetRetention(changes.Retention(after.ChangesRetention)); err != nil {
			return resp.AppendError(dst, resp.ConfigFailed("changes-retention", err.Error()))
		}
	}
	c.server.settings.update(func(v *config.Settings) bool { return setOwn(v) == "" })
	if after.RequirePass != before.RequirePass && c.server.newRequirePass != nil {
		c.socket.Detach() // it writes a file
		c.server.newRequirePass(after.RequirePass)
	}
	c.server.wakeReaders()
	c.server.limitClientMemory()
	c.server.tracking.ApplyLimit()
	return resp.AppendOK(dst)
}

// setAll sets parameters. pairs has names and values in turn.
func setAll(v *config.Settings, pairs [][]byte) (errText string) {
	seen := map[string]bool{}
	for pair := range slices.Chunk(pairs, 2) {
		name := strings.ToLower(string(pair[0]))
		why, exists := v.SetParameter(name, string(pair[1]))
		switch most := v.MaxConnections - SpareFiles; {
		case !exists:
			return resp.ConfigUnknown(pair[0])
		case seen[name]:
			why = "duplicate parameter"
		case why == "" && name == "maxclients" && v.MaxConnections > 0 && v.MaxClients > most:
			why = fmt.Sprint("The operating system is not able to handle the specified number of clients, try with ",
				most)
		}
		if why != "" {
			return resp.ConfigFailed(name, why)
		}
		seen[name] = true
	}
	return ""
}

func configResetStat(c *conn, _ [][]byte, dst []byte) []byte {
	c.server.stats.Reset(c.server.node.Status().Store)
	return resp.AppendOK(dst)
}

func configRewrite(c *conn, _ [][]byte, dst []byte) []byte {
	if c.server.settings.load().ConfigFile == "" {
		return resp.AppendError(dst, resp.ErrNoConfigFile)
	}
	return resp.AppendError(dst, resp.ErrNoRewrite)
}

// commandHandlers are the subcommands of COMMAND. They use the command table.
func commandHandlers() []row {
	return []row{
		{name: "command", handle: commandReply, local: true, report: true},
		{name: "command|count", handle: commandReply, local: true},
		{name: "command|docs", handle: commandReply, local: true, operator: true, report: true}, // redis-cli sends it first
		{name: "command|getkeys", handle: commandReply, local: true},
		{name: "command|getkeysandflags", handle: commandReply, local: true},
		{name: "command|info", handle: commandReply, local: true, report: true},
		{name: "command|list", handle: commandReply, local: true, report: true},
	}
}

// maxCommandNames limits the arguments of COMMAND DOCS, because its reply is a hundred times as
// long as a name. There are fewer commands than this.
const maxCommandNames = 1024

const errTooManyNames = "ERR too many names of commands"

func commandReply(c *conn, args [][]byte, dst []byte) []byte {
	hasNames := len(args) > 2 && (isWord(args[1], "docs") || isWord(args[1], "info"))
	if hasNames && len(args)-2 > maxCommandNames {
		return resp.AppendError(dst, errTooManyNames)
	}
	if hasNames && !c.grow(&dst, commandReplyBytes(c.proto, args)) {
		return dst
	}
	return fsm.AppendCommandReply(dst, c.proto, args, c.pollOfCommand())
}

// commandReplyBytes measures the reply name by name. A client may repeat the name with the longest text.
func commandReplyBytes(proto int, args [][]byte) (bytes int) {
	var part []byte
	for _, name := range args[2:] {
		part = fsm.AppendCommandReply(part[:0], proto, [][]byte{args[0], args[1], name}, nil)
		bytes += len(part)
	}
	return bytes
}

// helpHandlers are the HELP subcommands.
func helpHandlers() (rows []row) {
	for _, container := range registry.Commands.Rows() {
		for _, s := range container.Subcommands {
			if s.Name == container.Name+"|help" {
				help := func(_ *conn, _ [][]byte, dst []byte) []byte { return fsm.AppendHelp(dst, container) }
				rows = append(rows, row{name: s.Name, handle: help, local: true})
			}
		}
	}
	return rows
}
