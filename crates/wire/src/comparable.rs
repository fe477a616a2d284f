//! Encodes the part of a decision record that is the same on every run, machine and cluster size.
//!
//! Record and input numbers, and the records of delivery permits, are omitted because they depend on how many attempts
//! a delivery took. What was decided, when, why and what comes next remain.

use prost::Message;

use crate::pb::v1 as pb;

/// The causes that end with an input number, because that is the id of an event which Baton generates.
const NUMBERED_CAUSES: [&str; 3] = ["event segment/", "event schedule/", "event merge/"];

/// Returns the record's bytes for comparison, or `None` if it only permits a delivery attempt.
pub fn bytes(record: &pb::DecisionRecord) -> Option<Vec<u8>> {
    if record.fate == "permitted" {
        return None;
    }
    let numbered = NUMBERED_CAUSES.into_iter().find(|prefix| record.cause.starts_with(prefix));
    let cause = numbered.unwrap_or(&record.cause).to_owned();
    Some(pb::DecisionRecord { number: 0, input: 0, cause, ..record.clone() }.encode_length_delimited_to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_do_not_change_the_bytes() {
        let sent = pb::DecisionRecord { number: 7, input: 9, fate: "accepted".to_owned(), ..Default::default() };
        let later = pb::DecisionRecord { number: 8, input: 11, ..sent.clone() };
        assert_eq!(bytes(&sent), bytes(&later));
        assert_eq!(bytes(&pb::DecisionRecord { fate: "permitted".to_owned(), ..Default::default() }), None);
    }

    #[test]
    fn only_the_number_of_a_generated_event_is_omitted() {
        let caused_by = |cause: &str| bytes(&pb::DecisionRecord { cause: cause.to_owned(), ..Default::default() });
        assert_eq!(caused_by("event segment/65"), caused_by("event segment/66"));
        assert_ne!(caused_by("event segment/65"), caused_by("event schedule/65"));
        assert_ne!(caused_by("event order/65"), caused_by("event order/66"));
    }

    #[test]
    fn another_decision_has_other_bytes() {
        let sent = pb::DecisionRecord { fate: "accepted".to_owned(), ..Default::default() };
        assert_ne!(bytes(&sent), bytes(&pb::DecisionRecord { fate: "failed".to_owned(), ..Default::default() }));
    }
}
