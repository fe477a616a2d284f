//! `baton journey simulate`

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use baton_files::{FileImport, ImportOptions, ImportRowError, ImportedEvent};
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::json;

use crate::display::{format_time, replay_notes};
use crate::verbs::documents::DocumentSources;
use crate::verbs::paging::{PAGE_SIZE, Pages};
use crate::{CliError, ClusterConnection, CommandOutput};

/// Replay a customer's history against draft documents.
#[derive(Debug, clap::Args)]
pub struct JourneySimulateArgs {
    /// ID of the customer
    customer_id: String,
    /// Draft documents to use instead of the published ones: a file, or a directory of `.yaml`, `.yml` and `.json`
    /// files
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
    /// JSON file of events to replay instead of the recorded history, in the format of `baton event import`
    #[arg(long, value_name = "FILE")]
    events: Option<PathBuf>,
    /// Version to compare with, or `then` for the decisions that were actually made; only differences are shown
    #[arg(long, value_name = "VERSION")]
    against: Option<Baseline>,
    /// Time at which the simulation ends (RFC 3339) [default: now]
    #[arg(long, value_name = "TIME")]
    until: Option<Timestamp>,
}

/// The decisions with which a simulation is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Baseline {
    /// The decisions that were made.
    Recorded,
    /// The decisions under a published version.
    Version(u64),
}

impl FromStr for Baseline {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "then" => Ok(Self::Recorded),
            number => number.parse().map(Self::Version).map_err(|_| "expected a version number or `then`".to_owned()),
        }
    }
}

impl JourneySimulateArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, files, events, against, until } = self;
        let files = if files.is_empty() { Vec::new() } else { DocumentSources { files }.read()? };
        let events = events.map(|path| read_events(&path)).transpose()?.unwrap_or_default();
        let until = until.map(baton_wire::instant::to_pb);
        let request = pb::SimulateRequest { customer_id, events, until, ..pb::SimulateRequest::default() };
        let new = decisions(connection, pb::SimulateRequest { files, ..request.clone() }).await?;
        let Some(against) = against else {
            let lines: Vec<String> = new.decisions.iter().map(line).collect();
            let value = json!({"decisions": new.decisions.iter().map(json::from_pb).collect::<Vec<_>>()});
            return Ok(CommandOutput::new(
                value,
                format_lines(&lines, "no decisions") + &replay_notes(new.begins_late, false),
            ));
        };
        let other = match against {
            Baseline::Recorded => pb::SimulateRequest { as_decided: true, ..request },
            Baseline::Version(version) => pb::SimulateRequest { version, ..request },
        };
        let old = decisions(connection, other).await?;
        let removed = subtract_decisions(&old.decisions, &new.decisions);
        let added = subtract_decisions(&new.decisions, &old.decisions);
        let lines = differences(&removed, &added);
        let list = |records: &[pb::DecisionRecord]| records.iter().map(json::from_pb).collect::<Vec<_>>();
        let value = json!({"only_before": list(&removed), "only_now": list(&added), "approximate": old.approximate});
        let notes = replay_notes(new.begins_late, old.approximate);
        Ok(CommandOutput::new(value, format_lines(&lines, "every decision is the same") + &notes))
    }
}

/// Returns `these` minus `those`, as multisets.
fn subtract_decisions(these: &[pb::DecisionRecord], those: &[pb::DecisionRecord]) -> Vec<pb::DecisionRecord> {
    let mut known: BTreeMap<String, usize> = BTreeMap::new();
    for record in those {
        *known.entry(line(record)).or_default() += 1;
    }
    let is_known = |record: &&pb::DecisionRecord| match known.get_mut(&line(record)) {
        Some(left) if *left > 0 => {
            *left -= 1;
            true
        }
        _ => false,
    };
    let (_, only): (Vec<_>, Vec<_>) = these.iter().partition(is_known);
    only.into_iter().cloned().collect()
}

/// Lists the removed and the added decisions by time. Decisions of one instant keep their order, so that causes precede
/// effects.
fn differences(removed: &[pb::DecisionRecord], added: &[pb::DecisionRecord]) -> Vec<String> {
    let marked = removed.iter().map(|record| ('-', record)).chain(added.iter().map(|record| ('+', record)));
    let mut marked: Vec<_> = marked.collect();
    marked.sort_by_key(|(_, record)| record.at.map(|at| (at.seconds, at.nanos)));
    marked.into_iter().map(|(mark, record)| format!("{mark} {}", line(record))).collect()
}

fn line(record: &pb::DecisionRecord) -> String {
    format!("{}  {}", format_time(record.at), record.summary)
}

fn format_lines(lines: &[String], if_empty: &str) -> String {
    if lines.is_empty() { if_empty.to_owned() } else { lines.join("\n") }
}

/// Fetches all pages of a simulation's decisions.
async fn decisions(
    connection: &ClusterConnection,
    request: pb::SimulateRequest,
) -> Result<pb::SimulateResponse, CliError> {
    let customer = request.customer_id.clone();
    let mut pages = Pages::for_customer(connection, &customer, pb::SimulateRequest { page_size: PAGE_SIZE, ..request });
    let mut all = pb::SimulateResponse::default();
    while let Some(page) = pages.try_next().await? {
        all.decisions.extend(page.decisions);
        all.begins_late = page.begins_late;
        all.approximate = page.approximate;
    }
    Ok(all)
}

fn read_events(path: &Path) -> Result<Vec<pb::Event>, CliError> {
    let import = FileImport::open(path, ImportOptions::default()).map_err(|error| CliError::import(path, error))?;
    let events = import.events(|bytes| bytes).map_err(|error| CliError::file(path, &error))?;
    let event = |event: Result<ImportedEvent, ImportRowError>| match event {
        Ok(ImportedEvent { event, .. }) => Ok(event),
        Err(error) => Err(CliError::usage(format!("{}: {error}", path.display()), "fix that line")),
    };
    events.map(event).collect()
}

#[cfg(test)]
mod tests {
    //! The tests write a decision as its time in seconds, a space and its summary.

    use baton_wire::pb::google;

    use super::*;

    fn decisions(texts: &[&str]) -> Vec<pb::DecisionRecord> {
        let decision = |text: &&str| {
            let (seconds, summary) = text.split_once(' ').unwrap();
            let at = Some(google::Timestamp { seconds: seconds.parse().unwrap(), nanos: 0 });
            pb::DecisionRecord { at, summary: summary.to_owned(), ..pb::DecisionRecord::default() }
        };
        texts.iter().map(decision).collect()
    }

    #[test]
    fn differences_list_causes_before_effects() {
        let check = |old: &[&str], new: &[&str], expected: &[&str]| {
            let old = decisions(old);
            let new = decisions(new);
            let lines = differences(&subtract_decisions(&old, &new), &subtract_decisions(&new, &old));
            let lines: Vec<String> = lines.iter().map(|line| line.replace("1970-01-01T00:00:0", "")).collect();
            assert_eq!(lines, expected);
        };
        check(
            &["1 entered welcome", "1 email hello released", "3 left welcome"],
            &["1 entered welcome", "1 refused by cap", "1 email hello dropped", "2 entered cart"],
            &[
                "- 1Z  email hello released",
                "+ 1Z  refused by cap",
                "+ 1Z  email hello dropped",
                "+ 2Z  entered cart",
                "- 3Z  left welcome",
            ],
        );
        check(&["1 entered cart", "1 entered cart"], &["1 entered cart"], &["- 1Z  entered cart"]);
    }
}
