//! `baton cluster plan` and `apply-plan`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use super::operations;
use super::wait::Wait;
use crate::verbs::by::by;
use crate::{Answer, Connection, Failure, table};

pub(super) async fn run(connection: &Connection) -> Result<Answer, Failure> {
    let call = async |node: baton_client::Node, request| node.cluster().plan_rebalance(request).await;
    let plan = connection.client().ask(admin::PlanRebalanceRequest {}, call).await?;
    Ok(Answer::new(json::from_pb(&plan), text(&plan)))
}

/// Start the moves of a plan.
#[derive(Debug, clap::Args)]
pub struct ApplyPlan {
    /// Version printed by `baton cluster plan`; the plan is rejected if the cluster has changed since
    #[arg(long)]
    version: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: Wait,
}

impl ApplyPlan {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let request = admin::ApplyPlanRequest { version: self.version, by: self.by };
        let call = async |node: baton_client::Node, request| node.cluster().apply_plan(request).await;
        operations::begun(connection, &connection.client().tell(request, call).await?, self.wait).await
    }
}

fn text(plan: &admin::Plan) -> String {
    let admin::Plan { version, moves, leads, stuck, nodes } = plan;
    let change =
        |before: u32, after: u32| if before == after { before.to_string() } else { format!("{before} → {after}") };
    let node = |node: &admin::NodePlan| {
        let admin::NodePlan { node, replicas, replicas_after, leads, leads_after } = *node;
        [node.to_string(), change(replicas, replicas_after), change(leads, leads_after)]
    };
    let mut parts = vec![table(["NODE", "REPLICAS", "LEADER OF"], nodes.iter().map(node))];
    if !moves.is_empty() {
        let from = |from: u64| if from == 0 { "(new)".to_owned() } else { from.to_string() };
        let row = |change: &admin::Move| {
            [change.shard.to_string(), from(change.from), change.to.to_string(), mib(change.bytes).to_string()]
        };
        parts.push(table(["SHARD", "FROM", "TO", "MIB"], moves.iter().map(row)));
    }
    if !stuck.is_empty() {
        let replicas = counted(stuck.len(), "replica");
        parts.push(format!("{replicas} must move, but no other node is eligible: add a node"));
    }
    parts.push(if moves.is_empty() && leads.is_empty() {
        "nothing to do".to_owned()
    } else {
        let mib = mib(moves.iter().map(|change| change.bytes).sum());
        let (replicas, shards) = (counted(moves.len(), "replica"), counted(leads.len(), "shard"));
        format!(
            "the plan moves {replicas} ({mib} MiB) and the leadership of {shards}\n\
             To apply it: baton cluster apply-plan --version {version}"
        )
    });
    parts.join("\n\n")
}

/// To the nearest.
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
        };
        let plan = admin::Plan {
            version: 12,
            moves: vec![
                admin::Move { shard: 3, from: 1, to: 4, bytes: 7 << 20 },
                admin::Move { shard: 5, from: 0, to: 4, bytes: 0 },
            ],
            leads: Vec::new(),
            stuck: Vec::new(),
            nodes: vec![node(1, 4, 3), node(4, 0, 2)],
        };
        let text = text(&plan);
        let lines: Vec<String> =
            text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        let expected = [
            "NODE REPLICAS LEADER OF",
            "1 4 → 3 1",
            "4 0 → 2 1",
            "",
            "SHARD FROM TO MIB",
            "3 1 4 7",
            "5 (new) 4 0",
            "",
            "the plan moves 2 replicas (7 MiB) and the leadership of 0 shards",
            "To apply it: baton cluster apply-plan --version 12",
        ];
        assert_eq!(lines, expected);
        assert!(super::text(&admin::Plan::default()).ends_with("nothing to do"));
    }
}
