//! The retry and deadline policies of calls.

/// How a call is retried, and whether it has a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallMode {
    /// Retried as often as needed, until the client's `give_up_after`.
    Idempotent,
    /// Retried likewise, but an attempt has no deadline.
    LongRunning,
    /// Retried only if the call certainly had no effect.
    AtMostOnce,
}

impl CallMode {
    /// Whether repeating the call is harmless.
    pub(super) fn is_idempotent(self) -> bool {
        self != Self::AtMostOnce
    }

    /// Whether an attempt must finish within the client's `give_up_after`.
    pub(super) fn has_deadline(self) -> bool {
        self != Self::LongRunning
    }
}
