//! Prepares provider responses for storage: one line, of bounded length, without secrets.

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use baton_model::printable::one_line;
use baton_ports::channel::ProviderOutcome;

use crate::Secret;

/// The stored length of a response. An SMTP reply line has at most 512 characters, and usually fewer than 100.
const RESPONSE_CHARS_MAX: usize = 200;

/// The replacement for a secret.
pub(crate) const HIDDEN: &str = "(hidden)";

/// If a truncated response ends with at least this many leading bytes of a secret, they are redacted too.
const SECRET_PREFIX_BYTES_MIN: usize = 4;

/// Removes the secrets that a provider might echo.
pub(crate) struct SecretRedactor(Vec<String>);

impl SecretRedactor {
    /// Creates a redactor for the secrets, both verbatim and as they are encoded in logins, URLs and JSON.
    pub(crate) fn new(secrets: &[Secret]) -> Self {
        let plain = secrets.iter().map(Secret::expose).filter(|secret| !secret.is_empty());
        let forms = |secret: &str| {
            let in_form: String = form_urlencoded::byte_serialize(secret.as_bytes()).collect();
            let in_path = in_form.replace('+', "%20").replace('*', "%2A").replace("%3A", ":").replace("%7E", "~");
            let in_json = serde_json::Value::from(secret).to_string();
            let in_json = in_json[1..in_json.len() - 1].to_owned();
            [
                secret.to_owned(),
                BASE64_STANDARD.encode(secret),
                BASE64_STANDARD_NO_PAD.encode(secret),
                in_form,
                in_path,
                in_json,
            ]
        };
        let mut all: Vec<String> = plain.flat_map(forms).collect();
        // Longest first, because one secret may contain another.
        all.sort_by(|one, other| (other.len(), other).cmp(&(one.len(), one)));
        all.dedup();
        Self(all)
    }

    /// Redacts and shortens the reason or provider message id of `outcome`.
    pub(crate) fn redact_outcome(&self, outcome: ProviderOutcome) -> ProviderOutcome {
        match outcome {
            ProviderOutcome::Accepted { provider_message_id } => {
                let provider_message_id =
                    provider_message_id.map(|id| self.redact_to_line(&id)).filter(|id| !id.is_empty());
                ProviderOutcome::Accepted { provider_message_id }
            }
            ProviderOutcome::FailedPermanently { reason } => {
                ProviderOutcome::FailedPermanently { reason: self.redact_to_line(&reason) }
            }
            ProviderOutcome::RetryLater { reason, after } => {
                ProviderOutcome::RetryLater { reason: self.redact_to_line(&reason), after }
            }
            ProviderOutcome::InvalidAddress { reason } => {
                ProviderOutcome::InvalidAddress { reason: self.redact_to_line(&reason) }
            }
            ProviderOutcome::OptedOut { reason } => ProviderOutcome::OptedOut { reason: self.redact_to_line(&reason) },
            ProviderOutcome::Throttled { reason, after } => {
                ProviderOutcome::Throttled { reason: self.redact_to_line(&reason), after }
            }
            ProviderOutcome::AccountProblem { reason } => {
                ProviderOutcome::AccountProblem { reason: self.redact_to_line(&reason) }
            }
            ProviderOutcome::Postponed { reason } => {
                ProviderOutcome::Postponed { reason: self.redact_to_line(&reason) }
            }
            ProviderOutcome::NotAttempted { reason, after } => {
                ProviderOutcome::NotAttempted { reason: self.redact_to_line(&reason), after }
            }
            ProviderOutcome::Unknown { reason } => ProviderOutcome::Unknown { reason: self.redact_to_line(&reason) },
            ProviderOutcome::TimedOut { reason } => ProviderOutcome::TimedOut { reason: self.redact_to_line(&reason) },
            // The response to a call goes to the journey unchanged.
            responded @ ProviderOutcome::Responded { .. } => responded,
        }
    }

    /// Replaces the secrets in `text`, without shortening it.
    pub(crate) fn redact(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(secret, HIDDEN))
    }

    fn redact_to_line(&self, text: &str) -> String {
        let may_be_cut = text.len() >= RESPONSE_CHARS_MAX;
        let mut text = text.to_owned();
        for secret in &self.0 {
            text = text.replace(secret, HIDDEN);
            let begun = secret.char_indices().map(|(at, _)| at).filter(|at| *at >= SECRET_PREFIX_BYTES_MIN).rev();
            if let Some(begun) = begun.filter(|_| may_be_cut).find(|at| text.ends_with(&secret[..*at])) {
                text.truncate(text.len() - begun);
                text.push_str(HIDDEN);
            }
        }
        one_line(&text, RESPONSE_CHARS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_become_one_line_without_secrets() {
        let secrets =
            SecretRedactor::new(&[String::new(), "hunter2".to_owned(), "\0shop\0hunter2".to_owned()].map(Secret::new));
        let cut = format!("{:x<189}AHNob3AAaHV", "501 aHVudGVyMg== ");
        let kept = format!("501 (hidden) {}(hidden)", "x".repeat(172));
        for (original, kept) in [
            ("550 5.1.1 no such user", "550 5.1.1 no such user"),
            ("535 not hunter2\r\n\u{1b}[31mat all", "535 not (hidden) [31mat all"),
            ("501 cannot decode AHNob3AAaHVudGVyMg==", "501 cannot decode (hidden)"),
            ("250 queued as hunt", "250 queued as hunt"),
            (cut.as_str(), kept.as_str()),
        ] {
            let reason = original.to_owned();
            let cleaned = secrets.redact_outcome(ProviderOutcome::FailedPermanently { reason });
            assert_eq!(cleaned, ProviderOutcome::FailedPermanently { reason: kept.to_owned() });
        }
        let long = secrets.redact_outcome(ProviderOutcome::Unknown { reason: "x".repeat(100_000) });
        let ProviderOutcome::Unknown { reason } = long else { panic!("{long:?}") };
        assert_eq!(reason.chars().count(), RESPONSE_CHARS_MAX);
    }
}
