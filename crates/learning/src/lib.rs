//! What Baton learns across customers, and how.
//!
//! Learning writes documents, and decisions only read them. Shards count, one node turns the counts into a [`Fit`], and
//! the fit is published like any other document. A decision therefore depends only on its version of the documents, and
//! can be replayed. Whatever a decision reads from a fit is an integer, so that all platforms decide alike. Decisions
//! never read a [`FitTable`]: its labels are stored with the event, and its items with the message.
//!
//! The crate is pure: the same counts always give the same fit. Of Baton's crates, it may depend only on `baton-model`.

pub mod classifier;
pub mod engagement;
pub mod fit;
pub mod guardrail;
pub mod recommender;
pub mod score;
pub mod split;

pub use fit::{Fit, FitTable};

/// The integer that stands for a share of 1.
pub const WHOLE: u32 = 10_000;

/// A share from 0 to 1, in parts of [`WHOLE`].
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the number is from 0 to WHOLE")]
pub fn to_parts(share: f64) -> u32 {
    (share.clamp(0.0, 1.0) * f64::from(WHOLE)).round() as u32
}

/// The inverse of [`to_parts`].
pub fn to_share(parts: u32) -> f64 {
    f64::from(parts) / f64::from(WHOLE)
}

/// A count as a floating-point number.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn to_f64(count: u64) -> f64 {
    count as f64
}

/// A number with four decimals, as a fit shows it to people.
fn rounded(number: f64) -> f64 {
    (number * 1e4).round() / 1e4
}
