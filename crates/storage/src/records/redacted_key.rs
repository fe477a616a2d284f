//! Formats row keys for error messages. Errors are logged, so customer ids and addresses are replaced by pseudonyms.

use baton_model::redaction::Pseudonym;

use super::key::{RowKind, prefix};

/// The part of a key that can identify a person.
enum PersonalPart {
    /// The key has no personal data, or only keyed hashes of it.
    Nothing,
    /// A customer id, from this offset to the next 0x00 or the end.
    CustomerAt(usize),
    /// Everything after the kind.
    Everything,
}

/// Formats `key` in hexadecimal, with its personal part replaced by a pseudonym. The key may be malformed.
pub(super) fn redact_key(key: &[u8]) -> String {
    match personal_part(key) {
        PersonalPart::CustomerAt(start) if start <= key.len() => {
            let (before, rest) = key.split_at(start);
            let (id, after) = rest.split_at(end_of_text(rest).unwrap_or(rest.len()));
            format!("{}({}){}", hex::encode(before), Pseudonym::of(id), hex::encode(after))
        }
        PersonalPart::Everything if !key.is_empty() => format!("{}({})", hex::encode(&key[..1]), Pseudonym::of(key)),
        _ => hex::encode(key),
    }
}

/// Locates the personal data in a key. The match is exhaustive, so a new kind does not compile until it is classified.
fn personal_part(key: &[u8]) -> PersonalPart {
    let Some(kind) = RowKind::from_key(key) else { return PersonalPart::Everything };
    let start = prefix(kind).len();
    match kind {
        RowKind::Customer
        | RowKind::State
        | RowKind::Decision
        | RowKind::RenderInputs
        | RowKind::Approval
        | RowKind::Backlog
        | RowKind::PendingErasure
        | RowKind::Attention
        | RowKind::FeedErasure => PersonalPart::CustomerAt(start),
        // The customer follows the due time.
        RowKind::Timer => PersonalPart::CustomerAt(start + size_of::<i64>()),
        // The customer follows the rank in the queue and a 0x00.
        RowKind::Conversation => PersonalPart::CustomerAt(start + size_of::<u64>() + 1),
        RowKind::Member => {
            let segment_bytes = key.get(start..).and_then(end_of_text).map_or(0, |end| end + 1);
            PersonalPart::CustomerAt(start + segment_bytes)
        }
        // These keys have an address, two customer ids, or a provider's message id, which can encode the recipient.
        // A single-use code is as private.
        RowKind::Address
        | RowKind::Code
        | RowKind::OptOut
        | RowKind::Request
        | RowKind::ProviderId
        | RowKind::SyncedMember
        | RowKind::MemberRefusal => PersonalPart::Everything,
        RowKind::Tombstone
        | RowKind::Outbox
        | RowKind::Receipt
        | RowKind::SegmentSize
        | RowKind::Tally
        | RowKind::Statistics
        | RowKind::Restored
        | RowKind::Adoption
        | RowKind::AddressIndexProgress
        | RowKind::Progress
        | RowKind::SkippedRecords
        | RowKind::GaugeCoverage
        | RowKind::Swept
        | RowKind::CaughtUp
        | RowKind::Document
        | RowKind::Cluster
        | RowKind::Node
        | RowKind::Shard
        | RowKind::Placement
        | RowKind::Operation
        | RowKind::NodeRestriction
        | RowKind::Balancer
        | RowKind::Audit
        | RowKind::KillSwitches
        | RowKind::LinkKey
        | RowKind::JoinToken
        | RowKind::Keyring
        | RowKind::Item
        | RowKind::ListGroup
        | RowKind::Suppression
        | RowKind::NationalNumber
        | RowKind::ErasedMessage
        | RowKind::TokenOwner
        | RowKind::CopiedShard
        | RowKind::OwnOptOuts
        | RowKind::Restoration
        | RowKind::Scrubs
        | RowKind::MergeSettings
        | RowKind::Retention
        | RowKind::FormerZones
        | RowKind::Budget
        | RowKind::CodeCursor
        | RowKind::UnlistedOptOuts
        | RowKind::BroadcastClaims
        | RowKind::Proposal
        | RowKind::ProposalDetails
        | RowKind::FitTable
        | RowKind::EventNames
        | RowKind::Draft
        | RowKind::FanOut
        | RowKind::EndedFanOut
        | RowKind::SyncedList
        | RowKind::Rebuild
        | RowKind::TombstoneCopy
        | RowKind::SystemRebuild
        | RowKind::JobRun
        | RowKind::EndedSessions
        | RowKind::Converted
        | RowKind::ArchiveStatus
        | RowKind::ArchiveRound
        | RowKind::RestoreSource
        | RowKind::Split
        | RowKind::SlotTable
        | RowKind::CopyProgress
        | RowKind::Image
        | RowKind::Feed
        | RowKind::FeedState
        | RowKind::Incarnation
        | RowKind::FeedConsumer
        | RowKind::ListControl
        | RowKind::PausedSyncs
        | RowKind::KeyHolder
        | RowKind::KeyHolderTag => PersonalPart::Nothing,
    }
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

    #[test]
    fn conversations_and_feed_erasures_show_only_the_pseudonym() {
        let ada = CustomerId::new("ada").unwrap();
        let conversation = [&prefix(RowKind::Conversation)[..], &7_u64.to_be_bytes(), b"\0ada"].concat();
        assert_eq!(redact_key(&conversation), format!("2f0000000000000000000700({})", ada.pseudonym()));
        let erasure = key::customer_prefix(RowKind::FeedErasure, &ada);
        assert_eq!(redact_key(&erasure), format!("720000({})00", ada.pseudonym()));
    }

    #[test]
    fn keys_that_may_contain_an_address_show_only_their_kind() {
        let unknown_kind = 0xff;
        for kind in [RowKind::MemberRefusal as u8, RowKind::ProviderId as u8, unknown_kind] {
            let bytes = [&[kind, 0, 0][..], b"crm\0ada@example.org"].concat();
            assert_eq!(redact_key(&bytes), format!("{kind:02x}({})", Pseudonym::of(bytes.as_slice())));
        }
        assert_eq!(redact_key(&[]), "");
    }
}
