//! Converts a provider's response into the outcome of an attempt, using the rules of its recipe.

use std::time::Duration;

use baton_model::value::{Fields, Value};
use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::{HttpResponse, ProviderAccount, ResponseClass, ResponseVerdict};
use jiff::Timestamp;
use reqwest::header::HeaderMap;

use crate::call::parse_body;
use crate::webhook::response::{RETRY_AFTER_MAX, reason, retry_after, retry_later};

/// The default and minimum pause after a provider has throttled a request. Most providers count requests per second.
const THROTTLE_PAUSE_MIN: Duration = Duration::from_secs(1);

/// The statuses that say that the server has not handled the request: Request Timeout and Service Unavailable (RFC
/// 9110), Too Early (RFC 8470), and Too Many Requests (RFC 6585).
const NOT_HANDLED: [u16; 4] = [408, 425, 429, 503];

/// The statuses with which a proxy gives up waiting for the provider. 524 is Cloudflare's.
const GATEWAY_TIMEOUTS: [u16; 2] = [504, 524];

/// A provider's HTTP response, with its body unparsed.
pub(super) struct RawResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

impl RawResponse {
    /// Returns the attempt's outcome. The error describes a response that matches no rule of the recipe.
    pub(super) fn outcome(
        self,
        account: &ProviderAccount,
        message: &Fields,
        attempted_at: Timestamp,
    ) -> Result<ProviderOutcome, String> {
        let Self { status, headers, body } = self;
        let texts =
            headers.iter().filter_map(|(name, text)| Some((name.to_string(), Value::from(text.to_str().ok()?))));
        let response = HttpResponse { status, headers: Value::Map(texts.collect()), body: parse_body(body.as_bytes()) };
        let verdict = account.verdict(&response, message);
        if NOT_HANDLED.contains(&status) && verdict.as_ref().is_none_or(|it| it.class == ResponseClass::Unknown) {
            return Ok(retry_later(status, &headers, body.as_bytes(), attempted_at));
        }
        let Some(ResponseVerdict { class: meaning, detail, after }) = verdict else {
            return Err(format!("the recipe does not recognise the response: {}", reason(status, body.as_bytes())));
        };
        let reason = || reason(status, detail.as_ref().unwrap_or(&body).as_bytes());
        let after = retry_after(&headers, attempted_at).or(after).map(|after| after.min(RETRY_AFTER_MAX));
        Ok(match meaning {
            ResponseClass::Accepted => ProviderOutcome::Accepted { provider_message_id: detail },
            ResponseClass::Refused => ProviderOutcome::FailedPermanently { reason: reason() },
            ResponseClass::InvalidAddress => ProviderOutcome::InvalidAddress { reason: reason() },
            ResponseClass::OptedOut => ProviderOutcome::OptedOut { reason: reason() },
            ResponseClass::AccountProblem => ProviderOutcome::AccountProblem { reason: reason() },
            ResponseClass::Throttled => ProviderOutcome::Throttled {
                reason: reason(),
                after: after.unwrap_or_default().max(THROTTLE_PAUSE_MIN),
            },
            ResponseClass::Postponed => ProviderOutcome::Postponed { reason: reason() },
            ResponseClass::Retry => ProviderOutcome::RetryLater { reason: reason(), after },
            ResponseClass::Unknown if GATEWAY_TIMEOUTS.contains(&status) => timeout(account, reason()),
            ResponseClass::Unknown => ProviderOutcome::Unknown { reason: reason() },
        })
    }
}

/// Returns the outcome of a request that took too long. With an idempotency key, repeating it is harmless.
pub(super) fn timeout(account: &ProviderAccount, reason: String) -> ProviderOutcome {
    if account.recipe.is_idempotent {
        ProviderOutcome::Unknown { reason }
    } else {
        ProviderOutcome::TimedOut { reason }
    }
}
