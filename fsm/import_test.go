package fsm

import (
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
)

const (
	renew       = "REDOUBT IMPORT RENEW 1000"
	importWrite = "MULTI; DEL mark; SET a 1; " + renew + "; SET mark 1 PX 1000; EXEC"
	someLibrary = `"#!lua name=lib\nredis.register_function('f', function() return 1 end)"`
)

// REDOUBT IMPORT FLUSH deletes the data only if the import has written all of it. The commands of a
// row share an entry where they can.
func TestImportOwnsData(t *testing.T) {
	const began = renew + "; " + importWrite + "; "
	for commands, want := range map[string]bool{
		"PING":                                  false,
		renew:                                   true,
		began + importWrite:                     true,
		importWrite:                             false,
		"SET b 1; " + renew:                     false,
		"REDOUBT SET import-mode yes":           false,
		"SELECT 3; SET b 1; SELECT 0; " + renew: false,
		"FUNCTION LOAD " + someLibrary + "; " + renew:                                 false,
		"SCRIPT LOAD return; " + renew:                                                true,
		began + "SET b 1; " + importWrite:                                             false,
		began + "SET a 1":                                                             false,
		began + "DEL a":                                                               false,
		began + "SWAPDB 0 1":                                                          false,
		began + "FLUSHDB":                                                             false,
		began + "FLUSHDB; " + renew:                                                   true,
		began + "FUNCTION LOAD " + someLibrary:                                        false,
		began + "MULTI; SET b 1; EXEC":                                                false,
		began + "MULTI; SET b 1; REDOUBT IMPORT RENEW x; EXEC":                        false,
		began + `EVAL "redis.call('SET','b',1)" 0`:                                    false,
		began + "REDOUBT IMPORT RENEW 0; " + renew:                                    false,
		began + "REDOUBT SET import-mode no; " + renew:                                false,
		began + "MULTI; REDOUBT IMPORT RENEW 0; " + renew + "; EXEC":                  false,
		began + "MULTI; DEL mark; REDOUBT IMPORT FLUSH; SET b 1; " + renew + "; EXEC": true,
		began + "GET a; DEL none; SET a 2 NX; LPUSH a x; PUBLISH c m; SCRIPT LOAD return; EVAL return 0": true,
		began + "ACL SETUSER u on; REDOUBT SET maxmemory 0; REDOUBT SET import-mode yes":                 true,
		began + `EVAL "redis.call('SET','b',1) while true do end" 0`:                                     true, // undone
	} {
		s := newSession(2, func() int64 { return 1_000_000 })
		s.run(t, parseTranscript(t, "REDOUBT SET script-max-steps 1000\n"+strings.ReplaceAll(commands, "; ", "\n")))
		s.origin, s.replica = restored(t, s.origin), restored(t, s.replica)
		before := dataOf(s.origin)
		reply := showReply(s.run(t, parseTranscript(t, "REDOUBT IMPORT FLUSH"))[0])
		if got := reply == "OK"; got != want || got && !s.origin.isEmpty() || !got && dataOf(s.origin) != before {
			t.Errorf("%s: FLUSH replies %s and leaves %d keys; want success: %v", commands, reply, s.origin.Stats().Keys, want)
		}
	}
}

// dataOf returns a hash of the keys and functions.
func dataOf(s *Store) uint64 {
	h := s.space.Digest()
	s.code.Walk(libraryCode, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		for _, b := range r.Bytes() {
			h = mix(h ^ uint64(b))
		}
		return true
	})
	return h
}

// No command changes the data behind the back of an import.
func TestEveryChangeEndsOwnershipOfImport(t *testing.T) {
	s, c, changes := newest(propertyConfig), newTraffic(1), 0
	for index := uint64(1); index <= 5000; index++ {
		cmd := c.command(s)
		entry := entryOf(c.ms, index, cmd)
		if strings.Contains(strings.ToLower(string(entry)), "renew") {
			continue
		}
		s.settings[importMode], s.imports.ownsData = 1, 1
		before := dataOf(s)
		s.Apply(index, entry, nil)
		if dataOf(s) == before {
			continue
		}
		changes++
		if s.Import().OwnsData {
			t.Fatalf("the import still owns the data after %q", entry)
		}
	}
	if changes < 500 {
		t.Errorf("only %d entries have changed the data", changes)
	}
}

func TestRightsOfImport(t *testing.T) {
	for rules, want := range map[string]string{
		"+@all":                     "OK OK",
		"+@admin":                   "OK -NOPERM",
		"+@all -flushall":           "OK -NOPERM",
		"+redoubt|import +flushall": "-NOPERM -NOPERM",
		"+redoubt|import +flushall +function|flush +config|set": "OK OK",
		"+@write +@read +@keyspace":                             "-NOPERM -NOPERM",
		"+@all -@admin":                                         "-NOPERM -NOPERM",
		"+@all -@dangerous":                                     "-NOPERM -NOPERM",
	} {
		s := newSession(2, func() int64 { return 1_000_000 })
		s.run(t, parseTranscript(t, "ACL SETUSER u on ~* "+rules))
		s.user = s.origin.users.Named("u").ID
		var got []string
		for _, reply := range s.run(t, parseTranscript(t, renew+"\nREDOUBT IMPORT FLUSH")) {
			got = append(got, strings.Fields(showReply(reply))[0])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: RENEW and FLUSH reply %s, want %s", rules, got, want)
		}
	}
}
