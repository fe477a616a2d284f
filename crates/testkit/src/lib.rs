//! Test support for developers of Baton. It is never part of the released binary.
//!
//! * [`random_scenario`] generates random scenarios.
//! * [`simulation`] runs shards in a simulated environment that injects faults.

pub mod random_scenario;
pub mod seeded;
pub mod simulation;
