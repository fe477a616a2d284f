//! The kinds of rows, and how backups, customer merges, exports, erasures and shard splits treat each. The matches are
//! exhaustive, so a new kind does not compile until its handling is declared.
//!
//! These declarations drive the backup of the system group (the Raft group with cluster-wide state), the deletion of a
//! customer's rows, and the passes of a *scrub*, which removes the remaining traces of erased customers.

/// Declares the enum together with the list of its variants.
macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $byte:literal,)*) => {
        /// The kind of a row, which is the first byte of its key.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(u8)]
        pub enum RowKind {
            $($(#[$doc])* $name = $byte,)*
        }

        impl RowKind {
            /// Every kind, in the order of their keys.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns the kind of a key, or `None` if it is unknown.
            pub fn from_key(key: &[u8]) -> Option<Self> {
                match key.first()? {
                    $($byte => Some(Self::$name),)*
                    _ => None,
                }
            }
        }
    };
}

kinds! {
    /// An item of a customer's history, a page of their event index, or a message id. Up to data format 8, also a
    /// section of their state.
    Customer = 0x10,
    /// The records of a decision.
    Decision = 0x11,
    /// The values from which a message's template was rendered.
    RenderInputs = 0x12,
    /// The record that a customer was erased.
    Tombstone = 0x13,
    /// A full copy of a customer's state (the base), or the changes since (the delta).
    State = 0x14,
    /// An armed timer.
    Timer = 0x20,
    /// A message that is released for delivery.
    Outbox = 0x21,
    /// A stored event of a parked (suspended) customer.
    Backlog = 0x22,
    /// An erasure in progress.
    PendingErasure = 0x23,
    /// Whether the bytes of an erased customer are still on disk.
    Receipt = 0x24,
    /// Work that involves another customer.
    Request = 0x25,
    /// A conversation's entry in the queue.
    Conversation = 0x2f,
    /// A member of a segment.
    Member = 0x30,
    /// An enrolment that waits for approval.
    Approval = 0x31,
    /// How many members a segment has.
    SegmentSize = 0x32,
    /// The enrolment counts of a journey version.
    Tally = 0x33,
    /// An entry of the index from addresses to customers.
    Address = 0x34,
    /// An entry of the index from providers' message ids to Baton's.
    ProviderId = 0x35,
    /// Journey statistics.
    Statistics = 0x36,
    /// A customer who has a dead letter (a failed decision) or is parked.
    Attention = 0x37,
    /// The backup from which the shard was restored.
    Restored = 0x38,
    /// How far the customers have adopted newly published documents.
    Adoption = 0x39,
    /// How far addresses are indexed.
    AddressIndexProgress = 0x3a,
    /// The read offset of a broker partition.
    Progress = 0x3b,
    /// The last records of a broker partition that did not become events.
    SkippedRecords = 0x3c,
    /// Whether the statistics include every customer.
    GaugeCoverage = 0x3d,
    /// The last scrub for which the shard has deleted the rows that name erased customers.
    Swept = 0x3e,
    /// The shard has applied the events that it stored after a restore or rebuild.
    CaughtUp = 0x3f,
    /// A published document, in the system group.
    Document = 0x40,
    /// The cluster itself, in the system group.
    Cluster = 0x41,
    /// A node, in the system group.
    Node = 0x42,
    /// Where a shard's replicas are, in the system group.
    Shard = 0x43,
    /// The cluster-wide state of replica placement, in the system group.
    Placement = 0x44,
    /// A replica move, in the system group.
    Operation = 0x45,
    /// A node's maintenance or decommissioning, in the system group.
    NodeRestriction = 0x46,
    /// The settings for automatic replica moves, in the system group.
    Balancer = 0x47,
    /// An audit log entry, in the system group.
    Audit = 0x48,
    /// Kill switches, in the system group.
    KillSwitches = 0x49,
    /// The key that signs the links in messages, in the system group.
    LinkKey = 0x4a,
    /// The token with which nodes join, in the system group.
    JoinToken = 0x4b,
    /// The API keys, in the system group.
    Keyring = 0x4c,
    /// A phone number's last STOP or START, in the system group.
    OptOut = 0x4d,
    /// An item that was uploaded to a catalog, in the system group.
    Item = 0x4e,
    /// The Raft group of the suppression list, in the system group.
    ListGroup = 0x4f,
    /// The entries of an address, in the suppression list.
    Suppression = 0x50,
    /// An international number by its national digits, in the suppression list.
    NationalNumber = 0x51,
    /// The customer who last registered a push token, in the suppression list.
    TokenOwner = 0x52,
    /// A shard whose customers' bounces and tokens were copied, in the suppression list.
    CopiedShard = 0x53,
    /// The opt-outs of a customer id, in the suppression list.
    OwnOptOuts = 0x54,
    /// The address to which a message of an erased customer went, in the suppression list.
    ErasedMessage = 0x55,
    /// The latest rebuild of the system group and the suppression list, in the system group.
    SystemRebuild = 0x56,
    /// The time zones that statistics had before the present one, in the system group.
    FormerZones = 0x57,
    /// The restore of the cluster, in the system group.
    Restoration = 0x58,
    /// The schedule and progress of scrubs, in the system group.
    Scrubs = 0x59,
    /// The settings for merging customers, in the system group.
    MergeSettings = 0x5a,
    /// The settings for erasing inactive customers, in the system group.
    Retention = 0x5b,
    /// The amounts drawn from a journey's budget, in the system group.
    Budget = 0x5c,
    /// A proposed change to documents, in the system group.
    Proposal = 0x5d,
    /// The changes and evidence of a proposal.
    ProposalDetails = 0x5e,
    /// A piece of a classifier's or recommender's learned table, in the system group.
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
    /// A marker that no customer of the shard uses the layout of data format 8 any more.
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
    /// The guard against mass removals and the resync state of an external list.
    ListControl = 0x75,
    /// The syncs that are paused.
    PausedSyncs = 0x76,
    /// A customer to whom a member key of an external list, such as an email address, belongs or belonged.
    KeyHolder = 0x77,
    /// An entry of the index of key holders, by a short hash of a key or an address.
    KeyHolderTag = 0x78,
    /// Why a provider refused a member.
    MemberRefusal = 0x79,
    /// An event that is being given to the members of a list or a group, in the system group.
    FanOut = 0x7a,
    /// The result of such a fan-out, in the system group.
    EndedFanOut = 0x7b,
    /// A pool of single-use codes, one of its codes, or the enrolment that has one, in the system group.
    Code = 0x7c,
    /// The next available code of a pool, in the system group.
    CodeCursor = 0x7d,
    /// A marker that profiles have opt-outs which the suppression list lacks, in the system group.
    UnlistedOptOuts = 0x7e,
    /// Who gets the latest broadcasts at an address that several customers have, in the group of the suppression list.
    BroadcastClaims = 0x7f,
}

/// How backups and privacy operations treat the rows of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowHandling {
    /// The part of a backup that contains the rows.
    pub backup: BackupInclusion,
    /// `None` if the rows cannot name a person, so that merge, export and erasure leave them alone.
    pub personal: Option<(MergeHandling, ExportHandling, ErasureHandling)>,
}

/// Which part of a backup has the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupInclusion {
    /// The part of their shard. [`resharding`](super::resharding) needs a rule for these rows.
    Shard,
    /// The beginning of the system group's part, because restoring the rest needs them.
    SystemFirst,
    /// The system group's part.
    System,
    /// The end of the system group's part, because the rows take effect with the last piece of a restore.
    SystemLast,
    /// The suppression list's part.
    List,
    /// A part that the operator can leave out of a restore.
    Keys,
    /// Only an archive contains the rows. A backup has the same facts in its manifest or its file of erasures.
    ArchiveOnly,
    /// No backup contains the rows, because they are specific to this cluster or are recomputed.
    Omitted,
}

/// What happens to a customer's rows when they are merged into another customer, the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MergeHandling {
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
pub enum ExportHandling {
    /// The export contains the rows.
    Included,
    /// The rows only repeat exported data, or are bookkeeping.
    Redundant,
    /// They cannot be found by customer.
    Unattributed,
}

/// How the rows stop naming an erased person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErasureHandling {
    /// Their keys begin with the customer's id, and the erasure deletes that range.
    Range,
    /// The erasure's decision deletes them.
    Decision,
    /// A scrub scans them with [`SweepPass::Rows`](super::sweep::SweepPass::Rows).
    Scan,
    /// During a scrub, the component that writes the rows removes the names.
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
pub enum SplitInheritance {
    /// The child that owns the hash slot of the row's customer.
    Owner(OwnerField),
    /// The first child. Readers either add up all shards or look in that child.
    First,
    /// Each gets a copy.
    Both,
    /// Neither child, because each creates its own rows.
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

impl RowKind {
    /// Returns how backups, merges, exports and erasures treat this kind.
    pub fn handling(self) -> RowHandling {
        let personal =
            |backup, merge, export, erasure| RowHandling { backup, personal: Some((merge, export, erasure)) };
        let impersonal = |backup| RowHandling { backup, personal: None };
        match self {
            Self::Customer | Self::State | Self::RenderInputs => {
                personal(BackupInclusion::Shard, MergeHandling::Moved, ExportHandling::Included, ErasureHandling::Range)
            }
            Self::Decision => {
                personal(BackupInclusion::Shard, MergeHandling::Kept, ExportHandling::Included, ErasureHandling::Range)
            }
            Self::Backlog => personal(
                BackupInclusion::Shard,
                MergeHandling::Awaited,
                ExportHandling::Included,
                ErasureHandling::Range,
            ),
            Self::Tombstone | Self::Receipt => personal(
                BackupInclusion::Shard,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Hashed,
            ),
            Self::Timer | Self::Outbox | Self::Member | Self::Approval | Self::Attention | Self::Conversation => {
                personal(
                    BackupInclusion::Shard,
                    MergeHandling::Derived,
                    ExportHandling::Redundant,
                    ErasureHandling::Decision,
                )
            }
            Self::PendingErasure | Self::Request => personal(
                BackupInclusion::Shard,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Awaited,
            ),
            Self::Address => personal(
                BackupInclusion::Shard,
                MergeHandling::Derived,
                ExportHandling::Redundant,
                ErasureHandling::Scan,
            ),
            Self::ProviderId => {
                personal(BackupInclusion::Shard, MergeHandling::Kept, ExportHandling::Redundant, ErasureHandling::Scan)
            }
            Self::Statistics | Self::Progress => personal(
                BackupInclusion::Shard,
                MergeHandling::Kept,
                ExportHandling::Unattributed,
                ErasureHandling::Owner,
            ),
            Self::SkippedRecords => personal(
                BackupInclusion::Omitted,
                MergeHandling::Kept,
                ExportHandling::Unattributed,
                ErasureHandling::Scan,
            ),
            Self::Adoption | Self::AddressIndexProgress | Self::CopyProgress => personal(
                BackupInclusion::Omitted,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Awaited,
            ),
            Self::TombstoneCopy => personal(
                BackupInclusion::ArchiveOnly,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Hashed,
            ),
            Self::Audit => personal(
                BackupInclusion::Omitted,
                MergeHandling::Kept,
                ExportHandling::Unattributed,
                ErasureHandling::Hashed,
            ),
            Self::OptOut => personal(
                BackupInclusion::System,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Forwarded,
            ),
            Self::Code => personal(
                BackupInclusion::System,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Hashed,
            ),
            Self::Suppression => personal(
                BackupInclusion::List,
                MergeHandling::Kept,
                ExportHandling::Included,
                ErasureHandling::Concealed,
            ),
            Self::NationalNumber
            | Self::OwnOptOuts
            | Self::ErasedMessage
            | Self::KeyHolderTag
            | Self::BroadcastClaims => {
                personal(BackupInclusion::List, MergeHandling::Kept, ExportHandling::Redundant, ErasureHandling::Hashed)
            }
            Self::TokenOwner => {
                personal(BackupInclusion::List, MergeHandling::Moved, ExportHandling::Redundant, ErasureHandling::Owner)
            }
            Self::Feed | Self::FeedErasure => personal(
                BackupInclusion::Omitted,
                MergeHandling::Kept,
                ExportHandling::Redundant,
                ErasureHandling::Owner,
            ),

            Self::SyncedMember | Self::KeyHolder | Self::MemberRefusal => personal(
                BackupInclusion::List,
                MergeHandling::Kept,
                ExportHandling::Unattributed,
                ErasureHandling::Forwarded,
            ),
            Self::SegmentSize | Self::Tally | Self::EventNames => impersonal(BackupInclusion::Shard),
            Self::LinkKey => impersonal(BackupInclusion::SystemFirst),
            Self::Document
            | Self::Item
            | Self::Budget
            | Self::Proposal
            | Self::ProposalDetails
            | Self::FitTable
            | Self::Image
            | Self::FanOut
            | Self::UnlistedOptOuts
            | Self::Draft => impersonal(BackupInclusion::System),
            Self::Restoration | Self::KillSwitches => impersonal(BackupInclusion::SystemLast),
            Self::CopiedShard | Self::SyncedList | Self::FeedConsumer | Self::ListControl | Self::PausedSyncs => {
                impersonal(BackupInclusion::List)
            }
            Self::Keyring => impersonal(BackupInclusion::Keys),
            Self::Restored
            | Self::GaugeCoverage
            | Self::Converted
            | Self::Swept
            | Self::CaughtUp
            | Self::Node
            | Self::Shard
            | Self::Placement
            | Self::Operation
            | Self::NodeRestriction
            | Self::Balancer
            | Self::JoinToken
            | Self::ListGroup
            | Self::Rebuild
            | Self::SystemRebuild
            | Self::JobRun
            | Self::EndedSessions
            | Self::ArchiveStatus
            | Self::ArchiveRound
            | Self::Split
            | Self::SlotTable
            | Self::FeedState
            | Self::Incarnation
            | Self::EndedFanOut
            | Self::CodeCursor
            | Self::FormerZones
            | Self::RestoreSource => impersonal(BackupInclusion::Omitted),
            Self::Cluster | Self::Scrubs | Self::MergeSettings | Self::Retention => {
                impersonal(BackupInclusion::ArchiveOnly)
            }
        }
    }

    /// Returns which child gets rows of this kind when a shard splits.
    pub fn inheritance(self) -> SplitInheritance {
        match self {
            Self::Customer
            | Self::State
            | Self::Decision
            | Self::RenderInputs
            | Self::Backlog
            | Self::PendingErasure
            | Self::Request
            | Self::FeedErasure
            | Self::Approval => SplitInheritance::Owner(OwnerField::KeyStart),
            Self::Member | Self::Address | Self::Attention | Self::Conversation => {
                SplitInheritance::Owner(OwnerField::KeyEnd)
            }
            Self::Tombstone | Self::Receipt => SplitInheritance::Owner(OwnerField::KeySlot),
            Self::Timer => SplitInheritance::Owner(OwnerField::TimerKey),
            Self::Outbox => SplitInheritance::Owner(OwnerField::OutboxValue),
            Self::ProviderId => SplitInheritance::Owner(OwnerField::SendValue),
            Self::Tally | Self::Statistics | Self::EventNames | Self::Progress | Self::SkippedRecords => {
                SplitInheritance::First
            }
            Self::Restored
            | Self::Adoption
            | Self::AddressIndexProgress
            | Self::Swept
            | Self::CaughtUp
            | Self::Feed
            | Self::FeedState
            | Self::Converted => SplitInheritance::Both,
            Self::SegmentSize | Self::GaugeCoverage | Self::CopyProgress => SplitInheritance::Neither,
            Self::Document
            | Self::Cluster
            | Self::Node
            | Self::Shard
            | Self::Placement
            | Self::Operation
            | Self::NodeRestriction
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
            | Self::OwnOptOuts
            | Self::ErasedMessage
            | Self::Restoration
            | Self::Scrubs
            | Self::MergeSettings
            | Self::Retention
            | Self::FormerZones
            | Self::Budget
            | Self::Proposal
            | Self::ProposalDetails
            | Self::FitTable
            | Self::Image
            | Self::Draft
            | Self::Code
            | Self::FanOut
            | Self::EndedFanOut
            | Self::CodeCursor
            | Self::UnlistedOptOuts
            | Self::BroadcastClaims
            | Self::SyncedList
            | Self::SyncedMember
            | Self::Rebuild
            | Self::SystemRebuild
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
            | Self::SlotTable => SplitInheritance::NotInShard,
        }
    }

    /// Returns the kinds that one part of a backup contains.
    pub fn backed_up_in(part: BackupInclusion) -> impl DoubleEndedIterator<Item = Self> {
        Self::ALL.iter().copied().filter(move |kind| kind.handling().backup == part)
    }

    /// Returns the kinds that are erased by `method`.
    pub fn erased_by(method: ErasureHandling) -> impl Iterator<Item = Self> {
        Self::ALL
            .iter()
            .copied()
            .filter(move |kind| kind.handling().personal.is_some_and(|(.., erasure)| erasure == method))
    }
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;

    use baton_ports::record_store::KeyRange;
    use bytes::Bytes;

    use super::{BackupInclusion, RowKind};
    use crate::records::{event_name_rows, key, keyring_rows, offset_rows, shard_rows, suppression_list};

    #[test]
    fn backup_ranges_match_the_declared_kinds() {
        let parts = [
            (BackupInclusion::Shard, vec![shard_rows(), offset_rows(), event_name_rows()]),
            (BackupInclusion::List, suppression_list::backed_up_group_rows()),
            (BackupInclusion::Keys, vec![keyring_rows()]),
        ];
        for (part, ranges) in parts {
            let is_read = |kind: &RowKind| {
                let first = Bytes::from(key::prefix(*kind));
                ranges.iter().any(|KeyRange { start, end }| (start.clone(), end.clone()).contains(&first))
            };
            let read: Vec<_> = RowKind::ALL.iter().copied().filter(is_read).collect();
            assert_eq!(read, RowKind::backed_up_in(part).collect::<Vec<_>>(), "{part:?}");
        }
    }
}
