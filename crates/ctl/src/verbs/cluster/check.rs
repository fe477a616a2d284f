//! `baton cluster check`

use baton_model::plural::{agreeing, counted};
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::{CliError, CliExit, ClusterConnection, CommandOutput, table};

pub(super) async fn run(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let report = connection
        .client()
        .ask_for_long(admin::CheckRequest {}, async |node, request| node.cluster().check(request).await)
        .await?;
    let admin::CheckResponse { customers, enrolments, timers, violations, .. } = &report;
    let customers = counted(customers, "customer");
    let enrolments = counted(enrolments, "enrolment");
    let summary = format!("checked {customers}, {enrolments} and {}{}", counted(timers, "timer"), replicas(&report));
    let value = json::from_pb(&report);
    if violations.is_empty() {
        return Ok(CommandOutput::new(value, format!("{summary}: no problems found")));
    }
    let rows = violations.iter().map(|found| [found.shard.to_string(), found.customer_id.clone(), found.what.clone()]);
    let count = counted(violations.len(), "violation");
    let text = format!("{}\n\n{summary}: {count}", table(["SHARD", "CUSTOMER", "VIOLATION"], rows));
    Ok(CommandOutput { exit: CliExit::Violations, ..CommandOutput::new(value, text) })
}

/// Describes whether the replicas agree. A single node has none to compare.
fn replicas(report: &admin::CheckResponse) -> String {
    let equal = report.equal_replicas;
    let matching = format!("; {} {} the leader", counted(equal, "replica"), agreeing(equal, "matches", "match"));
    match (equal, report.uncompared_replicas) {
        (0, 0) => String::new(),
        (_, 0) => matching,
        (_, uncompared) => {
            format!("{matching}, {uncompared} not compared (`baton cluster health` lists the unreachable nodes)")
        }
    }
}
