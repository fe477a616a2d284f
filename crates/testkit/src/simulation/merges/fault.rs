//! Rules of merges and erasures that a simulated node can be made to break, one at a time.

/// A broken rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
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
