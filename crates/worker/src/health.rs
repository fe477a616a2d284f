//! Whether this node can do its part: readiness, clocks, disks, and failures that end the process.

pub mod clock_agreement;
pub mod failure;
pub mod readiness;
pub mod sickness;
pub mod vitals;
