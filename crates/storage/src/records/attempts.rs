//! Reads the delivery attempts of a customer's messages (sends). Attempts have no rows of their own, and are derived
//! from the outcomes in the customer's input history.

use std::collections::BTreeMap;

use baton_customer::{AttemptOutcome, ProviderReply};
use baton_model::attempt_summary::AttemptSummary;
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use jiff::Timestamp;

use super::{ReadRowError, history, key};

/// Returns the attempts of each of `sends`, oldest first, as far as the history is retained.
pub fn attempts<'a>(
    records: &dyn Records,
    customer: &CustomerId,
    sends: impl IntoIterator<Item = &'a OutboundMessage>,
) -> Result<BTreeMap<SendId, Vec<AttemptSummary>>, ReadRowError> {
    let mut since = Timestamp::MAX;
    let mut by_send = BTreeMap::<SendId, Vec<AttemptSummary>>::new();
    for send in sends {
        since = since.min(send.decided_at);
        by_send.insert(send.id, Vec::new());
    }
    let range = KeyRange::between(key::input(customer, 0), key::input(customer, u64::MAX));
    let mut rows = records.range(range).rev();
    // Scan backwards until the oldest send was created, because no attempt precedes its send.
    while !by_send.is_empty()
        && let Some(row) = rows.next().transpose()?
    {
        let input = history::read_attempt(&row.value);
        let (at, attempt) = input.map_err(|cause| ReadRowError::row("input", &row.key, cause))?;
        if at < since {
            break;
        }
        if let Some((send, outcome, reply)) = attempt
            && !matches!(outcome, AttemptOutcome::ItemsFetched(_))
            && let Some(attempts) = by_send.get_mut(&send)
        {
            push_older_attempt(attempts, at, &outcome, reply);
        }
    }
    for attempts in by_send.values_mut() {
        attempts.reverse();
    }
    Ok(by_send)
}

/// Appends an attempt to `newer`, which is ordered newest first and has a size limit.
fn push_older_attempt(newer: &mut Vec<AttemptSummary>, at: Timestamp, outcome: &AttemptOutcome, reply: ProviderReply) {
    let response = outcome.detail(&reply);
    let older = AttemptSummary { at, provider: reply.provider, outcome: outcome.name(), response, count: 1 };
    // Collapse identical attempts that never reached a provider. They can repeat once a minute for days.
    if let Some(next) = newer.last_mut()
        && older.outcome == AttemptSummary::NOT_ASKED
        && has_same_result(next, &older)
    {
        next.count += 1;
    } else if newer.len() < AttemptSummary::REPORTED_MAX {
        newer.push(older);
    }
}

fn has_same_result(first: &AttemptSummary, second: &AttemptSummary) -> bool {
    (&first.provider, first.outcome, &first.response) == (&second.provider, second.outcome, &second.response)
}

#[cfg(test)]
mod tests;
