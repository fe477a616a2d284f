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
pub struct ReplayedDecisions {
    /// The decision records, oldest first.
    pub records: Vec<DecisionRecord>,
    /// The customer's first inputs have expired, so the replay started later.
    pub is_truncated: bool,
    /// The replay was meant to repeat the original decisions, but may differ from them.
    pub is_approximate: bool,
}

/// Loads all retained inputs of a customer.
pub async fn load_history(customers: &LocalCustomers, customer: &CustomerId) -> Result<RecordedHistory, QueryError> {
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

/// Replays a history under `documents`, up to `until`.
pub async fn replay_history(
    customers: &LocalCustomers,
    recorded: RecordedHistory,
    documents: ReplayDocuments,
    until: Timestamp,
) -> Result<ReplayedDecisions, QueryError> {
    let begins_late = recorded.inputs.first().is_some_and(|first| first.number > InputNumber(1));
    let is_approximate = matches!(documents, ReplayDocuments::Original(_)) && recorded.is_approximate();
    let settings = without_pauses(customers.settings());
    let cluster = customers.cluster;
    let records = blocking(move || replay(recorded, documents, cluster, &settings, until)).await?;
    let records = records.map_err(|error| QueryError::Invalid { field: "until", message: error.to_string() })?;
    Ok(ReplayedDecisions { records, is_truncated: begins_late, is_approximate })
}

/// Replays a customer's decisions up to `until`, with the documents that were in effect at the time.
pub(crate) async fn decided_until(
    customers: &LocalCustomers,
    customer: &CustomerId,
    until: Timestamp,
) -> Result<ReplayedDecisions, QueryError> {
    let recorded = load_history(customers, customer).await?;
    replay_history(customers, recorded, ReplayDocuments::Original(customers.definitions.newest()), until).await
}

/// Removes the current sending pauses from the settings, because they say nothing about the time that is replayed.
pub(crate) fn without_pauses(settings: DecisionSettings) -> DecisionSettings {
    let none = DecisionSettings::default();
    DecisionSettings {
        cluster_pause: none.cluster_pause,
        journey_pauses: none.journey_pauses,
        channel_pauses: none.channel_pauses,
        lifted_kill_switches: none.lifted_kill_switches,
        ..settings
    }
}
