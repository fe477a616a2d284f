//! What providers say, as it is kept: on one line, of a bounded length, and without the secrets that they were told.

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use baton_model::printable::one_line;
use baton_ports::channel::ProviderOutcome;

use crate::Secret;

/// How much of an answer is kept: a line of a mail server, which has at most 512 characters, and mostly less than 100.
const ANSWER_CHARS_MAX: usize = 200;

/// What stands in place of a secret.
pub(crate) const HIDDEN: &str = "(hidden)";

/// So much of the beginning of a secret tells of it, where an answer was cut within.
const TELLING_BYTES: usize = 4;

/// What a provider may repeat and nobody may read.
pub(crate) struct Secrets(Vec<String>);

impl Secrets {
    /// The secrets, as they are and as logins, URLs and JSON carry them.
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
        // One may be a part of another.
        all.sort_by(|one, other| (other.len(), other).cmp(&(one.len(), one)));
        all.dedup();
        Self(all)
    }

    /// The outcome with all that a provider said made fit to be kept.
    pub(crate) fn clean(&self, outcome: ProviderOutcome) -> ProviderOutcome {
        match outcome {
            ProviderOutcome::Accepted { provider_message_id } => {
                let provider_message_id = provider_message_id.map(|id| self.hide(&id)).filter(|id| !id.is_empty());
                ProviderOutcome::Accepted { provider_message_id }
            }
            ProviderOutcome::FailedPermanently { reason } => {
                ProviderOutcome::FailedPermanently { reason: self.hide(&reason) }
            }
            ProviderOutcome::RetryLater { reason, after } => {
                ProviderOutcome::RetryLater { reason: self.hide(&reason), after }
            }
            ProviderOutcome::InvalidAddress { reason } => {
                ProviderOutcome::InvalidAddress { reason: self.hide(&reason) }
            }
            ProviderOutcome::OptedOut { reason } => ProviderOutcome::OptedOut { reason: self.hide(&reason) },
            ProviderOutcome::Throttled { reason, after } => {
                ProviderOutcome::Throttled { reason: self.hide(&reason), after }
            }
            ProviderOutcome::AccountProblem { reason } => {
                ProviderOutcome::AccountProblem { reason: self.hide(&reason) }
            }
            ProviderOutcome::Postponed { reason } => ProviderOutcome::Postponed { reason: self.hide(&reason) },
            ProviderOutcome::NotAttempted { reason, after } => {
                ProviderOutcome::NotAttempted { reason: self.hide(&reason), after }
            }
            ProviderOutcome::Unknown { reason } => ProviderOutcome::Unknown { reason: self.hide(&reason) },
            // That is for the journey that asked.
            answered @ ProviderOutcome::Responded { .. } => answered,
        }
    }

    /// A text of any length without them.
    pub(crate) fn erase(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(secret, HIDDEN))
    }

    fn hide(&self, text: &str) -> String {
        let may_be_cut = text.len() >= ANSWER_CHARS_MAX;
        let mut text = text.to_owned();
        for secret in &self.0 {
            text = text.replace(secret, HIDDEN);
            let begun = secret.char_indices().map(|(at, _)| at).filter(|at| *at >= TELLING_BYTES).rev();
            if let Some(begun) = begun.filter(|_| may_be_cut).find(|at| text.ends_with(&secret[..*at])) {
                text.truncate(text.len() - begun);
                text.push_str(HIDDEN);
            }
        }
        one_line(&text, ANSWER_CHARS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_providers_say_is_one_line_without_secrets() {
        let secrets =
            Secrets::new(&[String::new(), "hunter2".to_owned(), "\0shop\0hunter2".to_owned()].map(Secret::new));
        let cut = format!("{:x<189}AHNob3AAaHV", "501 aHVudGVyMg== ");
        let kept = format!("501 (hidden) {}(hidden)", "x".repeat(172));
        for (said, kept) in [
            ("550 5.1.1 no such user", "550 5.1.1 no such user"),
            ("535 not hunter2\r\n\u{1b}[31mat all", "535 not (hidden) [31mat all"),
            ("501 cannot decode AHNob3AAaHVudGVyMg==", "501 cannot decode (hidden)"),
            ("250 queued as hunt", "250 queued as hunt"),
            (cut.as_str(), kept.as_str()),
        ] {
            let reason = said.to_owned();
            let cleaned = secrets.clean(ProviderOutcome::FailedPermanently { reason });
            assert_eq!(cleaned, ProviderOutcome::FailedPermanently { reason: kept.to_owned() });
        }
        let long = secrets.clean(ProviderOutcome::Unknown { reason: "x".repeat(100_000) });
        let ProviderOutcome::Unknown { reason } = long else { panic!("{long:?}") };
        assert_eq!(reason.chars().count(), ANSWER_CHARS_MAX);
    }
}
