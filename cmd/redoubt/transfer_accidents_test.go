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

// TestLoopsAreRefused: each change would return to its source, and be executed for ever.
func TestLoopsAreRefused(t *testing.T) {
	p := newTwoServers(t)
	other := newCluster(t, 1, "--changes-retention", "1gb")
	other.startAll()
	back := &twoServers{testCluster: other, nodeAddr: other.nodes[0].addr}
	p.begin("follow", "--to", "redis://"+back.nodeAddr, "--until-caught-up").ends(exitOK)
	back.begin("follow", "--to", "redis://"+p.nodeAddr, "--until-caught-up").ends(exitError, "loop", "--release")
	p.begin("follow", "--to", "redis://"+back.nodeAddr, "--release").ends(exitOK)
	back.begin("follow", "--to", "redis://"+p.nodeAddr, "--cut-over", "--pause", "0").ends(exitOK)

	p.migrate().interrupted()
	follow := []string{"follow", "--to", "redis://" + p.redisAddr, "--until-caught-up"}
	p.begin(follow...).ends(exitError, "loop", "cut-over")
	p.migrate("--cut-over", "--pause", "0").ends(exitOK)
	p.begin(follow...).ends(exitOK)
}
