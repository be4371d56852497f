package resp

import "fmt"

// The errors of scripts and libraries that cannot be loaded.
const (
	ErrScriptShebang       = "ERR Invalid script shebang"
	ErrScriptShebangEngine = "ERR Invalid engine in script shebang"

	ErrLibraryNoMetadata      = "ERR Missing library metadata"
	ErrLibraryMetadata        = "ERR Invalid library metadata"
	ErrLibraryNameTwice       = "ERR Invalid metadata value, name argument was given multiple times"
	ErrLibraryNoName          = "ERR Library name was not given"
	ErrLibraryName            = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"
	ErrLibraryWithoutFunction = "ERR No functions registered"
)

// ScriptEngine is the reply if the first line of a script names another language than Lua.
func ScriptEngine(engine []byte) string {
	return fmt.Sprintf("ERR Unexpected engine in script shebang: %s", engine)
}

// ScriptFlag is the reply if the first line of a script has an unknown flag.
func ScriptFlag(flag []byte) string {
	return fmt.Sprintf("ERR Unexpected flag in script shebang: %s", flag)
}

// ScriptOption is the reply if the first line of a script has an unknown option.
func ScriptOption(option []byte) string {
	return fmt.Sprintf("ERR Unknown lua shebang option: %s", option)
}

// ScriptSyntax is the reply if a script does not compile.
func ScriptSyntax(why string) string {
	return "ERR Error compiling script (new function): " + why
}

// LibraryOption is the reply if the first line of a library has an unknown option.
func LibraryOption(option []byte) string {
	return fmt.Sprintf("ERR Invalid metadata value given: %s", option)
}

// LibraryEngine is the reply if a library is not written in Lua.
func LibraryEngine(engine []byte) string { return fmt.Sprintf("ERR Engine '%s' not found", engine) }

// LibrarySyntax is the reply if a library does not compile.
func LibrarySyntax(why string) string { return "ERR Error compiling function: " + why }

// LibraryFailed is the reply if an error ended the loading of a library. A short library can make a long error, and no
// limit counts errors. So the reply has only its beginning.
func LibraryFailed(why string) string {
	const maxBytes = 512
	return "ERR Error registering functions: " + why[:min(len(why), maxBytes)]
}

// The errors of EVAL, SCRIPT, FCALL and FUNCTION.
const (
	ErrNumKeysNegative  = "ERR Number of keys can't be negative"
	ErrScriptFlush      = "ERR SCRIPT FLUSH only support SYNC|ASYNC option"
	ErrScriptDebug      = "ERR Use SCRIPT DEBUG YES/SYNC/NO"
	ErrNotBusy          = "NOTBUSY No scripts in execution right now."
	ErrScriptWrites     = "ERR Can not execute a script with write flag using *_ro command."
	ErrNoSuchFunction   = "ERR Function not found"
	ErrNoSuchLibrary    = "ERR Library not found"
	ErrFunctionNumKeys  = "ERR Bad number of keys provided"
	ErrFunctionFlush    = "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"
	ErrFunctionPolicy   = "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."
	ErrFunctionPayload  = "ERR given type is not a function"
	ErrLibraryNameGiven = "ERR library name argument was not given"

	// Replies to redis.call.
	ErrScriptCommand = "ERR Unknown Redis command called from script"
	ErrScriptArity   = "ERR Wrong number of args calling Redis command from script"
	ErrNotInScript   = "ERR This Redis command is not allowed from script"
	ErrReadOnlyWrite = "ERR Write commands are not allowed from read-only scripts."

	// Errors that only redoubt has.
	ErrNoDebugger   = "ERR There is no debugger for scripts"
	ErrTooMuchCode  = "ERR The scripts and functions that were loaded take too much memory: SCRIPT FLUSH and FUNCTION DELETE free some"
	ErrScriptMemory = "ERR the script added too much data" + undoneTail

	undoneTail = "; what it had changed was undone (script-max-steps and script-max-memory are the limits)"
)

// ScriptEnded is the reply to a script that exceeded a limit.
func ScriptEnded(why error) string { return "ERR " + why.Error() + undoneTail }

// TransactionUndone is the reply to EXEC after such an error of a script.
func TransactionUndone(errText string) string { return errText + "; the whole transaction was undone" }

// BlocksInScript is the reply to XREAD and XREADGROUP with BLOCK.
func BlocksInScript(name []byte) string {
	return "ERR " + cString(name) + " command is not allowed with BLOCK option from scripts"
}

// LibraryExists is the reply to FUNCTION LOAD and FUNCTION RESTORE without REPLACE. For LOAD, name
// includes quotes.
func LibraryExists(name string) string { return "ERR Library " + name + " already exists" }

// FunctionExists is the reply if another library already has a function of that name.
func FunctionExists(name string) string { return "ERR Function " + name + " already exists" }

// UnknownOption is the reply of FUNCTION LOAD and FUNCTION LIST to an unknown option. before is the
// text that precedes it.
func UnknownOption(before string, option []byte) string {
	return "ERR " + before + " " + cString(option)
}
