//! The clocks of a node, and the only place where the system time is read.
//!
//! *Customer time* drives rules, timers and frequency caps, and can be stepped or sped up in development. *Machine
//! time* is the monotonic time since the process started, and drives deadlines and retries.

pub mod comparison;
mod machine;
mod scaled_clock;
mod test_clock;
mod test_offset;
mod wall_clock;

use std::time::Duration;

use jiff::SignedDuration;

pub use machine::SystemClock;
pub use scaled_clock::ScaledClock;
pub use test_clock::TestClock;
pub use wall_clock::ClockReference;
pub use wall_clock::ClockVerdict;
pub use wall_clock::WallClock;

fn signed(duration: Duration) -> SignedDuration {
    SignedDuration::try_from(duration).unwrap_or(SignedDuration::MAX)
}
