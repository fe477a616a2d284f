//! What an enrolment carried when one of its messages was written. One that has ended carries nothing any more, so the customer lives again
//! until then.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_governance::Carried;
use baton_journey::library::Library;
use baton_model::history::InputNumber;
use baton_model::ids::{ClusterId, EnrolmentId, Run};
use baton_model::profile::Profile;
use baton_model::send::OutboundMessage;
use baton_model::text_id::CorrelationKey;
use jiff::Timestamp;

use super::permit::place_of_permit;
use super::{Documents, Recorded, Replay, Then, TooMuch};
use crate::{Customer, Enrolment, Enrolments, HistoryRow, Input, RunCounts, Runs, Settings, Stored, StoredSections};

/// What the message was written from, with the documents of then in `versions`. `customer` is as of now: where the inputs do not tell, the
/// enrolment does, if it goes on still. `None` if nobody knows any more.
pub fn carried(
    customer: &Customer,
    send: &OutboundMessage,
    mut recorded: Recorded,
    versions: Arc<Library>,
    cluster: ClusterId,
    settings: &Settings,
) -> Result<Option<Carried>, TooMuch> {
    let begins_late = recorded.inputs.first().is_some_and(|first| first.number > InputNumber(1));
    let before =
        if begins_late { with_what_is_known(customer, &recorded.inputs) } else { Customer::new(customer.id().clone()) };
    let id = recorded.rename_sends(customer, cluster, settings, send.id);
    let mut inputs = recorded.inputs;
    let resent = inputs.iter().find_map(|row| match &row.input {
        Input::Resent { again, carried, .. } if *again == send.id => Some(carried.clone()),
        _ => None,
    });
    if resent.is_some() {
        return Ok(resent);
    }
    let still = customer.sections().enrolments.live.get(&send.enrolment).map(Enrolment::carried);
    let Some(written) = place_of_permit(&inputs, id) else {
        return Ok(still);
    };
    inputs.truncate(written);
    let mut replay = Replay::begin(before, Then::of(&inputs), Documents::OfThen(versions), cluster, settings);
    for input in inputs {
        replay.happen(input)?;
    }
    let then = replay.customer.sections();
    let of_overdue = then.ledger.resends().get(&id).and_then(|overdue| overdue.carried.clone());
    Ok(of_overdue.or_else(|| then.enrolments.live.get(&send.enrolment).map(Enrolment::carried)).or(still))
}

/// A customer whose first inputs are no longer kept, before those that are: what was stated then is likely to hold still.
fn with_what_is_known(customer: &Customer, inputs: &[HistoryRow]) -> Customer {
    let Profile { traits, consents, subscriptions, .. } = customer.sections().profile.clone();
    let profile = Profile { traits, consents, subscriptions, ..Profile::default() };
    let enrolments = Enrolments { runs: runs_before(customer, inputs), ..Enrolments::default() };
    let sections = StoredSections { profile, enrolments, ..StoredSections::default() };
    Customer::restore(customer.id().clone(), Stored { sections, ..Stored::default() })
}

/// How often the customer had been in each journey before the inputs, as their messages tell. The ids of enrolments follow from it.
fn runs_before(customer: &Customer, inputs: &[HistoryRow]) -> RunCounts {
    let sections = customer.sections();
    let enrolment = |row: &HistoryRow| match row.input {
        Input::Permit { send, .. } => sections.ledger.get(send).map(|send| send.enrolment),
        _ => None,
    };
    let known: BTreeSet<EnrolmentId> = inputs.iter().filter_map(enrolment).collect();
    let mut before = RunCounts::default();
    for (journey, key, runs) in sections.enrolments.runs.iter() {
        let key = key.and_then(|key| CorrelationKey::new(key).ok());
        let is_known =
            |run: &u32| known.contains(&EnrolmentId::derive(customer.id(), journey, key.as_ref(), Run(*run)));
        if let Some(first) = (1..=runs.last.0).find(is_known).filter(|first| *first > 1) {
            before.insert(journey, key.as_ref(), Runs { last: Run(first - 1), last_entry: Timestamp::UNIX_EPOCH });
        }
    }
    before
}
