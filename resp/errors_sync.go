package resp

import "fmt"

// The error replies for clients that copy the whole state or the log.
const (
	// After this code a replica waits a second before it tries again.
	ErrNoReplicas   = "NOMASTERLINK A Redis cannot be a replica of this cluster. REDOUBT CHANGES has every change, redis-cli --rdb the whole state"
	ErrSyncMessages = "ERR A connection with subscriptions cannot take the state"
	ErrTooManySyncs = "ERR Other clients are taking the state of this node. Try again later, or on another node"
	ErrLogUnread    = "ERR The log of this node cannot be read. Its own log file says why"
	ErrOldBackup    = "ERR This backup program is too old for the log of this cluster, which is at command level 6. " +
		"Run redoubt backup 0.4.0 or newer: it goes on in the same place"
)

// LogCut is the reply to a backup that asks for entries which were already removed.
func LogCut(after uint64) string {
	return fmt.Sprintf("GAP The log of this node has been cut: it does not have the entries after %d", after)
}

// LogEndsBeforePrefix is how a client recognizes LogEndsBefore.
const LogEndsBeforePrefix = "ERR This cluster has never had entry "

// LogEndsBefore is the reply to a backup that has an entry which the cluster does not have.
func LogEndsBefore(after, newest uint64) string {
	return fmt.Sprintf(LogEndsBeforePrefix+"%d: its log ends at entry %d", after, newest)
}

// UnknownReplconf is the reply to an unknown option of REPLCONF.
func UnknownReplconf(option []byte) string {
	return "ERR Unrecognized REPLCONF option: " + string(option)
}
