//! `baton cluster plan` and `apply-plan`

use std::time::Duration;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use indicatif::HumanDuration;

use super::operations;
use super::wait::WaitArgs;
use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Plan the moves that would balance the cluster.
#[derive(Debug, clap::Args)]
pub struct ClusterPlanArgs {
    /// Show what would happen if this node were gone
    #[arg(long, value_name = "NODE", value_parser = clap::value_parser!(u64).range(1..))]
    without: Option<u64>,
}

impl ClusterPlanArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = admin::PlanRebalanceRequest { without_node: self.without.unwrap_or(0) };
        let call = async |node: baton_client::Node, request| node.cluster().plan_rebalance(request).await;
        let plan = connection.client().ask(request, call).await?;
        if self.without.is_some() && plan.version != 0 {
            return Err(CliError::usage("the controller's release does not support --without", "upgrade all nodes"));
        }
        Ok(CommandOutput::new(json::from_pb(&plan), text(&plan)))
    }
}

/// Start the moves of a plan.
#[derive(Debug, clap::Args)]
pub struct ApplyPlanArgs {
    /// Version printed by `baton cluster plan`; the plan is rejected if the cluster has changed since
    #[arg(long)]
    version: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ApplyPlanArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = admin::ApplyPlanRequest { version: self.version, by: self.by };
        let call = async |node: baton_client::Node, request| node.cluster().apply_plan(request).await;
        operations::report_started(connection, &connection.client().ask(request, call).await?, self.wait).await
    }
}

fn text(plan: &admin::Plan) -> String {
    let admin::Plan { version, moves, leads, stuck, nodes, duration_seconds, split } = plan;
    let change = |[before, after]: [String; 2]| if before == after { before } else { format!("{before} → {after}") };
    let node = |node: &admin::NodePlan| {
        let [replicas, leads, size, disk, load] = baton_wire::plan::figures(node).map(change);
        [node.node.to_string(), replicas, leads, size, disk, load]
    };
    let mut parts = vec![table(["NODE", "REPLICAS", "LEADER OF", "GIB", "DISK %", "LOAD %"], nodes.iter().map(node))];
    if !moves.is_empty() {
        let from = |from: u64| if from == 0 { "(new)".to_owned() } else { from.to_string() };
        let row = |change: &admin::Move| {
            [
                change.shard.to_string(),
                from(change.from),
                change.to.to_string(),
                mib(change.bytes).to_string(),
                change.reason.clone(),
            ]
        };
        parts.push(table(["SHARD", "FROM", "TO", "MIB", "REASON"], moves.iter().map(row)));
    }
    if !leads.is_empty() {
        let row = |lead: &admin::Lead| [lead.shard.to_string(), lead.node.to_string(), lead.reason.clone()];
        parts.push(table(["SHARD", "NEW LEADER", "REASON"], leads.iter().map(row)));
    }
    if let Some(admin::PlannedSplit { shard, bytes, reason }) = split {
        parts.push(format!("shard {shard} ({} MiB) is split, because {reason}", mib(*bytes)));
    }
    if !stuck.is_empty() {
        let replicas = counted(stuck.len(), "replica");
        parts.push(format!("{replicas} must move, but no other node is eligible: add a node"));
    }
    parts.push(if moves.is_empty() && leads.is_empty() && split.is_none() {
        "nothing to do".to_owned()
    } else {
        let mib = mib(moves.iter().map(|change| change.bytes).sum());
        let replicas = counted(moves.len(), "replica");
        let shards = counted(leads.len(), "shard");
        let duration = HumanDuration(Duration::from_secs(*duration_seconds.max(&1)));
        let advice = if *version == 0 {
            "This assumes that the node is gone, and cannot be applied".to_owned()
        } else {
            format!("To apply it: baton cluster apply-plan --version {version}")
        };
        let changes = format!("moves {replicas} ({mib} MiB) and the leadership of {shards}");
        format!("the plan {changes}, which takes at least {duration}\n{advice}")
    });
    parts.join("\n\n")
}

/// Rounds to the nearest MiB.
fn mib(bytes: u64) -> u64 {
    (bytes + (1 << 19)) >> 20
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_says_what_it_does_to_each_node_and_how_to_begin_it() {
        let node = |node, replicas, replicas_after| admin::NodePlan {
            node,
            replicas,
            replicas_after,
            leads: 1,
            leads_after: 1,
            bytes: u64::from(replicas) << 29,
            bytes_after: u64::from(replicas_after) << 29,
            disk_bytes: 10 << 30,
            load: 300_000,
            load_after: 200_000,
        };
        let plan = admin::Plan {
            version: 12,
            duration_seconds: 180,
            moves: vec![
                admin::Move { shard: 3, from: 1, to: 4, bytes: 7 << 20, reason: "evens out the data".to_owned() },
                admin::Move { shard: 5, from: 0, to: 4, bytes: 0, reason: "too few replicas".to_owned() },
            ],
            leads: Vec::new(),
            stuck: Vec::new(),
            split: None,
            nodes: vec![node(1, 4, 3), node(4, 0, 2)],
        };
        let text = text(&plan);
        let lines: Vec<String> =
            text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        let expected = [
            "NODE REPLICAS LEADER OF GIB DISK % LOAD %",
            "1 4 → 3 1 2.0 → 1.5 20 → 15 30 → 20",
            "4 0 → 2 1 0.0 → 1.0 0 → 10 30 → 20",
            "",
            "SHARD FROM TO MIB REASON",
            "3 1 4 7 evens out the data",
            "5 (new) 4 0 too few replicas",
            "",
            "the plan moves 2 replicas (7 MiB) and the leadership of 0 shards, which takes at least 3 minutes",
            "To apply it: baton cluster apply-plan --version 12",
        ];
        assert_eq!(lines, expected);
        assert!(super::text(&admin::Plan::default()).ends_with("nothing to do"));
    }
}
