package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"

	"redoubt/admin"
	"redoubt/fsm/acl"
)

const resetUserUsage = `Create an administrator, if nobody can log in or change the users any more.

Usage: redoubt reset-user --data-dir DIR --user NAME

The command prints a new password and leaves a request in the data directory of one
node. Then restart this node. As soon as the cluster has a leader, the user has this
password and all rights, on all nodes. The other nodes keep running. The data and the
other users stay unchanged.

Exit code 0: the request is stored. 1: an error. 2: wrong usage.
`

type resetUserCommand struct {
	DataDir string `placeholder:"DIR" help:"Data directory of any member."`
	User    string `placeholder:"NAME" help:"The new user. It replaces a user with this name, and is not \"default\"."`
}

func (c *resetUserCommand) run(_ context.Context, stdout, _ io.Writer) error {
	switch {
	case c.DataDir == "" || c.User == "" || acl.HasSpace(c.User):
		return wrongUsage("reset-user needs --data-dir, and --user with a name without spaces")
	case c.User == acl.DefaultUser:
		return wrongUsage("all connections of default would get all rights: " +
			"choose another name, and repair default with ACL SETUSER")
	}
	password := rand.Text()
	if err := admin.RequestUser(c.DataDir, c.User, password); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "user      %s\npassword  %s\n\n"+
		"Restart the node of %s. The user exists as soon as the cluster has a leader.\n",
		c.User, password, c.DataDir)
	return nil
}
