//! Ingests one event for a call about a customer, and reports a refusal as an error of that call.

use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::permission::{Preference, PreferenceStatement};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::{EncodedFields, Fields, Value};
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

/// The historical event that states an opt-out.
pub(crate) fn opt_out_event(opt_out: &PreferenceStatement) -> Event {
    let (name, subject, status) = match &opt_out.value {
        Preference::Consent(purpose, _) => ("Consent Changed", ("purpose", purpose.as_str()), "denied"),
        Preference::Subscription(topic, _) => ("Subscription Changed", ("topic", topic.as_str()), "unsubscribed"),
    };
    let properties = [subject, ("status", status), ("source", opt_out.source.as_str())];
    Event {
        message_id: format!("{status} {} {}", subject.1, opt_out.source)
            .parse()
            .expect("the id is within the length limit"),
        former_message_id: None,
        origin: Some(EventOrigin::Baton),
        kind: EventKind::Track,
        name: name.parse().expect("the name is valid"),
        client_timestamp: Some(opt_out.at.to_string()),
        timestamp: Some(opt_out.at),
        sent_at: None,
        historical: true,
        properties: properties.into_iter().map(|(name, text)| (name.to_owned(), Value::from(text))).collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}
