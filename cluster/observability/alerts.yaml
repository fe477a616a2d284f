# Prometheus alert rules for Baton. Test them with `promtool test rules alerts.test.yaml`.
#
# The rules expect the nodes to be scraped as the job `baton`. If you run several clusters, give each its own `cluster`
# label. The `read` annotation of each alert points to its runbook, usually in docs/operations/.
groups:
  - name: baton-cluster
    rules:
      - alert: BatonNodeDown
        expr: up{job="baton"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down or unreachable"
          read: "docs/operations/troubleshooting.md#a-node-is-down"
      - alert: BatonNodeNotReady
        expr: baton_obstacles == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready: {{ $labels.reason }}. See its /readyz for details"
          read: "docs/operations/troubleshooting.md#a-node-is-not-ready"
      - alert: BatonNodeImpaired
        expr: baton_impaired == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} leaves leadership to healthier nodes: run `baton cluster health` to see why"
          read: "docs/operations/troubleshooting.md#a-node-is-unhealthy"
      - alert: BatonShardWithoutLeader
        expr: sum by (job, cluster, shard) (baton_shard_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no leader, so its customers are not being processed"
          read: "docs/operations/troubleshooting.md#a-shard-has-no-leader"
      - alert: BatonShardWithoutQuorum
        expr: max by (job, cluster, shard) (baton_shard_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has lost its quorum: start the nodes that host its replicas"
          read: "docs/operations/restore.md#two-of-three-nodes-are-gone"
      - alert: BatonClusterWithoutQuorum
        expr: max by (job, cluster) (baton_system_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has lost its quorum: messages wait, documents cannot be published and replicas cannot be moved"
          read: "docs/operations/cluster.md#voters"
      - alert: BatonNodeUnreachable
        expr: min by (job, cluster, peer) (baton_peer_reachable) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is unreachable from at least one other node"
          read: "docs/operations/troubleshooting.md#a-node-is-unreachable"
      - alert: BatonNodeBehind
        expr: sum by (job, cluster, peer) (baton_peer_lag_entries) > 10000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is {{ $value }} log entries behind: it is down, or slower than the others"
          read: "docs/operations/troubleshooting.md#a-node-is-down"
      - alert: BatonMoveStuck
        expr: max by (job, cluster) (baton_move_age_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: "A replica move or a split has been stuck for an hour: run `baton cluster operations` to see why"
          read: "docs/operations/cluster.md#control-replica-moves"
      - alert: BatonMergeStuck
        expr: max by (job, cluster) (baton_merge_age_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: "A merge of two customers has been in progress for an hour: run `baton cluster health` to see why"
          read: "docs/guides/merge.md#when-a-merge-waits"
      - alert: BatonArchiveBehind
        expr: max by (job, cluster) (baton_archive_age_seconds) > 120
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A restore from the archive would lose more than two minutes: run `baton cluster health` to see why"
          read: "docs/operations/backup.md#monitor-backups"
      - alert: BatonBackupTooOld
        expr: max by (job, cluster) (baton_restorable_age_seconds) > 26 * 3600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A restore would lose {{ $value | humanizeDuration }} of data: check the backup job and the archive"
          read: "docs/operations/backup.md#monitor-backups"
      - alert: BatonErasureOverdue
        expr: max by (job, cluster) (baton_erasure_overdue_seconds) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The data of erased customers is still on disk after its deadline: run `baton cluster scrub --status`"
          read: "docs/guides/privacy.md#removal-from-disk"
      - alert: BatonClockOff
        expr: abs(baton_peer_clock_offset_seconds) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.instance }} and node {{ $labels.peer }} differ by {{ $value }} s"
          read: "docs/operations/troubleshooting.md#a-clock-is-wrong"
      - alert: BatonReleasesDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (baton_build_info)) > 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The nodes have been running {{ $value }} different releases for six hours: finish the upgrade"
          read: "docs/operations/upgrades.md#perform-a-rolling-upgrade"

  - name: baton-machine
    rules:
      - alert: BatonDiskFull
        expr: baton_disk_free_bytes < baton_disk_free_min_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has only {{ $value | humanize1024 }}B of free disk space and is refusing writes"
          read: "docs/operations/troubleshooting.md#a-disk-is-full-or-fails"
      - alert: BatonDiskFillsUp
        expr: >
          baton_disk_free_bytes < 2 * baton_disk_free_min_bytes
          or (predict_linear(baton_disk_free_bytes[6h], 86400) < baton_disk_free_min_bytes and baton_disk_free_bytes < 0.5 * baton_disk_size_bytes)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} may be full within a day: {{ $value | humanize1024 }}B is free"
          read: "docs/operations/troubleshooting.md#a-disk-is-full-or-fails"
      - alert: BatonMemoryHigh
        expr: process_resident_memory_bytes{job="baton"} > 0.9 * process_memory_limit_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanize1024 }}B of memory and may be killed soon: lower actors.memory_mib"
          read: "docs/reference/configuration.md#actors"
      - alert: BatonFilesExhausted
        expr: process_open_fds{job="baton"} > 0.8 * process_max_fds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open files and connections: raise its limit (LimitNOFILE)"
          read: "docs/operations/troubleshooting.md#too-many-open-files"

  - name: baton-work
    rules:
      - alert: BatonWorkStalled
        expr: baton_stall_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.stage }} on {{ $labels.instance }} make no progress: run `baton cluster health`"
          read: "docs/operations/troubleshooting.md#work-has-stalled"
      - alert: BatonTimersFrozen
        expr: max by (job, cluster) (baton_timers_frozen_seconds) > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A clock was set back, so timers do not fire for another {{ $value | humanizeDuration }}"
          read: "docs/operations/troubleshooting.md#a-clock-is-wrong"
      - alert: BatonRestorePending
        expr: max by (job, cluster) (baton_restore_pending) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The cluster sends nothing, because it is empty, unreleased, replaced or cannot check its archive: run `baton cluster health`"
          read: "docs/operations/restore.md#why-a-cluster-sends-nothing"
      - alert: BatonCallsFail
        expr: >
          sum by (job, cluster) (rate(baton_calls_total{code=~"unavailable|internal|unknown|deadline_exceeded|data_loss"}[5m]))
          > 0.01 * sum by (job, cluster) (rate(baton_calls_total[5m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than 1% of API calls are failing"
          read: "docs/operations/troubleshooting.md#api-calls-fail-or-are-slow"
      - alert: BatonCallsSlow
        expr: >
          histogram_quantile(0.99, sum by (job, cluster, method, le) (
          rate(baton_call_seconds_bucket{method!~"(Cluster|Backup|Journey)Service/.*"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of {{ $labels.method }} is {{ $value }} s"
          read: "docs/operations/troubleshooting.md#api-calls-fail-or-are-slow"
      - alert: BatonWorkRefused
        expr: sum by (job, cluster, bound) (rate(baton_refusals_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Work is being refused because a limit has been reached: {{ $labels.bound }}"
          read: "docs/reference/configuration.md#actors"
      - alert: BatonProviderFails
        expr: max by (job, cluster, provider) (baton_provider_failing_seconds) > 300
        labels: {severity: critical}
        annotations:
          summary: "Provider {{ $labels.provider }} is not accepting messages: run `baton cluster health` to see why"
          read: "docs/operations/troubleshooting.md#a-provider-fails"
      - alert: BatonProviderPaused
        expr: max by (job, cluster, provider) (baton_provider_paused) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Provider {{ $labels.provider }} is paused because of an account error: run `baton cluster health` to see its response"
          read: "docs/operations/troubleshooting.md#a-provider-is-paused"
      - alert: BatonProviderAnswersUnread
        expr: sum by (job, cluster, provider) (increase(baton_provider_unread_answers_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Provider {{ $labels.provider }} is returning responses that its recipe does not recognise"
          read: "docs/operations/troubleshooting.md#a-providers-responses-are-not-recognised"
      - alert: BatonTransactionalMessagesLate
        expr: max by (job, cluster, provider) (baton_provider_oldest_transactional_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A transactional message has waited {{ $value | humanizeDuration }} for provider {{ $labels.provider }}"
          read: "docs/operations/troubleshooting.md#messages-are-late"
      - alert: BatonProviderQueueLate
        expr: max by (job, cluster, provider) (baton_provider_oldest_send_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A message has waited {{ $value | humanizeDuration }} for provider {{ $labels.provider }}"
          read: "docs/operations/troubleshooting.md#messages-are-late"
      - alert: BatonProviderRefusesEverything
        expr: max by (job, cluster, provider) (baton_provider_refusals_in_a_row) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Provider {{ $labels.provider }} is refusing every message: run `baton cluster health` to see its response"
          read: "docs/operations/troubleshooting.md#a-provider-refuses-every-message"
      - alert: BatonSuppressionListNotCurrent
        expr: baton_suppression_list_age_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is delaying messages because it cannot confirm that its suppression list is up to date"
          read: "docs/operations/troubleshooting.md#messages-are-late"
      - alert: BatonChannelPaused
        expr: max by (job, cluster, channel) (baton_channel_paused) > 0
        labels: {severity: critical}
        annotations:
          summary: "Channel {{ $labels.channel }}, or a journey on it, is paused because of bounces, complaints or undelivered messages: run `baton cluster kill-switch` for details"
          read: "docs/operations/troubleshooting.md#a-channel-is-paused"
      - alert: BatonRuleFails
        expr: max by (job, cluster, document) (baton_rule_failing) > 0
        labels: {severity: warning}
        annotations:
          summary: "A rule in {{ $labels.document }} is too expensive, so messages that depend on it are not sent"
          read: "docs/operations/troubleshooting.md#a-rule-is-too-expensive"
      - alert: BatonSourceFails
        expr: max by (job, cluster, source) (baton_source_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Source {{ $labels.source }} is failing: run `baton source show` to see why"
          read: "docs/operations/troubleshooting.md#a-source-fails"
      - alert: BatonSourceLostRecords
        expr: sum by (job, cluster, source) (baton_source_lost_records) > 0
        labels: {severity: critical}
        annotations:
          summary: "The broker deleted records before source {{ $labels.source }} had read them"
          read: "docs/operations/troubleshooting.md#a-source-fails"
      - alert: BatonSyncLags
        expr: max by (job, cluster, sync) (baton_sync_lag_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: "Sync {{ $labels.sync }} is over an hour behind: run `baton sync list` to see why"
          read: "docs/guides/syncs.md#timing-and-failures"
      - alert: BatonFeedLags
        expr: max by (job, cluster, consumer) (baton_feed_lag_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: "Consumer {{ $labels.consumer }} is over an hour behind: run `baton feed list` to see why"
          read: "docs/guides/feed.md#when-a-consumer-falls-behind"
      - alert: BatonMessagesWait
        expr: max by (job, cluster) (baton_outbox_oldest_age_seconds) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A message has been waiting for delivery for more than an hour"
          read: "docs/operations/messages.md#find-out-why-a-message-did-not-arrive"
      - alert: BatonTimersLate
        expr: >
          sum by (job, cluster) (rate(baton_timers_late_total[10m])) > 0.05 * sum by (job, cluster) (rate(baton_timers_fired_total[10m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of timers are firing over a second late: the cluster is overloaded"
          read: "docs/operations/cluster.md#add-a-node"
      - alert: BatonEnrolmentsAsleep
        expr: increase(baton_wake_source_violations_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Some enrolments are stuck with nothing to wake them: please report this as a bug"
          read: "docs/operations/troubleshooting.md#collect-diagnostics-for-support"
      - alert: BatonDecisionsFail
        expr: increase(baton_failed_decisions_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A decision panicked or broke an invariant, and its customer may be parked: please report this bug"
          read: "docs/operations/troubleshooting.md#a-customer-is-parked"
      - alert: BatonJobFails
        expr: baton_job_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The background job {{ $labels.name }} has panicked or keeps failing"
          read: "docs/operations/cluster.md#background-jobs"
      - alert: BatonKeyExpired
        expr: sum by (job, cluster) (rate(baton_access_refusals_total{reason="expired_key"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Calls are refused because their API key has expired"
          read: "docs/operations/security.md#limits"
      - alert: BatonCertificateEnds
        expr: (baton_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A node's TLS certificate chain expires within 14 days"
          read: "docs/operations/security.md#renew-a-certificate"
