# docs/PROBLEMS.md explains each alert and says what to do. alerts_test.yml tests each of them.
# Severities: critical = clients are not served, or data is in danger; warning = this can happen soon;
# info = can wait until the next working day.
groups:
  - name: redoubt
    rules:
      - alert: RedoubtDown
        # With service discovery, a pod that is gone has no series. So a job counts for a week after its last one,
        # and then only if there is no other.
        expr: >
          (max by (job) (up{job=~"redoubt.*"}) or 0 * max by (job) (max_over_time(up{job=~"redoubt.*"}[7d]))) == 0
          or label_replace(absent_over_time(up{job=~"redoubt.*"}[7d]), "job", "redoubt", "", "")
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: 'no node of {{ $labels.job }} answers'
          description: 'Prometheus cannot reach any node. Either all nodes have stopped, or the network is broken.'
          runbook: docs/PROBLEMS.md#redoubtdown

      - alert: RedoubtNoLeader
        expr: max by (job) (redoubt_raft_has_leader) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: 'no node of {{ $labels.job }} knows a leader'
          description: 'Reads and writes get the error CLUSTERDOWN.'
          runbook: docs/PROBLEMS.md#redoubtnoleader

      - alert: RedoubtTwoLeadersOneTerm
        expr: count_values by (job) ("term", redoubt_raft_term and on (job, instance) (redoubt_raft_is_leader == 1)) > 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: 'two nodes of {{ $labels.job }} claim leadership of term {{ $labels.term }}'
          description: 'This must never happen. Either a guarantee of Raft was violated, or two clusters share a Prometheus job.'
          runbook: docs/PROBLEMS.md#redoubttwoleadersoneterm

      - alert: RedoubtDiskFull
        expr: redoubt_disk_free_bytes < redoubt_disk_min_free_bytes or (redoubt_disk_free_bytes and redoubt_disk_full == 1)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is almost full: {{ $value | humanize1024 }}B free'
          description: 'The data directory has less free space than min-free-bytes and the next snapshot need. Writes get the error MISCONF unless a majority of the voters has more free space.'
          runbook: docs/PROBLEMS.md#redoubtdiskfull

      - alert: RedoubtProblem
        expr: redoubt_problem == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.problem }}'
          description: 'redoubt status and the log of the node have the details.'
          runbook: docs/PROBLEMS.md#redoubtproblem

      - alert: RedoubtNodeDown
        expr: up{job=~"redoubt.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'The node has stopped, or Prometheus cannot reach its HTTP port.'
          runbook: docs/PROBLEMS.md#redoubtnodedown

      - alert: RedoubtQuorumAtRisk
        expr: >
          count by (job) (redoubt_raft_state{state="learner"} == 0)
          == floor(max by (job) (redoubt_raft_members{role="voter"}) / 2) + 1
          and max by (job) (redoubt_raft_members{role="voter"}) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} stops if another voter fails'
          description: '{{ $value }} voters are running, which is the smallest majority.'
          runbook: docs/PROBLEMS.md#redoubtquorumatrisk

      - alert: RedoubtCutOff
        expr: redoubt_raft_has_leader == 0 and on (job) (max by (job) (redoubt_raft_has_leader) == 1)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} knows no leader, but other nodes do'
          description: 'Its clients get the error CLUSTERDOWN.'
          runbook: docs/PROBLEMS.md#redoubtcutoff

      - alert: RedoubtPeerUnreachable
        # If the peer has stopped, only RedoubtNodeDown fires. targets.yml sets the instance label to the
        # node's ID, which is also the peer label.
        expr: >
          redoubt_raft_peer_up == 0
          unless on (job, peer) label_replace(up{job=~"redoubt.*"} == 0, "peer", "$1", "instance", "(.*)")
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $labels.peer }}'
          description: 'Both answer Prometheus, but the connection between them is down.'
          runbook: docs/PROBLEMS.md#redoubtpeerunreachable

      - alert: RedoubtFrequentElections
        expr: max by (job) (increase(redoubt_raft_leader_changes_total[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: 'the leader of {{ $labels.job }} changes often'
          description: '{{ $value | humanize }} changes within 15 minutes. Each one interrupts reads and writes for a moment.'
          runbook: docs/PROBLEMS.md#redoubtfrequentelections

      - alert: RedoubtUncertainWrites
        expr: sum by (job) (increase(redoubt_raft_proposals_failed_total{reason=~"lost_leadership|timeout"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'clients of {{ $labels.job }} do not know the outcome of their writes'
          description: 'Some writes get the error UNCERTAIN, and have done so for longer than one leader change can explain.'
          runbook: docs/PROBLEMS.md#redoubtuncertainwrites

      - alert: RedoubtOverloaded
        expr: sum by (job) (rate(redoubt_raft_proposals_failed_total{reason="overloaded"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the leader of {{ $labels.job }} refuses writes'
          description: 'Writes arrive faster than a majority can store them.'
          runbook: docs/PROBLEMS.md#redoubtoverloaded

      - alert: RedoubtFollowerBehind
        expr: redoubt_raft_peer_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.peer }} is {{ $value | humanize }} entries behind'
          description: 'The node does not catch up. The newest writes are not stored on it, so it does not protect them.'
          runbook: docs/PROBLEMS.md#redoubtfollowerbehind

      - alert: RedoubtApplyBehind
        expr: redoubt_raft_commit_index - redoubt_raft_applied_index > 10000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} executes entries more slowly than the cluster commits them'
          description: '{{ $value | humanize }} committed entries are waiting. Reads on this node wait too.'
          runbook: docs/PROBLEMS.md#redoubtapplybehind

      - alert: RedoubtSlowFsync
        expr: histogram_quantile(0.99, sum by (le, job, instance) (rate(redoubt_wal_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the p99 of fsync on {{ $labels.instance }} is {{ $value | humanizeDuration }}'
          description: 'Writes wait for fsync. With the default election-timeout of 150 ms, this can also cause elections.'
          runbook: docs/PROBLEMS.md#redoubtslowfsync

      - alert: RedoubtDiskFillingUp
        expr: predict_linear(redoubt_disk_free_bytes[1h], 4 * 3600) < redoubt_disk_min_free_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} will be full within 4 hours'
          description: 'If the disk fills up as fast as in the last hour, free space will fall below min-free-bytes and writes will be refused.'
          runbook: docs/PROBLEMS.md#redoubtdiskfillingup

      - alert: RedoubtSnapshotsFail
        expr: increase(redoubt_raft_snapshots_total{result="error"}[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: 'snapshots of {{ $labels.instance }} fail ({{ $labels.op }})'
          description: 'Without snapshots the log grows, and a follower that is far behind cannot catch up.'
          runbook: docs/PROBLEMS.md#redoubtsnapshotsfail

      - alert: RedoubtBackupOld
        expr: time() - max by (job) (max_over_time(redoubt_backup_timestamp_seconds[7d])) > 86400 + 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old'
          description: 'If the cluster is lost, all later writes are lost too.'
          runbook: docs/PROBLEMS.md#redoubtbackupold

      - alert: RedoubtBackupMissing
        # A backup that fails may never reach a node, so no node can know that one is wanted.
        expr: group by (job) (up{job=~"redoubt.*"}) unless on (job) max_over_time(redoubt_backup_timestamp_seconds[7d])
        for: 25h
        labels: {severity: warning}
        annotations:
          summary: 'no backup of {{ $labels.job }} has succeeded'
          description: 'There was none in the last week. If the cluster is lost, its data are lost too.'
          runbook: docs/PROBLEMS.md#redoubtbackupmissing

      - alert: RedoubtRestarts
        expr: changes(process_start_time_seconds{job=~"redoubt.*"}[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} restarts repeatedly'
          description: '{{ $value }} starts within 15 minutes.'
          runbook: docs/PROBLEMS.md#redoubtrestarts

      - alert: RedoubtMemoryAlmostFull
        expr: redoubt_memory_used_bytes / (redoubt_memory_max_bytes > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the dataset uses {{ $value | humanizePercentage }} of its limit on {{ $labels.instance }}'
          description: 'At the limit, writes that may need memory get the error OOM, or keys are evicted; see maxmemory-policy.'
          runbook: docs/PROBLEMS.md#redoubtmemoryalmostfull

      - alert: RedoubtClientsAlmostFull
        expr: redoubt_connected_clients / redoubt_max_clients > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} of its maxclients'
          description: 'At the limit, new connections are refused.'
          runbook: docs/PROBLEMS.md#redoubtclientsalmostfull

      - alert: RedoubtConnectionsRefused
        expr: increase(redoubt_rejected_connections_total{reason!~"auth|tls"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses or closes connections at the limit {{ $labels.reason }}'
          description: 'The log of the node names the limit and a client, with event=refused.'
          runbook: docs/PROBLEMS.md#redoubtconnectionsrefused

      - alert: RedoubtLoginsFail
        expr: rate(redoubt_failed_logins_total[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'logins fail again and again on {{ $labels.instance }}'
          description: 'An application has an old password, or somebody guesses. ACL LOG shows who.'
          runbook: docs/PROBLEMS.md#redoubtloginsfail

      - alert: RedoubtCertificateExpires
        expr: redoubt_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: 'After that, clients and other nodes refuse connections to this node.'
          runbook: docs/PROBLEMS.md#redoubtcertificateexpires

      - alert: RedoubtCertificateNotTaken
        expr: redoubt_tls_certificate_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot use its new certificate'
          description: 'The old one is still in use. If the node stops, it cannot start again.'
          runbook: docs/PROBLEMS.md#redoubtcertificatenottaken

      - alert: RedoubtVersionsDiffer
        expr: count by (job) (count by (job, version, revision) (redoubt_build_info)) > 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} versions run in {{ $labels.job }}'
          description: 'An upgrade was started but not finished.'
          runbook: docs/PROBLEMS.md#redoubtversionsdiffer
