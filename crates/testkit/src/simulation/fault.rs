//! Bugs that can be injected into simulated nodes, one at a time. The simulation must detect each of them.

/// A deliberate violation of the shard protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProtocolBug {
    /// A replica's epoch gate accepts batches of any epoch.
    GateIgnoresEpochs,
    /// A replica's epoch gate accepts batches out of order.
    GateIgnoresOrder,
    /// Events are acknowledged as soon as their batch is proposed.
    RespondsBeforeApplied,
    /// Attempts are made when their permit is proposed.
    AttemptsBeforeApplied,
    /// A command with an unknown outcome is reported as certainly not applied.
    ReportsRetryForUnknown,
    /// A batch with an unknown outcome is proposed again.
    ProposesAgain,
    /// A leader decides as soon as its `Activate` is in its log.
    DecidesBeforeActivated,
    /// Customers keep their in-memory state when the epoch ends.
    KeepsCustomers,
    /// A leader evicts customers with decisions in flight, and reads them again without those.
    EvictsBusyCustomers,
    /// The outcomes of delivery attempts are lost when their epoch ends.
    ForgetsOutcomes,
    /// A restarted replica votes though it may have granted a lease.
    VotesAfterRestart,
    /// A leader serves reads without a lease.
    ReadsWithoutLease,
}

impl ProtocolBug {
    /// The bugs that ordinary random runs detect. The others need rare timing; see [`vote_after_restart`].
    ///
    /// [`vote_after_restart`]: super::vote_after_restart
    pub const FOUND_BY_RANDOM_RUNS: [Self; 10] = [
        Self::GateIgnoresEpochs,
        Self::GateIgnoresOrder,
        Self::RespondsBeforeApplied,
        Self::AttemptsBeforeApplied,
        Self::ReportsRetryForUnknown,
        Self::ProposesAgain,
        Self::DecidesBeforeActivated,
        Self::KeepsCustomers,
        Self::EvictsBusyCustomers,
        Self::ForgetsOutcomes,
    ];
}
