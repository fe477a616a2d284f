//! The cluster and its settings, as messages.

use baton_ports::gateway::{
    ClusterSettings, ClusterView, CountedWarning, FailingProvider, NodeView, ShardView, Throughput,
};
use baton_wire::pb::admin::v1 as pb;
use baton_wire::{instant, warning};

use super::balancer;

pub(super) fn to_pb(view: ClusterView, closed: bool) -> pb::Cluster {
    pb::Cluster {
        id: view.cluster.to_string(),
        nodes: view.nodes.into_iter().map(node_to_pb).collect(),
        shards: view.shards.iter().map(shard_to_pb).collect(),
        definitions_version: view.definitions_version.0,
        balancer: Some(balancer::to_pb(view.balancer)),
        kill_switches: view.kill_switches.iter().map(balancer::kill_switch_to_pb).collect(),
        catch_up: view.catch_up.map(|catch_up| pb::CatchUp {
            backup_time: Some(instant::to_pb(catch_up.backup_at)),
            start_time: Some(instant::to_pb(catch_up.since)),
        }),
        format: view.format.map_or(0, |format| format.0),
        controller: view.controller.map_or(0, |node| node.0),
        closed,
    }
}

/// Where nodes are and who leads, for a caller that may not read: the rest can name customers and people.
pub(super) fn routes_only(cluster: pb::Cluster) -> pb::Cluster {
    let pb::Cluster { nodes, shards, closed, .. } = cluster;
    let node = |pb::Node { id, address, ready, zone, .. }| pb::Node { id, address, ready, zone, ..pb::Node::default() };
    pb::Cluster { nodes: nodes.into_iter().map(node).collect(), shards, closed, ..pb::Cluster::default() }
}

fn node_to_pb(view: NodeView) -> pb::Node {
    let NodeView { node, address, obstacles, zone, capacity, duty, event_warnings, failing_providers, .. } = view;
    let running = view.running.as_ref();
    let (disk_free_bytes, disk_size_bytes) = running.map_or((0, 0), |running| running.disk_bytes);
    let Throughput { events, messages, within } = running.map(|running| running.throughput).unwrap_or_default();
    let per_second = |count: u32| {
        if within.is_zero() { 0.0 } else { (f64::from(count) / within.as_secs_f64() * 10.0).round() / 10.0 }
    };
    pb::Node {
        id: node.0,
        address,
        ready: obstacles.is_empty(),
        obstacles,
        zone,
        duty,
        capacity,
        event_warnings: event_warnings.iter().map(warning_to_pb).collect(),
        failing_providers: failing_providers.into_iter().map(failing_to_pb).collect(),
        delivery_problems: view.delivery_problems,
        delivery_warnings: view.delivery_warnings,
        version: running.map(|running| running.version.to_owned()).unwrap_or_default(),
        uptime_seconds: running.map_or(0, |running| running.uptime.as_secs()),
        disk_free_bytes,
        disk_size_bytes,
        lag_entries: view.lag_entries,
        away_since_time: view.away_since.map(instant::to_pb),
        events_per_second: per_second(events),
        messages_per_second: per_second(messages),
    }
}

fn failing_to_pb(failing: FailingProvider) -> pb::FailingProvider {
    let FailingProvider { provider, since, answer, answered_at, waiting } = failing;
    let (since_time, answer_time) = (Some(instant::to_pb(since)), Some(instant::to_pb(answered_at)));
    pb::FailingProvider { provider, since_time, answer, answer_time, waiting }
}

fn warning_to_pb(counted: &CountedWarning) -> pb::CountedWarning {
    pb::CountedWarning {
        warning: Some(warning::to_pb(&counted.warning)),
        count: counted.count,
        last_time: Some(instant::to_pb(counted.last)),
        customer_id: counted.customer.as_ref().map(ToString::to_string).unwrap_or_default(),
    }
}

fn shard_to_pb(view: &ShardView) -> pb::Shard {
    pb::Shard {
        id: view.shard.0,
        leader: view.leader.map(|node| node.0).unwrap_or_default(),
        epoch: view.epoch.0,
        seq: view.seq.0,
        definitions_version: view.definitions_version.0,
        apply_lag: view.apply_lag,
        active_customers: view.active_customers,
        outbox: view.outbox,
        replicas: view.replicas.iter().map(|node| node.0).collect(),
        pinned: view.pinned,
        catching_up: view.catching_up,
        bytes: view.bytes,
    }
}

pub(super) fn settings_to_pb(settings: ClusterSettings) -> pb::Settings {
    pb::Settings {
        shard_count: settings.shard_count,
        fallback_zone: settings.fallback_zone,
        trigger_max_age_ms: settings.trigger_max_age_ms,
        dedup_retention_ms: settings.dedup_retention_ms,
        history_retention_ms: settings.history_retention_ms,
        records_retention_ms: settings.records_retention_ms,
        test_clock: settings.test_clock,
    }
}
