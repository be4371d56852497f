package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// info has the fields of INFO.
type info map[string]string

func parseInfo(text string) info {
	fields := info{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

func (i info) isRedoubt() bool { return i["redoubt_version"] != "" }

// maxMemoryBytes returns the setting, 0 for no limit. The field maxmemory of redoubt may be lower, but only for data
// like those that it has now.
func (i info) maxMemoryBytes() int64 { return number(cmp.Or(i["maxmemory_setting"], i["maxmemory"])) }

// history returns the id of the data of a redoubt cluster. It is "" for a Redis.
func (i info) history() string { return i["raft_history_id"] }

// isAtLeast compares the version of Redis. redoubt reports what its user likes, and has all that is asked for here.
func (i info) isAtLeast(major, minor int64) bool {
	if i.isRedoubt() {
		return true
	}
	parts := append(strings.Split(i["redis_version"], "."), "")
	return number(parts[0]) > major || number(parts[0]) == major && number(parts[1]) >= minor
}

// valkeyVersion returns the first number of the version of Valkey, or 0 for other servers.
func (i info) valkeyVersion() int64 {
	major, _, _ := strings.Cut(i["valkey_version"], ".")
	return number(major)
}

// letsFieldsExpire reports whether the server knows HPEXPIREAT.
func (i info) letsFieldsExpire() bool {
	return i.isAtLeast(7, 4) || i.valkeyVersion() >= 9
}

// databases returns the numbers of the databases with keys, in order.
func (i info) databases() (dbs []int) {
	for name, value := range i {
		if digits, ok := strings.CutPrefix(name, "db"); ok && strings.HasPrefix(value, "keys=") {
			dbs = append(dbs, int(number(digits)))
		}
	}
	slices.Sort(dbs)
	return dbs
}

// members returns the addresses of the members of a cluster.
func (i info) members() (addrs []string) {
	for n := 0; ; n++ {
		_, rest, ok := strings.Cut(i[fmt.Sprint("raft_member", n)], "addr=")
		if !ok {
			return addrs
		}
		addr, _, _ := strings.Cut(rest, ",")
		addrs = append(addrs, addr)
	}
}

// sameCluster returns an error unless this server has the history of the one that answered before.
// The error is temporary, because another address may still lead to the right cluster.
func (i info) sameCluster(before info) error {
	switch {
	case i.isRedoubt() && i.history() == "":
		return temporary{
			errors.New("the cluster has no history id yet: all its nodes must run this version of redoubt"),
		}
	case before != nil && i.history() != before.history():
		return temporary{errors.New("another cluster answers at this address now, or the cluster was restored")}
	}
	return nil
}

// keys returns the number of keys in all databases.
func (i info) keys() (keys int64) {
	for _, db := range i.databases() {
		count, _, _ := strings.Cut(strings.TrimPrefix(i[fmt.Sprint("db", db)], "keys="), ",")
		keys += number(count)
	}
	return keys
}
