package server

import (
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/replica/memory"
)

// Admission allows for a few copies of a request. Some commands make much more of their arguments, and no meter sees
// that. So they count it before they run, against the limit of all commands.

const (
	// adminTextFactor is for settings, rules and addresses. They are split into words, and errors quote them.
	adminTextFactor = 48
	// textFactor is for names and options. They are kept, changed to lower case, or quoted.
	textFactor = 8
	// keptFactor is for all but the longest of them, because an error quotes only one.
	keptFactor = 3
	// These are for one name, with the garbage of the maps that grow.
	subscribedNameBytes, watchedKeyBytes = 768, 256
	// These are for one argument, however short it is: its place in a list, and its part of the reply.
	describedKeyBytes, listedArgumentBytes = 256, 64
)

// parseBytes estimates that memory.
func parseBytes(spec *command.Spec, args [][]byte) (bytes int) {
	spec, args = innermost(spec, args)
	switch {
	case spec.Flags&command.FlagAdmin != 0:
		return adminTextFactor*(len(args)+argumentBytes(args)) + textFactor*maxHashBytes(spec, args)
	case spec.Class == command.Session && spec.Channels != command.NoChannels:
		return max(subscribedNameBytes*len(args), textFactor*argumentBytes(args))
	case strings.HasPrefix(spec.Name, "command|getkeys"): // cluster clients send whole commands with their values
		return describedKeyBytes*len(args) + keptFactor*argumentBytes(args)
	case spec.Name == "watch":
		return max(watchedKeyBytes*len(args), textBytes(args))
	case spec.Class == command.Session && !spec.InScripts: // the others at most repeat an argument, such as ECHO
		return max(listedArgumentBytes*len(args), textBytes(args))
	case spec.HasScript && len(args) > 1 && len(args[1]) >= memory.LongBytes: // its flags are read here too
		return textFactor * len(args[1])
	}
	return 0
}

func innermost(spec *command.Spec, args [][]byte) (*command.Spec, [][]byte) {
	for inner, innerArgs := spec.Inner(args); inner != nil; inner, innerArgs = spec.Inner(args) {
		spec, args = inner, innerArgs
	}
	return spec, args
}

// maxHashBytes returns how much fsm.ForLog may add to a command. A hash can be 30 times as long as its rule.
func maxHashBytes(spec *command.Spec, args [][]byte) (bytes int) {
	spec, args = innermost(spec, args)
	if spec.Flags&command.FlagAdmin == 0 {
		return 0
	}
	for _, arg := range args {
		bytes += acl.MaxHashBytes(arg)
	}
	return bytes
}

func textBytes(args [][]byte) int {
	longest := 0
	for _, arg := range args {
		longest = max(longest, len(arg))
	}
	return textFactor*longest + keptFactor*(argumentBytes(args)-longest)
}

// makeRoomToParse reports whether the command may run. A transaction counts as one command.
func (c *conn) makeRoomToParse(spec *command.Spec, args [][]byte) bool {
	bytes := parseBytes(spec, args)
	if bytes == 0 && c.multi == nil {
		return true
	}
	if t := c.multi; t != nil && (bytes > 0 || spec.Name == "exec") {
		t.parseBytes += bytes
		bytes = t.parseBytes
	}
	isLong := bytes >= memory.LongBytes
	if _, least := c.server.heap.Shares(); isLong && least.HeapBytes > 0 && int64(bytes) > least.MaxCommandBytes() {
		return false
	}
	c.admitHashes(maxHashBytes(spec, args))
	if isLong {
		c.raisePermit(bytes, true)
		c.makeRoom(bytes)
	}
	return true
}

// admitHashes counts them as a part of the pipeline, because the batch keeps them.
func (c *conn) admitHashes(bytes int) {
	if bytes == 0 {
		return
	}
	if c.hashBytes+bytes > maxBatchBytes {
		c.flush()
	}
	c.hashBytes += bytes
	_ = c.reserve(c.reader.PipelineBytes()+c.hashBytes, len(c.batch.Commands)+1, 0) // run sees a dead connection
}
