//! Test support for developers of Baton. It is never part of the released binary.
//!
//! * [`random_scenario`] generates random scenarios.
//! * [`released`] checks that the public names of earlier releases still exist.
//! * [`simulation`] runs shards in a simulated environment that injects faults.
//! * [`virtual_time`] makes tests of timeouts independent of the machine's load.

pub mod random_scenario;
pub mod released;
pub mod seeded;
pub mod simulation;
pub mod virtual_time;
