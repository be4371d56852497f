package main

import (
	"strings"
	"testing"
)

func TestHideSecrets(t *testing.T) {
	const line = "import --from redis://u:pw@host:1/0 -password pw --requirepass=pw --user password --to=rediss://:p@w@host --to redis://pw@host:1 redis://host:1 --addr host:1 -a pw --pass pw"
	args := strings.Fields(strings.Clone(line))
	if got := strings.Join(hideSecrets(args), " "); got != line {
		t.Errorf("the program gets %s", got)
	}
	const want = "import --from redis://u:**@host:1/0 -password ** --requirepass=** --user password --to=rediss://:***@host --to redis://**@host:1 redis://host:1 --addr host:1 -a ** --pass **"
	if got := strings.Join(args, " "); got != want {
		t.Errorf("ps shows %s", got)
	}
}
