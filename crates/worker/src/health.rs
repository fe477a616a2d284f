//! The health of this node: readiness, clocks, disks, and failures that end the process.

pub mod clock_agreement;
pub mod failure;
mod findings;
pub mod readiness;
pub mod sync_timer;
pub mod vitals;
pub mod watchdog;
