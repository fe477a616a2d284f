//! The kinds of rows, and what backup, merge, export, erasure and split do with each. A new kind does not compile until it says so.
//!
//! The backup of the system group, the deletion of a customer's rows and the passes of a scrub are derived from this table.

/// Declares the enum together with the list of its variants.
macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $byte:literal,)*) => {
        /// What kind of row a key belongs to: its first byte.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Kind {
            $($(#[$doc])* $name = $byte,)*
        }

        impl Kind {
            /// Every kind, in the order of their keys.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// The kind of a key.
            pub fn of(key: &[u8]) -> Option<Self> {
                match key.first()? {
                    $($byte => Some(Self::$name),)*
                    _ => None,
                }
            }
        }
    };
}

kinds! {
    /// An input of a customer, a page of their event index, or a message id. Up to format 8, also a section.
    Customer = 0x10,
    /// The records of a decision.
    Decision = 0x11,
    /// What a send was rendered from.
    RenderInputs = 0x12,
    /// The tombstone of an erased customer.
    Tombstone = 0x13,
    /// The base or the delta of a customer's state.
    State = 0x14,
    /// An armed timer.
    Timer = 0x20,
    /// A released send.
    Outbox = 0x21,
    /// An event that waits for its parked customer.
    Deferred = 0x22,
    /// An erasure in progress.
    PendingErasure = 0x23,
    /// Whether the bytes of an erased customer are still on disk.
    Receipt = 0x24,
    /// Work that involves another customer.
    Request = 0x25,
    /// A conversation's place in the queue.
    Conversation = 0x2f,
    /// A member of a segment.
    Member = 0x30,
    /// An enrolment that waits for a person.
    Approval = 0x31,
    /// How many members a segment has.
    SegmentSize = 0x32,
    /// What has become of the enrolments of a journey.
    Tally = 0x33,
    /// A customer with an address.
    Address = 0x34,
    /// A send by the id that its provider gave it.
    ProviderId = 0x35,
    /// Figures of journeys.
    Figures = 0x36,
    /// A customer who has a dead letter or is parked.
    Attention = 0x37,
    /// The backup of which the shard's rows are.
    Restored = 0x38,
    /// How far the customers have looked at newly published documents.
    Adoption = 0x39,
    /// How far addresses are indexed.
    Indexed = 0x3a,
    /// How far a partition is read.
    Progress = 0x3b,
    /// The last records of a partition that are no events.
    Leftovers = 0x3c,
    /// Whether the figures have every customer.
    Counting = 0x3d,
    /// The last scrub for which the shard was swept.
    Swept = 0x3e,
    /// The shard has applied the events that it stored during a catch-up.
    CaughtUp = 0x3f,
    /// A published document, in the system group.
    Document = 0x40,
    /// The cluster itself, in the system group.
    Cluster = 0x41,
    /// A node, in the system group.
    Node = 0x42,
    /// Where a shard's replicas are, in the system group.
    Shard = 0x43,
    /// What is known of all placing, in the system group.
    Placement = 0x44,
    /// A replica on its way, in the system group.
    Operation = 0x45,
    /// What a node is kept from, in the system group.
    Duty = 0x46,
    /// How replicas move by themselves, in the system group.
    Balancer = 0x47,
    /// What an operator asked for, in the system group.
    Audit = 0x48,
    /// Kill switches, in the system group.
    KillSwitches = 0x49,
    /// What signs links to customers, in the system group.
    LinkKey = 0x4a,
    /// What lets a node join, in the system group.
    JoinToken = 0x4b,
    /// The keys of callers, in the system group.
    Keyring = 0x4c,
    /// A number that said stop or start, in the system group.
    OptOut = 0x4d,
    /// An item that was uploaded to a catalog, in the system group.
    Item = 0x4e,
    /// The Raft group of the suppression list, in the system group.
    ListGroup = 0x4f,
    /// What is suppressed for an address, in the suppression list.
    Suppression = 0x50,
    /// An international number by its national digits, in the suppression list.
    NationalNumber = 0x51,
    /// Who registered a push token last, in the suppression list.
    TokenOwner = 0x52,
    /// A shard whose customers' bounces and tokens were copied, in the suppression list.
    CopiedShard = 0x53,
    /// The restore of the cluster, in the system group.
    Restoration = 0x58,
    /// The schedule and progress of scrubs, in the system group.
    Scrubs = 0x59,
    /// The settings for merging customers, in the system group.
    MergeSettings = 0x5a,
    /// When silent customers are erased, in the system group.
    Retention = 0x5b,
    /// What nodes have drawn from a journey's budget, in the system group.
    Budget = 0x5c,
    /// A proposal, in the system group.
    Proposal = 0x5d,
    /// Its changes and evidence.
    ProposalDetails = 0x5e,
    /// A piece of what a classifier or recommender has learned, in the system group.
    FitTable = 0x5f,
    /// Counted names of events, properties and traits, in a shard.
    EventNames = 0x60,
    /// A draft of documents, in the system group.
    Draft = 0x61,
    /// An external list that a sync has written to, in the group of the suppression list.
    SyncedList = 0x62,
    /// A member of such a list.
    SyncedMember = 0x63,
    /// The latest rebuild of a shard, in the system group.
    Rebuild = 0x64,
    /// A copy of a tombstone, in the group of the suppression list.
    TombstoneCopy = 0x65,
    /// The last run of a scheduled job, in the system group.
    JobRun = 0x66,
    /// The console sessions that were logged out, in the system group.
    EndedSessions = 0x67,
    /// Every customer of the shard has a base row.
    Converted = 0x68,
    /// How far the cluster is archived, in the system group.
    ArchiveStatus = 0x69,
    /// The manifest of the archive's newest round, in the system group.
    ArchiveRound = 0x6a,
    /// What the cluster was restored from, in the system group.
    RestoreSource = 0x6b,
/// A split of a shard, in the system group.
Split = 0x6c,
/// The slot table after a split, in the system group.
SlotTable = 0x6d,
/// How far a shard was copied from its parent.
CopyProgress = 0x6e,
/// An uploaded image or its description, in the system group.
Image = 0x6f,
    /// The entries that a batch adds to the change feed, in a shard or in the suppression list.
    Feed = 0x70,
    /// Whether that feed is on, and where it begins.
    FeedState = 0x71,
    /// Up to where a shard's feed has entries of an erased customer.
    FeedErasure = 0x72,
    /// The random number of this cluster. This kind and the following are in the group of the suppression list.
    Incarnation = 0x73,
    /// A consumer of the change feed.
    FeedConsumer = 0x74,
    /// The brake and the resyncs of an external list.
    ListControl = 0x75,
    /// The syncs that are paused.
    PausedSyncs = 0x76,
    /// A customer who has or had a key of an external list.
    KeyHolder = 0x77,
    /// Such a customer, by the tag of a key or an address.
    KeyHolderTag = 0x78,
    /// Why a provider refused a member.
    MemberRefusal = 0x79,

}

/// What happens to the rows of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Handling {
    /// In a backup.
    pub backup: Backup,
    /// `None` if the rows cannot name a person, so that merge, export and erasure leave them alone.
    pub personal: Option<(Merge, Export, Erasure)>,
}

/// Which part of a backup has the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Backup {
    /// That of their shard. [`resharding`](super::resharding) needs a rule for them.
    Shard,
    /// The beginning of the system group's part, because restoring the rest needs them.
    SystemFirst,
    /// The system group's part.
    System,
    /// Its end, because they take effect with the last piece.
    SystemLast,
    /// The suppression list's part.
    List,
    /// A part that the operator can leave out of a restore.
    Keys,
    /// None, but an archive has them.
    ArchiveOnly,
    /// None: they describe this cluster, or are computed again.
    Omitted,
}

/// What becomes of the secondary's rows in a merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Merge {
    /// The primary gets them.
    Moved,
    /// They follow from the customer's state, so the decisions of the merge rewrite them.
    Derived,
    /// The merge waits until there are none.
    Awaited,
    /// They stay where they are.
    Kept,
}

/// Whether the export of a customer has the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Export {
    /// It does.
    Included,
    /// They only repeat what it has, or are bookkeeping.
    Redundant,
    /// They cannot be found by customer.
    Unattributed,
}

/// How the rows stop naming an erased person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Erasure {
    /// Their keys begin with the customer's id, and the erasure deletes that range.
    Range,
    /// The erasure's decision deletes them.
    Decision,
    /// A scrub scans them with [`Pass::Rows`](super::sweep::Pass::Rows).
    Scan,
    /// A scrub has the part of the node that writes them remove the names.
    Owner,
    /// A scrub waits until the work that they record has passed the customer.
    Awaited,
    /// The erasure removes their readable parts.
    Concealed,
    /// They name a person only by a keyed hash or a pseudonym.
    Hashed,
    /// They are deleted once their contents have been passed on. A sync then has the erasure scrubbed again.
    Forwarded,
}

/// Which child of a shard gets the rows in a split.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Inheritance {
    /// The one that owns their slot.
    Owner(OwnerField),
    /// The first. Readers add up all shards, or look there.
    First,
    /// Each gets a copy.
    Both,
    /// Neither: each makes its own.
    Neither,
    /// No shard has such rows.
    NotInShard,
}

/// Where a row names its customer or slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnerField {
    /// The key begins with the customer.
    KeyStart,
    /// The key ends with the customer.
    KeyEnd,
    /// The key begins with the slot.
    KeySlot,
    /// The key is that of a timer.
    TimerKey,
    /// The value is a released send.
    OutboxValue,
    /// The value is a customer and a send id.
    SendValue,
}

impl Kind {
    /// The table.
    pub fn handling(self) -> Handling {
        let personal = |backup, merge, export, erasure| Handling { backup, personal: Some((merge, export, erasure)) };
        let impersonal = |backup| Handling { backup, personal: None };
        match self {
            Self::Customer | Self::State | Self::RenderInputs => {
                personal(Backup::Shard, Merge::Moved, Export::Included, Erasure::Range)
            }
            Self::Decision => personal(Backup::Shard, Merge::Kept, Export::Included, Erasure::Range),
            Self::Deferred => personal(Backup::Shard, Merge::Awaited, Export::Included, Erasure::Range),
            Self::Tombstone | Self::Receipt => personal(Backup::Shard, Merge::Kept, Export::Redundant, Erasure::Hashed),
            Self::Timer | Self::Outbox | Self::Member | Self::Approval | Self::Attention | Self::Conversation => {
                personal(Backup::Shard, Merge::Derived, Export::Redundant, Erasure::Decision)
            }
            Self::PendingErasure | Self::Request => {
                personal(Backup::Shard, Merge::Kept, Export::Redundant, Erasure::Awaited)
            }
            Self::Address => personal(Backup::Shard, Merge::Derived, Export::Redundant, Erasure::Scan),
            Self::ProviderId => personal(Backup::Shard, Merge::Kept, Export::Redundant, Erasure::Scan),
            Self::Figures | Self::Progress => {
                personal(Backup::Shard, Merge::Kept, Export::Unattributed, Erasure::Owner)
            }
            Self::Leftovers => personal(Backup::Omitted, Merge::Kept, Export::Unattributed, Erasure::Scan),
            Self::Adoption | Self::Indexed | Self::CopyProgress => {
                personal(Backup::Omitted, Merge::Kept, Export::Redundant, Erasure::Awaited)
            }
            Self::TombstoneCopy => personal(Backup::ArchiveOnly, Merge::Kept, Export::Redundant, Erasure::Hashed),
            Self::Audit => personal(Backup::Omitted, Merge::Kept, Export::Unattributed, Erasure::Hashed),
            Self::OptOut => personal(Backup::System, Merge::Kept, Export::Redundant, Erasure::Forwarded),
            Self::Suppression => personal(Backup::List, Merge::Kept, Export::Included, Erasure::Concealed),
            Self::NationalNumber | Self::KeyHolderTag => {
                personal(Backup::List, Merge::Kept, Export::Redundant, Erasure::Hashed)
            }
            Self::TokenOwner => personal(Backup::List, Merge::Moved, Export::Redundant, Erasure::Owner),
            Self::Feed | Self::FeedErasure => personal(Backup::Omitted, Merge::Kept, Export::Redundant, Erasure::Owner),

            Self::SyncedMember | Self::KeyHolder | Self::MemberRefusal => {
                personal(Backup::List, Merge::Kept, Export::Unattributed, Erasure::Forwarded)
            }
            Self::SegmentSize | Self::Tally => impersonal(Backup::Shard),
            Self::LinkKey => impersonal(Backup::SystemFirst),
            Self::Document
            | Self::Item
            | Self::Budget
            | Self::Proposal
            | Self::ProposalDetails
            | Self::FitTable
            | Self::Image
            | Self::Draft => impersonal(Backup::System),
            Self::Restoration | Self::KillSwitches => impersonal(Backup::SystemLast),
            Self::CopiedShard | Self::SyncedList | Self::FeedConsumer | Self::ListControl | Self::PausedSyncs => {
                impersonal(Backup::List)
            }
            Self::Keyring => impersonal(Backup::Keys),
            Self::Restored
            | Self::Counting
            | Self::Converted
            | Self::Swept
            | Self::CaughtUp
            | Self::Node
            | Self::Shard
            | Self::Placement
            | Self::Operation
            | Self::Duty
            | Self::Balancer
            | Self::JoinToken
            | Self::ListGroup
            | Self::Rebuild
            | Self::JobRun
            | Self::EndedSessions
            | Self::ArchiveStatus
            | Self::ArchiveRound
            | Self::Split
            | Self::SlotTable
            | Self::FeedState
            | Self::Incarnation
            | Self::RestoreSource => impersonal(Backup::Omitted),
            Self::Cluster | Self::Scrubs | Self::MergeSettings | Self::Retention | Self::EventNames => {
                impersonal(Backup::ArchiveOnly)
            }
        }
    }

    /// The table's column for splits.
    pub fn inheritance(self) -> Inheritance {
        match self {
            Self::Customer
            | Self::State
            | Self::Decision
            | Self::RenderInputs
            | Self::Deferred
            | Self::PendingErasure
            | Self::Request
            | Self::FeedErasure
            | Self::Approval => Inheritance::Owner(OwnerField::KeyStart),
            Self::Member | Self::Address | Self::Attention | Self::Conversation => {
                Inheritance::Owner(OwnerField::KeyEnd)
            }
            Self::Tombstone | Self::Receipt => Inheritance::Owner(OwnerField::KeySlot),
            Self::Timer => Inheritance::Owner(OwnerField::TimerKey),
            Self::Outbox => Inheritance::Owner(OwnerField::OutboxValue),
            Self::ProviderId => Inheritance::Owner(OwnerField::SendValue),
            Self::Tally | Self::Figures | Self::EventNames | Self::Progress | Self::Leftovers => Inheritance::First,
            Self::Restored
            | Self::Adoption
            | Self::Indexed
            | Self::Swept
            | Self::CaughtUp
            | Self::Feed
            | Self::FeedState
            | Self::Converted => Inheritance::Both,
            Self::SegmentSize | Self::Counting | Self::CopyProgress => Inheritance::Neither,
            Self::Document
            | Self::Cluster
            | Self::Node
            | Self::Shard
            | Self::Placement
            | Self::Operation
            | Self::Duty
            | Self::Balancer
            | Self::Audit
            | Self::KillSwitches
            | Self::LinkKey
            | Self::JoinToken
            | Self::Keyring
            | Self::OptOut
            | Self::Item
            | Self::ListGroup
            | Self::Suppression
            | Self::NationalNumber
            | Self::TokenOwner
            | Self::CopiedShard
            | Self::Restoration
            | Self::Scrubs
            | Self::MergeSettings
            | Self::Retention
            | Self::Budget
            | Self::Proposal
            | Self::ProposalDetails
            | Self::FitTable
            | Self::Image
            | Self::Draft
            | Self::SyncedList
            | Self::SyncedMember
            | Self::Rebuild
            | Self::TombstoneCopy
            | Self::JobRun
            | Self::EndedSessions
            | Self::ArchiveStatus
            | Self::ArchiveRound
            | Self::RestoreSource
            | Self::Split
            | Self::Incarnation
            | Self::FeedConsumer
            | Self::ListControl
            | Self::PausedSyncs
            | Self::KeyHolder
            | Self::KeyHolderTag
            | Self::MemberRefusal
            | Self::SlotTable => Inheritance::NotInShard,
        }
    }

    /// The kinds that one part of a backup has.
    pub fn backed_up_in(part: Backup) -> impl DoubleEndedIterator<Item = Self> {
        Self::ALL.iter().copied().filter(move |kind| kind.handling().backup == part)
    }

    /// The kinds that are erased in one way.
    pub fn erased_by(way: Erasure) -> impl Iterator<Item = Self> {
        Self::ALL
            .iter()
            .copied()
            .filter(move |kind| kind.handling().personal.is_some_and(|(.., erasure)| erasure == way))
    }
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;

    use baton_ports::record_store::KeyRange;
    use bytes::Bytes;

    use super::{Backup, Kind};
    use crate::records::{key, keyring_rows, offset_rows, shard_rows, suppression_list};

    #[test]
    fn backups_read_the_kinds_that_the_table_says() {
        let parts = [
            (Backup::Shard, vec![shard_rows(), offset_rows()]),
            (Backup::List, suppression_list::backed_up_group_rows()),
            (Backup::Keys, vec![keyring_rows()]),
        ];
        for (part, ranges) in parts {
            let is_read = |kind: &Kind| {
                let first = Bytes::from(key::prefix(*kind));
                ranges.iter().any(|KeyRange { start, end }| (start.clone(), end.clone()).contains(&first))
            };
            let read: Vec<_> = Kind::ALL.iter().copied().filter(is_read).collect();
            assert_eq!(read, Kind::backed_up_in(part).collect::<Vec<_>>(), "{part:?}");
        }
    }
}
