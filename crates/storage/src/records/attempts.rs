//! The attempts at a customer's sends. There are no rows for them alone: the inputs tell how each ended.

use std::collections::BTreeMap;

use baton_customer::{Asked, AttemptOutcome};
use baton_model::attempt_summary::AttemptSummary;
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use jiff::Timestamp;

use super::{ReadError, history, key};

/// The attempts at some sends of a customer, oldest first, as far as the inputs are kept.
pub fn attempts<'a>(
    records: &dyn Records,
    customer: &CustomerId,
    sends: impl IntoIterator<Item = &'a OutboundMessage>,
) -> Result<BTreeMap<SendId, Vec<AttemptSummary>>, ReadError> {
    let mut since = Timestamp::MAX;
    let mut told = BTreeMap::<SendId, Vec<AttemptSummary>>::new();
    for send in sends {
        since = since.min(send.decided_at);
        told.insert(send.id, Vec::new());
    }
    let range = KeyRange::between(key::input(customer, 0), key::input(customer, u64::MAX));
    let mut rows = records.range(range).rev();
    // No attempt is older than its send.
    while !told.is_empty()
        && let Some(row) = rows.next().transpose()?
    {
        let input = history::look_for_attempt(&row.value);
        let (at, attempt) = input.map_err(|cause| ReadError::row("input", &row.key, cause))?;
        if at < since {
            break;
        }
        if let Some((send, outcome, asked)) = attempt
            && !matches!(outcome, AttemptOutcome::Prepared(_))
            && let Some(attempts) = told.get_mut(&send)
        {
            note(attempts, at, &outcome, asked);
        }
    }
    for attempts in told.values_mut() {
        attempts.reverse();
    }
    Ok(told)
}

/// Adds an attempt to younger ones.
fn note(younger: &mut Vec<AttemptSummary>, at: Timestamp, outcome: &AttemptOutcome, asked: Asked) {
    let answer = outcome.said(&asked);
    let older = AttemptSummary { at, provider: asked.provider, outcome: outcome.name(), response: answer, count: 1 };
    // A provider without a rest can turn messages away once a minute, for days.
    if let Some(next) = younger.last_mut()
        && older.outcome == AttemptSummary::NOT_ASKED
        && is_alike(next, &older)
    {
        next.count += 1;
    } else if younger.len() < AttemptSummary::REPORTED_MAX {
        younger.push(older);
    }
}

fn is_alike(one: &AttemptSummary, other: &AttemptSummary) -> bool {
    (&one.provider, one.outcome, &one.response) == (&other.provider, other.outcome, &other.response)
}

#[cfg(test)]
mod tests;
