//! Generates scenarios from a seed: valid documents, and a script of arbitrary actions by a customer, providers and
//! operators.
//!
//! The scenarios have no expectations, because the simulated shard checks every decision. A failing scenario is printed
//! in full, so that it can be saved as a file and run again.

mod documents;
#[cfg(test)]
mod listeners;
mod rules;
mod script;

use crate::seeded::SimRng;

/// The most messages that the frequency caps of a generated scenario allow on one channel within [`CAP_HOURS`].
pub const CAP_LIMIT: usize = 1;

/// The window of the frequency caps.
pub const CAP_HOURS: i64 = 24;

/// Generates the text of the scenario for a seed.
pub fn random_scenario(seed: u64) -> String {
    let mut rng = SimRng::new(seed);
    let documents = documents::generate(&mut rng);
    let script = script::generate(&mut rng, &documents::EVENTS);
    format!("{documents}====\n{script}")
}

#[cfg(test)]
mod tests;
