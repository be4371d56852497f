package server

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/resp/redistest"
)

func infoNames(t *testing.T, w *wire) (names []string) {
	for line := range strings.Lines(w.do(t, "INFO")) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			names = append(names, name)
		}
	}
	return names
}

// INFO has each field of Redis once, unless redoubt would have to invent its value.
func TestInfoHasTheFieldsOfRedis(t *testing.T) {
	leftOut := regexp.MustCompile(`^(` + strings.Join([]string{
		// How Redis was built and started, and its event loop.
		`redis_build_id|monotonic_clock|multiplexing_api|atomicvar_api|gcc_version|(configured_)?hz|lru_clock|listener.`,
		`.*eventloop_.*|.*_main_thread|total_(reads|writes)_processed|reply_buffer_.*|client_recent_max_.*|clients_in_timeout_table`,
		// Its allocator and its Lua.
		`allocator_(active|frag_.*|rss_.*)|rss_overhead_.*|used_memory_(dataset_perc|lua.*|vm_.*|scripts_eval|functions)`,
		// Its cycles of expiry and eviction.
		`expired_stale_perc|expired_time_cap_reached_count|expire_cycle_cpu_milliseconds|.*_eviction_exceeded_time`,
		// Its files and its replication. The metrics have the figures about snapshots, log and followers.
		`current_save_keys_.*|rdb_saves|rdb_last_load_keys_.*|.*_time_sec|aof_base_size|aof_buffer_length|.*_repl_(kbps|input_bytes|output_bytes)`,
		`sync_full|sync_partial_err|dump_payload_sanitizations`,
	}, "|") + `)$`)
	theirs := infoNames(t, dial(t, "unix", redistest.StartVersion(t, redistest.Redis72, "--appendonly", "yes")))
	ours := infoNames(t, dial(t, "tcp", start(t, nil).addr))
	for _, name := range theirs {
		if has := slices.Contains(ours, name); has == leftOut.MatchString(name) {
			t.Errorf("INFO has %s: %t, want %t", name, has, !has)
		}
	}
	if distinct := slices.Compact(slices.Sorted(slices.Values(ours))); len(distinct) != len(ours) {
		t.Errorf("INFO has a field twice: %v", ours)
	}
}

// The keys for which clients wait are counted once, and alike on all nodes.
func TestInfoCountsBlockingKeys(t *testing.T) {
	nodes := startCluster(t, 3, nil)
	w := dial(t, "tcp", nodes[2].addr)
	want := func(keys, ofGroups string) {
		t.Helper()
		awaitField(t, w, "INFO clients", "total_blocking_keys:"+keys+"\r", "total_blocking_keys_on_nokey:"+ofGroups+"\r")
	}
	list, group := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	list.send(t, "BLPOP a b 0\r\n")
	want("2", "0")
	w.want(t, "XGROUP CREATE a g $ MKSTREAM", "+OK\r\n")
	group.send(t, "XREADGROUP GROUP g c BLOCK 0 STREAMS a >\r\n")
	want("2", "1")
	w.want(t, "RPUSH b x", ":1\r\n")
	want("1", "1")
	w.want(t, "DEL a", ":1\r\n")
	want("0", "0")
}

func TestInfoCountsDeniedAccess(t *testing.T) {
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on >secret ~a +get +publish", "+OK\r\n")
	w.do(t, "AUTH ann wrong", "AUTH ann secret", "DEL a", "DEL a", "GET b", "GET b", "GET b", "GET a")
	w.do(t, "PUBLISH c x", "PUBLISH c x", "PUBLISH c x", "PUBLISH c x")
	awaitField(t, admin, "INFO stats", "denied_auth:1\r", "denied_cmd:2\r", "denied_key:3\r", "denied_channel:4\r")
	admin.want(t, "CONFIG RESETSTAT", "+OK\r\n")
	awaitField(t, admin, "INFO stats", "denied_auth:0\r", "denied_cmd:0\r", "denied_key:0\r", "denied_channel:0\r")
}
