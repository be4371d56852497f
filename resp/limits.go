package resp

// Limits limit the size of a request. They are checked before the request is complete. If a
// password is set, a connection starts with UnauthenticatedLimits and gets DefaultLimits after
// AUTH.
type Limits struct {
	MaxBulkBytes    int // one argument
	MaxArgs         int // arguments of one command, its name included
	MaxInlineBytes  int // one line: an inline command, or the header of an array or bulk string
	MaxCommandBytes int // one encoded command

	// Unauthenticated selects the errors that Redis replies before AUTH.
	Unauthenticated bool
}

const (
	maxInlineBytes  = 64 << 10  // PROTO_INLINE_MAX_SIZE
	maxBulkBytes    = 512 << 20 // Redis's default of proto-max-bulk-len
	maxCommandBytes = 1 << 30   // Redis's default of client-query-buffer-limit
	maxArgs         = 1 << 20   // as in Redis before 7.0, which has removed the limit

	maxUnauthArgs      = 10
	maxUnauthBulkBytes = 16 << 10
	// Redis allows 1 MiB. AUTH and HELLO are never longer than 64 KiB.
	maxUnauthCommandBytes = 64 << 10
)

// DefaultLimits are the limits of a client that may run commands.
func DefaultLimits() Limits {
	return Limits{
		MaxBulkBytes:    maxBulkBytes,
		MaxArgs:         maxArgs,
		MaxInlineBytes:  maxInlineBytes,
		MaxCommandBytes: maxCommandBytes,
	}
}

// UnauthenticatedLimits are the limits of a client that must send a password first.
func UnauthenticatedLimits() Limits {
	return Limits{
		MaxBulkBytes:    maxUnauthBulkBytes,
		MaxArgs:         maxUnauthArgs,
		MaxInlineBytes:  maxInlineBytes,
		MaxCommandBytes: maxUnauthCommandBytes,
		Unauthenticated: true,
	}
}
