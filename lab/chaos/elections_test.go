package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"redoubt/lab/cluster"
)

func TestElectionsWithoutAFault(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	log := []byte("not JSON\n")
	for _, e := range []struct{ second, term, leader int }{
		{0, 1, 1},
		{16, 2, 2}, {11, 2, 2}, // during a fault; one node learns it later
		{17, 4, 3}, // between faults
		{21, 5, 2}, // while a follower is down
		{31, 6, 1}, // while the leader is down
	} {
		log = fmt.Appendf(log, `{"time":%q,"msg":"leader","leader":"n%d","term":%d}`+"\n", at(e.second).Format(time.RFC3339), e.leader, e.term)
	}
	name := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(name, log, 0o600); err != nil {
		t.Fatal(err)
	}
	faults := []disturbance{{at(10), at(15), ""}, {at(20), at(25), "n1"}, {at(30), at(35), "n2"}}
	got := countElections(readElections([]*cluster.Node{{LogFile: name}}), faults, 40)
	if want := (Elections{4, []uint64{4, 5}, 25}); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
