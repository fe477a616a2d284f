//! The health of this node: readiness, clocks, disks, and failures that end the process.

pub mod clock_agreement;
pub mod failure;
pub mod readiness;
pub mod vitals;
pub mod watchdog;
