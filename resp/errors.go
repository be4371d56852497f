package resp

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// The error replies, without the leading '-': code, space, message. The texts are exactly those of
// Redis 7.2, because clients compare them. Errors that only redoubt has are in errors_own.go.
const (
	// Any command.
	ErrSyntax             = "ERR syntax error"
	ErrWrongType          = "WRONGTYPE Operation against a key holding the wrong kind of value"
	ErrNoSuchKey          = "ERR no such key"
	ErrNotInteger         = "ERR value is not an integer or out of range"
	ErrNotFloat           = "ERR value is not a valid float"
	ErrNotPositive        = "ERR value is out of range, must be positive"
	ErrOutOfRange         = "ERR value is out of range"
	ErrIndexOutOfRange    = "ERR index out of range"
	ErrTimeoutNegative    = "ERR timeout is negative"
	ErrTimeoutRange       = "ERR timeout is out of range"
	ErrTimeoutNotFloat    = "ERR timeout is not a float or out of range"
	ErrTimeoutNotInteger  = "ERR timeout is not an integer or out of range"
	ErrOOM                = "OOM command not allowed when used memory > 'maxmemory'."
	ErrNoConfigFile       = "ERR The server is running without a config file"
	ErrLoading            = "LOADING Redis is loading the dataset in memory"
	ErrNoScript           = "NOSCRIPT No matching script. Please use EVAL."
	ErrNotAllowedInMulti  = "ERR Command not allowed inside a transaction"
	ErrUnblocked          = "UNBLOCKED client unblocked via CLIENT UNBLOCK"
	ErrNumKeys            = "ERR numkeys should be greater than 0"
	ErrNumKeysTooMany     = "ERR Number of keys can't be greater than number of args"
	ErrCountNotPositive   = "ERR count should be greater than 0"
	ErrCountNegative      = "ERR COUNT can't be negative"
	ErrLimitNegative      = "ERR LIMIT can't be negative"
	ErrNoKeyArguments     = "ERR The command has no key arguments"
	ErrInvalidCommand     = "ERR Invalid command specified"
	ErrInvalidCommandArgs = "ERR Invalid number of arguments specified for command"
	ErrInvalidArguments   = "ERR Invalid arguments specified for command"

	// Connection.
	ErrNoAuth            = "NOAUTH Authentication required."
	ErrHelloNoAuth       = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	ErrWrongPass         = "WRONGPASS invalid username-password pair or user is disabled."
	ErrAuthNotConfigured = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	ErrNoProto           = "NOPROTO unsupported protocol version"
	ErrProtoNotInteger   = "ERR Protocol version is not an integer or out of range"
	ErrMaxClients        = "ERR max number of clients reached"
	ErrClientName        = "ERR Client names cannot contain spaces, newlines or special characters."
	ErrNoSuchClient      = "ERR No such client"
	ErrClientID          = "ERR Invalid client ID"
	ErrClientIDPositive  = "ERR client-id should be greater than 0"
	ErrUnblockReason     = "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
	ErrPauseMode         = "ERR CLIENT PAUSE mode must be WRITE or ALL"
	ErrDBIndex           = "ERR DB index is out of range"

	// CLIENT TRACKING and CACHING.
	ErrRedirectTwice      = "ERR A client can only redirect to a single other client"
	ErrRedirectMissing    = "ERR The client ID you want redirect to does not exist"
	ErrPrefixNeedsBcast   = "ERR PREFIX option requires BCAST mode to be enabled"
	ErrBcastSwitch        = "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
	ErrBcastWithOpt       = "ERR OPTIN and OPTOUT are not compatible with BCAST"
	ErrOptinAndOptout     = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	ErrOptSwitch          = "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	ErrCachingNotTracking = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
	ErrCachingYes         = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
	ErrCachingNo          = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."

	// Transactions.
	ErrMultiNested         = "ERR MULTI calls can not be nested"
	ErrExecWithoutMulti    = "ERR EXEC without MULTI"
	ErrDiscardWithoutMulti = "ERR DISCARD without MULTI"
	ErrWatchInsideMulti    = "ERR WATCH inside MULTI is not allowed"
	ErrExecAbort           = "EXECABORT Transaction discarded because of previous errors."

	// Keys.
	ErrSameObject         = "ERR source and destination objects are the same"
	ErrInvalidCursor      = "ERR invalid cursor"
	ErrFirstDBIndex       = "ERR invalid first DB index"
	ErrSecondDBIndex      = "ERR invalid second DB index"
	ErrExpireNXWithOthers = "ERR NX and XX, GT or LT options at the same time are not compatible"
	ErrExpireGTWithLT     = "ERR GT and LT options at the same time are not compatible"
	ErrBusyKey            = "BUSYKEY Target key name already exists."
	ErrDumpPayload        = "ERR DUMP payload version or checksum are wrong"
	ErrBadDataFormat      = "ERR Bad data format"
	ErrRestoreTTL         = "ERR Invalid TTL value, must be >= 0"
	ErrRestoreIdleTime    = "ERR Invalid IDLETIME value, must be >= 0"
	ErrRestoreFreq        = "ERR Invalid FREQ value, must be >= 0 and <= 255"
	ErrIsLFU              = "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
	ErrNotLFU             = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
	ErrSortNotFloat       = "ERR One or more scores can't be converted into double"

	// Strings and bits.
	ErrOverflow         = "ERR increment or decrement would overflow"
	ErrDecrOverflow     = "ERR decrement would overflow"
	ErrNaNOrInfinity    = "ERR increment would produce NaN or Infinity"
	ErrOffset           = "ERR offset is out of range"
	ErrStringTooLong    = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
	ErrLCSWrongType     = "ERR The specified keys must contain string values"
	ErrLCSLenAndIdx     = "ERR If you want both the length and indexes, please just use IDX."
	ErrLCSMemory        = "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"
	ErrBitOffset        = "ERR bit offset is not an integer or out of range"
	ErrBitValue         = "ERR bit is not an integer or out of range"
	ErrBitArgument      = "ERR The bit argument must be 1 or 0."
	ErrBitopNot         = "ERR BITOP NOT must be called with a single source key."
	ErrBitfieldType     = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	ErrBitfieldOverflow = "ERR Invalid OVERFLOW type specified"
	ErrBitfieldReadOnly = "ERR BITFIELD_RO only supports the GET subcommand"

	// HyperLogLogs.
	ErrNotHLL     = "WRONGTYPE Key is not a valid HyperLogLog string value."
	ErrHLLDamaged = "INVALIDOBJ Corrupted HLL object detected"
	// Streams.
	ErrStreamID              = "ERR Invalid stream ID specified as stream command argument"
	ErrStreamStart           = "ERR invalid start ID for the interval"
	ErrStreamEnd             = "ERR invalid end ID for the interval"
	ErrStreamTrimTwice       = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	ErrStreamMaxLen          = "ERR The MAXLEN argument must be >= 0."
	ErrStreamLimit           = "ERR The LIMIT argument must be >= 0."
	ErrStreamLimitAlone      = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	ErrStreamLimitExact      = "ERR syntax error, LIMIT cannot be used without the special ~ option"
	ErrStreamTrimNothing     = "ERR syntax error, XTRIM must be called with a trimming strategy"
	ErrStreamZeroID          = "ERR The ID specified in XADD must be greater than 0-0"
	ErrStreamSmallID         = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	ErrStreamExhausted       = "ERR The stream has exhausted the last possible ID, unable to add more items"
	ErrStreamAddedNegative   = "ERR entries_added must be positive"
	ErrStreamAddedSmall      = "ERR The entries_added specified in XSETID is smaller than the target stream length"
	ErrStreamBelowDeleted    = "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
	ErrStreamBelowTop        = "ERR The ID specified in XSETID is smaller than the target stream top item"
	ErrStreamBelowOwnDeleted = "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"
	ErrXReadGroupOption      = "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead."
	ErrXReadNoAck            = "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."
	ErrXReadGroupMissing     = "ERR Missing GROUP option for XREADGROUP"
	ErrXReadNewOnly          = "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."

	// Consumer groups.
	ErrXGroupNoKey      = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."
	ErrBusyGroup        = "BUSYGROUP Consumer Group name already exists"
	ErrEntriesRead      = "ERR value for ENTRIESREAD must be positive or -1"
	ErrXReadGroupDollar = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
	ErrCountBelowOne    = "ERR COUNT must be > 0"

	// Hashes, lists and sorted sets.
	ErrHashNotInteger = "ERR hash value is not an integer"
	ErrHashNotFloat   = "ERR hash value is not a float"
	ErrValueNaN       = "ERR value is NaN or Infinity"
	ErrRankZero       = "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"
	ErrMaxLenNegative = "ERR MAXLEN can't be negative"
	ErrMinMaxNotFloat = "ERR min or max is not a float"
	ErrMinMaxNotLex   = "ERR min or max not valid string range item"
	ErrWeightNotFloat = "ERR weight value is not a float"
	ErrScoreNaN       = "ERR resulting score is not a number (NaN)"
	ErrZaddNXWithXX   = "ERR XX and NX options at the same time are not compatible"
	ErrZaddGTLTNX     = "ERR GT, LT, and/or NX options at the same time are not compatible"
	ErrZaddIncr       = "ERR INCR option supports a single increment-element pair"
	ErrZrangeLimit    = "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
	ErrZrangeScores   = "ERR syntax error, WITHSCORES not supported in combination with BYLEX"

	// Geo indexes.
	ErrUnit            = "ERR unsupported unit provided. please use M, KM, FT, MI"
	ErrRadiusNotFloat  = "ERR need numeric radius"
	ErrWidthNotFloat   = "ERR need numeric width"
	ErrHeightNotFloat  = "ERR need numeric height"
	ErrRadiusNegative  = "ERR radius cannot be negative"
	ErrBoxNegative     = "ERR height or width cannot be negative"
	ErrNoCenterMember  = "ERR could not decode requested zset member"
	ErrAnyWithoutCount = "ERR the ANY argument requires COUNT argument"

	// Server.
	ErrSlowlogCount = "ERR count should be greater than or equal to -1"
	ErrNoShutdown   = "ERR No shutdown in progress."

	// Cluster, Sentinel and replication.
	ErrClusterDisabled    = "ERR This instance has cluster support disabled"
	ErrInvalidSlot        = "ERR Invalid slot"
	ErrInvalidSlotOrCount = "ERR Invalid slot or number of keys"
	ErrFailoverAtMaster   = "ERR You should send CLUSTER FAILOVER to a replica"
	ErrNotMaster          = "ERR The specified node is not a master"
	ErrNoSuchMaster       = "ERR No such master with that name"
	ErrNoFailover         = "ERR No failover in progress."
	ErrFailoverTimeout    = "ERR FAILOVER timeout must be greater than 0"
	ErrFailoverTarget     = "ERR FAILOVER target HOST and PORT is not a replica."
	ErrMasterPort         = "ERR Invalid master port"

	// Protocol errors. The connection is closed after such a reply.
	ErrInvalidMultibulkLength = "ERR Protocol error: invalid multibulk length"
	ErrInvalidBulkLength      = "ERR Protocol error: invalid bulk length"
	ErrUnauthMultibulkLength  = "ERR Protocol error: unauthenticated multibulk length"
	ErrUnauthBulkLength       = "ERR Protocol error: unauthenticated bulk length"
	ErrMultibulkLineTooLong   = "ERR Protocol error: too big mbulk count string"
	ErrBulkLineTooLong        = "ERR Protocol error: too big bulk count string"
	ErrInlineTooLong          = "ERR Protocol error: too big inline request"
	ErrUnbalancedQuotes       = "ERR Protocol error: unbalanced quotes in request"

	// Others.
	ErrMigrateConnect = "IOERR error or timeout connecting to the client"
	ErrMigrateKeys    = "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
)

// quotedBytes is how many bytes of a client's arguments Redis repeats in an error.
const quotedBytes = 128

// UnknownCommand is the reply to a command that does not exist. args is the whole command. Like
// Redis, it quotes arguments until they have 128 bytes.
func UnknownCommand(args [][]byte) string {
	switch name := strings.ToUpper(quote(args[0], quotedBytes)); name {
	case "FT.ADD", "FT.SAFEADD", "FT.GET", "FT.SYNADD", "FT._RESTOREIFNX", "FT.DEBUG", "FT._DEBUG", "_FT.DEBUG",
		"_FT.CONFIG", "SEARCH.CLUSTERINFO", "SEARCH.CLUSTERREFRESH", "SEARCH.CLUSTERSET":
		return "ERR redoubt does not support " + name // "unknown" would read as if search were missing
	}
	var quoted strings.Builder
	for _, arg := range args[1:] {
		room := quotedBytes - quoted.Len()
		if room <= 0 {
			break
		}
		quoted.WriteByte('\'')
		quoted.WriteString(quote(arg, room))
		quoted.WriteString("' ")
	}
	return "ERR unknown command '" + quote(args[0], quotedBytes) + "', with args beginning with: " + quoted.String()
}

// UnknownSubcommand is the reply if the container command exists and the subcommand does not.
func UnknownSubcommand(container string, subcommand []byte) string {
	return "ERR unknown subcommand '" + quote(subcommand, quotedBytes) + "'. Try " + strings.ToUpper(container) +
		" HELP."
}

// OnlySubscribed is the reply to a RESP2 client that has subscriptions and sends a command that is
// not allowed then. name is its name in the command table.
func OnlySubscribed(name string) string {
	return "ERR Can't execute '" + name +
		"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
}

// SubcommandSyntax is the reply to a subcommand with the wrong number or kind of arguments, for
// those containers where Redis checks the arguments after the lookup.
func SubcommandSyntax(container string, subcommand []byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + quote(subcommand, quotedBytes) +
		"'. Try " + strings.ToUpper(container) + " HELP."
}

// WrongArity is the reply to a wrong number of arguments. name is the full name of the command in
// lower case, such as "get" or "client|kill".
func WrongArity(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}

// MigrateRefused is the reply to MIGRATE if the target replied with an error.
func MigrateRefused(text string) string { return "ERR Target instance replied with error: " + text }

// OnceFailed is what REDOUBT ONCE remembers of an error. Like ErrOnceReply it is part of the
// replicated state, so a change of the text needs a new command level.
func OnceFailed(code []byte) string {
	return string(code) + " The command was executed before, and failed"
}

// InvalidExpire is the reply to an expiry that is not positive or overflows.
func InvalidExpire(name string) string {
	return "ERR invalid expire time in '" + name + "' command"
}

// PrefixOverlaps is the reply to CLIENT TRACKING if two prefixes of the client overlap. other is
// "an existing" or "another provided".
func PrefixOverlaps(prefix, other, text string) string {
	return "ERR Prefix '" + cString([]byte(prefix)) + "' overlaps with " + other + " prefix '" + cString([]byte(text)) +
		"'. Prefixes for a single client must not overlap."
}

// OutOfRange is the reply to an integer outside [low, high].
func OutOfRange(low, high int64) string {
	return fmt.Sprintf("ERR value is out of range, value must between %d and %d", low, high)
}

// NoInputKeys is the reply of ZUNION and similar commands to numkeys < 1.
func NoInputKeys(name string) string {
	return "ERR at least 1 input key is needed for '" + name + "' command"
}

// InvalidPlace is the reply to coordinates outside the range of the geo commands.
func InvalidPlace(longitude, latitude float64) string {
	return "ERR invalid longitude,latitude pair " + cFloat(longitude) + "," + cFloat(latitude)
}

// cFloat formats f like C's "%f".
func cFloat(f float64) string {
	return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'f', 6, 64), "+")) // +Inf is inf
}

// GeoOptionMissing is the reply to a GEOSEARCH that lacks a required option.
func GeoOptionMissing(command []byte, options string) string {
	return "ERR exactly one of " + options + " can be specified for " + string(command)
}

// GeoStoreWith is the reply to a command that stores its result and also has an option for replies.
func GeoStoreWith(what string) string {
	return "ERR " + what + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
}

// UnsupportedOption is the reply of EXPIRE and similar commands.
func UnsupportedOption(option []byte) string {
	return "ERR Unsupported option " + cString(option)
}

// HelloSyntax is the reply of HELLO to an unknown option.
func HelloSyntax(option []byte) string {
	return "ERR Syntax error in HELLO option '" + cString(option) + "'"
}

// UnknownClientType is the reply of CLIENT LIST and CLIENT KILL to an unknown TYPE.
func UnknownClientType(kind []byte) string {
	return "ERR Unknown client type '" + cString(kind) + "'"
}

// NoSuchUser is the reply of CLIENT KILL to an unknown USER.
func NoSuchUser(user []byte) string {
	return "ERR No such user '" + cString(user) + "'"
}

// NoLatencySamples is the reply of LATENCY GRAPH if the event has no samples.
func NoLatencySamples(event []byte) string {
	return "ERR No samples available for event '" + cString(event) + "'"
}

// XReadUnbalanced is the reply of XREAD and XREADGROUP if a key has no id. newest is the command's sign
// for new entries.
func XReadUnbalanced(command, newest string) string {
	return "ERR Unbalanced '" + command + "' list of streams: for each stream key an ID or '" + newest +
		"' must be specified."
}

// NoPermCommand is the reply if the user may not run the command.
func NoPermCommand(user, name string) string {
	return "NOPERM User " + user + " has no permissions to run the '" + name + "' command"
}

// ExecAborted is the reply to an EXEC that was refused. reason is the error, such as ErrOOM.
func ExecAborted(reason string) string {
	return "EXECABORT Transaction discarded because of: " + reason
}

// ConfigUnknown is the reply of CONFIG SET to an unknown parameter.
func ConfigUnknown(name []byte) string {
	return "ERR Unknown option or number of arguments for CONFIG SET - '" + cString(name) + "'"
}

// ConfigFailed is the reply of CONFIG SET to an invalid value.
func ConfigFailed(name, why string) string {
	return "ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + why
}

// Moved redirects a cluster client to the node that serves the slot.
func Moved(slot int, addr string) string {
	return fmt.Sprintf("MOVED %d %s", slot, addr)
}

// UnknownNode is the reply to a node ID that no node of the cluster has.
func UnknownNode(id []byte) string { return "ERR Unknown node " + quote(id, quotedBytes) }

// ClusterDown, TryAgain and Uncertain are ErrClusterDown, ErrTryAgain and ErrUncertain with another
// reason. They have the same guarantees.
func ClusterDown(why string) string { return "CLUSTERDOWN " + why + notExecutedTail }

// NotReady is the reply to REDOUBT READY from a node that does not serve clients.
func NotReady(why string) string { return "NOTREADY " + why }

// Gap is the reply if a node does not have the requested changes. The last word of why is the
// position at which the client can continue.
func Gap(why string) string { return "GAP " + why }

// TryAgain is the reply to a command that was refused for now; see ClusterDown.
func TryAgain(why string) string { return "TRYAGAIN " + why + notExecutedTail }

// Uncertain is the reply to a command whose outcome is unknown; see ClusterDown.
func Uncertain(why string) string { return "UNCERTAIN " + why + uncertainTail }

// ExpectedDollar is the protocol error for an argument that does not start with '$'.
func ExpectedDollar(got byte) string {
	return "ERR Protocol error: expected '$', got '" + string([]byte{got}) + "'"
}

// ProtocolError means that the bytes are not a valid request. The server must reply -Text and close
// the connection, because it cannot find the start of the next request. If a socket is closed with
// unread bytes, the kernel resets the connection and the client may lose the reply. So the server
// closes its writing side first, and reads on for a moment.
type ProtocolError struct {
	Text string // one of the error replies above
}

func (e *ProtocolError) Error() string { return e.Text }

// TooLongError means that a command is longer than the client may send. The server must reply
// -Text, and can continue after Reader.Skip.
type TooLongError struct {
	Text string
}

func (e *TooLongError) Error() string { return e.Text }

// ArgumentTooLong and CommandTooLong name the setting whose limit was reached.
func ArgumentTooLong(length int64, limit int) string {
	return fmt.Sprintf("ERR An argument has %d bytes, proto-max-bulk-len allows %d: raise this setting",
		length, limit) + notExecutedTail
}

func CommandTooLong(limit int) string {
	return fmt.Sprintf("ERR The command is longer than the %d bytes of client-query-buffer-limit: raise this setting",
		limit) + notExecutedTail
}

// CrossProtocolError means that the bytes belong to another protocol. A typical case is a malicious
// web page that makes a browser send HTTP to this port. The server must close the connection
// immediately, without a reply.
type CrossProtocolError struct {
	Line string // start of the line, as the client sent it
}

func (e *CrossProtocolError) Error() string {
	return fmt.Sprintf("request of another protocol: %q", e.Line)
}

// quote cuts b like C's "%.*s": at the limit or at a NUL.
func quote(b []byte, limit int) string {
	return cString(b[:min(len(b), limit)])
}

// cString cuts b like C's "%s": at a NUL.
func cString(b []byte) string {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		b = b[:i]
	}
	return string(b)
}

// NoGroupForKey is the reply of XGROUP and XINFO if the stream does not have the group.
func NoGroupForKey(group, key []byte) string {
	return "NOGROUP No such consumer group '" + cString(group) + "' for key name '" + cString(key) + "'"
}

// NoGroupForRead is the reply of XREADGROUP if the group or the stream does not exist.
func NoGroupForRead(key, group []byte) string {
	return "NOGROUP No such key '" + cString(key) + "' or consumer group '" + cString(group) +
		"' in XREADGROUP with GROUP option"
}

// NoKeyOrGroup is the reply of XPENDING, XCLAIM and XAUTOCLAIM if the group or the stream does not
// exist.
func NoKeyOrGroup(key, group []byte) string {
	return "NOGROUP No such key '" + cString(key) + "' or consumer group '" + cString(group) + "'"
}

// InvalidXClaim is the reply to an argument of XCLAIM or XAUTOCLAIM that must be a number.
func InvalidXClaim(what, name string) string { return "ERR Invalid " + what + " for " + name }

// UnrecognizedXClaim is the reply to an unknown option of XCLAIM.
func UnrecognizedXClaim(option []byte) string {
	return "ERR Unrecognized XCLAIM option '" + cString(option) + "'"
}
