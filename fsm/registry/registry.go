package registry

import "redoubt/fsm/command"

// Commands has all commands.
var Commands = command.NewTable()
