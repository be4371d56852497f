package node

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"redoubt/server/config"
	"redoubt/wal"
)

func load(t *testing.T, args ...string) *config.Settings {
	t.Helper()
	c, err := config.Load(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A data directory belongs to one node and keeps its fixed settings. A node that does not fit is
// refused, with an error that says that a restart is useless.
func TestDirectoryOfAnotherNodeIsRefused(t *testing.T) {
	dir := wal.Dir{Path: t.TempDir() + "/data", FS: wal.OS()}
	for _, tt := range []struct{ args, want string }{
		{"--id n1", ""},
		{"--id n1", ""},
		{"--id n2", "belongs to node n1, not to n2"},
		{"--id n1 --databases 3", "was created with --databases 16, which cannot be changed to 3"},
	} {
		c := load(t, strings.Fields(tt.args)...)
		_, found, err := ownIdentity(c, dir)
		if err == nil && !found {
			id, _ := newJoiner(c, "", slog.New(slog.DiscardHandler)).identity(t.Context())
			err = dir.CreateIdentity(id)
		}
		switch {
		case tt.want == "" && err != nil:
			t.Errorf("%s: %v", tt.args, err)
		case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || !errors.Is(err, wal.ErrIdentity)):
			t.Errorf("%s: %v, want a wal.ErrIdentity with …%s…", tt.args, err, tt.want)
		}
	}
}
