//! Converts a provider's response into the outcome of an attempt, using the rules of its recipe.

use std::time::Duration;

use baton_model::value::{Fields, Value};
use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::{HttpResponse, ProviderAccount, ResponseClass, ResponseVerdict};
use jiff::Timestamp;
use reqwest::header::HeaderMap;

use crate::call::parse_body;
use crate::webhook::response::{RETRY_AFTER_MAX, reason, retry_after};

/// The default and minimum pause after a provider has throttled a request. Most providers count requests per second.
const THROTTLE_PAUSE_MIN: Duration = Duration::from_secs(1);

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
        let Some(ResponseVerdict { class: meaning, detail, after }) = account.verdict(&response, message) else {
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
            ResponseClass::Unknown => ProviderOutcome::Unknown { reason: reason() },
        })
    }
}
