package testprogram

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestRaceOfAProcessFailsTestsThatPass(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TEST_PROGRAM", self)
	t.Setenv("GORACE", "")
	var path string
	if err := run(func() int { return 0 }, &path); err != nil || path != self {
		t.Errorf("without a race: program %s, %v", path, err)
	}
	err = run(func() int {
		logPath := regexp.MustCompile(`log_path=(\S+)`).FindStringSubmatch(os.Getenv("GORACE"))[1]
		if err := os.WriteFile(logPath+".123", []byte("WARNING: DATA RACE"), 0o600); err != nil {
			t.Error(err)
		}
		return 0
	}, &path)
	if !strings.Contains(fmt.Sprint(err), "WARNING: DATA RACE") {
		t.Errorf("got %v, want the report", err)
	}
}
