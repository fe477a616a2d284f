//! Replays a customer's stored inputs, to learn what was decided or what other documents would decide.

use baton_customer::DecisionSettings;
use baton_customer::replay::{RecordedHistory, ReplayDocuments, replay};
use baton_model::decision::DecisionRecord;
use baton_model::history::InputNumber;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_storage::records::{has_customer, inputs};
use baton_worker::customers::{LocalCustomers, no_customer};
use jiff::Timestamp;

use crate::blocking;

/// What a replay decided.
pub(crate) struct Replayed {
    /// In order.
    pub(crate) records: Vec<DecisionRecord>,
    /// The first inputs are no longer kept.
    pub(crate) begins_late: bool,
}

/// Everything that is kept of what happened to a customer.
pub(crate) async fn recorded(customers: &LocalCustomers, customer: &CustomerId) -> Result<RecordedHistory, QueryError> {
    let id = customer.clone();
    let read = customers.read(customer, move |records| {
        if has_customer(records, &id)? { inputs(records, &id, u64::MAX, usize::MAX) } else { Ok(Vec::new()) }
    });
    let mut rows = read.await?;
    if rows.is_empty() {
        return Err(no_customer(customer));
    }
    rows.reverse();
    Ok(RecordedHistory { customer: customer.clone(), inputs: rows })
}

pub(crate) async fn replayed(
    customers: &LocalCustomers,
    recorded: RecordedHistory,
    documents: ReplayDocuments,
    until: Timestamp,
) -> Result<Replayed, QueryError> {
    let begins_late = recorded.inputs.first().is_some_and(|first| first.number > InputNumber(1));
    let settings = without_holds(customers.settings());
    let cluster = customers.cluster;
    let records = blocking(move || replay(recorded, documents, cluster, &settings, until)).await?;
    let records = records.map_err(|error| QueryError::Invalid { field: "until", message: error.to_string() })?;
    Ok(Replayed { records, begins_late })
}

/// What was decided about a customer until then, under the documents of then.
pub(crate) async fn decided_until(
    customers: &LocalCustomers,
    customer: &CustomerId,
    until: Timestamp,
) -> Result<Replayed, QueryError> {
    let recorded = recorded(customers, customer).await?;
    replayed(customers, recorded, ReplayDocuments::Original(customers.definitions.newest()), until).await
}

/// What is held now says nothing of what was held then.
pub(crate) fn without_holds(settings: DecisionSettings) -> DecisionSettings {
    let none = DecisionSettings::default();
    DecisionSettings {
        cluster_pause: none.cluster_pause,
        journey_pauses: none.journey_pauses,
        channel_pauses: none.channel_pauses,
        lifted_kill_switches: none.lifted_kill_switches,
        ..settings
    }
}
