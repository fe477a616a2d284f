//! Decides which provider may be called, and when.
//!
//! This module is pure: machine time is an argument, so a test can simulate hours in microseconds. Each provider is
//! behind a [`ProviderGate`], and [`ProviderGates`] tries the gates in order of preference:
//!
//! ```text
//! order ─▶ gate 1: journey's hold ─▶ breaker ─▶ slots ─▶ rate ─▶ permit ─▶ (attempt) ─▶ leave
//!     └──▶ gate 2, only while gate 1 holds the journey or its breaker is open
//! ```

mod breaker;
mod failure_streak;
mod gate;
mod gates;
mod holds;
pub(crate) mod lending;
mod rate;
mod start_window;

pub(crate) use breaker::is_failure;
pub use breaker::{BreakerConfig, BreakerPass, CircuitBreaker};
pub use failure_streak::ProviderFailureStreak;
pub use gate::{GateBlocker, GateConfig, ProviderGate};
pub use gates::{GatePermit, GateWait, ProviderGates};
pub use holds::{HoldCause, JourneyHolds};
pub use rate::{ProviderRate, RateError, TokenBucket};
pub use start_window::StartWindow;
