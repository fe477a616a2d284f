//! The audit log of administrative calls. An entry is written atomically with the changes that it describes, or records
//! why the call was refused.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::access::Role;
use baton_model::audit::{AuditChange, AuditRecord};
use baton_model::erasure::CustomerRetention;
use baton_model::identity::MergeSettings;
use baton_model::ids::NodeId;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::profile::SendingPause;
use baton_placement::balancer::BalancerSettings;
use baton_placement::operation::MoveOperation;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::rebuilds::RebuildRecord;
use baton_storage::records::splits::SplitRecord;
use baton_storage::records::{
    ClusterRecord, NodeRecord, NodeRestriction, NodeRestrictionRecord, audit, audit_expiry, audit_write,
};
use jiff::SignedDuration;

use super::topology::Topology;
use super::{GroupWriteError, SystemGroup, SystemReadError};
use crate::system::update::link_key;

/// How many digits of a hash are shown: enough to tell two hashes apart.
const HASH_DIGITS_SHOWN: usize = 8;

/// How often the leader checks for old entries to delete.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);
const EXPIRY_BATCH_SIZE: usize = 1_000;

/// The caller and the action of an audit entry.
#[derive(Debug, Clone)]
pub struct AuditedCall {
    /// A person, a service, or the balancer.
    pub(super) by: String,
    /// The name of the action, such as a subcommand of `baton cluster`.
    pub action: String,
}

impl AuditedCall {
    /// A call of `action` by `by`.
    pub fn new(action: impl Into<String>, by: &AuditActor) -> Self {
        Self { by: by.to_string(), action: action.into() }
    }
}

impl SystemGroup {
    /// Returns up to `max` entries, newest first. With `before`, returns only entries with a lower number.
    pub async fn audit_entries(&self, before: Option<u64>, max: usize) -> Result<Vec<AuditRecord>, SystemReadError> {
        self.read(move |records| audit(records, before, max)).await
    }

    /// Builds the next entry, for a successful call. The caller must hold the group's writer until it has written the
    /// entry, so that the number is unique.
    pub async fn next_audit_entry(
        &self,
        call: AuditedCall,
        changes: Vec<AuditChange>,
    ) -> Result<AuditRecord, SystemReadError> {
        let newest = self.audit_entries(None, 1).await?;
        let number = newest.first().map_or(0, |entry| entry.number) + 1;
        let AuditedCall { by, action } = call;
        Ok(AuditRecord { number, at: self.now(), by, action, changes, refused: None })
    }

    /// Deletes old entries whenever enough new ones have been added. Runs on the leader.
    pub async fn expire_audit_entries(self: Arc<Self>) -> Result<(), ClusterError> {
        let mut checked = 0;
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            let newest = self
                .audit_entries(None, 1)
                .await
                .map_err(ClusterError::unavailable)?
                .first()
                .map_or(0, |entry| entry.number);
            if newest < checked + EXPIRY_BATCH_SIZE as u64 {
                continue;
            }
            let deletions = self.read(|records| audit_expiry(records)).await.map_err(ClusterError::unavailable)?;
            for rows in deletions.chunks(EXPIRY_BATCH_SIZE) {
                let mut writer = self.writer().await.map_err(ClusterError::unavailable)?;
                writer.write(rows.to_vec(), writer.version()).await.map_err(ClusterError::unavailable)?;
            }
            checked = newest;
        }
    }

    /// Audits a call that changes no other row. Fails unless this node leads the system group.
    pub async fn write_audit_entry(&self, call: AuditedCall, changes: Vec<AuditChange>) -> Result<(), GroupWriteError> {
        let mut writer = self.writer().await?;
        let entry = self.next_audit_entry(call, changes).await;
        let entry = entry.map_err(|error| GroupWriteError::OutcomeUnknown { reason: error.to_string() })?;
        let version = writer.version();
        writer.write(vec![audit_write(&entry)], version).await
    }
}

/// Describes the differences between two states of the cluster.
pub(super) fn changes(before: &Topology, after: &Topology) -> Vec<AuditChange> {
    let mut before = describe_topology(before);
    let after = describe_topology(after);
    let mut changes: Vec<AuditChange> = Vec::new();
    for (what, now) in after {
        let was = before.remove(&what).unwrap_or_default();
        if was != now {
            changes.push(AuditChange { what, before: was, after: now });
        }
    }
    changes.extend(before.into_iter().map(|(what, was)| AuditChange { what, before: was, after: String::new() }));
    changes
}

/// Describes everything that operators can change, as a map from each subject to its state.
fn describe_topology(topology: &Topology) -> BTreeMap<String, String> {
    let Topology {
        cluster,
        nodes,
        shards,
        placement,
        operations,
        restrictions,
        balancer,
        kill_switches,
        link_key,
        keyring,
        list_group: _,
        has_unlisted_opt_outs: _,
        slots: _,
        splits,
        restoration,
        scrubs,
        merge,
        retention,
        rebuilds,
        system_rebuild,
        former_zones: _,
        job_runs: _,
        archive: _,
        archive_check: _,
        restore_source,
        ended_sessions: _,
        occupants: _,
    } = topology;
    let numbers =
        |nodes: &mut dyn Iterator<Item = NodeId>| nodes.map(|node| node.to_string()).collect::<Vec<_>>().join(" ");
    let node_configs = nodes.values().map(|node| {
        let NodeRecord { grpc_address, peer_address, zone, capacity, .. } = node;
        (
            format!("configuration of node {}", node.node),
            format!("{grpc_address} in failure zone `{zone}`, capacity {capacity}, peer address {peer_address}"),
        )
    });
    let node_configs: Vec<_> = node_configs.collect();
    let nodes = nodes.keys().map(|node| {
        let duty = restrictions.get(node).map_or("active".to_owned(), describe_restriction);
        let lost = placement.lost_since.get(node).map_or_default(|since| format!(", lost since {since}"));
        (format!("node {node}"), format!("{duty}{lost}"))
    });
    let shards = shards.values().map(|record| {
        let replicas = numbers(&mut record.replicas.iter().map(|placed| placed.node));
        let pin = placement.pins.iter().find(|pin| pin.shard == record.shard);
        let pinned = pin.map_or_else(String::new, |pin| format!(", pinned to node {}", pin.node));
        (format!("shard {}", record.shard), format!("on nodes {replicas}{pinned}"))
    });
    let operations = operations.values().filter(|operation| !operation.state.is_finished());
    let operations = operations.map(|one| (format!("operation {}", one.id), describe_operation(one)));
    let mut descriptions: BTreeMap<String, String> = nodes.chain(shards).chain(operations).collect();
    descriptions.extend(node_configs);
    descriptions.extend(splits.values().filter(|one| !one.state.is_finished()).map(describe_split));
    descriptions.extend(rebuilds.values().map(describe_rebuild));
    descriptions.extend(system_rebuild.iter().map(|rebuild| {
        let state = if rebuild.is_released { "released" } else { "holds all messages" };
        ("rebuild of the system group".to_owned(), state.to_owned())
    }));
    descriptions.extend(cluster.iter().flat_map(describe_settings));
    descriptions.extend(describe_identity_settings(merge, *retention, scrubs.erase_days));
    descriptions
        .extend(scrubs.last.iter().map(|scrub| ("last scrub".to_owned(), format!("started at {}", scrub.started_at))));
    descriptions.extend(describe_balancer(balancer));
    descriptions.extend(link_key.iter().map(|key| ("link signing key".to_owned(), link_key::fingerprint(key))));
    descriptions.extend(
        restore_source
            .archive
            .iter()
            .map(|(address, round)| ("restored archive".to_owned(), format!("{address}, round {round}"))),
    );
    let continued = restore_source.continued_journeys.iter();
    descriptions
        .extend(continued.map(|journey| (format!("journey {journey}"), "continued after the restore".to_owned())));
    descriptions.extend(restore_source.is_rehearsal.then(|| ("rehearsal".to_owned(), "on".to_owned())));
    descriptions.insert("access".to_owned(), if keyring.is_secured { "secured" } else { "unsecured" }.to_owned());
    descriptions.extend(keyring.keys.values().map(|key| {
        let until = key.expires_at.map_or_else(String::new, |end| format!(" until {end}"));
        let grants = key.browser.as_ref().map_or_else(
            || Role::join(&key.roles, ", "),
            |browser| browser.origins.iter().fold("browser".to_owned(), |grants, origin| format!("{grants}, {origin}")),
        );
        (format!("API key {}", key.name), format!("[{grants}] from {}{until}", key.issued_at))
    }));
    descriptions.extend(restoration.as_ref().and_then(|restoration| restoration.catch_up).map(|catch_up| {
        let state = match catch_up.finish.map(|finish| finish.drop_before) {
            None => format!("from a backup of {}", catch_up.backup_at),
            Some(None) => "finished".to_owned(),
            Some(Some(before)) => format!("finished, without the messages that were due before {before}"),
        };
        ("catch-up".to_owned(), state)
    }));
    descriptions.extend(kill_switches.on.iter().filter(|switch| !topology.is_backed_up(switch)).map(|switch| {
        let SendingPause { by, reason, until, .. } = &switch.hold;
        let until = until.map_or_else(String::new, |until| format!(" until {until}"));
        // Such a reason quotes a provider, and so may name a recipient.
        let is_quoted = matches!(switch.scope, KillSwitchScope::Delivery { provider: Some(_), .. });
        let reason = reason_suffix(if is_quoted { "its messages are not delivered" } else { reason });
        (format!("kill switch for {}", switch.scope), format!("turned on by {by}{until}{reason}"))
    }));
    descriptions
}

fn describe_split(SplitRecord { id, shard, first, second, state, .. }: &SplitRecord) -> (String, String) {
    (
        format!("operation {id}"),
        format!("shard {shard} into shards {} and {}: {}", first.shard, second.shard, state.as_str()),
    )
}

fn describe_rebuild(RebuildRecord { shard, survivor, catch_up, .. }: &RebuildRecord) -> (String, String) {
    let state = match catch_up.finish.map(|finish| finish.drop_before) {
        None => format!("from node {}, complete until {}", survivor.node, catch_up.backup_at),
        Some(None) => "released".to_owned(),
        Some(Some(before)) => format!("released, without the messages that were due before {before}"),
    };
    (format!("rebuild of shard {shard}"), state)
}

/// Returns the names and values of the settings for merging and erasing customers.
fn describe_identity_settings(
    merge: &MergeSettings,
    retention: CustomerRetention,
    erase_days: u32,
) -> [(String, String); 5] {
    [
        ("merge", merge.mode.to_string()),
        ("merge_blocked_ids", merge.blocked_ids.join(", ")),
        ("visitor_days", retention.visitor_days.to_string()),
        ("silent_days", retention.silent_days.to_string()),
        ("erase_days", erase_days.to_string()),
    ]
    .map(|(name, value)| (name.to_owned(), value))
}

/// Returns the names and values of the cluster-wide settings.
fn describe_settings(cluster: &ClusterRecord) -> [(String, String); 7] {
    let settings = [
        ("format", cluster.format.to_string()),
        ("fallback_zone", cluster.fallback_zone.clone()),
        ("trigger_max_age_hours", cluster.trigger_max_age_hours.to_string()),
        ("dedup_days", cluster.dedup_days.to_string()),
        ("history_days", cluster.history_days.to_string()),
        ("records_days", cluster.records_days.to_string()),
        ("hash of the join token", cluster.token_hash.chars().take(HASH_DIGITS_SHOWN).collect()),
    ];
    settings.map(|(name, value)| (name.to_owned(), value))
}

/// Describes a node's maintenance or decommissioning, with its operator and reason.
pub fn describe_restriction(record: &NodeRestrictionRecord) -> String {
    let NodeRestrictionRecord { restriction, by, reason, .. } = record;
    let what = match restriction {
        NodeRestriction::Maintenance => "maintenance",
        NodeRestriction::Decommissioning => "decommissioned",
    };
    format!("{what} by {by}{}", reason_suffix(reason))
}

fn describe_operation(operation: &MoveOperation) -> String {
    let MoveOperation { shard, from, to, state, cancelled, .. } = operation;
    let from = from.map_or_else(String::new, |from| format!(" from node {}", from.node));
    let cancelled = if *cancelled { ", being cancelled" } else { "" };
    format!("shard {shard}{from} to node {}: {}{cancelled}", to.node, state.as_str())
}

fn describe_balancer(balancer: &BalancerSettings) -> [(String, String); 7] {
    let BalancerSettings { paused, patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second, .. } = balancer;
    let paused = paused.as_ref().map_or_else(
        || "running".to_owned(),
        |pause| format!("paused by {} until {}{}", pause.by, pause.until, reason_suffix(&pause.reason)),
    );
    let rate = snapshot_mib_per_second.map_or_else(|| "as configured".to_owned(), |rate| format!("{rate} MiB/s"));
    let descriptions = [
        ("balancer", paused),
        ("down after", format!("{:#}", SignedDuration::from_millis((*patience_ms).into()))),
        ("max concurrent moves", moves_at_once.to_string()),
        ("max concurrent moves per node", moves_per_node.to_string()),
        ("snapshot rate", rate),
        ("remove after", format!("{:#}", SignedDuration::from_millis(balancer.removal_grace_ms().into()))),
        ("split above", format!("{} MiB", balancer.split_above_mib())),
    ];
    descriptions.map(|(what, value)| (what.to_owned(), value))
}

fn reason_suffix(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(": {reason}") }
}
