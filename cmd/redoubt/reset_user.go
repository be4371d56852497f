package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"

	"redoubt/acl"
	"redoubt/admin"
)

const resetUserUsage = `Create an administrator, if nobody can log in or change the users any more.

Usage: redoubt reset-user --data-dir DIR --user NAME

The command prints a new password and leaves a request in the data directory of one
node. Then restart this node. As soon as the cluster has a leader, the user has this
password and all rights, on all nodes. The other nodes keep running. The data and the
other users stay unchanged.

  --data-dir DIR  data directory of any member
  --user NAME     the new user; it replaces a user with this name, and is not "default"

Exit code 0: the request is stored. 1: an error. 2: wrong usage.
`

func runResetUser(_ context.Context, args []string, stdout, stderr io.Writer) int {
	var dataDir, user string
	f := flag.NewFlagSet("reset-user", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&dataDir, "data-dir", "", "")
	f.StringVar(&user, "user", "", "")
	switch err := f.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		io.WriteString(stdout, resetUserUsage)
		return exitOK
	case err != nil:
		return usageError(stderr, err, "redoubt help reset-user")
	case dataDir == "" || user == "" || f.NArg() > 0 || acl.HasSpace(user):
		return usageError(stderr, "reset-user needs --data-dir, and --user with a name without spaces", "redoubt help reset-user")
	case user == acl.DefaultUser:
		return usageError(stderr, "all connections of default would get all rights: choose another name, and repair default with ACL SETUSER", "redoubt help reset-user")
	}
	password := rand.Text()
	if err := admin.RequestUser(dataDir, user, password); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	fmt.Fprintf(stdout, "user      %s\npassword  %s\n\nRestart the node of %s. The user exists as soon as the cluster has a leader.\n", user, password, dataDir)
	return exitOK
}
