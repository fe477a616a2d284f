//! Formats row keys for error messages. Errors are logged, so the customer ids that many keys contain are redacted.

use baton_model::redaction::Pseudonym;
use bytes::Bytes;

use super::key::{RowKind, prefix};

/// Formats `key` in hexadecimal, with the customer id replaced by its pseudonym. The key may be malformed.
pub(super) fn redact_key(key: &[u8]) -> String {
    let hex = |bytes: &[u8]| format!("{:x}", Bytes::copy_from_slice(bytes));
    if [RowKind::Address, RowKind::OptOut, RowKind::Request, RowKind::SyncedMember]
        .into_iter()
        .any(|kind| key.first() == Some(&(kind as u8)))
    {
        return format!("{}({})", hex(&key[..1]), Pseudonym::of(key));
    }
    let Some((before, rest)) = start_of_customer(key).and_then(|start| key.split_at_checked(start)) else {
        return hex(key);
    };
    let (id, after) = rest.split_at(end_of_text(rest).unwrap_or(rest.len()));
    format!("{}({}){}", hex(before), Pseudonym::of(id), hex(after))
}

/// Returns the offset of the customer id, if keys of this kind contain one.
fn start_of_customer(key: &[u8]) -> Option<usize> {
    let kinds = [
        RowKind::Customer,
        RowKind::State,
        RowKind::Decision,
        RowKind::RenderInputs,
        RowKind::Approval,
        RowKind::Timer,
        RowKind::Member,
        RowKind::Backlog,
        RowKind::PendingErasure,
        RowKind::Attention,
    ];
    let kind = kinds.into_iter().find(|kind| key.first() == Some(&(*kind as u8)))?;
    let start = prefix(kind).len();
    Some(match kind {
        RowKind::Timer => start + size_of::<i64>(),
        RowKind::Member => start + end_of_text(key.get(start..)?).map_or(0, |segment| segment + 1),
        _ => start,
    })
}

fn end_of_text(bytes: &[u8]) -> Option<usize> {
    bytes.iter().position(|byte| *byte == 0)
}

#[cfg(test)]
mod tests {
    use baton_customer::TimerKey;
    use baton_model::ids::EnrolmentId;
    use baton_model::text_id::{CustomerId, SegmentId};
    use jiff::Timestamp;

    use super::*;
    use crate::records::{erasures, key};

    #[test]
    fn a_key_is_shown_with_the_pseudonym_of_its_customer() {
        let ada = CustomerId::new("ada").unwrap();
        for (bytes, before, after) in [
            (crate::records::legacy::section_key(&ada, 2), "100000", "0002"),
            (key::decision(&ada, 1), "110000", "000000000000000001"),
            (key::timer(Timestamp::UNIX_EPOCH, &ada, TimerKey::Sends), "2000008000000000000000", "0007"),
            (erasures::pending_key(&ada), "230000", "00"),
            (key::member(&SegmentId::new("s").unwrap(), &ada), "3000007300", ""),
            (key::approval(&ada, EnrolmentId(1)).slice(..6), "310000", ""),
        ] {
            assert_eq!(redact_key(&bytes), format!("{before}({}){after}", ada.pseudonym()));
        }
        assert_eq!(redact_key(&[0x10]), "10");
        assert_eq!(redact_key(&key::audit(1)), "4800000000000000000001");
    }
}
