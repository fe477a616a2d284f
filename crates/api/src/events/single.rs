//! Ingests one event for a call about a customer, and reports a refusal as an error of that call.

use baton_model::event::Event;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_ports::events::{EventIngester, EventOutcome, IngestEvent, ParkedEventPolicy};

use super::LocalEvents;

impl LocalEvents {
    /// Returns the outcome of an event that was accepted, now or earlier.
    pub(crate) async fn ingest_one(
        &self,
        customer: &CustomerId,
        event: Event,
        parked: ParkedEventPolicy,
    ) -> Result<EventOutcome, QueryError> {
        match self.ingest(vec![IngestEvent { customer: customer.clone(), event }], parked).await.pop() {
            Some(outcome @ (EventOutcome::Accepted(_) | EventOutcome::Duplicate(_))) => Ok(outcome),
            outcome => Err(self.rejection_error(outcome, customer)),
        }
    }

    fn rejection_error(&self, outcome: Option<EventOutcome>, customer: &CustomerId) -> QueryError {
        let invalid = |field, message: &str| QueryError::Invalid { field, message: message.to_owned() };
        match outcome {
            Some(EventOutcome::Retry { reason, after }) => {
                let shard = self.customers.shard_of(customer);
                QueryError::Unavailable { shard, reason: reason.as_str().to_owned(), after }
            }
            Some(EventOutcome::Rejected { reason, field }) => match reason.code {
                // Somebody else may be using that browser, and their traits must not replace the customer's.
                ReasonCode::Merged if customer.is_visitor() => {
                    invalid("customer_id", "the visitor has signed in: use the customer's own id")
                }
                ReasonCode::Merged => {
                    reason.detail.parse().map_or(QueryError::Merging, |into| QueryError::Merged { into })
                }
                ReasonCode::Internal => QueryError::internal(reason),
                // The shard does not have this node's newest documents yet.
                _ if field.as_deref() == Some("properties.journey") => {
                    QueryError::unavailable(self.customers.shard_of(customer), "a publish is in progress")
                }
                _ => invalid(field_of(&field.unwrap_or_default()), &reason.to_string()),
            },
            _ => QueryError::Unknown,
        }
    }
}

/// The field of the request that contains a field of its event.
pub(crate) fn field_of(path: &str) -> &'static str {
    ["properties", "traits"].into_iter().find(|field| path.starts_with(field)).unwrap_or("customer_id")
}
