package fsm

import (
	"redoubt/fsm/acl"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/resp"
)

// The node asks these questions about indexes outside of any command. The answers never wait for the disk.

// RefusalOfIndex returns the error that a query gets for a name or an alias, or "". args is a command of the user that
// gives out documents of this index.
func (s *Store) RefusalOfIndex(user uint64, name string, args [][]byte) (errText string) {
	d := s.indexes.Named(name)
	if d == nil {
		return search.NoSuchIndex([]byte(name))
	}
	request := aclRequest(registry.Commands.LookupArgs(args), args)
	isAllowed, _ := s.users.HasPrefixes(s.users.ByID(user), request, d.Prefixes, acl.Read)
	if !isAllowed {
		return resp.ErrNoPermKey
	}
	return ""
}
