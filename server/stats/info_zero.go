package stats

import "strings"

// alwaysZero returns the fields of a section of INFO that count things which redoubt never does or has.
// Dashboards and scripts for Redis expect these fields.
func alwaysZero(section string) []string {
	return strings.Fields(map[string]string{
		"server":  "redis_git_dirty io_threads_active",
		"clients": "cluster_connections",
		// Go's garbage collector frees memory, and moves nothing. used_memory counts only the data.
		"memory": `used_memory_overhead used_memory_startup mem_not_counted_for_evict mem_replication_backlog
			mem_total_replication_buffers mem_clients_slaves mem_cluster_links mem_aof_buffer active_defrag_running
			lazyfree_pending_objects lazyfreed_objects`,
		// A snapshot needs no fork, the log is never rewritten, and no fsync is put off.
		"persistence": `async_loading current_cow_peak current_cow_size current_cow_size_age current_fork_perc
			rdb_last_cow_size aof_rewrites
			aof_rewrites_consecutive_failures aof_last_cow_size module_fork_in_progress module_fork_last_cow_size
			aof_pending_rewrite aof_pending_bio_fsync aof_delayed_fsync`,
		"stats": `sync_partial_ok latest_fork_usec total_forks migrate_cached_sockets slave_expires_tracked_keys
			active_defrag_hits active_defrag_misses active_defrag_key_hits active_defrag_key_misses
			total_active_defrag_time current_active_defrag_time unexpected_error_replies io_threaded_reads_processed
			io_threaded_writes_processed`,
		"replication": "repl_backlog_active repl_backlog_size repl_backlog_first_byte_offset repl_backlog_histlen",
		"cpu":         "used_cpu_sys_children used_cpu_user_children",
	}[section])
}
