//! `baton cluster audit`

use baton_wire::pb::admin::v1 as admin;
use baton_wire::{instant, json};
use jiff::Timestamp;

use crate::display::format_time;
use crate::verbs::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Show the audit log, newest entries first.
#[derive(Debug, clap::Args)]
pub struct ClusterAuditArgs {
    /// Only entries from this time on, such as 2026-03-31T09:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<Timestamp>,
    /// Only entries before this time
    #[arg(long, value_name = "TIME")]
    until: Option<Timestamp>,
    /// Only entries whose column BY contains this name of a person or an API key
    #[arg(long, value_name = "NAME")]
    person: Option<String>,
    #[command(flatten)]
    limit: LimitArgs,
}

impl ClusterAuditArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = admin::GetAuditLogRequest {
            page_size: PAGE_SIZE,
            page_token: String::new(),
            since_time: self.since.map(instant::to_pb),
            until_time: self.until.map(instant::to_pb),
            person: self.person.unwrap_or_default(),
        };
        let (entries, is_truncated) = Pages::new(connection, request).collect(&self.limit, |page| page.entries).await?;
        let text = text(&entries) + &self.limit.note(is_truncated, "entries");
        Ok(CommandOutput::new(list("entries", entries.iter().map(json::from_pb), is_truncated), text))
    }
}

fn text(entries: &[admin::AuditEntry]) -> String {
    table(["ENTRY", "TIME", "BY", "ACTION", "WHAT CHANGED"], entries.iter().flat_map(rows))
}

/// Returns one row for each change. Only the first row names the operator.
fn rows(entry: &admin::AuditEntry) -> Vec<[String; 5]> {
    let admin::AuditEntry { number, at, by, action, changes, refused } = entry;
    let mut changed: Vec<String> = changes.iter().map(change).collect();
    if changed.is_empty() {
        changed.push(if refused.is_empty() { "nothing".to_owned() } else { format!("refused: {refused}") });
    }
    let columns = [number.to_string(), format_time(*at), by.clone(), action.clone()];
    let columns = std::iter::once(columns).chain(std::iter::repeat_with(Default::default));
    columns.zip(changed).map(|([number, at, by, action], changed)| [number, at, by, action, changed]).collect()
}

fn change(change: &admin::AuditChange) -> String {
    let admin::AuditChange { what, before, after } = change;
    match (before.as_str(), after.as_str()) {
        ("", after) => format!("{what}: {after}"),
        (before, "") => format!("{what}: {before} → removed"),
        (before, after) => format!("{what}: {before} → {after}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_has_a_line_and_a_refusal_its_reason() {
        let change = |what: &str, before: &str, after: &str| admin::AuditChange {
            what: what.to_owned(),
            before: before.to_owned(),
            after: after.to_owned(),
        };
        let entry = |number, changes, refused: &str| admin::AuditEntry {
            number,
            at: Some(instant::to_pb("2026-12-17T12:00:00Z".parse().unwrap())),
            by: "ada".to_owned(),
            action: "maintenance".to_owned(),
            changes,
            refused: refused.to_owned(),
        };
        let changes =
            vec![change("node 1", "serves", "maintenance by ada"), change("operation 7", "", "shard 3 to node 4")];
        let text = text(&[entry(2, Vec::new(), "node 9 does not exist"), entry(1, changes, "")]);
        let lines: Vec<String> =
            text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        let expected = [
            "ENTRY TIME BY ACTION WHAT CHANGED",
            "2 2026-12-17T12:00:00Z ada maintenance refused: node 9 does not exist",
            "1 2026-12-17T12:00:00Z ada maintenance node 1: serves → maintenance by ada",
            "operation 7: shard 3 to node 4",
        ];
        assert_eq!(lines, expected);
    }
}
