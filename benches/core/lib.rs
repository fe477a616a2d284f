//! Fixtures for benchmarks of the pure core: the example documents, customers with histories, and in-memory rows.
//!
//! The `benches` crate measures time with them. The `instructions` program counts instructions for
//! `cargo xtask bench-quick`.

pub mod memory;
pub mod newsletter;
pub mod rule_fixture;
pub mod shop;
