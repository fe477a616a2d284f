//! How the providers of this node do, for operators: in `baton cluster health`, in the metrics, and as one line of the log a minute while one
//! fails.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_actors::WaitingSends;
use baton_control::rule_health::FailingRules;
use baton_control::suppression::SuppressionList;
use baton_model::redaction::redact_provider_response;
use baton_model::text_id::ChannelId;
use baton_ports::clock::{Clock, MachineTime};
use baton_providers::ProviderCourier;
use baton_telemetry::{Metrics, ProviderState};
use jiff::Timestamp;
use tokio::time::sleep;

use crate::delivery_health::NationalNumbers;
use crate::providers::RecipeAccount;
use crate::reputation::Reputation;

/// Between two looks at the providers.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Between two lines of the log about one provider that fails.
const TELL_EVERY: Duration = Duration::from_mins(1);

/// What follows the answer of a provider that refuses the account.
const PAUSED: &str = " (paused until the account is fixed)";

/// A provider that takes no messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailingProvider {
    /// Its name in the configuration.
    pub provider: String,
    /// When it began to fail.
    pub since: Timestamp,
    /// What it answered last, or why there is no answer: one line of a bounded length, without secrets.
    pub answer: String,
    /// When that was.
    pub answered_at: Timestamp,
    /// The messages that were tried in vain and wait for it.
    pub waiting: u64,
}

/// The providers of this node, and who waits for them.
pub struct ProviderHealth {
    /// Calls the providers.
    pub courier: Arc<ProviderCourier>,
    /// Of those with a recipe, by name.
    pub accounts: BTreeMap<String, Arc<RecipeAccount>>,
    /// Bounce and complaint rates by channel.
    pub reputation: Reputation,
    /// The sends that wait for a provider.
    pub waiting: Arc<WaitingSends>,
    /// The rules that are too expensive to evaluate.
    pub rules: Arc<FailingRules>,
    /// Counts phone numbers that lack a country code.
    pub national_numbers: NationalNumbers,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
}

impl ProviderHealth {
    /// The mailbox from which mails come that name none.
    pub fn sender(&self, channel: &ChannelId, providers: &[String]) -> Option<String> {
        self.courier.sender(channel, providers)
    }

    /// Those that are asked in vain.
    pub fn failing(&self) -> Vec<FailingProvider> {
        let now = self.clock.wall_now();
        let machine_now = self.clock.machine_now();
        // To the second: nobody wants more, and two clocks are read.
        let at = |at: MachineTime| {
            let at = now.checked_sub(machine_now.since(at)).unwrap_or(now);
            Timestamp::from_second(at.as_second()).unwrap_or(at)
        };
        let failing = self.courier.failing().into_iter();
        let failing = failing.map(|(provider, failing)| FailingProvider {
            since: at(failing.since),
            answered_at: at(failing.last),
            answer: if failing.is_our_fault { format!("{}{PAUSED}", failing.answer) } else { failing.answer },
            waiting: self.waiting.count_for_provider(&provider),
            provider,
        });
        failing.collect()
    }

    /// Tells of them until the node stops.
    pub async fn tell(self: Arc<Self>, list: Arc<SuppressionList>) {
        let mut told = Told::default();
        loop {
            let failing = self.failing();
            self.measure(&failing);
            self.measure_delays(&list);
            self.rules.expire();
            for line in told.lines(&failing, self.clock.machine_now()) {
                match line {
                    Line::Fails(FailingProvider { provider, since, answer, waiting, .. }) => {
                        let paused = answer.ends_with(PAUSED);
                        let answer = redact_provider_response(&answer);
                        tracing::warn!(provider, %since, answer, waiting, paused, "a provider is failing");
                    }
                    Line::Works(provider) => tracing::info!(provider, "a provider has recovered"),
                }
            }
            sleep(LOOK_EVERY).await;
        }
    }

    fn measure(&self, failing: &[FailingProvider]) {
        let now = self.clock.wall_now();
        for provider in self.courier.names() {
            let failing = failing.iter().find(|failing| failing.provider == provider);
            let state = failing.map_or_else(ProviderState::default, |failing| ProviderState {
                failing_seconds: now.duration_since(failing.since).as_secs_f64().max(0.0),
                answer_code: code(&failing.answer),
                waiting: failing.waiting,
            });
            self.metrics.set_provider(provider, &state);
        }
        for (provider, total) in self.courier.refused_calls() {
            self.metrics.set_refused_calls(provider, total);
        }
        let paused = self.courier.failing();
        for (provider, total) in self.courier.unread_answers() {
            self.metrics
                .recipes
                .set_paused(provider, paused.iter().any(|(name, failing)| name == provider && failing.is_our_fault));
            let answers = self.metrics.recipes.set_unread(provider, total);
            if answers > 0 {
                tracing::warn!(
                    provider,
                    answers,
                    "a provider's recipe does not recognise a response; see `baton message list`"
                );
            }
        }
    }
}

/// The code with which an answer begins, maybe after a word; 0 if there is none.
fn code(answer: &str) -> u16 {
    let words = answer.split(|c: char| !c.is_ascii_alphanumeric()).take(2);
    words.filter(|word| word.len() == 3).find_map(|word| word.parse().ok()).unwrap_or_default()
}

/// What the log has to say.
#[derive(Debug, PartialEq, Eq)]
enum Line {
    Fails(FailingProvider),
    Works(String),
}

/// What the log has said.
#[derive(Debug, Default)]
struct Told(BTreeMap<String, Last>);

/// The last line about a provider that fails.
#[derive(Debug)]
struct Last {
    at: MachineTime,
    /// Nobody has said since that it works.
    fails: bool,
}

impl Told {
    /// The lines that are due. One that fails and works by turns has a line of each kind a minute at most.
    fn lines(&mut self, failing: &[FailingProvider], now: MachineTime) -> Vec<Line> {
        let mut lines = Vec::new();
        for (provider, last) in &mut self.0 {
            if last.fails && !failing.iter().any(|failing| failing.provider == *provider) {
                last.fails = false;
                lines.push(Line::Works(provider.clone()));
            }
        }
        for failing in failing {
            if self.0.get(&failing.provider).is_none_or(|last| now.since(last.at) >= TELL_EVERY) {
                self.0.insert(failing.provider.clone(), Last { at: now, fails: true });
                lines.push(Line::Fails(failing.clone()));
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn failing(provider: &str) -> FailingProvider {
        let since = Timestamp::UNIX_EPOCH;
        let answer = "535 no".to_owned();
        FailingProvider { provider: provider.to_owned(), since, answer, answered_at: since, waiting: 3 }
    }

    #[test]
    fn a_failing_provider_has_one_line_a_minute_and_one_when_it_works_again() {
        let mut told = Told::default();
        let steps: [(u64, &[&str], &[&str]); 9] = [
            (0, &[], &[]),
            (1, &["a"], &["fails a"]),
            (2, &["a", "b"], &["fails b"]),
            (60, &["a", "b"], &[]),
            (61, &["a"], &["works b", "fails a"]),
            (62, &["a", "b"], &["fails b"]),
            (70, &[], &["works a", "works b"]),
            (71, &["a"], &[]),
            (72, &[], &[]),
        ];
        for (second, providers, expected) in steps {
            let failing: Vec<_> = providers.iter().map(|provider| failing(provider)).collect();
            let lines = told.lines(&failing, MachineTime(Duration::from_secs(second)));
            let lines: Vec<String> = lines
                .into_iter()
                .map(|line| match line {
                    Line::Fails(failing) => format!("fails {}", failing.provider),
                    Line::Works(provider) => format!("works {provider}"),
                })
                .collect();
            assert_eq!(lines, expected, "at {second} s");
        }
    }

    #[test]
    fn the_code_of_an_answer_is_told() {
        for (answer, expected) in [
            ("535 5.7.8 authentication failed", 535),
            ("answered 503: down", 503),
            ("connection refused", 0),
            ("no connection within 500 ms", 0),
            ("", 0),
        ] {
            assert_eq!(code(answer), expected, "{answer}");
        }
    }
}
