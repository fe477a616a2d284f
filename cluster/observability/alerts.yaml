# Alert rules for Prometheus. `promtool test rules alerts.test.yaml` tries each of them.
#
# Nodes are scraped as the job `baton`. Whoever has several clusters gives each a label `cluster`. `read` names what to do about it, in
# docs/operations.md.
groups:
  - name: baton-cluster
    rules:
      - alert: BatonNodeDown
        expr: up{job="baton"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          read: "docs/operations.md#a-node-is-worked-on"
      - alert: BatonNodeNotReady
        expr: baton_obstacles == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready: {{ $labels.reason }}. Its /readyz says more"
          read: "docs/operations.md"
      - alert: BatonShardWithoutLeader
        expr: sum by (job, cluster, shard) (baton_shard_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Nobody leads shard {{ $labels.shard }}: its customers wait"
          read: "docs/operations.md"
      - alert: BatonShardWithoutQuorum
        expr: max by (job, cluster, shard) (baton_shard_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Most replicas of shard {{ $labels.shard }} are gone: start their nodes"
          read: "docs/backup.md#two-of-three-nodes-are-gone"
      - alert: BatonClusterWithoutQuorum
        expr: max by (job, cluster) (baton_system_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Most nodes are gone: nothing can be published or moved"
          read: "docs/backup.md#two-of-three-nodes-are-gone"
      - alert: BatonNodeUnreachable
        expr: min by (job, cluster, peer) (baton_peer_reachable) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} does not answer another node"
          read: "docs/operations.md#a-node-is-worked-on"
      - alert: BatonNodeBehind
        expr: sum by (job, cluster, peer) (baton_peer_lag_entries) > 10000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} lacks {{ $value }} log entries: it is away, or slower than the others"
          read: "docs/operations.md#a-node-is-worked-on"
      - alert: BatonMoveStuck
        expr: max by (job, cluster) (baton_move_age_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: "A replica on its way has made no step for an hour: `baton cluster operations` says what it waits for"
          read: "docs/operations.md#the-cluster-needs-more-room"
      - alert: BatonClockOff
        expr: abs(baton_peer_clock_offset_seconds) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.instance }} and node {{ $labels.peer }} differ by {{ $value }} s"
          read: "docs/operations.md#a-clock-is-wrong"
      - alert: BatonReleasesDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (baton_build_info)) > 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "Nodes have been running {{ $value }} releases for hours: finish the upgrade"
          read: "docs/operations.md#upgrades"

  - name: baton-machine
    rules:
      - alert: BatonDiskFull
        expr: baton_disk_free_bytes < baton_disk_free_min_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left, and refuses writes"
          read: "docs/operations.md#a-disk-is-full"
      - alert: BatonDiskFillsUp
        expr: >
          baton_disk_free_bytes < 2 * baton_disk_free_min_bytes
          or (predict_linear(baton_disk_free_bytes[6h], 86400) < baton_disk_free_min_bytes and baton_disk_free_bytes < 0.5 * baton_disk_size_bytes)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within a day; {{ $value | humanize1024 }}B are free"
          read: "docs/operations.md#a-disk-is-full"
      - alert: BatonMemoryHigh
        expr: process_resident_memory_bytes{job="baton"} > 0.9 * process_memory_limit_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanize1024 }}B of memory, and is soon killed: lower actors.memory_mib"
          read: "docs/configuration.md#actors"
      - alert: BatonFilesExhausted
        expr: process_open_fds{job="baton"} > 0.8 * process_max_fds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} files and connections open: raise its limit (LimitNOFILE)"
          read: "docs/deployment.md"

  - name: baton-work
    rules:
      - alert: BatonCallsFail
        expr: >
          sum by (job, cluster) (rate(baton_calls_total{code=~"unavailable|internal|unknown|deadline_exceeded|data_loss"}[5m]))
          > 0.01 * sum by (job, cluster) (rate(baton_calls_total[5m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than one call in a hundred fails"
          read: "docs/operations.md"
      - alert: BatonCallsSlow
        expr: >
          histogram_quantile(0.99, sum by (job, cluster, method, le) (
          rate(baton_call_seconds_bucket{method!~"(Cluster|Backup|Journey)Service/.*"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One {{ $labels.method }} in a hundred takes longer than {{ $value }} s"
          read: "docs/performance.md"
      - alert: BatonWorkRefused
        expr: sum by (job, cluster, bound) (rate(baton_refusals_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Work is refused because a bound is full: {{ $labels.bound }}"
          read: "docs/configuration.md#actors"
      - alert: BatonProviderFails
        expr: max by (job, cluster, provider) (baton_provider_failing_seconds) > 300
        labels: {severity: critical}
        annotations:
          summary: "The provider {{ $labels.provider }} takes no messages: `baton cluster health` says why"
          read: "docs/operations.md#a-provider-fails"
      - alert: BatonProviderPaused
        expr: max by (job, cluster, provider) (baton_provider_paused) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The provider {{ $labels.provider }} refuses the account: `baton cluster health` has its answer"
          read: "docs/operations.md#a-provider-fails"
      - alert: BatonProviderAnswersUnread
        expr: sum by (job, cluster, provider) (increase(baton_provider_unread_answers_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The provider {{ $labels.provider }} gives answers that no line of its recipe takes"
          read: "docs/operations.md#a-provider-fails"
      - alert: BatonTransactionalMessagesLate
        expr: max by (job, cluster, provider) (baton_provider_oldest_transactional_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A transactional message has waited {{ $value | humanizeDuration }} for the provider {{ $labels.provider }}"
          read: "docs/operations.md#messages-wait"
      - alert: BatonProviderQueueLate
        expr: max by (job, cluster, provider) (baton_provider_oldest_send_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A message has waited {{ $value | humanizeDuration }} for the provider {{ $labels.provider }}"
          read: "docs/operations.md#messages-wait"
      - alert: BatonProviderRefusesEverything
        expr: max by (job, cluster, provider) (baton_provider_refusals_in_a_row) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The provider {{ $labels.provider }} refuses one message after another: `baton cluster health` has its answer"
          read: "docs/operations.md#a-provider-fails"
      - alert: BatonSuppressionListNotCurrent
        expr: baton_suppression_list_age_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds messages back, because it cannot confirm its suppression list"
          read: "docs/operations.md#messages-wait"
      - alert: BatonChannelPaused
        expr: max by (job, cluster, channel) (baton_channel_paused) > 0
        labels: {severity: critical}
        annotations:
          summary: "The channel {{ $labels.channel }} is held for its bounces or complaints: `baton cluster kill-switch` says which"
          read: "docs/operations.md#a-channel-has-paused"
      - alert: BatonRuleFails
        expr: max by (job, cluster, document) (baton_rule_failing) > 0
        labels: {severity: warning}
        annotations:
          summary: "A rule of {{ $labels.document }} is too expensive, so messages that depend on it are withheld"
          read: "docs/operations.md#a-rule-is-too-expensive"
      - alert: BatonSourceFails
        expr: max by (job, cluster, source) (baton_source_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The source {{ $labels.source }} takes nothing: `baton source show` says why"
          read: "docs/operations.md#a-source-fails"
      - alert: BatonSourceLostRecords
        expr: sum by (job, cluster, source) (baton_source_lost_records) > 0
        labels: {severity: critical}
        annotations:
          summary: "The broker has removed records before the source {{ $labels.source }} read them"
          read: "docs/operations.md#a-source-fails"
      - alert: BatonMessagesWait
        expr: max by (job, cluster) (baton_outbox_oldest_age_seconds) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A message has been waiting for its delivery for more than an hour"
          read: "docs/operations.md#a-message-did-not-arrive"
      - alert: BatonTimersLate
        expr: >
          sum by (job, cluster) (rate(baton_timers_late_total[10m])) > 0.05 * sum by (job, cluster) (rate(baton_timers_fired_total[10m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Timers fire more than a second late: the cluster has too much to do"
          read: "docs/operations.md#the-cluster-needs-more-room"
      - alert: BatonEnrolmentsAsleep
        expr: increase(baton_wake_source_violations_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Enrolments were found that nothing will ever wake: please report it"
          read: "docs/operations.md#metrics"
      - alert: BatonCertificateEnds
        expr: (baton_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of a node ends within 14 days"
          read: "docs/operations.md#the-cluster"
