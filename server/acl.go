package server

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"os"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/resp"
	"redoubt/server/config"
)

func aclHandlers() []row {
	return []row{
		{name: "acl|cat", handle: aclCat},
		{name: "acl|genpass", handle: aclGenPass},
		{name: "acl|load", handle: aclLoad, barrier: true},
		{name: "acl|log", handle: replying(aclLog), barrier: true},
		{name: "acl|save", handle: aclSave, barrier: true},
		{name: "acl|whoami", handle: aclWhoAmI},
	}
}

func aclWhoAmI(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendBulkString(dst, c.userName())
}

func aclCat(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) > 3 {
		return resp.AppendError(dst, resp.SubcommandSyntax("acl", args[1]))
	}
	names := fsm.Categories()
	if len(args) == 3 {
		names = fsm.CommandsOf(string(args[2]))
		if names == nil {
			return resp.AppendError(dst, resp.UnknownCategory(args[2]))
		}
	}
	return resp.AppendAny(dst, c.proto, names)
}

func aclGenPass(_ *conn, args [][]byte, dst []byte) []byte {
	const maxBits = 4096
	bits := int64(256)
	switch {
	case len(args) > 3:
		return resp.AppendError(dst, resp.SubcommandSyntax("acl", args[1]))
	case len(args) == 3:
		n, ok := resp.ParseInt(args[2])
		if !ok {
			return resp.AppendError(dst, resp.ErrNotInteger)
		}
		if n <= 0 || n > maxBits {
			return resp.AppendError(dst, resp.ErrGenPass)
		}
		bits = n
	}
	random := make([]byte, maxBits/8)
	_, _ = rand.Read(random) // never fails, says crypto/rand
	return resp.AppendBulkString(dst, hex.EncodeToString(random)[:(bits+3)/4])
}

// aclLoad replaces the users of the cluster by those of the file.
func aclLoad(c *conn, _ [][]byte, dst []byte) []byte {
	file := c.server.settings.load().ACLFile
	if file == "" {
		return resp.AppendError(dst, resp.ErrNoACLFile)
	}
	lines, err := config.ReadUsers(file)
	if err != nil {
		return resp.AppendError(dst, "ERR Error loading ACLs, "+err.Error())
	}
	return append(dst, c.server.execute(usersCommand("LOAD", lines))...)
}

// usersCommand returns a REDOUBT USERS command that the node itself sends.
func usersCommand(how string, lines [][]byte) fsm.Command {
	return commandOf(0, "REDOUBT", append([][]byte{[]byte("USERS"), []byte(how)}, lines...)...)
}

// aclSave replaces the file of users in one step.
func aclSave(c *conn, _ [][]byte, dst []byte) []byte {
	file := c.server.settings.load().ACLFile
	if file == "" {
		return resp.AppendError(dst, resp.ErrNoACLFile)
	}
	if err := writeUsers(file, c.server.users.Load()); err != nil {
		c.server.log.Error("the users were not saved", "event", "acl_save", "file", file, "err", err)
		return resp.AppendError(dst, resp.ErrACLSave)
	}
	return resp.AppendOK(dst)
}

func writeUsers(file string, users *acl.Users) error {
	temporary := file + ".new"
	f, err := os.OpenFile(temporary, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(users.File())
	// A file cannot express every pattern, and a wrong file prevents the next start.
	if err = cmp.Or(err, f.Sync(), f.Close(), config.CheckUsers(temporary)); err == nil {
		err = os.Rename(temporary, file)
	}
	if err != nil {
		_ = os.Remove(temporary)
	}
	return err
}
