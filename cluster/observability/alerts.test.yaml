# Tests that each alert fires when it should, and that none fires on a healthy cluster.
# Run them with `promtool test rules alerts.test.yaml`.
rule_files: [alerts.yaml]
evaluation_interval: 1m

tests:
  - name: a healthy cluster in which one node was restarted
    interval: 1m
    input_series:
      - {series: 'up{job="baton", instance="a"}', values: "1 0 1x200"}
      - {series: 'baton_build_info{instance="a", version="1"}', values: "1x200"}
      - {series: 'baton_obstacles{instance="a", reason="starting"}', values: "_ 1 _x200"}
      - {series: 'baton_shard_leader{instance="a", shard="0"}', values: "1x200"}
      - {series: 'baton_shard_leader{instance="b", shard="0"}', values: "0x200"}
      - {series: 'baton_shard_quorum{instance="a", shard="0"}', values: "1x200"}
      - {series: 'baton_system_quorum{instance="a"}', values: "1x200"}
      - {series: 'baton_peer_reachable{instance="b", peer="1"}', values: "1 0 1x200"}
      - {series: 'baton_peer_lag_entries{instance="a", peer="2"}', values: "20x200"}
      - {series: 'baton_peer_clock_offset_seconds{instance="a", peer="2"}', values: "-0.02x200"}
      - {series: 'baton_move_age_seconds{instance="a"}', values: "0x200"}
      - {series: 'baton_erasure_overdue_seconds{instance="a"}', values: "0x200"}
      - {series: 'baton_archive_age_seconds{instance="a"}', values: "0x200"}
      - {series: 'baton_restorable_age_seconds{instance="a"}', values: "84000+60x100 3600+60x100"}
      - {series: 'baton_merge_age_seconds{instance="a"}', values: "1x200"}
      - {series: 'baton_disk_free_bytes{instance="a"}', values: "800-0.001x200"}
      - {series: 'baton_disk_free_min_bytes{instance="a"}', values: "10x200"}
      - {series: 'baton_disk_size_bytes{instance="a"}', values: "1000x200"}
      - {series: 'process_resident_memory_bytes{job="baton", instance="a"}', values: "50x200"}
      - {series: 'process_memory_limit_bytes{job="baton", instance="a"}', values: "100x200"}
      - {series: 'process_open_fds{job="baton", instance="a"}', values: "50x200"}
      - {series: 'process_max_fds{job="baton", instance="a"}', values: "100x200"}
      - {series: 'baton_calls_total{instance="a", code="ok"}', values: "0+6000x200"}
      - {series: 'baton_calls_total{instance="a", code="unavailable"}', values: "0+6x200"}
      - {series: 'baton_call_seconds_bucket{instance="a", method="EventService/Ingest", le="0.1"}', values: "0+6000x200"}
      - {series: 'baton_call_seconds_bucket{instance="a", method="EventService/Ingest", le="+Inf"}', values: "0+6000x200"}
      - {series: 'baton_refusals_total{instance="a", bound="shard_queue"}', values: "3x200"}
      - {series: 'baton_provider_failing_seconds{instance="a", provider="relay"}', values: "0x200"}
      - {series: 'baton_outbox_oldest_age_seconds{instance="a", shard="0"}', values: "5x200"}
      - {series: 'baton_timers_fired_total{instance="a"}', values: "0+600x200"}
      - {series: 'baton_timers_late_total{instance="a"}', values: "0+1x200"}
      - {series: 'baton_wake_source_violations_total{instance="a"}', values: "0x200"}
      - {series: 'baton_failed_decisions_total{instance="a"}', values: "0x200"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3h, exp_samples: []}

  - name: two of three nodes are down
    interval: 1m
    input_series:
      - {series: 'up{job="baton", instance="a"}', values: "1x30"}
      - {series: 'up{job="baton", instance="b"}', values: "0x30"}
      - {series: 'up{job="baton", instance="c"}', values: "0x30"}
      - {series: 'baton_obstacles{instance="a", reason="shards_without_leader"}', values: "1x30"}
      - {series: 'baton_shard_leader{instance="a", shard="0"}', values: "0x30"}
      - {series: 'baton_shard_quorum{instance="a", shard="0"}', values: "0x30"}
      - {series: 'baton_system_quorum{instance="a"}', values: "0x30"}
      - {series: 'baton_peer_reachable{instance="a", peer="2"}', values: "0x30"}
      - {series: 'baton_peer_reachable{instance="a", peer="3"}', values: "0x30"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BatonNodeDown"}', value: 2}
          - {labels: '{alertname="BatonNodeNotReady"}', value: 1}
          - {labels: '{alertname="BatonShardWithoutLeader"}', value: 1}
          - {labels: '{alertname="BatonShardWithoutQuorum"}', value: 1}
          - {labels: '{alertname="BatonClusterWithoutQuorum"}', value: 1}
          - {labels: '{alertname="BatonNodeUnreachable"}', value: 2}

  - name: a machine runs out of disk space, memory and file descriptors, and its clock is wrong
    interval: 1m
    input_series:
      - {series: 'baton_disk_free_bytes{instance="a"}', values: "9x120"}
      - {series: 'baton_disk_free_bytes{instance="b"}', values: "400-1x120"}
      - {series: 'baton_disk_free_min_bytes{instance="a"}', values: "10x120"}
      - {series: 'baton_disk_free_min_bytes{instance="b"}', values: "10x120"}
      - {series: 'baton_disk_size_bytes{instance="b"}', values: "1000x120"}
      - {series: 'process_resident_memory_bytes{job="baton", instance="a"}', values: "95x120"}
      - {series: 'process_memory_limit_bytes{job="baton", instance="a"}', values: "100x120"}
      - {series: 'process_open_fds{job="baton", instance="a"}', values: "90x120"}
      - {series: 'process_max_fds{job="baton", instance="a"}', values: "100x120"}
      - {series: 'baton_peer_clock_offset_seconds{instance="a", peer="2"}', values: "-0.4x120"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="BatonDiskFull"}', value: 1}
          - {labels: '{alertname="BatonDiskFillsUp"}', value: 2}
          - {labels: '{alertname="BatonMemoryHigh"}', value: 1}
          - {labels: '{alertname="BatonFilesExhausted"}', value: 1}
          - {labels: '{alertname="BatonClockOff"}', value: 1}

  - name: an overloaded cluster and a failing SMTP relay
    interval: 1m
    input_series:
      - {series: 'baton_calls_total{instance="a", code="ok"}', values: "0+600x120"}
      - {series: 'baton_calls_total{instance="a", code="unavailable"}', values: "0+60x120"}
      - {series: 'baton_call_seconds_bucket{instance="a", method="EventService/Ingest", le="1.0"}', values: "0+500x120"}
      - {series: 'baton_call_seconds_bucket{instance="a", method="EventService/Ingest", le="2.5"}', values: "0+660x120"}
      - {series: 'baton_call_seconds_bucket{instance="a", method="EventService/Ingest", le="+Inf"}', values: "0+660x120"}
      - {series: 'baton_refusals_total{instance="a", bound="shard_queue"}', values: "0+3x120"}
      - {series: 'baton_provider_failing_seconds{instance="a", provider="relay"}', values: "0+60x120"}
      - {series: 'baton_outbox_oldest_age_seconds{instance="a", shard="0"}', values: "4000+60x120"}
      - {series: 'baton_timers_fired_total{instance="a"}', values: "0+600x120"}
      - {series: 'baton_timers_late_total{instance="a"}', values: "0+100x120"}
      - {series: 'baton_peer_lag_entries{instance="a", peer="2"}', values: "20000+100x120"}
      - {series: 'baton_move_age_seconds{instance="a"}', values: "3600+60x120"}
      - {series: 'baton_erasure_overdue_seconds{instance="a"}', values: "0+60x120"}
      - {series: 'baton_archive_age_seconds{instance="a"}', values: "0+60x120"}
      - {series: 'baton_merge_age_seconds{instance="a"}', values: "3600+60x120"}
      - {series: 'baton_wake_source_violations_total{instance="a"}', values: "0x30 1x90"}
      - {series: 'baton_failed_decisions_total{instance="a"}', values: "0x30 1x90"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="BatonCallsFail"}', value: 1}
          - {labels: '{alertname="BatonCallsSlow"}', value: 1}
          - {labels: '{alertname="BatonWorkRefused"}', value: 1}
          - {labels: '{alertname="BatonProviderFails"}', value: 1}
          - {labels: '{alertname="BatonMessagesWait"}', value: 1}
          - {labels: '{alertname="BatonTimersLate"}', value: 1}
          - {labels: '{alertname="BatonNodeBehind"}', value: 1}
          - {labels: '{alertname="BatonMoveStuck"}', value: 1}
          - {labels: '{alertname="BatonErasureOverdue"}', value: 1}
          - {labels: '{alertname="BatonArchiveBehind"}', value: 1}
          - {labels: '{alertname="BatonMergeStuck"}', value: 1}
          - {labels: '{alertname="BatonEnrolmentsAsleep"}', value: 1}
          - {labels: '{alertname="BatonDecisionsFail"}', value: 1}

  - name: an upgrade that was not finished
    interval: 5m
    input_series:
      - {series: 'baton_build_info{instance="a", version="1"}', values: "1x90"}
      - {series: 'baton_build_info{instance="b", version="2"}', values: "1x90"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5h, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{labels: '{alertname="BatonReleasesDiffer"}', value: 1}]

  - name: a certificate that expires in 15 days, and a node without one
    interval: 5m
    input_series:
      - {series: 'baton_certificate_expiry_timestamp_seconds{instance="a"}', values: "1296000x310"}
      - {series: 'baton_certificate_expiry_timestamp_seconds{instance="b"}', values: "0x310"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 23h, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: [{labels: '{alertname="BatonCertificateEnds"}', value: 1}]

  - name: a service whose key has expired
    interval: 1m
    input_series:
      - {series: 'baton_access_refusals_total{instance="a", reason="expired_key"}', values: "0+3x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="BatonKeyExpired"}', value: 1}]

  - name: an account without credit, unrecognised provider responses, and a channel with too many bounces
    interval: 1m
    input_series:
      - {series: 'baton_provider_paused{instance="a", provider="twilio"}', values: "1x10"}
      - {series: 'baton_provider_unread_answers_total{instance="a", provider="twilio"}', values: "4x10"}
      - {series: 'baton_provider_unread_answers_total{instance="a", provider="resend"}', values: "0x8 1x2"}
      - {series: 'baton_channel_paused{instance="a", channel="email"}', values: "0x8 1x2"}
    promql_expr_test:
      - expr: count by (alertname, provider) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BatonProviderPaused", provider="twilio"}', value: 1}
          - {labels: '{alertname="BatonProviderAnswersUnread", provider="resend"}', value: 1}
          - {labels: '{alertname="BatonChannelPaused"}', value: 1}

  - name: late queues, a slow but healthy campaign, repeated refusals, and an outdated suppression list
    interval: 1m
    input_series:
      - {series: 'baton_provider_oldest_transactional_seconds{instance="a", provider="relay"}', values: "0+60x10"}
      - {series: 'baton_provider_oldest_send_seconds{instance="a", provider="twilio"}', values: "4000x10"}
      - {series: 'baton_provider_oldest_send_seconds{instance="a", provider="resend"}', values: "0+60x10"}
      - {series: 'baton_provider_refusals_in_a_row{instance="a", provider="fcm"}', values: "0x7 12x3"}
      - {series: 'baton_suppression_list_age_seconds{instance="a"}', values: "0+60x10"}
    promql_expr_test:
      - expr: count by (alertname, provider) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BatonTransactionalMessagesLate", provider="relay"}', value: 1}
          - {labels: '{alertname="BatonProviderQueueLate", provider="twilio"}', value: 1}
          - {labels: '{alertname="BatonProviderRefusesEverything", provider="fcm"}', value: 1}
          - {labels: '{alertname="BatonSuppressionListNotCurrent"}', value: 1}

  - name: a source that keeps failing, one that fails briefly, and one that has lost records
    interval: 1m
    input_series:
      - {series: 'baton_source_failing{instance="a", source="orders"}', values: "1x10"}
      - {series: 'baton_source_failing{instance="a", source="shop"}', values: "0x7 1x3"}
      - {series: 'baton_source_lost_records{instance="a", source="clicks"}', values: "0x8 12x2"}
    promql_expr_test:
      - expr: count by (alertname, source) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BatonSourceFails", source="orders"}', value: 1}
          - {labels: '{alertname="BatonSourceLostRecords", source="clicks"}', value: 1}

  - name: one of two syncs is far behind
    interval: 1m
    input_series:
      - {series: 'baton_sync_lag_seconds{instance="a", sync="ads"}', values: "3540+60x2"}
      - {series: 'baton_sync_lag_seconds{instance="a", sync="crm"}', values: "0+60x2"}
      - {series: 'baton_feed_lag_seconds{instance="a", consumer="shop"}', values: "3540+60x2"}
    promql_expr_test:
      - expr: count by (alertname, sync) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="BatonSyncLags", sync="ads"}', value: 1}
          - {labels: '{alertname="BatonFeedLags"}', value: 1}

  - name: a rule that is too expensive on two nodes
    interval: 1m
    input_series:
      - {series: 'baton_rule_failing{instance="a", document="segment buyers"}', values: "1x2"}
      - {series: 'baton_rule_failing{instance="b", document="segment buyers"}', values: "1x2"}
    promql_expr_test:
      - expr: count by (alertname, document) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="BatonRuleFails", document="segment buyers"}', value: 1}

  - name: one of two jobs keeps failing
    interval: 1m
    input_series:
      - {series: 'baton_job_failing{instance="a", name="retention"}', values: "1x6"}
      - {series: 'baton_job_failing{instance="a", name="balancer"}', values: "1 0x5"}
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="BatonJobFails", name="retention"}', value: 1}

  - name: a nightly backup that has failed, 25 hours after the last one
    interval: 1m
    input_series:
      - {series: 'baton_restorable_age_seconds{instance="a"}', values: "90000+60x70"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 1h
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="BatonBackupTooOld"}', value: 1}

  - name: a restored cluster that nobody has released
    interval: 1m
    input_series:
      - {series: 'baton_restore_pending{instance="a"}', values: "1x6"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="BatonRestorePending"}', value: 1}

  - name: a node that half works, stalled messages, a corrected clock, and one of two kill switches near its end
    interval: 1m
    input_series:
      - {series: 'baton_impaired{instance="a"}', values: "1x5"}
      - {series: 'baton_impaired{instance="b"}', values: "0x4 1"}
      - {series: 'baton_stall_seconds{instance="a", stage="messages"}', values: "0+60x5"}
      - {series: 'baton_stall_seconds{instance="a", stage="events"}', values: "0.5x5"}
      - {series: 'baton_timers_frozen_seconds{instance="a"}', values: "3600-60x5"}
    promql_expr_test:
      - expr: count by (alertname, stage) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="BatonNodeImpaired"}', value: 1}
          - {labels: '{alertname="BatonWorkStalled", stage="messages"}', value: 1}
          - {labels: '{alertname="BatonTimersFrozen"}', value: 1}
