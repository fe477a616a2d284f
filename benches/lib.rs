//! Measurements, one program per question: `decision` and `rules` time the pure core, `log` the Raft log, `failover` what
//! losing a node costs, `sources` what reading from a broker does. What a whole cluster takes is for `baton bench`.
//!
//! They are run by hand and never fail on a number; `docs/benchmarks.md` has the commands.

pub mod process;
