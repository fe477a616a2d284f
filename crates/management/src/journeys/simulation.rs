//! Replays a customer's history, or given events, with the original documents or with others.

use baton_api::replay::{ReplayedDecisions, load_history, replay_history};
use baton_customer::replay::{RecordedHistory, ReplayDocuments};
use baton_model::event::Event;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::CustomerId;
use baton_rpc::page;
use baton_rpc::request::{self, RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::decision;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::LocalCustomers;

use super::JourneyService;

impl JourneyService {
    pub(super) async fn simulate_here(
        &self,
        request: pb::SimulateRequest,
        customer: CustomerId,
    ) -> Result<pb::SimulateResponse, RpcError> {
        let pb::SimulateRequest { events, files, version, as_decided, until, page_size, page_token, .. } = request;
        let size = page::size(page_size)?;
        let list = format!("simulation {customer}");
        let after: usize = page::decode_numeric_token(&list, &page_token)?.unwrap_or(0);
        if as_decided && (!events.is_empty() || !files.is_empty() || version != 0) {
            return Err(invalid_field("as_decided", "cannot be combined with `events`, `files` or `version`").into());
        }
        let events = parse_events(events, &customer)?;
        let until = request::parse_optional_timestamp("until", until)?;
        let LocalCustomers { definitions, clock, .. } = &*self.customers;
        let documents = if as_decided {
            ReplayDocuments::Original(definitions.newest())
        } else {
            ReplayDocuments::Replacement(
                definitions.compile_with_changes((version != 0).then_some(DefinitionsVersion(version)), &files).await?,
            )
        };
        let inputs = if events.is_empty() {
            load_history(&self.customers, &customer).await?
        } else {
            RecordedHistory::from_events(customer, events)
        };
        let ReplayedDecisions { records, is_truncated: begins_late, is_approximate: approximate } =
            replay_history(&self.customers, inputs, documents, until.unwrap_or_else(|| clock.now())).await?;
        let end = records.len().min(after + size);
        let decisions = records.iter().take(end).skip(after).map(decision::to_pb).collect();
        let next_page_token =
            if end < records.len() { page::encode_token(&list, &end.to_string()) } else { String::new() };
        Ok(pb::SimulateResponse { decisions, next_page_token, begins_late, approximate })
    }
}

/// Parses events, which must belong to `customer` and have timestamps.
fn parse_events(events: Vec<pb::Event>, customer: &CustomerId) -> Result<Vec<Event>, RequestError> {
    let mut parsed = Vec::with_capacity(events.len());
    for (index, event) in events.into_iter().enumerate() {
        let fault = |what: String| invalid_field("events", format!("[{index}].{what}"));
        let event = CustomerEvent::try_from(event).map_err(|error| fault(error.to_string()))?;
        if event.customer != *customer {
            return Err(fault(format!("customer_id: expected `{customer}`, but found `{}`", event.customer)));
        }
        if event.event.timestamp.is_none() {
            return Err(fault("timestamp: is required: specify the time of the event in RFC 3339 format".to_owned()));
        }
        parsed.push(event.event);
    }
    Ok(parsed)
}
