package resp

import (
	"bytes"
	"fmt"
)

// The errors that Redis does not have. CLUSTERDOWN, TRYAGAIN and MISCONF guarantee that the command
// was not executed. Client libraries repeat such commands automatically, see WithoutRetry. UNCERTAIN guarantees
// nothing, and no library repeats the command.
const (
	ErrClusterDown    = "CLUSTERDOWN No leader with a majority can be reached; the command was not executed"
	ErrWaiterTooLarge = "ERR The blocking command has too many keys, or they are too long; the command was not executed"
	ErrWaitersMemory  = "ERR The commands of all blocked clients take too much memory; this one was not executed"
	ErrTryAgain       = "TRYAGAIN The leader is changing; the command was not executed"
	ErrUncertain      = "UNCERTAIN Leadership was lost before the outcome was known" + uncertainTail
	ErrWaiterLost     = "UNCERTAIN The blocked client has lost its place" + uncertainTail
	ErrEntryTooLarge  = "ERR The transaction is too large; the command was not executed"
	ErrStopping       = "CLUSTERDOWN The node is stopping; the command was not executed"
	ErrScriptKilled   = "ERR Script killed by user with SCRIPT KILL..."
	ErrPiecesDropped  = "TRYAGAIN The long command was interrupted for too long; the command was not executed"
	ErrDiverged       = "CLUSTERDOWN The states of the nodes have diverged and none has a majority: an operator must choose a node; the command was not executed"
	ErrMisconf        = "MISCONF The disk is almost full: writes are refused and reads go on until space is freed; the command was not executed"
	ErrAwaitsRoom     = "TRYAGAIN The disk is short, and no snapshot has freed room yet; the command was not executed"
	ErrMisconfHere    = "MISCONF The disk of this node is full: other nodes may accept writes; the command was not executed"
	ErrNotLRU         = "ERR An LRU maxmemory policy is not selected, idle time not tracked"
	ErrNoChanges      = "ERR This node keeps no changes: they are switched on with changes-retention"
	ErrMigrateRefused = "IOERR error or timeout writing to target instance" // Redis builds this text from parts
	ErrMigrateIO      = "IOERR error or timeout reading or writing to target instance"
	ErrImportTime     = "ERR The time of REDOUBT IMPORT RENEW must be a number of milliseconds, 0 or more"
	ErrImportNotOwner = "ERR The cluster may have data that the import has not written; nothing was deleted"
	ErrOnceID         = "ERR Invalid request id. It is the time in milliseconds, a dash, and what makes it unique: 1700000000000-7f3a9c"
	ErrOnceAlone      = "ERR REDOUBT ONCE needs a command, unless it is the first one of a transaction"
	ErrOnceCommand    = "ERR REDOUBT ONCE cannot execute this command: it does not work on keys"
	ErrOnceOther      = "ERR The request id belongs to another command, which was executed before"
	ErrOnceAhead      = "ERR The time in the request id is more than a minute ahead of the cluster; the command was not executed"
	ErrOnceForgotten  = "FORGOTTEN The request id is older than those that are remembered; the command was not executed now, and may have been before"
	ErrOnceReply      = "ERR The command was executed before; its reply was too long to be remembered"
	ErrProtectedMode  = "DENIED Redoubt is running in protected mode because protected mode is enabled and no password is set for the default user. In this mode connections are only accepted from the loopback interface. To accept others, set a password with --requirepass, or give up the protection with --protected-mode no."

	ErrTooManySteps      = "ERR The command or its pipeline needs more steps than command-max-steps allows" + notExecutedTail
	ErrReplyTooLong      = "ERR The replies of the command or its pipeline need too much memory" + notExecutedTail
	ErrTooManyChanges    = "ERR The changes of the command or its pipeline need too much memory" + notExecutedTail
	ErrTooMuchMemory     = "OOM The command needs much more memory than maxmemory allows" + notExecutedTail
	ErrTooLongForNodes   = "OOM The command is too long for the memory of the smallest node: divide it, or give the nodes more memory" + notExecutedTail
	ErrNoMemoryOnLeader  = "OOM The leader has too little memory for the command: divide it" + notExecutedTail
	ErrNoDiskOnLeader    = "ERR The leader has too little disk for the command: divide it" + notExecutedTail
	ErrTooSlowOnLeader   = "ERR The command takes more time than command-max-steps allows: divide it" + notExecutedTail
	ErrLeadersLost       = "TRYAGAIN The leader has changed twice during the command" + notExecutedTail
	ErrKeyNameTooLong    = "OOM The name of the key is too long for the memory of the smallest node" + notExecutedTail
	ErrNoMemoryForRead   = "OOM The node has no memory for this read at the moment: try again, or read less at once" + notExecutedTail
	ErrNoMemoryNow       = "OOM The node has too little memory at the moment: try again" + notExecutedTail
	ErrNoDiskForRead     = "TRYAGAIN The disk is short, and this long read holds deleted files" + notExecutedTail
	ErrClosedInQueue     = "TRYAGAIN The node is overloaded, and the client may have hung up" + notExecutedTail
	ErrPipelineOverLimit = "TRYAGAIN An earlier command of the pipeline has passed a limit" + notExecutedTail

	notExecutedTail = "; the command was not executed"
	uncertainTail   = "; the command may or may not have taken effect"
)

// ErrLevel is the reply to a command that would store what some member cannot read yet.
const ErrLevel = "ERR The command needs a newer version of redoubt on every member of the cluster; it was not executed"

// ErrCommandFailed is the reply to a command or transaction that has met a bug of redoubt.
const ErrCommandFailed = "ERR internal error; the command had no effect. The log of the server has the details"

// ErrNoRewrite is the reply to CONFIG REWRITE on a node that has a file of settings.
const ErrNoRewrite = "ERR Rewriting config file: redoubt never changes its file of settings. " +
	"Write the new values into it yourself"

// ErrClientFilterTooLong is the reply to a CLIENT LIST or CLIENT KILL that is too long for other nodes.
const ErrClientFilterTooLong = "ERR The filter has too many IDs, or its address is too long"

// NoSuchNode is the reply to the option NODE of CLIENT LIST and CLIENT KILL.
func NoSuchNode(id string) string { return fmt.Sprintf("ERR The cluster has no member %.100q", id) }

// AddressAtManyNodes is the reply to a CLIENT KILL whose address does not say which client is meant.
func AddressAtManyNodes(members string) string {
	return "ERR The nodes " + members + " each have a client with this address: use ID, or ADDR with NODE"
}

// ErrClosedInPause is the reply to a command whose client has closed its direction during CLIENT PAUSE.
const ErrClosedInPause = "TRYAGAIN The client has closed the connection during CLIENT PAUSE. " +
	"This command and the later ones were not executed"

// ClientsUnknown is the reply to a CLIENT LIST that would lack the clients of a member.
func ClientsUnknown(member string) string {
	return "TRYAGAIN No answer from " + member +
		", so its clients are unknown. The option NODE lists the clients of one node" + notExecutedTail
}

// ClientListTooLong is the reply to a CLIENT LIST for which another member has too many lines.
func ClientListTooLong(member string, maxMB int) string {
	return fmt.Sprintf("ERR The list of %s is longer than %d MB. Use a filter, or connect to that node", member, maxMB)
}

// ClientsUncertain is the reply to a CLIENT KILL or CLIENT UNBLOCK that some members have not answered.
func ClientsUncertain(members string, count int64) string {
	return fmt.Sprintf("UNCERTAIN No answer from %s%s there. Clients affected at other nodes: %d",
		members, uncertainTail, count)
}

// RedirectElsewhere is the reply to a REDIRECT to a client that the node has never had.
func RedirectElsewhere(node string) string {
	return ErrRedirectMissing + " at node " + node +
		". Both connections must use the same node. Or use RESP3 without REDIRECT"
}

// MigrateChanged is the reply to a MIGRATE during which other clients have changed keys.
func MigrateChanged(keys [][]byte) string {
	others := ""
	if len(keys) > 1 {
		others = fmt.Sprintf(", like %d others", len(keys)-1)
	}
	return fmt.Sprintf("ERR The key %.100q has changed or expired during the move%s. This server keeps the change, "+
		"and the target got the older value. Delete that, or repeat the command with REPLACE", keys[0], others)
}

// MigrateUnknownForm is the reply to a MIGRATE whose target does not show which listpacks it can read.
func MigrateUnknownForm(key []byte) string {
	return fmt.Sprintf("ERR The key %.100q was not moved. It needs the form in which the target stores streams, "+
		"so the target must allow MULTI, XADD, DUMP and DEL", key)
}

// MigrateIncomplete is the reply to a MIGRATE that fails here after the target has got keys. The code
// of cause could promise that nothing was executed.
func MigrateIncomplete(cause string) string {
	return "ERR The target has got some keys, and this server may still have them. The next step has failed: " + cause
}

// ErrOOMByPinned is ErrOOM when the limit for pinned data binds. Clients know that error by its beginning.
const ErrOOMByPinned = ErrOOM + " Keys and short values fill the memory (maxmemory_pinned in INFO), so a higher " +
	"maxmemory does not help: delete keys, or give all members more memory."

// ErrLoginThrottled is the reply to a login that did not get its turn. It does not say whether the
// password is right.
const ErrLoginThrottled = "ERR too many wrong passwords from this address, try again later"

// limitErrors has the beginnings of the errors of limits that Redis does not have, and the setting for each.
var limitErrors = [...]struct{ prefix, setting string }{
	{ErrTooManySteps, "command-max-steps"},
	{ErrTooSlowOnLeader, "command-max-steps"},
	{"ERR the script executed too many instructions", "script-max-steps"},
	{"ERR the script used too much memory", "script-max-memory"},
	{ErrScriptMemory, "script-max-memory"},
	{ErrReplyTooLong, "maxmemory"},
	{ErrTooManyChanges, "maxmemory"},
	{ErrTooMuchMemory, "maxmemory"},
	{ErrTooLongForNodes, "max-process-memory"},
	{ErrNoMemoryOnLeader, "max-process-memory"},
	{ErrNoDiskOnLeader, "data-dir"},
	{ErrKeyNameTooLong, "max-process-memory"},
	{ErrNoMemoryForRead, "max-process-memory"},
	{ErrNoMemoryNow, "max-process-memory"},
	{ErrWaitersMemory, "maxmemory"},
	{ErrTooMuchCode, "maxmemory"},
	{"ERR An argument has", "proto-max-bulk-len"},
	{"ERR The command is longer than", "client-query-buffer-limit"},
	{"ERR transaction is longer than", "client-query-buffer-limit"},
}

// LimitOf returns the setting that has caused an error reply, if it is a limit that Redis does not have.
// Otherwise it returns "".
func LimitOf(reply []byte) (setting string) {
	text := bytes.TrimPrefix(reply, []byte("-"))
	for _, e := range &limitErrors {
		if len(text) >= len(e.prefix) && string(text[:len(e.prefix)]) == e.prefix {
			return e.setting
		}
	}
	return ""
}

// ErrIdleTimeInWrite: what a write does must not depend on the reads that one node knows of.
const ErrIdleTimeInWrite = "ERR Idle time is not known in a script or transaction that may write"
