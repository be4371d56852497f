package resp

// The error replies of the commands for the expiry of hash fields. They are those of Redis 7.4 and
// 8.0.
const (
	ErrNoFieldsWord         = "ERR Mandatory argument FIELDS is missing or not at the right position"
	ErrNumFields            = "ERR The `numfields` parameter must match the number of arguments"
	ErrNumFieldsZero        = "ERR Parameter `numFields` should be greater than 0"
	ErrNumFieldsNotPositive = "ERR Number of fields must be a positive integer"
	ErrFieldCount           = "ERR invalid number of fields"
	ErrFieldExpiryNegative  = "ERR invalid expire time, must be >= 0"
	ErrFieldExpiryMissing   = "ERR missing expire time"
	ErrFieldExpiryTwice     = "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
	ErrFieldConditionTwice  = "ERR Only one of FXX or FNX arguments can be specified"
)

// The error replies of Redis 8.6, which takes the options and the fields in any order.
const (
	ErrFieldsMissing     = "ERR missing FIELDS argument"
	ErrFieldsTwice       = "ERR FIELDS keyword specified multiple times"
	ErrFieldsIncomplete  = "ERR FIELDS requires at least numfields and one field argument"
	ErrTooFewFields      = "ERR wrong number of arguments"
	ErrManyConditions    = "ERR Multiple condition flags specified"
	ErrFieldPersistTwice = "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"
	ErrOptionOfOther     = "ERR unknown argument" // HGETEX got an option of HSETEX, or the reverse
)

// UnknownArgument is the reply to a word that is no option of these commands.
func UnknownArgument(word []byte) string { return "ERR unknown argument: " + cString(word) }
