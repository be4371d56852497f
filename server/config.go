package server

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/pubsub"
	"redoubt/resp"
	"redoubt/setting"
)

// fixed returns parameters that tools expect, and that cannot be changed.
func fixed() []Parameter {
	return []Parameter{
		{"appendonly", "yes"},
		{"cluster-enabled", "no"},
		{"daemonize", "no"},
		{"save", ""},
	}
}

// parameters returns what CONFIG GET shows of this node. If a name appears twice, the last one counts.
func (v *Values) parameters() []Parameter {
	all := append(fixed(), v.Shown...)
	for _, row := range v.Rows() {
		if row.Live || !row.Secret {
			all = append(all, Parameter{row.Name, row.Value.RedisText()})
		}
	}
	return all
}

const whyImmutable = "can't set immutable config"

func configGet(c *conn, args [][]byte, dst []byte) []byte {
	v := c.server.settings.Values()
	all := append(v.parameters(), c.server.clusterSettings()...)
	seen := map[string]bool{}
	var found []Parameter
	for i := len(all) - 1; i >= 0; i-- { // the last one with a name counts
		if p := all[i]; !seen[p.Name] && matchesAny(args[2:], p.Name) {
			seen[p.Name] = true
			found = append(found, p)
		}
	}
	slices.SortFunc(found, func(a, b Parameter) int { return cmp.Compare(a.Name, b.Name) })
	dst = resp.AppendMap(dst, len(found), c.proto)
	for _, p := range found {
		dst = resp.AppendBulkString(dst, p.Name)
		dst = resp.AppendBulkString(dst, p.Value)
	}
	return dst
}

// clusterSettings returns the settings that all nodes share, see fsm.Settings.
func (s *Server) clusterSettings() (all []Parameter) {
	s.node.Status().Store.Settings.Each(func(name, value string) { all = append(all, Parameter{name, value}) })
	return all
}

func matchesAny(patterns [][]byte, name string) bool {
	for _, p := range patterns {
		if ok, err := path.Match(strings.ToLower(string(p)), name); ok && err == nil {
			return true
		}
	}
	return false
}

// configSet changes all given parameters or none. Commands that change only settings of the cluster
// usually do not get here, see fsm.ForLog.
func configSet(c *conn, args [][]byte, dst []byte) []byte {
	if len(args)%2 != 0 {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	var own, ofCluster [][]byte
	for pair := range slices.Chunk(args[2:], 2) {
		if fsm.IsSetting(pair[0]) {
			ofCluster = append(ofCluster, pair...)
		} else {
			own = append(own, pair...)
		}
	}
	v := c.server.settings.Values()
	if errText := setAll(&v, own); errText != "" {
		return resp.AppendError(dst, errText)
	}
	if len(ofCluster) > 0 {
		set := commandOf(0, "REDOUBT", append([][]byte{[]byte("SET")}, ofCluster...)...)
		if c.server.node.Recent().Level >= fsm.Level2 {
			set.User = c.user.Load() // the right may be gone at the entry's place in the log
		}
		if reply := c.server.execute(set); reply[0] == '-' {
			return append(dst, reply...)
		}
	}
	c.server.settings.update(func(v *Values) bool { return setAll(v, own) == "" })
	c.server.applyTimeout()
	c.server.limitClientMemory()
	c.server.tracking.ApplyLimit()
	return resp.AppendOK(dst)
}

// setAll sets parameters. pairs has names and values in turn.
func setAll(v *Values, pairs [][]byte) (errText string) {
	rows, parameters := v.Rows(), v.parameters()
	seen := map[string]bool{}
	for i := 0; i < len(pairs); i += 2 {
		name := strings.ToLower(string(pairs[i]))
		value := string(pairs[i+1])
		at := slices.IndexFunc(rows, func(r setting.Row) bool { return r.Live && r.Name == name })
		why := ""
		switch {
		case seen[name]:
			why = "duplicate parameter"
		case at >= 0:
			why = setting.RedisError(rows[at].Value.Set(value))
		default:
			now, ok := valueOf(parameters, name)
			if !ok {
				return resp.ConfigUnknown(pairs[i])
			}
			if now != value { // tools often set the current value again
				why = whyImmutable
			}
		}
		if most := v.MaxConnections - SpareFiles; why == "" && name == "maxclients" && v.MaxConnections > 0 && v.MaxClients > most {
			why = fmt.Sprint("The operating system is not able to handle the specified number of clients, try with ", most)
		}
		if why != "" {
			return resp.ConfigFailed(name, why)
		}
		seen[name] = true
	}
	return ""
}

func valueOf(parameters []Parameter, name string) (value string, ok bool) {
	for _, p := range parameters {
		if p.Name == name {
			value, ok = p.Value, true
		}
	}
	return value, ok
}

// applyTimeout applies a changed idle timeout to waiting connections.
func (s *Server) applyTimeout() {
	var deadline time.Time
	if t := s.settings.load().TimeoutSeconds; t > 0 {
		deadline = time.Now().Add(time.Duration(t) * time.Second)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing() {
		return
	}
	for _, c := range s.conns {
		c.setIdleDeadline(deadline)
	}
}

// setIdleDeadline does not change connections with a shorter deadline: those before AUTH, and those
// that are being closed or woken. A command that waits has its own deadline.
func (c *conn) setIdleDeadline(t time.Time) {
	if f := c.view().outbox.figures(); f.subscriptions != (pubsub.Counts{}) {
		return // as in socket.Read
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen.authenticated && !c.ending && !c.parked && !c.wanted.Load() && !c.expelled.Load() {
		_ = c.nc.SetReadDeadline(t)
	}
}

func configResetStat(c *conn, _ [][]byte, dst []byte) []byte {
	c.server.stats.reset(c.server.node.Status().Store)
	for _, cmd := range c.server.commands {
		cmd.counters.reset()
	}
	return resp.AppendOK(dst)
}

func configRewrite(_ *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendError(dst, "ERR The server is running without a config file")
}
