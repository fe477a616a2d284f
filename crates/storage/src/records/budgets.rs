//! What nodes have drawn from the budgets of journeys, in the system group.
//!
//! Key: kind 0x5c and the journey. The value lists its periods in the order of their first use, each with the amount in millionths.

use baton_model::budget::BudgetAccount;
use baton_model::money::Money;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadError;
use super::key::{self, Kind};
use super::layout::{read_row, row};

const VERSION: u8 = 1;

/// The most periods of a journey; the oldest leaves first. Only under a test clock do shards spend from several at once.
const PERIODS_MAX: usize = 400;

/// What has been drawn from an account.
pub fn drawn(records: &dyn Records, account: &BudgetAccount) -> Result<Money, ReadError> {
    let periods = periods(records, &key_of(account))?;
    Ok(Money(periods.into_iter().find(|(period, _)| *period == account.period).map_or(0, |(_, drawn)| drawn)))
}

/// The row that sets it.
pub fn drawn_write(records: &dyn Records, account: &BudgetAccount, Money(drawn): Money) -> Result<RowWrite, ReadError> {
    let key = key_of(account);
    let mut periods = periods(records, &key)?;
    match periods.iter_mut().find(|(period, _)| *period == account.period) {
        Some((_, known)) => *known = drawn,
        None => periods.push((account.period.clone(), drawn)),
    }
    periods.drain(..periods.len().saturating_sub(PERIODS_MAX));
    Ok(RowWrite { key, value: Some(row(VERSION, &periods)) })
}

fn periods(records: &dyn Records, key: &[u8]) -> Result<Vec<(String, u64)>, ReadError> {
    let read = |value: Bytes| read_row(VERSION, &value).map_err(|cause| ReadError::row("budget", key, cause));
    records.get(key)?.map_or(Ok(Vec::new()), read)
}

fn key_of(account: &BudgetAccount) -> Bytes {
    [key::prefix(Kind::Budget).as_slice(), account.journey.as_str().as_bytes()].concat().into()
}
