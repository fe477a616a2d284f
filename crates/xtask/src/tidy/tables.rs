//! The data of the checks. Each table has one row per fact, so changing a rule means changing a row.

pub mod bans;
pub mod crates;
pub mod exceptions;
pub mod frameworks;
