//! `baton cluster health`

use std::time::Duration;

use baton_client::ClientConfig;
use baton_model::plural::{agreeing, counted};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::wait::POLL_INTERVAL;
use crate::display::format_time;
use crate::verbs::duration::parse_duration;
use crate::verbs::source;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// How long a new node that listens may take to save its first context.
const CONTEXT_WAIT_MAX: Duration = Duration::from_secs(10);

/// How long the statistics may take. Health is reported without them after that.
const STATS_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
pub struct ClusterHealthArgs {
    /// Wait until the cluster is healthy, for at most ten minutes or a duration such as `--wait=30s`
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10m",
        value_parser = parse_duration
    )]
    wait: Option<SignedDuration>,
}

impl ClusterHealthArgs {
    /// How long to wait, if at all.
    pub(crate) fn wait(&self) -> Option<Duration> {
        self.wait.map(SignedDuration::unsigned_abs)
    }
}

/// Reports once the cluster is healthy, or returns the last report when the time is up. No node needs to be running
/// yet, and `find_config` may lack the context that the first start of that node saves.
pub(crate) async fn wait_until_healthy(
    find_config: impl Fn() -> Result<ClientConfig, CliError>,
    wait: Duration,
    now: Timestamp,
) -> Result<CommandOutput, CliError> {
    let advice = "check that a node is running at the endpoint";
    let mut last = Err(CliError::new(CliExit::Unavailable, format!("no node responded within {wait:?}"), advice));
    let mut config = find_config()?;
    let mut first_refusal = None;
    let waiting = async {
        loop {
            last = async { report(&ClusterConnection::with_config(config.clone()).await?, now).await }.await;
            match &last {
                Ok(CommandOutput { exit: CliExit::Violations, .. })
                | Err(CliError { exit: CliExit::Unavailable, .. }) => {}
                Err(CliError { exit: CliExit::Refused, .. })
                    if config.key.is_none()
                        && first_refusal.get_or_insert_with(Instant::now).elapsed() < CONTEXT_WAIT_MAX => {}
                _ => return,
            }
            sleep(POLL_INTERVAL).await;
            if let Ok(newer) = find_config() {
                config = newer;
            }
        }
    };
    let _ = timeout(wait, waiting).await;
    last
}

pub(super) async fn report(connection: &ClusterConnection, now: Timestamp) -> Result<CommandOutput, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    let cluster = connection.client().ask(admin::GetClusterRequest {}, call).await?;
    let warnings = event_warnings(&cluster);
    let sources = source::status::fetch_sources(connection, String::new()).await.ok();
    let is_whole = cluster.shards.iter().all(|shard| shard.leader != 0);
    let stats = if is_whole { recent_stats(connection).await } else { None };
    let health = baton_wire::health::report(&cluster, sources.as_ref(), stats.as_ref(), now);
    let findings: Vec<_> = health.findings.into_iter().map(|finding| finding.text).collect();
    let delivery_warnings = health.warnings;
    // They do not make the cluster unhealthy, because an operator cannot fix them.
    let unknown: Option<u64> = stats.map(|stats| stats.rows.iter().map(|row| row.unknown).sum());
    let value = json!({
        "healthy": findings.is_empty(),
        "closed": cluster.closed,
        "findings": findings,
        "event_warnings": warnings,
        "delivery_warnings": delivery_warnings,
        "unknown_messages": unknown,
        "archive": cluster.archive.as_ref().map(baton_wire::json::from_pb),
    });
    let is_healthy = findings.is_empty();
    let mut lines = findings;
    if is_healthy {
        let nodes = cluster.nodes.iter().filter(|node| node.ready).count();
        let shards = cluster.shards.len();
        let are = agreeing(nodes, "is", "are");
        let have = agreeing(shards, "has", "have");
        let nodes = counted(nodes, "node");
        let shards = counted(shards, "shard");
        lines.push(format!("healthy: {nodes} {are} ready, {shards} {have} a leader and all replicas"));
    }
    let archive = cluster.archive.as_ref().map(baton_wire::health::of_archive);
    lines.extend(archive.filter(|state| !lines.iter().any(|finding| finding.starts_with(state))));
    lines.extend(delivery_warnings.iter().map(|warning| format!("warning: {warning}")));
    if !cluster.closed {
        let risk = "any client that can reach the cluster can read and change everything";
        lines.push(format!("unsecured: {risk}; run `baton cluster secure`"));
    }
    if let Some(count @ 1..) = unknown {
        lines.push(format!(
            "messages with an unknown outcome today and yesterday: {count}; see `baton message list --state unknown`, \
             and `--state dead` for those that timed out"
        ));
    }
    if !warnings.is_empty() {
        lines.push("warnings about received events, for their senders to review:".to_owned());
        lines.extend(warnings);
    }
    let exit = if is_healthy { CliExit::Success } else { CliExit::Violations };
    Ok(CommandOutput { exit, ..CommandOutput::new(value, lines.join("\n")) })
}

/// The statistics of today and yesterday, or `None` if they are unavailable.
async fn recent_stats(connection: &ClusterConnection) -> Option<pb::StatsResponse> {
    let call = async |node: baton_client::Node, request| node.journeys().stats(request).await;
    let stats = connection.client().ask(pb::StatsRequest { days: 2, ..Default::default() }, call);
    timeout(STATS_WAIT_MAX, stats).await.ok()?.ok()
}

/// The warnings that all nodes gave to senders of events, the most frequent first. They say nothing about the health of
/// the cluster.
fn event_warnings(cluster: &admin::Cluster) -> Vec<String> {
    let mut given: Vec<_> = cluster.nodes.iter().flat_map(|node| &node.event_warnings).collect();
    given.sort_by_key(|counted| std::cmp::Reverse(counted.count));
    let line = |counted: &&admin::CountedWarning| {
        let pb::EventWarning { field, message, .. } = counted.warning.clone().unwrap_or_default();
        let count = counted.count;
        let last = format_time(counted.last_time);
        let customer = &counted.customer_id;
        let whose = if customer.is_empty() { String::new() } else { format!(", customer {customer}") };
        format!("{count} × {field}: {message} (last {last}{whose})")
    };
    given.iter().map(line).collect()
}
