//! Shows the events that a source would make from a payload. Nothing is ingested or counted.

use std::collections::VecDeque;
use std::sync::Arc;

use baton_control::definitions::source_ids;
use baton_control::suppression::audit::describe;
use baton_journey::definitions::Definitions;
use baton_journey::suggestions::one_of;
use baton_model::event::Event;
use baton_model::source::{ResolvedCustomers, SkippedItemKind, SourcePayload};
use baton_model::text_id::SourceId;
use baton_ports::errors::QueryError;
use baton_ports::events::IngestEvent;
use baton_rpc::request::{check_workspace, invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_source::{OmittedField, SignatureScheme, SignedRequest, Source, UnmappedItem};
use baton_wire::event::CustomerEvent;
use baton_wire::limits::PAYLOAD_BYTES_MAX;
use baton_wire::pb::v1 as pb;

use super::batch::{ResolvedEvent, SourceBatch};
use super::{SourceService, find_source};
use crate::blocking;

impl SourceService {
    pub(super) async fn try_payload(&self, request: pb::TrySourceRequest) -> Result<pb::TrySourceResponse, RpcError> {
        let pb::TrySourceRequest { workspace, source, files, body, headers, key } = request;
        check_workspace(workspace)?;
        if body.len() > PAYLOAD_BYTES_MAX {
            return Err(invalid_field(
                "body",
                format!("is {} bytes long, but a webhook accepts at most {PAYLOAD_BYTES_MAX}", body.len()),
            )
            .into());
        }
        let headers = headers.into_iter().map(|(name, value)| (name.to_ascii_lowercase(), value)).collect();
        let source = parse_optional_id("source", &source, SourceId::new)?;
        let payload = SourcePayload { headers, key, body: body.into(), ..SourcePayload::default() };
        let definitions = if files.is_empty() {
            Arc::clone(self.definitions.newest().current())
        } else {
            self.definitions.compile_with_changes(None, &files).await?
        };
        let source = Arc::clone(match source {
            Some(id) => find_source(&definitions, &id)?,
            None => single_source(&definitions, &source_ids(&files))?,
        });
        let source = definitions.event_source(source.id.as_str()).unwrap_or(source);
        let name = SignatureScheme::request_fingerprint(
            None,
            SignedRequest { url: "", headers: &payload.headers, body: &payload.body },
        );
        let id = source.id.clone();
        let mut waiting = VecDeque::from([SourcePayload { name, ..payload }]);
        let mut batch = blocking(move || SourceBatch::map(&source, &mut waiting, u64::MAX)).await?;
        batch
            .resolve_customers_with(&self.finder, &mut ResolvedCustomers::new())
            .await
            .map_err(|error| QueryError::FailedPrecondition { reason: error.to_string() })?;
        let event = |ResolvedEvent { gaps, event: IngestEvent { customer, event }, .. }| {
            let left_out =
                gaps.into_iter().map(|gap: OmittedField| format!("{} is omitted: {}", gap.field, gap.reason));
            let notes = left_out.chain(self.ingest_warnings(&event, &definitions)).collect();
            pb::TriedEvent { event: Some(CustomerEvent { customer, event }.into()), notes }
        };
        let leftover = |(_, UnmappedItem { kind, reason, .. })| pb::Leftover {
            set_aside: kind == SkippedItemKind::SetAside,
            reason,
            ..pb::Leftover::default()
        };
        let listed = batch.listed.iter().filter_map(|statements| statements.first()).map(|statement| pb::Leftover {
            reason: format!(
                "no customer has `{}`, so the address would be {}",
                statement.address.text,
                describe(&statement.action)
            ),
            ..pb::Leftover::default()
        });
        Ok(pb::TrySourceResponse {
            source: id.to_string(),
            events: batch.events.into_iter().map(event).collect(),
            leftovers: batch.skipped.into_iter().map(leftover).chain(listed).collect(),
        })
    }

    /// Returns the warnings that an event would get if it arrived now.
    fn ingest_warnings(&self, event: &Event, definitions: &Definitions) -> Vec<String> {
        let settings = self.customers.settings();
        let age = event.timestamp.map_or_default(|timestamp| self.clock.now().duration_since(timestamp));
        let late = match age {
            age if age > settings.history_retention => {
                Some("timestamp is older than the history retention period: the event would be set aside")
            }
            age if age > settings.trigger_max_age => {
                Some("timestamp is too far in the past: the event would not trigger anything")
            }
            _ => None,
        };
        let warnings = baton_customer::warnings(event, &definitions.taxonomy).into_iter();
        warnings
            .map(|warning| format!("{}: {}", warning.field, warning.message))
            .chain(late.map(str::to_owned))
            .collect()
    }
}

/// The only source among those ids, or among all if there are none.
fn single_source<'a>(definitions: &'a Definitions, ids: &[String]) -> Result<&'a Arc<Source>, QueryError> {
    let is_meant = |source: &&Arc<Source>| ids.is_empty() || ids.iter().any(|id| id == source.id.as_str());
    let sources: Vec<&Arc<Source>> = definitions.event_sources.values().filter(is_meant).collect();
    let message = match sources[..] {
        [one] => return Ok(one),
        [] => "no source exists: publish a document of kind `Source`, or specify its file".to_owned(),
        _ => format!(
            "is required: expected {}",
            one_of(&sources.iter().map(|source| source.id.as_str()).collect::<Vec<_>>())
        ),
    };
    Err(QueryError::Invalid { field: "source", message })
}
