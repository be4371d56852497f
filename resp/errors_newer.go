package resp

// The errors of commands and options that are newer than Redis 7.2. The texts are those of Redis 8.
const (
	ErrDigestLength  = "ERR must be exactly 16 hexadecimal characters"
	ErrCondition     = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
	ErrConditionType = "ERR Key should be of string type if conditions are specified"
	ErrMSetExCount   = "ERR invalid numkeys value"
	ErrMSetExPairs   = "ERR wrong number of key-value pairs"
	ErrNoValues      = "ERR NOVALUES option can only be used in HSCAN"

	ErrIDsCount       = "ERR Number of IDs must be a positive integer"
	ErrIDsMissing     = "ERR The `numids` parameter must match the number of arguments"
	ErrXReadClaim     = "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead."
	ErrIdleNotInteger = "ERR min-idle-time is not an integer or out of range"
	ErrIdleNegative   = "ERR min-idle-time must be a positive integer"
	ErrXReadGroupPlus = "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set."
)

// BitopSources is for an operation of BITOP that compares the first source with the others.
func BitopSources(operation string) string {
	return "ERR BITOP " + operation + " must be called with at least two source keys."
}
