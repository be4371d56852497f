package resp

import "strings"

// The reasons why ACL SETUSER refuses a modifier; see ACLModifier.
const (
	ACLSyntax               = "Syntax error"
	ACLUnknown              = "Unknown command or category name in ACL"
	ACLAfterAllKeys         = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns"
	ACLAfterAllChannels     = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels"
	ACLNoSuchPassword       = "The password you are trying to remove from the user does not exist"
	ACLBadHash              = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
	ACLFirstArgOfSubcommand = "Allowing first-arg of a subcommand is not supported"
)

// Errors of ACL and of commands that users may not run.
const (
	ErrUserName       = "ERR Usernames can't contain spaces or null characters"
	ErrDefaultUser    = "ERR The 'default' user cannot be removed"
	ErrGenPass        = "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096"
	ErrNoACLFile      = "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration."
	ErrACLSave        = "ERR There was an error trying to save the ACLs. Please check the server logs for more information"
	ErrSortBy         = "ERR BY option of SORT denied due to insufficient ACL permissions."
	ErrSortGet        = "ERR GET option of SORT denied due to insufficient ACL permissions."
	ErrUserTooLong    = "ERR a user has at most 1024 rules, passwords and selectors, in 64 KiB"
	ErrUsersTooLong   = "ERR there are at most 10000 users, with 16 MiB of rules, passwords and selectors"
	ErrNoPermKey      = "NOPERM No permissions to access a key"
	ErrNoPermChannel  = "NOPERM No permissions to access a channel"
	ErrNoPermSteps    = "NOPERM the command has too many keys to compare each with the rules of this user"
	ErrNoPermChanges  = "NOPERM this user has no permissions to read all keys"
	noPermInExec      = "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is no longer allowed for the following reason: "
	aclSetUser        = "ERR Error in ACL SETUSER modifier '"
	ACLNothingLoaded  = "WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
	unmatchedSelector = "ERR Unmatched parenthesis in acl selector starting at '"
)

// ACLModifier is the reply of ACL SETUSER to an invalid modifier.
func ACLModifier(modifier, why string) string { return aclSetUser + modifier + "': " + why }

// UnmatchedSelector is the reply of ACL SETUSER to a selector without a closing parenthesis.
func UnmatchedSelector(modifier string) string { return unmatchedSelector + modifier + "'." }

// UnknownCategory is the reply of ACL CAT to an unknown category.
func UnknownCategory(name []byte) string { return "ERR Unknown category '" + quote(name, 128) + "'" }

// NoPermInExec is the reply to a queued command if the user has lost the permission since it was
// queued.
func NoPermInExec(reason string) string { return noPermInExec + reason }

// NoPermInScript is the reply to a script that calls a command without permission. errText is the reply
// outside a script.
func NoPermInScript(errText string) string {
	_, reason, _ := strings.Cut(errText, " ")
	return "ERR ACL failure in script: " + reason
}

// UserNotFound and CommandNotFound are replies of ACL DRYRUN.
func UserNotFound(name []byte) string    { return "ERR User '" + cString(name) + "' not found" }
func CommandNotFound(name []byte) string { return "ERR Command '" + cString(name) + "' not found" }
