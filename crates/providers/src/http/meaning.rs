//! What the verdict of a recipe means for an attempt.

use std::time::Duration;

use baton_model::value::{Fields, Value};
use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::{Account, HttpAnswer, Meaning, Verdict};
use jiff::Timestamp;
use reqwest::header::HeaderMap;

use crate::call::value;
use crate::webhook::answer::{RETRY_AFTER_MAX, reason, retry_after};

/// The rest of a provider that throttles and does not say for how long, and the shortest: most count by the second.
const THROTTLED_FOR: Duration = Duration::from_secs(1);

/// What a provider answered.
pub(super) struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

impl Answer {
    /// How the attempt ended; the error is the reason of an answer that no line takes.
    pub(super) fn outcome(
        self,
        account: &Account,
        message: &Fields,
        attempted_at: Timestamp,
    ) -> Result<ProviderOutcome, String> {
        let Self { status, headers, body } = self;
        let texts =
            headers.iter().filter_map(|(name, text)| Some((name.to_string(), Value::from(text.to_str().ok()?))));
        let answer = HttpAnswer { status, headers: Value::Map(texts.collect()), body: value(body.as_bytes()) };
        let Some(Verdict { meaning, said, after }) = account.verdict(&answer, message) else {
            return Err(format!("the recipe does not recognise the response: {}", reason(status, body.as_bytes())));
        };
        let reason = || reason(status, said.as_ref().unwrap_or(&body).as_bytes());
        let after = retry_after(&headers, attempted_at).or(after).map(|after| after.min(RETRY_AFTER_MAX));
        Ok(match meaning {
            Meaning::Accepted => ProviderOutcome::Accepted { provider_message_id: said },
            Meaning::Refused => ProviderOutcome::FailedPermanently { reason: reason() },
            Meaning::AddressIsBad => ProviderOutcome::InvalidAddress { reason: reason() },
            Meaning::OptedOut => ProviderOutcome::OptedOut { reason: reason() },
            Meaning::OurFault => ProviderOutcome::AccountProblem { reason: reason() },
            Meaning::Throttled => {
                ProviderOutcome::Throttled { reason: reason(), after: after.unwrap_or_default().max(THROTTLED_FOR) }
            }
            Meaning::Postponed => ProviderOutcome::Postponed { reason: reason() },
            Meaning::Retry => ProviderOutcome::RetryLater { reason: reason(), after },
            Meaning::Unknown => ProviderOutcome::Unknown { reason: reason() },
        })
    }
}
