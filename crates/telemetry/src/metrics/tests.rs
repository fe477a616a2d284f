//! Pins the names, types, units and help texts of the metrics, on which dashboards and alerts depend.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::NodeId;

use super::*;

/// Uses every metric once, so that every family has a series.
fn populated_metrics() -> Metrics {
    let metrics = Metrics::new();
    metrics.event(EventResult::Accepted, 5);
    metrics.event(EventResult::Duplicate, 1);
    metrics.event_warning("not_published");
    metrics.refusal(Bound::ShardQueue);
    metrics.record_delivery(&ChannelId::new("email").unwrap(), "accepted");
    metrics.timer_fired(0.2);
    metrics.timer_fired(1.5);
    metrics.set_apply_lag(ShardId(3), 7);
    metrics.set_outbox(ShardId(3), 11, 2.5);
    metrics.set_provider("relay", &ProviderGauges { failing_seconds: 61.5, response_code: 535, waiting: 12 });
    metrics.set_refused_calls("crm", 2);
    metrics.set_refused_calls("crm", 3);
    metrics.set_active_customers(ShardId(3), 6, 6_000);
    metrics.set_standby_customers(ShardId(3), 9, 9_000);
    metrics.customer_reads.inc();
    metrics.erasures.inc();
    metrics.expired_customers.inc();
    metrics.merges.inc();
    metrics.refused_merge("busy");
    metrics.decision.observe(0.000_2);
    metrics.batch_decisions.observe(48.0);
    metrics.log_append.observe(0.002);
    metrics.log_sync.observe(0.001);
    metrics.apply.observe(0.003);
    metrics.delivery.observe(0.1);
    metrics.set_timers_due(ShardId(3), 4);
    metrics.wake_source_violations.inc();
    metrics.failed_decisions.inc();
    metrics.rules.set_failing("segment buyers", true);
    metrics.disk_rollbacks.inc();
    metrics.call("CustomerService/Get", "not_found", 0.002);
    metrics.access.refusal("no_key");
    let source = "shop".parse().unwrap();
    metrics.sources.count(&source, baton_model::source::SourceCounts { events: 4, ..Default::default() }, 1);
    metrics.sources.set(&source, SourceGauges { is_failing: true, lag: 7, lost: 2 });
    metrics.syncs.set_lag("ads", Some(9));
    metrics.syncs.set_consumer_lag("crm", Some(4));
    assert_eq!([2, 3].map(|total| metrics.recipes.set_unmatched("twilio", total)), [2, 1]);
    metrics.recipes.set_paused("twilio", true);
    metrics.recipes.count("twilio", "report", 4);
    metrics.recipes.set_channel_paused("email", true);
    metrics.delays.set_provider("relay", 1.5, 2.5, 10);
    metrics.delays.set_list_age(0.25);
    metrics.set_node_state_source(|| Some(state()));
    metrics
}

/// A node that is not ready.
fn state() -> NodeGauges {
    NodeGauges {
        job_failures: [("syncs", 3)].into(),
        failing_jobs: vec!["syncs"],
        obstacles: vec!["disk_full"],
        disk: Some(DiskGauges { free_bytes: 5, size_bytes: 50, free_min_bytes: 6 }),
        is_impaired: true,
        stall_seconds: [("timers", 12.5)].into(),
        timers_frozen_seconds: 3.5,
        is_restore_pending: true,
        kill_switches: [("everything".to_owned(), std::time::Duration::from_secs(90))].into(),
        is_controller: true,
        system_has_quorum: true,
        shards: BTreeMap::from([(ShardId(5), ShardGauges { leads: false, has_quorum: true })]),
        peers: BTreeMap::from([(
            NodeId(2),
            PeerGauges {
                is_reachable: true,
                round_trip_seconds: Some(0.5),
                lag_entries: 8,
                clock_offset_seconds: Some(-0.25),
            },
        )]),
        moves: BTreeMap::from([("catching_up", 2)]),
        move_age_seconds: 31.5,
        erasure_overdue_seconds: 60.5,
        archive_age_seconds: 4.5,
        restorable_age_seconds: 6.5,
        merge_age_seconds: 1.5,
    }
}

/// The name, type, unit and help of each family, and one line that it has in [`populated_metrics`].
const FAMILIES: [(&str, &str, &str, &str, &str); 80] = [
    ("impaired", "gauge", "", "Whether the node leaves leadership to healthier nodes: 1 or 0.", "impaired 1"),
    (
        "stall_seconds",
        "gauge",
        "seconds",
        "Longest time that work has waited without progress in a shard that this node leads, by stage.",
        "stall_seconds{stage=\"timers\"} 12.5",
    ),
    (
        "timers_frozen_seconds",
        "gauge",
        "seconds",
        "Time until timers fire again after a clock was set back.",
        "timers_frozen_seconds 3.5",
    ),
    (
        "restore_pending",
        "gauge",
        "",
        "Whether the cluster is waiting for its restore, release or archive, or was replaced: 1 or 0.",
        "restore_pending 1",
    ),
    (
        "kill_switch_remaining_seconds",
        "gauge",
        "seconds",
        "Time until a kill switch expires, by scope.",
        "kill_switch_remaining_seconds{scope=\"everything\"} 90",
    ),
    (
        "peer_round_trip_seconds",
        "gauge",
        "seconds",
        "Round trip to a peer that responds, by node.",
        "peer_round_trip_seconds{peer=\"2\"} 0.5",
    ),
    (
        "access_refusals",
        "counter",
        "",
        "Calls and connections refused, by reason.",
        "access_refusals_total{reason=\"no_key\"} 1",
    ),
    ("closed", "gauge", "", "Whether the cluster is secured (TLS and API keys): 1 or 0.", "closed 0"),
    (
        "certificate_expiry_timestamp_seconds",
        "gauge",
        "seconds",
        "Expiry of the node's certificate as a Unix timestamp, or 0 if it has none.",
        "certificate_expiry_timestamp_seconds 0",
    ),
    (
        "source_items",
        "counter",
        "",
        "Items received from sources, by source and result.",
        "source_items_total{source=\"shop\",result=\"event\"} 4",
    ),
    (
        "rule_failing",
        "gauge",
        "",
        "Documents with a rule that was too expensive within the last hour; always 1.",
        "rule_failing{document=\"segment buyers\"} 1",
    ),
    (
        "job_failing",
        "gauge",
        "",
        "Whether a background job has panicked or keeps failing, by name: 1 or 0.",
        "job_failing{name=\"syncs\"} 1",
    ),
    ("job_failures", "counter", "", "Failures of background jobs, by name.", "job_failures_total{name=\"syncs\"} 3"),
    ("source_failing", "gauge", "", "Whether a source is failing: 1 or 0.", "source_failing{source=\"shop\"} 1"),
    (
        "source_lag_records",
        "gauge",
        "",
        "Records not yet processed, by source.",
        "source_lag_records{source=\"shop\"} 7",
    ),
    (
        "source_lost_records",
        "gauge",
        "",
        "Records that the broker removed before they were read, in the last day, by source.",
        "source_lost_records{source=\"shop\"} 2",
    ),
    (
        "sync_lag_seconds",
        "gauge",
        "",
        "How long changes of an external list have been waiting.",
        "sync_lag_seconds{sync=\"ads\"} 9",
    ),
    (
        "feed_lag_seconds",
        "gauge",
        "",
        "Age of the oldest change that a consumer has not acknowledged.",
        "feed_lag_seconds{consumer=\"crm\"} 4",
    ),
    (
        "provider_unread_answers",
        "counter",
        "",
        "Responses that the provider's recipe did not recognise, by provider.",
        "provider_unread_answers_total{provider=\"twilio\"} 3",
    ),
    (
        "provider_paused",
        "gauge",
        "",
        "Whether a provider is paused until its account is fixed: 1 or 0.",
        "provider_paused{provider=\"twilio\"} 1",
    ),
    (
        "provider_webhook_items",
        "counter",
        "",
        "Items received in provider webhooks, by provider and result.",
        "provider_webhook_items_total{provider=\"twilio\",result=\"report\"} 4",
    ),
    (
        "channel_paused",
        "gauge",
        "",
        "Whether a channel, or a journey on it, is paused because of bounces or complaints: 1 or 0.",
        "channel_paused{channel=\"email\"} 1",
    ),
    (
        "provider_oldest_transactional_seconds",
        "gauge",
        "",
        "How long the oldest transactional message has waited for a provider.",
        "provider_oldest_transactional_seconds{provider=\"relay\"} 1.5",
    ),
    (
        "provider_oldest_send_seconds",
        "gauge",
        "",
        "How long the oldest message has waited for a provider.",
        "provider_oldest_send_seconds{provider=\"relay\"} 2.5",
    ),
    (
        "provider_refusals_in_a_row",
        "gauge",
        "",
        "Consecutive messages refused by a provider, reported once there are ten.",
        "provider_refusals_in_a_row{provider=\"relay\"} 10",
    ),
    (
        "suppression_list_age_seconds",
        "gauge",
        "",
        "Time since this node last confirmed that its suppression list and kill switches are current.",
        "suppression_list_age_seconds 0.25",
    ),
    ("events", "counter", "", "Events processed, by result.", "events_total{result=\"accepted\"} 5"),
    (
        "event_warnings",
        "counter",
        "",
        "Warnings returned to senders for accepted events, by reason.",
        "event_warnings_total{reason=\"not_published\"} 1",
    ),
    (
        "refusals",
        "counter",
        "",
        "Work refused because a limit was reached, by bound.",
        "refusals_total{bound=\"shard_queue\"} 1",
    ),
    (
        "deliveries",
        "counter",
        "",
        "Delivery attempts, by channel and outcome.",
        "deliveries_total{channel=\"email\",outcome=\"accepted\"} 1",
    ),
    ("timers_due", "gauge", "", "Timers that are due and not yet fired, by shard.", "timers_due{shard=\"3\"} 4"),
    ("timers_fired", "counter", "", "Timers that fired.", "timers_fired_total 2"),
    ("timers_late", "counter", "", "Timers that fired more than one second late.", "timers_late_total 1"),
    (
        "active_customers",
        "gauge",
        "",
        "Active customers that the leader keeps in memory, by shard.",
        "active_customers{shard=\"3\"} 6",
    ),
    (
        "standby_customers",
        "gauge",
        "",
        "Customers kept in warm standby in case this node becomes leader, by shard.",
        "standby_customers{shard=\"3\"} 9",
    ),
    (
        "active_customers_memory_bytes",
        "gauge",
        "bytes",
        "Approximate memory used by active customers, by shard.",
        "active_customers_memory_bytes{shard=\"3\"} 6000",
    ),
    (
        "standby_customers_memory_bytes",
        "gauge",
        "bytes",
        "Approximate memory used by customers in warm standby on this node, by shard.",
        "standby_customers_memory_bytes{shard=\"3\"} 9000",
    ),
    (
        "customer_reads",
        "counter",
        "",
        "Reads of a customer's records before a decision, because they were not in memory.",
        "customer_reads_total 1",
    ),
    ("erasures", "counter", "", "Erasures of customers that this node completed.", "erasures_total 1"),
    ("expired_customers", "counter", "", "Silent customers that this node erased.", "expired_customers_total 1"),
    ("merges", "counter", "", "Merges of customers that this node completed.", "merges_total 1"),
    (
        "refused_merges",
        "counter",
        "",
        "Merges of customers that were refused, by reason.",
        "refused_merges_total{reason=\"busy\"} 1",
    ),
    (
        "merge_age_seconds",
        "gauge",
        "seconds",
        "Age of the oldest unfinished merge, or erasure of an alias, in the shards that this node leads.",
        "merge_age_seconds 1.5",
    ),
    ("batch_decisions", "histogram", "", "Decisions per Raft proposal.", "batch_decisions_bucket{le=\"64.0\"} 1"),
    (
        "apply_lag_entries",
        "gauge",
        "",
        "Log entries committed and not yet applied, by shard.",
        "apply_lag_entries{shard=\"3\"} 7",
    ),
    (
        "provider_failing_seconds",
        "gauge",
        "seconds",
        "How long a provider has been failing, or 0 if it is healthy, by provider.",
        "provider_failing_seconds{provider=\"relay\"} 61.5",
    ),
    (
        "provider_answer_code",
        "gauge",
        "",
        "Status code of a failing provider's last response, or 0 if there was none, by provider.",
        "provider_answer_code{provider=\"relay\"} 535",
    ),
    (
        "provider_waiting_sends",
        "gauge",
        "",
        "Sends waiting to be retried at a failing provider, by provider.",
        "provider_waiting_sends{provider=\"relay\"} 12",
    ),
    (
        "provider_refused_calls",
        "counter",
        "",
        "Calls from journeys refused because of their host or address, by provider.",
        "provider_refused_calls_total{provider=\"crm\"} 3",
    ),
    (
        "outbox_sends",
        "gauge",
        "",
        "Sends in the outbox that have not finished, by shard.",
        "outbox_sends{shard=\"3\"} 11",
    ),
    (
        "outbox_oldest_age_seconds",
        "gauge",
        "seconds",
        "Age of the oldest send in the outbox, by shard.",
        "outbox_oldest_age_seconds{shard=\"3\"} 2.5",
    ),
    ("decision_seconds", "histogram", "seconds", "Time taken to make one decision.", "decision_seconds_count 1"),
    (
        "log_append_seconds",
        "histogram",
        "seconds",
        "Time until an append to the Raft log is durable.",
        "log_append_seconds_count 1",
    ),
    (
        "log_sync_seconds",
        "histogram",
        "seconds",
        "Time taken to sync the Raft log to disk.",
        "log_sync_seconds_count 1",
    ),
    (
        "apply_seconds",
        "histogram",
        "seconds",
        "Time taken to apply a batch of log entries.",
        "apply_seconds_bucket{le=\"0.005\"} 1",
    ),
    (
        "timer_lateness_seconds",
        "histogram",
        "seconds",
        "Delay between a timer's due time and its firing.",
        "timer_lateness_seconds_count 2",
    ),
    ("delivery_seconds", "histogram", "seconds", "Duration of one delivery attempt.", "delivery_seconds_count 1"),
    (
        "wake_source_violations",
        "counter",
        "",
        "Enrolments found with nothing that can ever resume them.",
        "wake_source_violations_total 1",
    ),
    ("failed_decisions", "counter", "", "Decisions that panicked or broke an invariant.", "failed_decisions_total 1"),
    (
        "disks_put_back",
        "counter",
        "",
        "Times this node started from an older disk than its peers last saw.",
        "disks_put_back_total 1",
    ),
    (
        "calls",
        "counter",
        "",
        "Client calls completed, by method and gRPC code.",
        "calls_total{method=\"CustomerService/Get\",code=\"not_found\"} 1",
    ),
    (
        "call_seconds",
        "histogram",
        "seconds",
        "Duration of a call, or time until a stream began, by method.",
        "call_seconds_bucket{le=\"0.0025\",method=\"CustomerService/Get\"} 1",
    ),
    (
        "build_info",
        "gauge",
        "",
        "Running release of Baton, by version; always 1.",
        concat!("build_info{version=\"", env!("CARGO_PKG_VERSION"), "\"} 1"),
    ),
    ("ready", "gauge", "", "Whether the node is ready, as reported by /readyz: 1 or 0.", "ready 0"),
    ("obstacles", "gauge", "", "Obstacles to readiness, by reason; always 1.", "obstacles{reason=\"disk_full\"} 1"),
    ("disk_free_bytes", "gauge", "bytes", "Free space on the data disk.", "disk_free_bytes 5"),
    ("disk_size_bytes", "gauge", "bytes", "Size of the data disk.", "disk_size_bytes 50"),
    (
        "disk_free_min_bytes",
        "gauge",
        "bytes",
        "Free space below which the node refuses writes.",
        "disk_free_min_bytes 6",
    ),
    ("controller", "gauge", "", "Whether the node is the cluster controller: 1 or 0.", "controller 1"),
    (
        "system_quorum",
        "gauge",
        "",
        "Whether the node can reach a quorum of nodes, which replica moves and publishing require: 1 or 0.",
        "system_quorum 1",
    ),
    (
        "shard_leader",
        "gauge",
        "",
        "Whether the node is the active leader of the shard, by shard: 1 or 0.",
        "shard_leader{shard=\"5\"} 0",
    ),
    (
        "shard_quorum",
        "gauge",
        "",
        "Whether this node's replica can reach a quorum of its shard, by shard: 1 or 0.",
        "shard_quorum{shard=\"5\"} 1",
    ),
    (
        "peer_reachable",
        "gauge",
        "",
        "Whether a peer responds to this node, by node: 1 or 0.",
        "peer_reachable{peer=\"2\"} 1",
    ),
    (
        "peer_lag_entries",
        "gauge",
        "",
        "Log entries that a peer has yet to receive for shards that this node leads, by node.",
        "peer_lag_entries{peer=\"2\"} 8",
    ),
    (
        "peer_clock_offset_seconds",
        "gauge",
        "seconds",
        "How far a peer's clock is ahead of this node's clock, by node.",
        "peer_clock_offset_seconds{peer=\"2\"} -0.25",
    ),
    ("moves", "gauge", "", "Replica moves in progress across the cluster, by state.", "moves{state=\"catching_up\"} 2"),
    (
        "move_age_seconds",
        "gauge",
        "seconds",
        "Longest time that any replica move or split has been in its current state.",
        "move_age_seconds 31.5",
    ),
    (
        "erasure_overdue_seconds",
        "gauge",
        "seconds",
        "Time since the deadline of the oldest erasure whose data is still on disk; 0 if none is overdue.",
        "erasure_overdue_seconds 60.5",
    ),
    (
        "archive_age_seconds",
        "gauge",
        "seconds",
        "Age of the newest moment that the archive can restore; 0 without an archive.",
        "archive_age_seconds 4.5",
    ),
    (
        "restorable_age_seconds",
        "gauge",
        "seconds",
        "Age of the newest moment that the archive or a backup can restore; 0 if there has been neither.",
        "restorable_age_seconds 6.5",
    ),
];

/// The standard process metrics, which have no `baton_` prefix.
const PROCESS: [&str; 8] = [
    "process_cpu_seconds_total",
    "process_start_time_seconds",
    "process_resident_memory_bytes",
    "process_virtual_memory_bytes",
    "process_memory_limit_bytes",
    "process_threads",
    "process_open_fds",
    "process_max_fds",
];

#[test]
fn every_family_has_its_name_type_unit_help_and_series() {
    let text = populated_metrics().encode();
    let lines: BTreeSet<&str> = text.lines().collect();
    for (name, kind, unit, help, series) in FAMILIES {
        let mut expected = vec![
            format!("# HELP baton_{name} {help}"),
            format!("# TYPE baton_{name} {kind}"),
            format!("baton_{series}"),
        ];
        if !unit.is_empty() {
            expected.push(format!("# UNIT baton_{name} {unit}"));
        }
        for line in expected {
            assert!(lines.contains(line.as_str()), "{line} is not in\n{text}");
        }
    }
    let families = text.lines().filter(|line| line.starts_with("# TYPE baton_")).count();
    assert_eq!(families, FAMILIES.len(), "a family is missing from the table above");
    assert_eq!(text.lines().filter(|line| line.starts_with("# UNIT baton_")).count(), 25);
    assert!(text.ends_with("# EOF\n"));
}

#[test]
#[cfg(target_os = "linux")]
fn process_metrics_have_their_standard_names() {
    let text = populated_metrics().encode();
    let value = |name: &str| -> f64 {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.unwrap_or_else(|| panic!("{name} is not in\n{text}")).parse().unwrap()
    };
    assert!(PROCESS.iter().all(|name| value(name) > 0.0 || *name == "process_cpu_seconds_total"), "{text}");
    assert!(value("process_open_fds") < value("process_max_fds"));
    assert!(value("process_resident_memory_bytes") < value("process_memory_limit_bytes"));
    assert!(value("process_start_time_seconds") > 1_700_000_000.0, "the start time is a recent Unix time");
}

#[test]
#[cfg(target_os = "linux")]
fn no_released_metric_or_label_has_gone() {
    let mut offered = Vec::new();
    for line in populated_metrics().encode().lines() {
        offered.extend(line.strip_prefix("# TYPE ").map(str::to_owned));
        if let Some((series, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = labels.split(',').filter_map(|label| label.split_once('='));
            offered.extend(labels.map(|(label, _)| format!("{series}{{{label}}}")));
        }
    }
    baton_testkit::released::assert_still_offered("metrics.txt", offered);
}

#[test]
fn the_plain_format_has_the_same_series() {
    let metrics = populated_metrics();
    let series = |text: &str| -> BTreeSet<String> { text.lines().filter_map(series_name).collect() };
    let plain = metrics.encode_plain();
    assert_eq!(series(&plain), series(&metrics.encode()));
    assert!(plain.contains("# TYPE baton_events_total counter\n") && !plain.contains("# EOF"), "{plain}");
}

#[test]
fn the_manual_names_every_metric() {
    let manual = include_str!("../../../../docs/operations/monitoring.md");
    for (name, kind, ..) in FAMILIES {
        let total = if kind == "counter" { "_total" } else { "" };
        let name = format!("`baton_{name}{total}");
        let is_named = |end: char| manual.contains(&format!("{name}{end}"));
        assert!(is_named('`') || is_named('{'), "docs/operations/monitoring.md does not explain {name}`");
    }
    for name in PROCESS {
        assert!(manual.contains(&format!("`{name}`")), "docs/operations/monitoring.md does not explain {name}");
    }
}

#[test]
fn alerts_and_dashboard_name_metrics_that_exist() {
    let known: BTreeSet<String> = populated_metrics().encode_plain().lines().filter_map(series_name).collect();
    for text in [
        include_str!("../../../../cluster/observability/alerts.yaml"),
        include_str!("../../../../cluster/observability/alerts.test.yaml"),
        include_str!("../../../../cluster/observability/dashboard.json"),
    ] {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let named: Vec<_> = words.filter(|word| word.starts_with("baton_") || word.starts_with("process_")).collect();
        assert!(named.len() > 20, "{named:?}");
        for name in named {
            assert!(known.contains(name), "there is no metric {name}");
        }
    }
}

fn series_name(line: &str) -> Option<String> {
    let end = line.find(['{', ' ']).filter(|_| !line.starts_with('#'))?;
    Some(line[..end].to_owned())
}

#[test]
fn removed_shard_leaves_no_series() {
    let metrics = populated_metrics();
    metrics.set_outbox(ShardId(4), 1, 0.0);
    metrics.remove_shard(ShardId(3));
    let text = metrics.encode();
    assert!(!text.contains("shard=\"3\""), "{text}");
    assert!(text.contains("outbox_sends{shard=\"4\"} 1"), "{text}");
}

#[test]
fn label_values_are_snake_case_and_distinct() {
    let results = EventResult::ALL.iter().map(|value| value.name());
    let names: Vec<&str> = results.chain(Bound::ALL.iter().map(|value| value.name())).collect();
    assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
    assert!(names.iter().all(|name| name.chars().all(|c| c.is_ascii_lowercase() || c == '_')));
}

#[test]
fn buckets_grow() {
    let buckets: Vec<f64> = decades(-3, 1).collect();
    assert_eq!(buckets.len(), 13);
    assert!(buckets.windows(2).all(|pair| pair[0] < pair[1]), "{buckets:?}");
    assert!((buckets[0] - 0.001).abs() < 1e-12 && (buckets[12] - 10.0).abs() < 1e-12);
}
