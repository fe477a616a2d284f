//! `baton list`

use std::collections::BTreeMap;

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::kind::{advise, kind};
use super::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::{CliError, ClusterConnection, CommandOutput, display, table};

/// List published documents.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Kind of document to list, such as `journeys` [default: all kinds]
    #[arg(default_value = "", hide_default_value = true, value_parser = kind)]
    kind: String,
    #[command(flatten)]
    limit: LimitArgs,
}

impl ListArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::ListDefinitionsRequest { kind: self.kind, page_size: PAGE_SIZE, ..Default::default() };
        let listed = Pages::new(connection, request.clone()).collect(&self.limit, |page| page.definitions).await;
        let (definitions, is_truncated) = listed.map_err(|error| advise(&request.kind, error))?;
        let states = if request.kind == "Journey" { states(connection).await } else { BTreeMap::new() };
        let row = |document: &pb::Definition| {
            let published = display::format_time(document.publish_time);
            let pb::Definition { kind, id, version, by, source, .. } = document.clone();
            [kind, id, version.to_string(), published, by, source]
        };
        let text = if states.is_empty() {
            table(["KIND", "ID", "VERSION", "PUBLISHED", "BY", "SOURCE"], definitions.iter().map(row))
        } else {
            let with_state = |[kind, id, version, published, by, source]: [String; 6]| {
                let state = states.get(&id).cloned().unwrap_or_default();
                [kind, id, version, published, by, source, state]
            };
            table(
                ["KIND", "ID", "VERSION", "PUBLISHED", "BY", "SOURCE", "STATE"],
                definitions.iter().map(row).map(with_state),
            )
        };
        let text = text + &self.limit.note(is_truncated, "documents");
        Ok(CommandOutput::new(list("definitions", definitions.iter().map(json::from_pb), is_truncated), text))
    }
}

/// The state of each journey; none if the node does not report them.
async fn states(connection: &ClusterConnection) -> BTreeMap<String, String> {
    let request = pb::ListJourneysRequest::default();
    let listed = connection.client().ask(request, async |node, request| node.journeys().list(request).await).await;
    let journeys = listed.unwrap_or_default().journeys.into_iter();
    journeys.filter(|journey| !journey.state.is_empty()).map(|journey| (journey.id, journey.state)).collect()
}
