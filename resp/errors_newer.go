package resp

// The errors of commands and options that are newer than Redis 7.2. The texts are those of Redis 8.
const (
	ErrDigestLength  = "ERR must be exactly 16 hexadecimal characters"
	ErrCondition     = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
	ErrConditionType = "ERR Key should be of string type if conditions are specified"
	ErrMSetExCount   = "ERR invalid numkeys value"
	ErrMSetExPairs   = "ERR wrong number of key-value pairs"
)
