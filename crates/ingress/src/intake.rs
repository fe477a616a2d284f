//! Ingests events from Segment-compatible analytics libraries. These libraries retry either a whole batch or nothing,
//! and do not surface rejections. The node therefore retries on their behalf, and reports rejections to the operator.

mod browser;

use std::sync::Arc;

use baton_api::events::warnings::EventWarnings;
use baton_api::internal_client::InternalClient;
use baton_control::definitions::DefinitionStore;
use baton_model::access::{ApiKey, KEY_PREFIX};
use baton_model::event::EventWarning;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_ports::clock::Clock;
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::intake::{AnalyticsIntake, InvalidCall, PostedEvent};
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::retries::ingest_with_retries;

/// Routes the events of analytics libraries to their shards.
pub struct LibraryIntake {
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// Counts warnings about events.
    pub warnings: Arc<EventWarnings>,
    /// Calls the API, which routes to the leader.
    pub calls: InternalClient,
}

impl AnalyticsIntake for LibraryIntake {
    fn ingest(
        &self,
        key: Arc<ApiKey>,
        calls: Vec<Result<PostedEvent, InvalidCall>>,
    ) -> BoxFuture<'_, Vec<EventOutcome>> {
        let take = async move {
            let mut outcomes = vec![EventOutcome::Unknown; calls.len()];
            let mut waiting = Vec::new();
            for (index, call) in calls.into_iter().enumerate() {
                let customer = call.as_ref().ok().map(|posted| posted.event.customer.clone());
                match call.and_then(|posted| self.apply_key_trust(&key, posted)) {
                    Ok(event) => waiting.push((index, event)),
                    Err(InvalidCall { field, message }) => {
                        outcomes[index] =
                            EventOutcome::Rejected { reason: Reason::new(ReasonCode::InvalidEvent, message), field };
                        self.calls.count(&outcomes[index]);
                        self.record_rejection(&key, &outcomes[index], customer.as_ref());
                    }
                }
            }
            let events: Vec<&IngestEvent> = waiting.iter().map(|(_, event)| event).collect();
            for ((index, event), outcome) in waiting.iter().zip(ingest_with_retries(&self.calls, &events).await) {
                self.record_rejection(&key, &outcome, Some(&event.customer));
                outcomes[*index] = outcome;
            }
            outcomes
        };
        take.boxed()
    }

    fn has_visitors(&self) -> bool {
        self.calls.has_visitors()
    }

    fn report_unknown_path(&self, path: &str) {
        // Libraries put their key into some paths.
        let parts: Vec<&str> =
            path.split('/').map(|part| if part.contains(KEY_PREFIX) { "KEY" } else { part }).collect();
        let message = format!("a request to `{}` returned 404: check the URL that the sender uses", parts.join("/"));
        self.warnings.record(&EventWarning::new("unknown_path", "path", message), None);
    }
}

impl LibraryIntake {
    /// Restricts the event to what its API key is trusted to send.
    fn apply_key_trust(&self, key: &ApiKey, posted: PostedEvent) -> Result<IngestEvent, InvalidCall> {
        if key.browser.is_none() {
            return Ok(posted.event);
        }
        let library = self.definitions.newest();
        let now = self.clock.wall_now();
        let (event, warning) = browser::apply_key_trust(key, posted, &library.current().taxonomy, now)?;
        if let Some(warning) = warning {
            self.warnings.record(&warning, Some(&event.customer));
        }
        Ok(event)
    }

    fn record_rejection(&self, key: &ApiKey, outcome: &EventOutcome, customer: Option<&CustomerId>) {
        let EventOutcome::Rejected { reason, field } = outcome else { return };
        let customer = customer.filter(|_| reason.code != ReasonCode::Erased);
        let message = format!("a call with API key `{}` was rejected: {}", key.name, reason.detail);
        self.warnings.record(&EventWarning::new("rejected", field.as_deref().unwrap_or("call"), message), customer);
    }
}
