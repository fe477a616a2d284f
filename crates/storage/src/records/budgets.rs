//! The amounts that nodes have drawn from the spending budgets of journeys, in the system group (the Raft group for
//! cluster-wide state).
//!
//! Key: kind 0x5c and the journey. The value lists the budget periods in the order of their first use, each with its
//! amount in millionths.

use baton_model::budget::BudgetAccount;
use baton_model::money::Money;
use baton_model::text_id::JourneyId;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadRowError;
use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row};

const VERSION: u8 = 1;

/// The most periods that are kept per journey. The oldest is dropped first. Shards spend from several periods at once
/// only under a test clock.
const PERIODS_MAX: usize = 400;

/// Reads the amount drawn from `account`, which is one journey's budget for one period.
pub fn drawn_amount(records: &dyn Records, account: &BudgetAccount) -> Result<Money, ReadRowError> {
    let periods = periods(records, &key_of(&account.journey))?;
    Ok(Money(periods.into_iter().find(|(period, _)| *period == account.period).map_or(0, |(_, drawn)| drawn)))
}

/// Returns the write that sets the amounts drawn from a journey's budget, by the names of their periods.
pub fn drawn_write<'p>(
    records: &dyn Records,
    journey: &JourneyId,
    amounts: impl IntoIterator<Item = (&'p str, Money)>,
) -> Result<RowWrite, ReadRowError> {
    let key = key_of(journey);
    let mut periods = periods(records, &key)?;
    for (name, Money(drawn)) in amounts {
        match periods.iter_mut().find(|(period, _)| period == name) {
            Some((_, known)) => *known = drawn,
            None => periods.push((name.to_owned(), drawn)),
        }
    }
    periods.drain(..periods.len().saturating_sub(PERIODS_MAX));
    Ok(RowWrite { key, value: Some(encode_row(VERSION, &periods)) })
}

fn periods(records: &dyn Records, key: &[u8]) -> Result<Vec<(String, u64)>, ReadRowError> {
    let read = |value: Bytes| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("budget", key, cause));
    records.get(key)?.map_or(Ok(Vec::new()), read)
}

fn key_of(journey: &JourneyId) -> Bytes {
    [key::prefix(RowKind::Budget).as_slice(), journey.as_str().as_bytes()].concat().into()
}
