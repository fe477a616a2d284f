//! Bugs in merges and erasures that can be injected into a simulated node, one at a time.
//!
//! In a merge, the primary customer claims the secondary. The secondary is sealed, absorbed piece by piece, and
//! confirmed as an alias.

/// A deliberate violation of the merge or erasure protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MergeBug {
    /// A new leader ignores the stored requests.
    ForgetsRequests,
    /// The secondary is read without being sealed.
    AbsorbsWithoutSeal,
    /// The secondary is sealed even while it is absorbing another customer.
    ForcesSeals,
    /// A claim is closed when its call fails, although the secondary may be sealed.
    GivesUpClaims,
    /// The secondary is confirmed before it is absorbed.
    ConfirmsEarly,
    /// Only the last piece is absorbed.
    SkipsPieces,
    /// The primary does not get the secondary's enrolments.
    DropsEnrolments,
    /// The primary does not get the secondary's sends.
    DropsSends,
    /// An erasure of an alias does not go to its primary.
    ErasesOnlyNamedId,
    /// An erasure does not cover the ids of open claims.
    SparesOpenClaims,
    /// An erasure covers the id of an open claim even if it has become another customer's alias.
    ErasesOthersAliases,
    /// An id is erased although it was sealed after the caller had checked whose it is.
    ErasesNewAliases,
    /// An erasure ends before it has deleted all decision records.
    LeavesRecords,
}
