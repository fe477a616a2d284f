//! Bucketing for experiments: hashes a *unit*, such as a customer id, to a number in `[0, 1)` that selects its variant.
//! It follows the public `GrowthBook` scheme, so that `GrowthBook` clients compute the same number.
//!
//! `fnv1a32` is FNV-1a over UTF-8 bytes.
//!
//! * Version 2: `(fnv1a32(decimal(fnv1a32(seed + unit))) mod 10000) / 10000`.
//! * Version 1: `(fnv1a32(unit + seed) mod 1000) / 1000`.

use crate::text_id::JourneyId;

/// Returns the default name and seed of a journey's hold-out (its control group).
pub fn holdout_seed(journey: &JourneyId) -> String {
    format!("holdout {journey}")
}

/// How the hash of a unit is computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum HashVersion {
    /// Biased when experiments share seeds. It exists for experiments that are already running.
    V1,
    /// The version for new experiments.
    #[default]
    V2,
}

impl HashVersion {
    /// Hashes a unit to a number in `[0, 1)`.
    pub fn bucket(self, seed: &str, unit: &str) -> f64 {
        match self {
            Self::V1 => f64::from(fnv1a32(&[unit, seed]) % 1_000) / 1_000.0,
            Self::V2 => {
                let inner = fnv1a32(&[seed, unit]).to_string();
                f64::from(fnv1a32(&[&inner]) % 10_000) / 10_000.0
            }
        }
    }
}

/// Computes the 32-bit FNV-1a hash of the concatenated parts.
fn fnv1a32(parts: &[&str]) -> u32 {
    let bytes = parts.iter().flat_map(|part| part.bytes());
    bytes.fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
