package main

import (
	"fmt"
	"io"
	"maps"
)

// example is a command line at the end of a help text, with its purpose.
type example struct{ purpose, line string }

// examples returns the examples of each subcommand. Each verb of a subcommand has one.
func examples() map[string][]example {
	all := operatorExamples()
	maps.Copy(all, clientExamples())
	maps.Copy(all, labExamples())
	return all
}

func operatorExamples() map[string][]example {
	check := example{"Check a file of settings", "redoubt config check --config redoubt.conf"}
	show := example{
		"Show the settings that follow from these flags",
		"redoubt config show --id n2 --addr 127.0.0.1:7002",
	}
	return map[string][]example{
		"serve": {
			{"Run a single node on another port", "redoubt serve --addr 127.0.0.1:6380 --data-dir data"},
			{"Run the first of three nodes on this machine",
				"redoubt serve --id n1 --data-dir n1 \\\n" +
					"      --cluster n1=127.0.0.1:7001,n2=127.0.0.1:7002,n3=127.0.0.1:7003"},
			{"Add a fourth node to them",
				"redoubt serve --id n4 --data-dir n4 --addr 127.0.0.1:7004 \\\n      --join 127.0.0.1:7001"},
		},
		"watch":  {{`Watch the cluster of "redoubt dev"`, "redoubt watch --addr 127.0.0.1:7001"}},
		"status": {{"Ask whichever of two nodes answers", "redoubt status --addr 10.0.0.1:6379,10.0.0.2:6379"}},
		"member": {
			{"List the members", "redoubt member list --addr 10.0.0.1:6379"},
			{"Add a copy that has no vote", "redoubt member add n4 10.0.0.4:6379 --learner"},
			{"Give it a vote", "redoubt member promote n4"},
			{"Take the vote away again", "redoubt member demote n4"},
			{"Tell the others that it has moved", "redoubt member address n4 10.0.1.4:6379"},
			{"Remove it for good", "redoubt member remove n4"},
			{"Replace the dead node n3 by the new node n5", "redoubt member replace n3 n5 10.0.0.5:6379"},
			{"Make n2 the leader", "redoubt member transfer n2"},
		},
		"init":         {{"Use the settings of a node that has init-addr", "redoubt init --config redoubt.conf"}},
		"health":       {{"Check the node that uses this directory", "redoubt health --data-dir redoubt-data"}},
		"config":       {check, show},
		"config check": {check},
		"config show":  {show},
		"check":        {{"Look at a Redis before the move", "redoubt check --from 10.0.0.9:6379"}},
		"import": {
			{"Load a file of Redis", "redoubt import dump.rdb --addr 10.0.0.1:6379"},
			{"Copy a running Redis and follow its changes",
				"redoubt import --from redis://10.0.0.9:6379 --addr 10.0.0.1:6379"},
		},
		"export": {{"Save all data", "redoubt export --to exported.rdb --addr 10.0.0.1:6379"}},
		"follow": {
			{"Keep a Redis up to date, so that you can go back to it",
				"redoubt follow --to redis://10.0.0.9:6379 --addr 10.0.0.1:6379"},
		},
		"backup": {
			{"Back up every minute into the directory backups, and keep a week",
				"redoubt backup --to backups --every 1m --keep 7d --addr 10.0.0.1:6379"},
			{"Show which moments can be restored", "redoubt backup list backups"},
			{"Check that the backup is intact", "redoubt backup verify backups"},
		},
		"restore": {
			{"Go back to the moment before a mistake",
				"redoubt restore --from backups --until 2026-03-01T14:05:09Z \\\n" +
					"      --data-dir restored --id r1 --announce 10.0.0.1:6379"},
		},
		"recover": {
			{"See what would happen, and change nothing", "redoubt recover --data-dir redoubt-data --id n1 --dry-run"},
		},
		"reset-user": {
			{"Give the user admin a new password and all rights",
				"redoubt reset-user --data-dir redoubt-data --user admin"},
		},
		"state": {
			{"List the keys in which two nodes differ", "redoubt state diff 10.0.0.1:6379 10.0.0.2:6379"},
			{"Give a stopped node the state of a running one", "redoubt state copy 10.0.0.1:6379 redoubt-data"},
		},
		"completion": {
			{"In bash, now or at the end of ~/.bashrc", "source <(redoubt completion bash)"},
			{"In zsh, now or at the end of ~/.zshrc", "source <(redoubt completion zsh)"},
			{"In fish", "redoubt completion fish | source"},
		},
		"version": {{"Print the version for a bug report", "redoubt version"}},
		"help": {
			{"Run three nodes on this machine", "redoubt dev"},
			{"Read about a subcommand", "redoubt help backup"},
		},
	}
}

func clientExamples() map[string][]example {
	return map[string][]example{
		"cli": {
			{"Write a key", "redoubt cli set greeting hello"},
			{`Open a prompt at a node of "redoubt dev"`, "redoubt cli -p 7001"},
		},
		"redis-server":  {{"Start a cache", "redoubt redis-server --maxmemory 200mb --maxmemory-policy allkeys-lru"}},
		"valkey-server": {{"Start on another port", "redoubt valkey-server --port 6380"}},
		"keydb-server":  {{"Start on another port", "redoubt keydb-server --port 6380"}},
		"dragonfly":     {{"Start on another port", "redoubt dragonfly --port=6380"}},
		"keydb-cli":     {{"Check that a node answers", "redoubt keydb-cli ping"}},
		"redis-cli":     {{"Check that a node answers", "redoubt redis-cli ping"}},
		"valkey-cli":    {{"Check that a node answers", "redoubt valkey-cli ping"}},
	}
}

// labExamples returns the examples of the subcommands that show, measure or test.
func labExamples() map[string][]example {
	suite := example{"Compare redoubt with Redis in one short round", "redoubt bench suite --rounds 1 --duration 500ms"}
	node := example{"Run a node that loses unsynced data when it is killed", "redoubt chaos node --data-dir scratch"}
	return map[string][]example{
		"dev": {
			{"Run three nodes on the ports 7001 to 7003, and keep their data", "redoubt dev --data-dir dev-data"},
		},
		"demo": {{"Watch the tour without pressing a key", "redoubt demo --auto"}},
		"bench": {
			{"Measure writes in pipelines of 16", "redoubt bench --addr 127.0.0.1:7001 --commands set --pipeline 16"},
			suite,
		},
		"bench suite":     {suite},
		"bench disk":      {{"Measure a long list in little memory", "redoubt bench disk --only list --memory-mb 256"}},
		"bench apps":      {{"Measure only the scripts", "redoubt bench apps --only lua"}},
		"bench zones":     {{"Measure zones that are near", "redoubt bench zones --link-delay 1ms"}},
		"bench shapes":    {{"Measure only the hashes", "redoubt bench shapes --only hash"}},
		"sim":             {{"Test a thousand clusters", "redoubt sim --seed 1 --seeds 1000"}},
		"chaos":           {{"Break a cluster of three nodes in ten rounds", "redoubt chaos --nodes 3 --rounds 10"}, node},
		"chaos node":      {node},
		"chaos cold-node": {{"Run a node that keeps nearly all values on the disk", "redoubt chaos cold-node --data-dir scratch"}},
		"chaos slow-node": {{"Run a node whose reads can be delayed", "redoubt chaos slow-node --data-dir scratch"}},
		"prove": {
			{"Test Redis through its Sentinels, while you kill nodes by hand",
				"redoubt prove --sentinel mymaster --addr 10.0.0.1:26379,10.0.0.2:26379"},
			{"Test three nodes, and kill one of them",
				"redoubt prove --addr 10.0.0.1:6379,10.0.0.2:6379,10.0.0.3:6379 \\\n      --fault ./kill-and-restart-n1.sh"},
		},
	}
}

func writeExamples(w io.Writer, list []example) {
	heading := "Examples"
	if len(list) == 1 {
		heading = "Example"
	}
	fmt.Fprintf(w, "\n%s\n", heading)
	for _, e := range list {
		fmt.Fprintf(w, "  %s:\n    %s\n", e.purpose, e.line)
	}
}
