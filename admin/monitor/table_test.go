package monitor_test

import (
	"errors"
	"strings"
	"testing"

	"redoubt/admin/monitor"
	"redoubt/admin/monitor/monitortest"
	"redoubt/internal/progress"
)

func TestTable(t *testing.T) {
	w := monitortest.Three()
	w.Dies(1)
	w.Leads(2, 8)
	w.Node(3).Err = errors.New("timed out")
	s := w.Snapshot()
	var b strings.Builder
	if err := monitor.WriteTable(&b, &s); err != nil {
		t.Fatal(err)
	}
	want := `
ID  ADDRESS        ROLE         TERM  LAST  COMMIT  APPLIED  LAG  UPTIME  USED  FREE  VERSION
n1  10.0.0.1:6379  unreachable     –     –       –        –    –       –     –     –  –
n2  10.0.0.2:6379  leader          8  1234    1234     1234    0   2h13m  3.0M   80G  0.1.0
n3  10.0.0.3:6379  unreachable     –     –       –        –    –       –     –     –  –

n1: connection refused
n3: timed out; connected to n2
degraded: n1 and n3 do not answer; 1 of 3 members up, leader n2, term 8, command level 1
`
	if got := "\n" + b.String(); got != want {
		t.Errorf("the table is%s\nwant%s", got, want)
	}
}

func TestTableShowsValuesOnTheDisk(t *testing.T) {
	s := monitortest.Three().Snapshot()
	s.Leading().MemoryUsedBytes, s.Leading().MemoryColdBytes = 15<<30, 14<<30
	var b strings.Builder
	if err := monitor.WriteTable(&b, &s); err != nil || !strings.Contains(b.String(), ": 14G of 15G of data are only on") {
		t.Errorf("%v, and the table is\n%s", err, &b)
	}
}

func TestTableShowsDataNearTheirLimit(t *testing.T) {
	s := monitortest.Three().Snapshot()
	s.Leading().MemoryUsedBytes, s.Leading().MemoryMaxBytes = 15<<30, 20<<30
	var b strings.Builder
	if err := monitor.WriteTable(&b, &s); err != nil || !strings.Contains(b.String(), "take 75 % of their limit of 20G") {
		t.Errorf("%v, and the table is\n%s", err, &b)
	}
}

func TestTableShowsImportMode(t *testing.T) {
	s := monitortest.Three().Snapshot()
	s.Leading().ImportMode = true
	var b strings.Builder
	if err := monitor.WriteTable(&b, &s); err != nil || !strings.Contains(b.String(), "\nimport-mode is on") {
		t.Errorf("%v, and the table is\n%s", err, &b)
	}
}

func TestTableShowsTasks(t *testing.T) {
	s := monitortest.Three().Snapshot()
	s.Leading().Tasks = []progress.Report{{Task: "backup", DoneBytes: 14 << 30, TotalBytes: 15 << 30}}
	var b strings.Builder
	if err := monitor.WriteTable(&b, &s); err != nil || !strings.Contains(b.String(), "n1: backup: 14G of 15G") {
		t.Errorf("%v, and the table is\n%s", err, &b)
	}
}
