# Tests for each alert of alerts.yml when it must fire and when it must not:
#   promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: 'all nodes stop'
    interval: 5s
    input_series:
      - {series: 'up{job="redoubt",instance="n1"}', values: '1x3 0x20'}
      - {series: 'up{job="redoubt",instance="n2"}', values: '0x23'}
    alert_rule_test:
      - {eval_time: 10s, alertname: RedoubtDown}
      - eval_time: 60s
        alertname: RedoubtDown
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: 'no node of redoubt answers'
              description: 'Prometheus cannot reach any node. Either all nodes have stopped, or the network is broken.'
              runbook: docs/PROBLEMS.md#redoubtdown

  - name: 'all pods of one cluster are gone, and one pod of another'
    interval: 1m
    input_series:
      - {series: 'up{job="redoubt/a",instance="n1"}', values: '1x3 stale'}
      - {series: 'up{job="redoubt/a",instance="n2"}', values: '1x3 stale'}
      - {series: 'up{job="redoubt/b",instance="n1"}', values: '1x3 stale'}
      - {series: 'up{job="redoubt/b",instance="n2"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 3m, alertname: RedoubtDown}
      - eval_time: 30m
        alertname: RedoubtDown
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt/a}
            exp_annotations:
              summary: 'no node of redoubt/a answers'
              description: 'Prometheus cannot reach any node. Either all nodes have stopped, or the network is broken.'
              runbook: docs/PROBLEMS.md#redoubtdown

  - name: 'no pod has ever had an address'
    interval: 1m
    input_series:
      - {series: 'up{job="other",instance="n1"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 1m
        alertname: RedoubtDown
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: 'no node of redoubt answers'
              description: 'Prometheus cannot reach any node. Either all nodes have stopped, or the network is broken.'
              runbook: docs/PROBLEMS.md#redoubtdown

  - name: 'the last leader is lost'
    interval: 5s
    input_series:
      - {series: 'redoubt_raft_has_leader{job="redoubt",instance="n1"}', values: '1x3 0x20'}
      - {series: 'redoubt_raft_has_leader{job="redoubt",instance="n2"}', values: '0x23'}
    alert_rule_test:
      - {eval_time: 10s, alertname: RedoubtNoLeader}
      - eval_time: 60s
        alertname: RedoubtNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: 'no node of redoubt knows a leader'
              description: 'Reads and writes get the error CLUSTERDOWN.'
              runbook: docs/PROBLEMS.md#redoubtnoleader

  - name: 'two leaders, first in different terms and then in the same'
    interval: 5s
    input_series:
      - {series: 'redoubt_raft_term{job="redoubt",instance="n1"}', values: '7x20'}
      - {series: 'redoubt_raft_term{job="redoubt",instance="n2"}', values: '8x5 7x14'}
      - {series: 'redoubt_raft_is_leader{job="redoubt",instance="n1"}', values: '1x20'}
      - {series: 'redoubt_raft_is_leader{job="redoubt",instance="n2"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 20s, alertname: RedoubtTwoLeadersOneTerm}
      - eval_time: 60s
        alertname: RedoubtTwoLeadersOneTerm
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, term: "7"}
            exp_annotations:
              summary: 'two nodes of redoubt claim leadership of term 7'
              description: 'This must never happen. Either a guarantee of Raft was violated, or two clusters share a Prometheus job.'
              runbook: docs/PROBLEMS.md#redoubttwoleadersoneterm

  - name: 'only the room of the next snapshot is left'
    interval: 1m
    input_series:
      - {series: 'redoubt_disk_free_bytes{job="redoubt",instance="n1"}', values: '1073741824x10'}
      - {series: 'redoubt_disk_min_free_bytes{job="redoubt",instance="n1"}', values: '134217728x10'}
      - {series: 'redoubt_disk_full{job="redoubt",instance="n1"}', values: '0x4 1x5'}
    alert_rule_test:
      - {eval_time: 4m, alertname: RedoubtDiskFull}
      - eval_time: 7m
        alertname: RedoubtDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'the disk of n1 is almost full: 1GiB free'
              description: 'The data directory has less free space than min-free-bytes and the next snapshot need. Writes get the error MISCONF unless a majority of the voters has more free space.'
              runbook: docs/PROBLEMS.md#redoubtdiskfull

  - name: 'a disk fills up'
    interval: 1m
    input_series:
      - {series: 'redoubt_disk_free_bytes{job="redoubt",instance="n1"}', values: '8589934592-67108864x180'}
      - {series: 'redoubt_disk_min_free_bytes{job="redoubt",instance="n1"}', values: '134217728x180'}
      - {series: 'redoubt_disk_free_bytes{job="redoubt",instance="n2"}', values: '8589934592x180'}
      - {series: 'redoubt_disk_min_free_bytes{job="redoubt",instance="n2"}', values: '134217728x180'}
    alert_rule_test:
      - {eval_time: 125m, alertname: RedoubtDiskFull}
      - eval_time: 127m30s
        alertname: RedoubtDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'the disk of n1 is almost full: 64MiB free'
              description: 'The data directory has less free space than min-free-bytes and the next snapshot need. Writes get the error MISCONF unless a majority of the voters has more free space.'
              runbook: docs/PROBLEMS.md#redoubtdiskfull
      - {eval_time: 5m, alertname: RedoubtDiskFillingUp}
      - eval_time: 80m
        alertname: RedoubtDiskFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'the disk of n1 will be full within 4 hours'
              description: 'If the disk fills up as fast as in the last hour, free space will fall below min-free-bytes and writes will be refused.'
              runbook: docs/PROBLEMS.md#redoubtdiskfillingup

  - name: 'one of three voters stops; a learner does not count'
    interval: 5s
    input_series:
      - {series: 'up{job="redoubt",instance="n1"}', values: '1x40'}
      - {series: 'up{job="redoubt",instance="n2"}', values: '1x40'}
      - {series: 'up{job="redoubt",instance="n3"}', values: '1x5 0x34'}
      - {series: 'redoubt_raft_state{job="redoubt",instance="n1",state="learner"}', values: '0x40'}
      - {series: 'redoubt_raft_state{job="redoubt",instance="n2",state="learner"}', values: '0x40'}
      - {series: 'redoubt_raft_state{job="redoubt",instance="n3",state="learner"}', values: '0x5 stale'}
      - {series: 'redoubt_raft_state{job="redoubt",instance="n4",state="learner"}', values: '1x40'}
      - {series: 'redoubt_raft_members{job="redoubt",instance="n1",role="voter"}', values: '3x40'}
    alert_rule_test:
      - {eval_time: 20s, alertname: RedoubtNodeDown}
      - {eval_time: 20s, alertname: RedoubtQuorumAtRisk}
      - eval_time: 2m
        alertname: RedoubtNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n3}
            exp_annotations:
              summary: 'n3 does not answer'
              description: 'The node has stopped, or Prometheus cannot reach its HTTP port.'
              runbook: docs/PROBLEMS.md#redoubtnodedown
      - eval_time: 2m
        alertname: RedoubtQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: 'redoubt stops if another voter fails'
              description: '2 voters are running, which is the smallest majority.'
              runbook: docs/PROBLEMS.md#redoubtquorumatrisk
      - {eval_time: 2m, alertname: RedoubtDown}

  - name: 'two of three voters stop: the majority is already lost'
    interval: 5s
    input_series:
      - {series: 'redoubt_raft_state{job="redoubt",instance="n1",state="learner"}', values: '0x40'}
      - {series: 'redoubt_raft_members{job="redoubt",instance="n1",role="voter"}', values: '3x40'}
      - {series: 'redoubt_raft_has_leader{job="redoubt",instance="n1"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 2m, alertname: RedoubtQuorumAtRisk}
      - eval_time: 2m
        alertname: RedoubtNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: 'no node of redoubt knows a leader'
              description: 'Reads and writes get the error CLUSTERDOWN.'
              runbook: docs/PROBLEMS.md#redoubtnoleader

  - name: 'a single node is never at risk of losing its majority'
    interval: 5s
    input_series:
      - {series: 'redoubt_raft_state{job="redoubt",instance="n1",state="learner"}', values: '0x40'}
      - {series: 'redoubt_raft_members{job="redoubt",instance="n1",role="voter"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 2m, alertname: RedoubtQuorumAtRisk}

  - name: 'a node is cut off from the others'
    interval: 5s
    input_series:
      - {series: 'redoubt_raft_has_leader{job="redoubt",instance="n1"}', values: '1x40'}
      - {series: 'redoubt_raft_has_leader{job="redoubt",instance="n2"}', values: '1x5 0x34'}
      - {series: 'up{job="redoubt",instance="n1"}', values: '1x40'}
      - {series: 'up{job="redoubt",instance="n2"}', values: '1x40'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n1",peer="n2"}', values: '1x5 0x34'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n2",peer="n1"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 20s, alertname: RedoubtCutOff}
      - {eval_time: 20s, alertname: RedoubtPeerUnreachable}
      - eval_time: 2m
        alertname: RedoubtCutOff
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n2}
            exp_annotations:
              summary: 'n2 knows no leader, but other nodes do'
              description: 'Its clients get the error CLUSTERDOWN.'
              runbook: docs/PROBLEMS.md#redoubtcutoff
      - eval_time: 2m
        alertname: RedoubtPeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, peer: n2}
            exp_annotations:
              summary: 'n1 cannot reach n2'
              description: 'Both answer Prometheus, but the connection between them is down.'
              runbook: docs/PROBLEMS.md#redoubtpeerunreachable
      - {eval_time: 2m, alertname: RedoubtNoLeader}

  - name: 'a peer that has stopped causes another alert'
    interval: 5s
    input_series:
      - {series: 'up{job="redoubt",instance="n1"}', values: '1x40'}
      - {series: 'up{job="redoubt",instance="n2"}', values: '0x40'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n1",peer="n2"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 2m, alertname: RedoubtPeerUnreachable}

  - name: 'one node has stopped, and two running nodes cannot reach each other'
    interval: 5s
    input_series:
      - {series: 'up{job="redoubt",instance="n1"}', values: '1x40'}
      - {series: 'up{job="redoubt",instance="n2"}', values: '1x40'}
      - {series: 'up{job="redoubt",instance="n3"}', values: '0x40'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n1",peer="n2"}', values: '0x40'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n1",peer="n3"}', values: '0x40'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n2",peer="n1"}', values: '1x40'}
      - {series: 'redoubt_raft_peer_up{job="redoubt",instance="n2",peer="n3"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: RedoubtPeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, peer: n2}
            exp_annotations:
              summary: 'n1 cannot reach n2'
              description: 'Both answer Prometheus, but the connection between them is down.'
              runbook: docs/PROBLEMS.md#redoubtpeerunreachable

  - name: 'elections'
    interval: 1m
    input_series:
      - {series: 'redoubt_raft_leader_changes_total{job="redoubt",instance="n1"}', values: '1+0x20 2+1x15'}
      - {series: 'redoubt_raft_leader_changes_total{job="redoubt",instance="n2"}', values: '1+0x35'}
    alert_rule_test:
      - {eval_time: 20m, alertname: RedoubtFrequentElections}
      - eval_time: 35m
        alertname: RedoubtFrequentElections
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: 'the leader of redoubt changes often'
              description: '15 changes within 15 minutes. Each one interrupts reads and writes for a moment.'
              runbook: docs/PROBLEMS.md#redoubtfrequentelections

  - name: 'unknown outcomes: briefly after a leader change, and continuously'
    interval: 1m
    input_series:
      - {series: 'redoubt_raft_proposals_failed_total{job="redoubt",instance="n1",reason="timeout"}', values: '0x10 8x20 8+5x30'}
      - {series: 'redoubt_raft_proposals_failed_total{job="redoubt",instance="n1",reason="not_leader"}', values: '0+100x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: RedoubtUncertainWrites}
      - eval_time: 50m
        alertname: RedoubtUncertainWrites
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: 'clients of redoubt do not know the outcome of their writes'
              description: 'Some writes get the error UNCERTAIN, and have done so for longer than one leader change can explain.'
              runbook: docs/PROBLEMS.md#redoubtuncertainwrites

  - name: 'the leader is overloaded: for a moment, and for longer'
    interval: 1m
    input_series:
      - {series: 'redoubt_raft_proposals_failed_total{job="redoubt",instance="n1",reason="overloaded"}', values: '0x10 1x20 1+50x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedoubtOverloaded}
      - {eval_time: 13m30s, alertname: RedoubtOverloaded}
      - {eval_time: 16m, alertname: RedoubtOverloaded}
      - {eval_time: 20m, alertname: RedoubtOverloaded}
      - eval_time: 50m
        alertname: RedoubtOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: 'the leader of redoubt refuses writes'
              description: 'Writes arrive faster than a majority can store them.'
              runbook: docs/PROBLEMS.md#redoubtoverloaded

  - name: 'a follower does not catch up'
    interval: 1m
    input_series:
      - {series: 'redoubt_raft_peer_lag_entries{job="redoubt",instance="n1",peer="n2"}', values: '20000x3 5x10'}
      - {series: 'redoubt_raft_peer_lag_entries{job="redoubt",instance="n1",peer="n3"}', values: '5x5 20000x10'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedoubtFollowerBehind}
      - eval_time: 12m
        alertname: RedoubtFollowerBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, peer: n3}
            exp_annotations:
              summary: 'n3 is 20k entries behind'
              description: 'The node does not catch up. The newest writes are not stored on it, so it does not protect them.'
              runbook: docs/PROBLEMS.md#redoubtfollowerbehind

  - name: 'a node executes entries too slowly'
    interval: 15s
    input_series:
      - {series: 'redoubt_raft_commit_index{job="redoubt",instance="n1"}', values: '20000+100x20'}
      - {series: 'redoubt_raft_applied_index{job="redoubt",instance="n1"}', values: '20000x20'}
      - {series: 'redoubt_raft_commit_index{job="redoubt",instance="n2"}', values: '20000+10000x20'}
      - {series: 'redoubt_raft_applied_index{job="redoubt",instance="n2"}', values: '20000x20'}
    alert_rule_test:
      - {eval_time: 15s, alertname: RedoubtApplyBehind}
      - eval_time: 2m15s
        alertname: RedoubtApplyBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n2}
            exp_annotations:
              summary: 'n2 executes entries more slowly than the cluster commits them'
              description: '90k committed entries are waiting. Reads on this node wait too.'
              runbook: docs/PROBLEMS.md#redoubtapplybehind

  - name: 'a slow disk'
    interval: 1m
    input_series:
      - {series: 'redoubt_wal_fsync_duration_seconds_bucket{job="redoubt",instance="n1",le="0.1024"}', values: '0+0x30'}
      - {series: 'redoubt_wal_fsync_duration_seconds_bucket{job="redoubt",instance="n1",le="0.2048"}', values: '0+100x30'}
      - {series: 'redoubt_wal_fsync_duration_seconds_bucket{job="redoubt",instance="n1",le="+Inf"}', values: '0+100x30'}
      - {series: 'redoubt_wal_fsync_duration_seconds_bucket{job="redoubt",instance="n2",le="0.0512"}', values: '0+100x30'}
      - {series: 'redoubt_wal_fsync_duration_seconds_bucket{job="redoubt",instance="n2",le="+Inf"}', values: '0+100x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedoubtSlowFsync}
      - eval_time: 20m
        alertname: RedoubtSlowFsync
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'the p99 of fsync on n1 is 203.8ms'
              description: 'Writes wait for fsync. With the default election-timeout of 150 ms, this can also cause elections.'
              runbook: docs/PROBLEMS.md#redoubtslowfsync

  - name: 'snapshots fail: a few, and all'
    interval: 10m
    input_series:
      - {series: 'redoubt_raft_snapshots_total{job="redoubt",instance="n1",op="create",result="error"}', values: '0+1x12'}
      - {series: 'redoubt_raft_snapshots_total{job="redoubt",instance="n2",op="send",result="error"}', values: '0x6 1x6'}
    alert_rule_test:
      - {eval_time: 20m, alertname: RedoubtSnapshotsFail}
      - eval_time: 2h
        alertname: RedoubtSnapshotsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, op: create, result: error}
            exp_annotations:
              summary: 'snapshots of n1 fail (create)'
              description: 'Without snapshots the log grows, and a follower that is far behind cannot catch up.'
              runbook: docs/PROBLEMS.md#redoubtsnapshotsfail

  - name: 'the last backup is a day old, and the node that knows of it no longer runs'
    interval: 1h
    input_series:
      - {series: 'redoubt_backup_timestamp_seconds{job="redoubt",instance="n1"}', values: '0x2 _x40'}
      - {series: 'redoubt_backup_timestamp_seconds{job="redoubt",instance="n2"}', values: '3600x2 _x40'}
      - {series: 'redoubt_backup_timestamp_seconds{job="redoubt-2",instance="n1"}', values: '0+3600x40'}
    alert_rule_test:
      - {eval_time: 25h, alertname: RedoubtBackupOld}
      - eval_time: 28h
        alertname: RedoubtBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: 'the last backup of redoubt is 1d 3h 0m 0s old'
              description: 'If the cluster is lost, all later writes are lost too.'
              runbook: docs/PROBLEMS.md#redoubtbackupold

  - name: 'no backup of one cluster has succeeded, and one of another'
    interval: 4m
    input_series:
      - {series: 'up{job="redoubt",instance="n1"}', values: '1x400'}
      - {series: 'up{job="redoubt-2",instance="n1"}', values: '1x400'}
      - {series: 'redoubt_backup_timestamp_seconds{job="redoubt-2",instance="n2"}', values: '_x300 72000'}
    alert_rule_test:
      - {eval_time: 24h, alertname: RedoubtBackupMissing}
      - eval_time: 26h
        alertname: RedoubtBackupMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: 'no backup of redoubt has succeeded'
              description: 'There was none in the last week. If the cluster is lost, its data are lost too.'
              runbook: docs/PROBLEMS.md#redoubtbackupmissing

  - name: 'a node restarts repeatedly, another once'
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="redoubt",instance="n1"}', values: '1000x5 1300 1400 1500x10'}
      - {series: 'process_start_time_seconds{job="redoubt",instance="n2"}', values: '1000x5 1300x12'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedoubtRestarts}
      - eval_time: 12m
        alertname: RedoubtRestarts
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'n1 restarts repeatedly'
              description: '3 starts within 15 minutes.'
              runbook: docs/PROBLEMS.md#redoubtrestarts

  - name: 'memory, with and without a limit'
    interval: 1m
    input_series:
      - {series: 'redoubt_memory_used_bytes{job="redoubt",instance="n1"}', values: '500x5 950x15'}
      - {series: 'redoubt_memory_max_bytes{job="redoubt",instance="n1"}', values: '1000x20'}
      - {series: 'redoubt_memory_used_bytes{job="redoubt",instance="n2"}', values: '950x20'}
      - {series: 'redoubt_memory_max_bytes{job="redoubt",instance="n2"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedoubtMemoryAlmostFull}
      - eval_time: 15m
        alertname: RedoubtMemoryAlmostFull
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'the dataset uses 95% of its limit on n1'
              description: 'At the limit, writes that may need memory get the error OOM, or keys are evicted; see maxmemory-policy.'
              runbook: docs/PROBLEMS.md#redoubtmemoryalmostfull

  - name: 'clients'
    interval: 1m
    input_series:
      - {series: 'redoubt_connected_clients{job="redoubt",instance="n1"}', values: '500x5 9500x15'}
      - {series: 'redoubt_max_clients{job="redoubt",instance="n1"}', values: '10000x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedoubtClientsAlmostFull}
      - eval_time: 15m
        alertname: RedoubtClientsAlmostFull
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'n1 has 95% of its maxclients'
              description: 'At the limit, new connections are refused.'
              runbook: docs/PROBLEMS.md#redoubtclientsalmostfull

  - name: 'refused connections and failed logins'
    interval: 1m
    input_series:
      - {series: 'redoubt_rejected_connections_total{job="redoubt",instance="n1",reason="idle"}', values: '0x5 10+10x15'}
      - {series: 'redoubt_rejected_connections_total{job="redoubt",instance="n1",reason="tls"}', values: '0+10x20'}
      - {series: 'redoubt_failed_logins_total{job="redoubt",instance="n1"}', values: '0+1x5 60+60x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedoubtConnectionsRefused}
      - {eval_time: 5m, alertname: RedoubtLoginsFail}
      - eval_time: 15m
        alertname: RedoubtConnectionsRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, reason: idle}
            exp_annotations:
              summary: 'n1 refuses or closes connections at the limit idle'
              description: 'The log of the node names the limit and a client, with event=refused.'
              runbook: docs/PROBLEMS.md#redoubtconnectionsrefused
      - eval_time: 15m
        alertname: RedoubtLoginsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'logins fail again and again on n1'
              description: 'An application has an old password, or somebody guesses. ACL LOG shows who.'
              runbook: docs/PROBLEMS.md#redoubtloginsfail

  - name: 'certificates'
    interval: 1m
    input_series:
      - {series: 'redoubt_tls_certificate_expiry_timestamp_seconds{job="redoubt",instance="n1"}', values: '176400x120'}
      - {series: 'redoubt_tls_certificate_expiry_timestamp_seconds{job="redoubt",instance="n2"}', values: '900000x120'}
      - {series: 'redoubt_tls_certificate_reload_failed{job="redoubt",instance="n1"}', values: '0x5 1x115'}
    alert_rule_test:
      - {eval_time: 30m, alertname: RedoubtCertificateExpires}
      - eval_time: 1h
        alertname: RedoubtCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'the certificate of n1 expires in 2d 0h 0m 0s'
              description: 'After that, clients and other nodes refuse connections to this node.'
              runbook: docs/PROBLEMS.md#redoubtcertificateexpires
      - {eval_time: 5m, alertname: RedoubtCertificateNotTaken}
      - eval_time: 15m
        alertname: RedoubtCertificateNotTaken
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: 'n1 cannot use its new certificate'
              description: 'The old one is still in use. If the node stops, it cannot start again.'
              runbook: docs/PROBLEMS.md#redoubtcertificatenottaken

  - name: 'an upgrade was started but not finished'
    interval: 5m
    input_series:
      - {series: 'redoubt_build_info{job="redoubt",instance="n1",version="1",revision="r1",goversion="go"}', values: '1x2 stale'}
      - {series: 'redoubt_build_info{job="redoubt",instance="n1",version="2",revision="r2",goversion="go"}', values: '_x2 1x30'}
      - {series: 'redoubt_build_info{job="redoubt",instance="n2",version="1",revision="r1",goversion="go"}', values: '1x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: RedoubtVersionsDiffer}
      - eval_time: 2h
        alertname: RedoubtVersionsDiffer
        exp_alerts:
          - exp_labels: {severity: info, job: redoubt}
            exp_annotations:
              summary: '2 versions run in redoubt'
              description: 'An upgrade was started but not finished.'
              runbook: docs/PROBLEMS.md#redoubtversionsdiffer

  - name: 'a node reports a problem'
    interval: 15s
    input_series:
      - {series: 'redoubt_problem{job="redoubt",instance="n1",problem="disk_stalled"}', values: '1x8 stale'}
    alert_rule_test:
      - {eval_time: 15s, alertname: RedoubtProblem}
      - eval_time: 1m
        alertname: RedoubtProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, problem: disk_stalled}
            exp_annotations:
              summary: 'n1 has the problem disk_stalled'
              description: 'redoubt status and the log of the node have the details.'
              runbook: docs/PROBLEMS.md#redoubtproblem
      - {eval_time: 3m, alertname: RedoubtProblem}
