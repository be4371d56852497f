package resp

// Errors of Redis 7.0 that have another text in Redis 7.2. Command levels 1 and 2 reply them.
const (
	ErrXReadUnbalanced70 = "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
	ErrStreamGone70      = "UNBLOCKED the stream key no longer exists"
	ErrNoPermKey70       = "NOPERM this user has no permissions to access one of the keys used as arguments"
	ErrNoPermChannel70   = "NOPERM this user has no permissions to access one of the channels used as arguments"
)

// NoPermCommand70 is NoPermCommand of Redis 7.0.
func NoPermCommand70(name string) string {
	return "NOPERM this user has no permissions to run the '" + name + "' command"
}

// NoPermInScript70 is NoPermInScript of Redis 7.0.
func NoPermInScript70(reason string) string { return "ERR The user executing the script " + reason }
