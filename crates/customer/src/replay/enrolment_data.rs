//! Recovers the entry event and context that a message was rendered from. An ended enrolment no longer has them, so the
//! history is replayed up to the message.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_governance::EnrolmentData;
use baton_journey::library::DefinitionsLibrary;
use baton_model::history::InputNumber;
use baton_model::ids::{ClusterId, EnrolmentId, Run};
use baton_model::profile::Profile;
use baton_model::send::OutboundMessage;
use baton_model::text_id::CorrelationKey;
use jiff::Timestamp;

use super::old_messages::as_sent;
use super::permit::permit_position;
use super::{HistoryReplayer, OriginalRun, RecordedHistory, ReplayDocuments, ReplayLimitError};
use crate::{
    Customer, DecisionSettings, Enrolment, Enrolments, HistoryInput, HistoryRow, LastRun, RunCounts, StoredCustomer,
    StoredSections,
};

/// Returns the data that `send` was rendered from, or `None` if it cannot be recovered. `versions` has the original
/// documents. If the history does not suffice, it falls back to the live enrolment of the present `customer`.
pub fn recover_enrolment_data(
    customer: &Customer,
    send: &OutboundMessage,
    mut recorded: RecordedHistory,
    versions: Arc<DefinitionsLibrary>,
    cluster: ClusterId,
    settings: &DecisionSettings,
) -> Result<Option<EnrolmentData>, ReplayLimitError> {
    let is_truncated = recorded.inputs.first().is_some_and(|first| first.number > InputNumber(1));
    let before = if is_truncated {
        approximate_initial_state(customer, &recorded.inputs, settings)
    } else {
        Customer::new(customer.id().clone())
    };
    let id = recorded.rename_sends(customer, cluster, settings, send.id);
    let mut inputs = recorded.inputs;
    let resent = inputs.iter().find_map(|row| match &row.input {
        HistoryInput::Resent { new_send, enrolment_data, .. } if *new_send == send.id => Some(enrolment_data.clone()),
        _ => None,
    });
    if resent.is_some() {
        return Ok(resent);
    }
    let from_live = customer.sections().enrolments.live.get(&send.enrolment).map(Enrolment::render_data);
    let Some(permit_index) = permit_position(&inputs, id) else {
        return Ok(from_live);
    };
    inputs.truncate(permit_index);
    let mut replay = HistoryReplayer::new(
        before,
        OriginalRun::from_inputs(&inputs),
        ReplayDocuments::Original(versions),
        cluster,
        settings,
    );
    for input in inputs {
        replay.replay_input(as_sent(input))?;
    }
    let (id, enrolment) =
        replay.counterpart(id, send).map_or((id, send.enrolment), |found| (found.id, found.enrolment));
    let replayed = replay.customer.sections();
    let of_overdue = replayed.ledger.detached().get(&id).and_then(|overdue| overdue.enrolment_data.clone());
    Ok(of_overdue.or_else(|| replayed.enrolments.live.get(&enrolment).map(Enrolment::render_data)).or(from_live))
}

/// Approximates the customer before `inputs` when earlier inputs have expired. It assumes their current traits,
/// consents and subscriptions.
fn approximate_initial_state(customer: &Customer, inputs: &[HistoryRow], settings: &DecisionSettings) -> Customer {
    let Profile { traits, consents, subscriptions, .. } = customer.sections().profile.clone();
    let profile = Profile { traits, consents, subscriptions, ..Profile::default() };
    let enrolments = Enrolments { runs: runs_before(customer, inputs, settings), ..Enrolments::default() };
    let sections = StoredSections { profile, enrolments, ..StoredSections::default() };
    Customer::restore(customer.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() })
}

/// Infers from the customer's messages how often they had entered each journey before `inputs`. Enrolment ids are
/// derived from these counts.
fn runs_before(customer: &Customer, inputs: &[HistoryRow], settings: &DecisionSettings) -> RunCounts {
    let sections = customer.sections();
    let enrolment = |row: &HistoryRow| match row.input {
        HistoryInput::Permit { send, .. } => sections.ledger.get(send).map(|send| send.enrolment),
        _ => None,
    };
    let known: BTreeSet<EnrolmentId> = inputs.iter().filter_map(enrolment).collect();
    let mut before = RunCounts::default();
    for (journey, key, runs) in sections.enrolments.runs.iter() {
        let key = key.and_then(|key| CorrelationKey::new(key).ok());
        let is_known = |run: &u32| {
            let id = EnrolmentId::derive(customer.id(), journey, key.as_ref(), Run(*run));
            let mut failures = settings.releases.iter().filter_map(|release| release.drop_before);
            known.contains(&id) || failures.any(|failed_at| known.contains(&id.after_failure(failed_at)))
        };
        if let Some(first) = (1..=runs.last.0).find(is_known).filter(|first| *first > 1) {
            before.insert(journey, key.as_ref(), LastRun { last: Run(first - 1), last_entry: Timestamp::UNIX_EPOCH });
        }
    }
    before
}
