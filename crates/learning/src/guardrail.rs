//! Tests whether a variant's messages have a bad outcome significantly more often than its guardrail allows.
//!
//! The test is Robbins' mixture likelihood ratio for a binomial rate. Its error bound stays valid however often it is
//! repeated on growing counts.

use baton_model::send::MessageStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use statrs::function::beta::ln_beta;

use crate::to_f64;

/// The chance that a variant whose true rate equals the limit is ever stopped.
const ALPHA: f64 = 0.01;

/// A limit on the share of a variant's sent messages that may have one status.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Guardrail {
    /// The bad outcome.
    pub status: MessageStatus,
    /// The share of the sent messages, above 0 and below 1.
    pub limit: f64,
}

/// A variant that gets no new customers, for as long as the split has the guardrail that it exceeded.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "StoppedVariant")]
pub struct StoppedVariant {
    /// The id of the variant.
    pub variant: String,
    /// The status of the guardrail.
    pub status: MessageStatus,
    /// The limit of the guardrail, in millionths.
    pub limit: u32,
    /// The number of the variant's messages that had this status.
    pub count: u64,
    /// The number of its messages that were sent.
    pub sent: u64,
}

impl Guardrail {
    /// Returns a record that stops the variant, if `count` of its `sent` messages is significantly above the limit.
    pub fn stop(self, variant: &str, count: u64, sent: u64) -> Option<StoppedVariant> {
        let hits = to_f64(count.min(sent));
        let misses = to_f64(sent.saturating_sub(count));
        // The alternatives are centred on about twice the limit.
        let spread = (0.5 / self.limit).max(1.0);
        let mixture = ln_beta(1.0 + hits, spread + misses) - ln_beta(1.0, spread);
        let at_limit = hits * self.limit.ln() + misses * (-self.limit).ln_1p();
        let is_exceeded = hits > self.limit * to_f64(sent) && mixture - at_limit > -ALPHA.ln();
        let variant = variant.to_owned();
        let limit = self.millionths();
        is_exceeded.then_some(StoppedVariant { variant, status: self.status, limit, count, sent })
    }

    /// Whether this is the guardrail that caused a stop.
    pub fn has_caused(self, stop: &StoppedVariant) -> bool {
        (stop.status, stop.limit) == (self.status, self.millionths())
    }

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the limit is between 0 and 1")]
    fn millionths(self) -> u32 {
        (self.limit * 1e6).round() as u32
    }
}

impl StoppedVariant {
    /// Why the variant was stopped, such as `30 of 1000 messages (3.00%) were reported as unsubscribed, and the limit
    /// is 0.5%`.
    pub fn reason(&self) -> String {
        let Self { status, limit, count, sent, .. } = self;
        let rate = 100.0 * to_f64(*count) / to_f64(*sent);
        let limit = f64::from(*limit) / 1e4;
        format!("{count} of {sent} messages ({rate:.2}%) were reported as {}, and the limit is {limit}%", status.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rate_that_is_surely_above_the_limit_stops_a_variant() {
        let guardrail = Guardrail { status: MessageStatus::Unsubscribed, limit: 0.005 };
        let check =
            |count, sent, stops| assert_eq!(guardrail.stop("a", count, sent).is_some(), stops, "{count} of {sent}");
        check(0, 0, false);
        check(1, 1, false);
        check(2, 100, false);
        check(8, 100, true);
        check(60, 10_000, false);
        check(90, 10_000, true);
        check(0, 1_000_000, false);
        check(5_000, 1_000_000, false);
    }
}
