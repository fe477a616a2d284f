//! Runs a scenario: a text file that lists what happens to one customer, and what Baton must decide.
//!
//! `baton test` and `tests/journeys` both use it, and `docs/reference/tests.md` describes the format. The real core
//! makes the decisions, on a simulated shard that also checks Baton's invariants.
//!
//! Generated scenarios have two more prefixes. `if-sent` skips the rest of its line if the step has sent nothing, and
//! `if-waits` does so if no approval is waiting at the step.

mod delivery;
mod event;
mod expectation;
mod items;
mod line;
mod load;
mod observed;
mod play;
mod shard;
mod stats_check;
mod support;
mod times;
mod vocabulary;

pub use load::{Scenario, ScenarioLoadError, ScenarioMessage, ScenarioProject};
pub use play::{ScenarioError, decisions, decisions_evaluating_all_rules, play, sends};

#[cfg(test)]
mod tests;
