package check

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redoubt/admin/transfer"
	"redoubt/resp"
)

// checker has the state of one run.
type checker struct {
	Report
	conn transfer.Conn
	// err is the first error of the connection. After it, each reply is an error.
	err  error
	info map[string]string
}

// Run checks the server at the other end of conn. It looks at about sampleKeys of its keys.
func Run(conn transfer.Conn, sampleKeys int64) (*Report, error) {
	c := &checker{conn: conn, info: map[string]string{}}
	c.Findings, c.Notes, c.Unseen = []Finding{}, []Finding{}, []string{} // JSON has [] and not null
	c.Node.Users, c.Node.Settings = []string{}, map[string]string{}
	if err := c.readInfo(); err != nil {
		return nil, cmp.Or(c.err, err)
	}
	c.checkUsedCommands()
	c.checkHiddenCommands()
	c.checkSettings()
	c.checkUsers()
	c.checkModules()
	c.checkFunctions()
	c.checkScripts()
	c.checkKeys(sampleKeys)
	if c.err != nil {
		return nil, c.err
	}
	// "fails" sorts after "differs", and must come first.
	slices.SortStableFunc(c.Findings, func(a, b Finding) int { return cmp.Compare(b.Level, a.Level) })
	return &c.Report, nil
}

// readInfo comes first, so that the statistics do not have the commands of this run.
func (c *checker) readInfo() error {
	replies := c.askAll([]string{"INFO", "all"}, []string{"INFO", "modules"})
	if err := replies[0].Err(); err != nil {
		return fmt.Errorf("the check needs INFO: %w", err)
	}
	for line := range strings.Lines(replies[0].Str + "\n" + replies[1].Str) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			c.info[name] = value
		}
	}
	c.Server = "Redis " + c.info["redis_version"]
	if version := c.info["valkey_version"]; version != "" {
		c.Server = "Valkey " + version
	}
	if cmp.Or(c.info["redis_mode"], c.info["server_mode"]) == "sentinel" {
		return fmt.Errorf("this is a Sentinel of %s: name the server that has the data", c.Server)
	}
	if c.info["role"] == "slave" {
		c.missed("The clients of the primary, because this server is a replica. Check the primary too.")
	}
	if c.info["cluster_enabled"] == "1" {
		c.missed("The other shards of this Redis Cluster. The sizes are those of one shard.")
	}
	return nil
}

// askAll sends commands in one pipeline.
func (c *checker) askAll(commands ...[]string) []resp.Value {
	if c.err == nil {
		for _, args := range commands {
			c.conn.Send(args...)
		}
		c.err = c.conn.Flush()
	}
	replies := make([]resp.Value, len(commands))
	for i := range replies {
		if c.err == nil {
			replies[i], c.err = c.conn.Receive()
		}
		if c.err != nil {
			replies[i] = resp.Value{Type: '-', Str: "ERR the connection has failed"}
		}
	}
	return replies
}

// read returns the reply to a command. If the server refuses it, the report says that what is unknown.
func (c *checker) read(what string, args ...string) (reply resp.Value, ok bool) {
	reply = c.askAll(args)[0]
	return reply, c.isAnswer(what, reply)
}

func (c *checker) isAnswer(what string, reply resp.Value) bool {
	if reply.Err() != nil {
		why, _, _ := strings.Cut(reply.Str, ", with args")
		c.missed("%s: %.200s", what, why)
	}
	return reply.Err() == nil
}

// field returns the value after a name in an array of names and values.
func field(v resp.Value, name string) (value resp.Value, ok bool) {
	for pair := range slices.Chunk(v.Array, 2) {
		if len(pair) == 2 && pair[0].Str == name {
			return pair[1], true
		}
	}
	return resp.Value{}, false
}

// number returns 0 if text is no number.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// numberIn reads one number of a field of INFO such as "keys=7,expires=0".
func numberIn(list, name string) int64 {
	_, rest, _ := strings.Cut(","+list, ","+name+"=")
	text, _, _ := strings.Cut(rest, ",")
	return number(text)
}
