//! `baton source list` and `baton source show`

use baton_model::plural::counted;
use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;
use baton_wire::{health, json};

use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// The most characters of a payload in the text output. `--output json` has all that is stored.
const EXCERPT_CHARS_MAX: usize = 300;

pub(super) async fn list(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let listed = fetch_sources(connection, String::new()).await?;
    let row = |source: &pb::SourceStatus| {
        let pb::SourceStatus { id, origin, payloads, events, unmatched, set_aside, refused, .. } = source;
        let [payloads, events, unmatched, set_aside] = [payloads, events, unmatched, set_aside].map(u64::to_string);
        let lag = source.partitions.iter().filter_map(lag).reduce(|sum, lag| sum + lag);
        let state = state(source).to_owned();
        let refused = refused.to_string();
        [id.clone(), origin.clone(), state, payloads, events, unmatched, set_aside, or_dash(lag), refused]
    };
    let heading = ["SOURCE", "FROM", "STATE", "PAYLOADS", "EVENTS", "UNMATCHED", "SET ASIDE", "LAG", "REFUSED"];
    let text = table(heading, listed.sources.iter().map(row)) + &unreachable_nodes_note(&listed);
    Ok(CommandOutput::new(json::from_pb(&listed), text))
}

pub(super) async fn show(connection: &ClusterConnection, source: String) -> Result<CommandOutput, CliError> {
    if source.is_empty() {
        return Err(CliError::usage("the source ID is empty", "run `baton source list` to see the sources"));
    }
    let listed = fetch_sources(connection, source).await?;
    let source = listed.sources.first().cloned().unwrap_or_default();
    Ok(CommandOutput::new(json::from_pb(&source), text(&source) + &unreachable_nodes_note(&listed)))
}

pub(in crate::verbs) async fn fetch_sources(
    connection: &ClusterConnection,
    source: String,
) -> Result<pb::ListSourcesResponse, CliError> {
    let call = async |node: baton_client::Node, request| node.sources().list(request).await;
    Ok(connection.client().ask(pb::ListSourcesRequest { workspace: 0, source }, call).await?)
}

fn text(source: &pb::SourceStatus) -> String {
    let pb::SourceStatus { id, origin, payloads, events, unmatched, set_aside, refused, last_refusal, .. } = source;
    let payloads = counted(payloads, "payload");
    let events = counted(events, "event");
    let mut lines = vec![
        format!("{id}: {origin}, {}", state(source)),
        format!("{payloads}: {events}, {}, {set_aside} set aside", counted(unmatched, "unmatched item")),
    ];
    let requests = counted(refused, "request");
    lines.extend((*refused > 0).then(|| format!("{requests} refused; most recent: {last_refusal}")));
    lines.extend(source.problems.iter().cloned().chain(source.partitions.iter().filter_map(health::loss)));
    if !source.partitions.is_empty() {
        let row = |partition: &pb::PartitionStatus| {
            let pb::PartitionStatus { partition: number, node, next_offset, .. } = partition;
            [number.to_string(), node.to_string(), next_offset.to_string(), or_dash(lag(partition))]
        };
        lines.push(format!(
            "\n{}",
            table(["PARTITION", "NODE", "NEXT OFFSET", "LAG"], source.partitions.iter().map(row))
        ));
    }
    for (heading, set_aside) in [("set aside", true), ("unmatched", false)] {
        let mut leftovers = source.leftovers.iter().filter(|leftover| leftover.set_aside == set_aside).peekable();
        lines.extend(leftovers.peek().map(|_| format!("\nrecently {heading}:")));
        for pb::Leftover { reason, time, partition, offset, excerpt, .. } in leftovers {
            let position =
                partition.zip(*offset).map(|(partition, offset)| format!(", partition {partition}, offset {offset}"));
            lines.push(format!("  {}{}: {reason}", format_time(*time), position.unwrap_or_default()));
            lines.push(format!("    {}", one_line(excerpt, EXCERPT_CHARS_MAX)));
        }
    }
    lines.join("\n")
}

fn state(source: &pb::SourceStatus) -> &'static str {
    match (source.paused, source.problems.is_empty()) {
        (true, _) => "paused",
        (false, true) => "working",
        (false, false) => "failing",
    }
}

fn lag(partition: &pb::PartitionStatus) -> Option<u64> {
    partition.end_offset.map(|end| end.saturating_sub(partition.next_offset))
}

fn or_dash(number: Option<u64>) -> String {
    number.map_or_else(|| "-".to_owned(), |number| number.to_string())
}

fn unreachable_nodes_note(listed: &pb::ListSourcesResponse) -> String {
    listed
        .missing_nodes
        .iter()
        .map(|node| format!("\nnode {node} is unreachable, so its data is not included"))
        .collect::<Vec<_>>()
        .concat()
}
