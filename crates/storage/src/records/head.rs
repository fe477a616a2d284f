//! The head section: counters, written where they do not follow from the newest input.
//!
//! Section 1. One per customer. Layout version 1. From format 8 on, the time of the last activity may follow.

use baton_customer::CustomerHead;
use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use jiff::Timestamp;

use super::layout::{ByteReader, Layout, MalformedDataError};

/// The section's number within the customer.
pub(crate) const SECTION: u8 = 1;
/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

/// The head of a customer whose newest input is the one of that number. A decision that is no activity therefore writes the head.
pub(super) fn after(
    head: CustomerHead,
    number: InputNumber,
    at: Timestamp,
    version: DefinitionsVersion,
) -> CustomerHead {
    CustomerHead { at, version, next_input: InputNumber(number.0 + 1), silent_since: None, ..head }
}

impl Layout for CustomerHead {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { at, version, first_input, next_input, first_record, next_record, silent_since } = *self;
        ((at, version), ((first_input, next_input), (first_record, next_record))).put(out);
        if silent_since.is_some() {
            silent_since.put(out);
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let ((at, version), ((first_input, next_input), (first_record, next_record))) = Layout::take(input)?;
        let silent_since = if input.rest().first() == Some(&1) { Layout::take(input)? } else { None };
        Ok(Self { at, version, first_input, next_input, first_record, next_record, silent_since })
    }
}

#[cfg(test)]
impl super::tests::made_up::MadeUp for CustomerHead {
    fn make_up(choices: &mut super::tests::made_up::Choices<'_>) -> Self {
        use super::tests::made_up::MadeUp;
        let ((at, version), ((first_input, next_input), (first_record, next_record))) = MadeUp::make_up(choices);
        Self { at, version, first_input, next_input, first_record, next_record, silent_since: None }
    }
}
