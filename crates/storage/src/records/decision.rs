//! Decision records, which explain on a customer's timeline what Baton decided and why. By default they are kept for 90
//! days.
//!
//! Key: kind 0x11, the customer, 0x00, and the number of the row's last record, big endian. Layout version 1 holds one
//! record. Version 2, from data format 9, holds all records of a decision.

use baton_model::decision::{
    CheckRecord, DecisionCause, DecisionOutcome, DecisionRecord, EnrolmentRef, SendStatusChange,
};
use baton_model::explain::{OperandMismatch, RuleExplanation, RuleOperand};
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;

use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct};
use super::{ReadRowError, key, layout};

pub(crate) const VERSION: u8 = 1;
const VERSION_SEVERAL: u8 = 2;

layout_struct!(DecisionRecord { number, at, input, cause, definitions_version, tzdb_version, verdict, checks, next });
layout_enum!(DecisionCause {
    1 => Event(message_id),
    2 => Timer(due),
    3 => Outcome(send),
    4 => Permit(send),
    5 => Operator(who),
    6 => Publish(version),
});
layout_enum!(DecisionOutcome {
    1 => Entered(enrolled),
    2 => EntryRefused { journey, reason },
    3 => StepLeft { enrolled, step, visit, to, by },
    4 => Exited { enrolled, step, reason, goal },
    5 => GoalReached { enrolled, value },
    6 => Send { send, enrolled, step, channel, fate },
    7 => NoSend { enrolled, step, reason },
    8 => Segment { segment, entered },
    9 => Paused { held, reason },
    10 => BoundReached { reason },
    11 => Followed { enrolled, from, step, to },
});
layout_struct!(EnrolmentRef { enrolment, journey, version });
layout_enum!(SendStatusChange {
    1 => Released,
    2 => Deferred(reason),
    3 => Dropped(reason),
    4 => Cancelled(reason),
    5 => Expired,
    6 => Permitted,
    7 => Held(reason),
    8 => Accepted,
    9 => AcceptedAfterExit,
    10 => Failed(reason),
    11 => Unknown,
    12 => Dead(reason),
    13 => GuardFalse,
    14 => RenderError(reason),
});
layout_struct!(CheckRecord { name, passed, detail, explain });

impl Layout for RuleExplanation {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { rule, value, operands, events, next_flip, parts } = self;
        rule.put(out);
        value.put(out);
        operands.put(out);
        events.put(out);
        next_flip.put(out);
        parts.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self {
            rule: Layout::take(input)?,
            value: Layout::take(input)?,
            operands: Layout::take(input)?,
            events: Layout::take(input)?,
            next_flip: Layout::take(input)?,
            parts: input.nested(Layout::take)?,
        })
    }
}

/// Stored as a name and a value. If the operand was missing or had the wrong type, that reason is appended to the name,
/// as in `customer.traits.amount (a text, not a number)`. The layout has no field for it.
impl Layout for RuleOperand {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { name, value, misfit } = self;
        match misfit {
            Some(misfit) => format!("{name} ({misfit})").put(out),
            None => name.put(out),
        }
        value.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let (name, value) = <(String, Value)>::take(input)?;
        let parts = name.strip_suffix(')').and_then(|name| name.rsplit_once(" ("));
        let parts = parts.and_then(|(name, misfit)| Some((name.to_owned(), OperandMismatch::from_stored(misfit)?)));
        let (name, misfit) = parts.map_or((name, None), |(name, misfit)| (name, Some(misfit)));
        Ok(Self { name, value, misfit })
    }
}

/// Reads a customer's decision records lazily, newest first.
pub fn decision_records<'a>(
    records: &'a dyn Records,
    customer: &CustomerId,
) -> impl Iterator<Item = Result<DecisionRecord, ReadRowError>> + use<'a> {
    let range = KeyRange::prefix(key::customer_prefix(key::RowKind::Decision, customer));
    records.range(range).rev().flat_map(|row| {
        let (decoded, error) = match row.map_err(ReadRowError::from).and_then(|row| read(&row)) {
            Ok(decoded) => (decoded, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        decoded.into_iter().rev().map(Ok).chain(error.map(Err))
    })
}

/// Decodes the records of a row, oldest first.
pub(super) fn read(row: &Row) -> Result<Vec<DecisionRecord>, ReadRowError> {
    let decoded = if row.value.first() == Some(&VERSION) {
        layout::decode_row(VERSION, &row.value).map(|record| vec![record])
    } else {
        layout::decode_row(VERSION_SEVERAL, &row.value)
    };
    decoded.map_err(|cause| ReadRowError::row("decision", &row.key, cause))
}

/// Returns the row that stores a decision's records, if it has any.
pub(super) fn write(customer: &CustomerId, records: &[DecisionRecord]) -> Option<RowWrite> {
    let key = key::decision(customer, records.last()?.number);
    let value = match records {
        [record] => layout::encode_row(VERSION, record),
        _ => layout::encode_row_with(VERSION_SEVERAL, |out| {
            (records.len() as u64).put(out);
            for record in records {
                record.put(out);
            }
        }),
    };
    Some(RowWrite { key, value: Some(value) })
}
