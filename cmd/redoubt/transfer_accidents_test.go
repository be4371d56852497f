package main

import (
	"strings"
	"testing"
)

// TestImportIsNoReplicaForFailover: FAILOVER takes the first replica that has confirmed all changes.
func TestImportIsNoReplicaForFailover(t *testing.T) {
	p := newTwoServers(t)
	must(t, p.redis, "CONFIG", "SET", "repl-ping-replica-period", "3600")
	r := p.migrate().says("in step")
	must(t, p.redis, "SET", "a", "1")
	p.await("the change", func() bool { return must(t, p.node, "EXISTS", "a").Int == 1 })
	wantReply(t, p.redis, "WAIT 1 2000", "0")
	must(t, p.redis, "FAILOVER", "TIMEOUT", "200")
	p.await("the end of the failover", func() bool { return strings.Contains(must(t, p.redis, "INFO").Str, "no-failover") })
	wantReply(t, p.redis, "SET b 1", "OK")
	r.stop()
}
