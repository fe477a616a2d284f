//! Benchmarks of individual components, with one program per measurement.
//!
//! For example, `failover` measures the cost of losing a node, and `sources` measures reading from a broker. Use
//! `baton bench` to measure a whole cluster.
//!
//! The benchmarks are run by hand and never fail because of a result. `docs/reference/benchmarks.md` lists the
//! commands.

pub mod process;
