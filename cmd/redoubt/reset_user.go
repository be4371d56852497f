package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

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

// resetUser executes the request of `redoubt reset-user`, if there is one.
func (p *process) resetUser(ctx context.Context) {
	path := filepath.Join(p.config.DataDir, admin.ResetUserName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	user, hash, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if sum, _ := hex.DecodeString(hash); err == nil && (len(sum) != sha256.Size || user == acl.DefaultUser) {
		err = errors.New("the file is damaged: run redoubt reset-user again")
	}
	if err == nil {
		if !p.server.MakeAdministrator(ctx, user, hash) {
			return
		}
		p.log.Warn("redoubt reset-user has given a user a new password and all rights", "event", "reset_user", "user", user)
		err = errors.Join(os.Remove(path), p.disk.SyncDir(p.config.DataDir))
	}
	if err != nil {
		p.log.Error("the request of redoubt reset-user stays in the data directory", "event", "reset_user", "file", path, "err", err)
	}
}
