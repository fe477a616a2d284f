//! Maps a webhook receiver's HTTP response to the outcome of an attempt.
//!
//! | Status | Outcome |
//! |---|---|
//! | 2xx | Accepted. The `id` of a JSON body is the provider's message id |
//! | 400 413 414 422 431 | Permanent failure: the receiver rejects the content |
//! | 410 | Permanent failure: the receiver wants no more requests |
//! | Any other | Retry, after `Retry-After` if given |
//!
//! Other statuses are retried because their causes get fixed: 404 during a deployment, 401 for a wrong account, 301 for
//! a moved URL.

use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use jiff::{SignedDuration, Timestamp};
use reqwest::header::{HeaderMap, RETRY_AFTER};

/// The cap on `Retry-After`, so that a wrong header cannot delay a message for years.
pub(crate) const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

/// How much of a response body is quoted in the reason.
const REASON_CHARS_MAX: usize = 200;

/// A provider's message id is ignored if it is longer than this.
const MESSAGE_ID_BYTES_MAX: usize = 256;

pub(super) fn outcome(status: u16, headers: &HeaderMap, body: &[u8], attempted_at: Timestamp) -> ProviderOutcome {
    match status {
        200..=299 => ProviderOutcome::Accepted { provider_message_id: message_id(body) },
        400 | 410 | 413 | 414 | 422 | 431 => ProviderOutcome::FailedPermanently { reason: reason(status, body) },
        _ => retry_later(status, headers, body, attempted_at),
    }
}

/// Returns a retry outcome that honours `Retry-After`.
pub(crate) fn retry_later(status: u16, headers: &HeaderMap, body: &[u8], attempted_at: Timestamp) -> ProviderOutcome {
    ProviderOutcome::RetryLater { reason: reason(status, body), after: retry_after(headers, attempted_at) }
}

fn message_id(body: &[u8]) -> Option<String> {
    let json: serde_json::Value = serde_json::from_slice(body).ok()?;
    json["id"].as_str().filter(|id| id.len() <= MESSAGE_ID_BYTES_MAX).map(str::to_owned)
}

pub(crate) fn reason(status: u16, body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let line: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(REASON_CHARS_MAX).collect();
    match line.trim() {
        "" => format!("answered {status}"),
        line => format!("answered {status}: {line}"),
    }
}

/// `Retry-After`, in seconds or as a date (RFC 9110 §10.2.3), counted from the start of the attempt.
pub(crate) fn retry_after(headers: &HeaderMap, attempted_at: Timestamp) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let wait = match text.parse() {
        Ok(seconds) => SignedDuration::from_secs(seconds),
        Err(_) => jiff::fmt::rfc2822::parse(text).ok()?.timestamp().duration_since(attempted_at),
    };
    Some(Duration::try_from(wait).unwrap_or(Duration::ZERO).min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests;
