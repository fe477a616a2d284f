//! The head section of a customer's state: the time and document version of the last decision, and the number ranges of
//! their inputs (history rows) and decision records. It need not be written if it can be derived from the newest input.
//!
//! Section 1, layout version 1. From data format 8 on, the time of the last activity may follow.

use baton_customer::CustomerHead;
use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use jiff::Timestamp;

use super::layout::{ByteReader, Layout, MalformedDataError};

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 1;
/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

/// Derives the head that results from the input `number`. This treats the input as customer activity, so a decision
/// that is not activity must write the head explicitly.
pub(super) fn after_input(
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
impl super::tests::generator::Generate for CustomerHead {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        use super::tests::generator::Generate;
        let ((at, version), ((first_input, next_input), (first_record, next_record))) = Generate::generate(choices);
        Self { at, version, first_input, next_input, first_record, next_record, silent_since: None }
    }
}
