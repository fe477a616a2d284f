//! Reports the health of this node's providers in `baton cluster health`, in the metrics, and with one log line a
//! minute for each failing provider.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_actors::WaitingSends;
use baton_control::rule_health::FailingRules;
use baton_control::suppression::SuppressionList;
use baton_model::redaction::redact_provider_response;
use baton_model::text_id::ChannelId;
use baton_placement::fitness::ProviderRun;
use baton_ports::clock::{Clock, MachineTime};
use baton_providers::ProviderCourier;
use baton_telemetry::{Metrics, ProviderGauges};
use jiff::Timestamp;
use tokio::time::sleep;

use crate::delivery_health::NationalNumberCounter;
use crate::inbound::InboundActivity;
use crate::providers::{RecipeAccount, RelayInbound};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The minimum time between two log lines about the same failing provider.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

/// Older failures no longer count against this node's fitness. A node that has given up its shards sends nothing, so it
/// must lead again to learn whether the provider works.
const FAILURE_AGE_MAX: Duration = Duration::from_mins(1);

/// Appended to the response of a provider that rejects the account.
const PAUSED_SUFFIX: &str = " (paused until the account is fixed)";

/// A provider that currently accepts no messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailingProvider {
    /// Its name in the configuration.
    pub provider: String,
    /// When it began to fail.
    pub since: Timestamp,
    /// The last response or connection error, as one line of bounded length without secrets.
    pub last_response: String,
    /// The time of the last failure.
    pub last_response_at: Timestamp,
    /// The number of messages that are waiting for the provider.
    pub waiting: u64,
}

impl FailingProvider {
    fn is_paused(&self) -> bool {
        self.last_response.ends_with(PAUSED_SUFFIX)
    }
}

/// This node's providers, and the state from which their health is reported.
pub struct ProviderHealth {
    /// Calls the providers.
    pub courier: Arc<ProviderCourier>,
    /// The accounts of recipe providers, by provider name.
    pub accounts: BTreeMap<String, Arc<RecipeAccount>>,
    /// How each SMTP provider receives bounces and replies, by provider name.
    pub relays: BTreeMap<String, RelayInbound>,
    /// What has arrived from the providers.
    pub inbound: InboundActivity,
    /// The sends that wait for a provider.
    pub waiting: Arc<WaitingSends>,
    /// The rules that are too expensive to evaluate.
    pub rules: Arc<FailingRules>,
    /// Counts phone numbers that lack a country code.
    pub national_numbers: NationalNumberCounter,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
}

impl ProviderHealth {
    /// Returns the default sender of emails on this channel.
    pub fn sender(&self, channel: &ChannelId, providers: &[String]) -> Option<String> {
        self.courier.sender(channel, providers)
    }

    /// Returns the providers that are currently failing.
    pub fn failing(&self) -> Vec<FailingProvider> {
        let now = self.clock.wall_now();
        let machine_now = self.clock.machine_now();
        // Truncated to seconds, because the value is derived from two clock readings and more precision is not needed.
        let at = |at: MachineTime| {
            let at = now.checked_sub(machine_now.since(at)).unwrap_or(now);
            Timestamp::from_second(at.as_second()).unwrap_or(at)
        };
        let failing = self.courier.failing().into_iter();
        let failing = failing.map(|(provider, failing)| FailingProvider {
            since: at(failing.since),
            last_response_at: at(failing.last),
            last_response: if failing.is_account_problem {
                format!("{}{PAUSED_SUFFIX}", failing.last_response)
            } else {
                failing.last_response
            },
            waiting: self.waiting.count_for_provider(&provider),
            provider,
        });
        failing.collect()
    }

    /// Returns the latest run of failures or successes at each provider.
    fn runs(&self) -> BTreeMap<String, ProviderRun> {
        let now = self.clock.wall_now();
        let machine_now = self.clock.machine_now();
        let at = |at: MachineTime| now.checked_sub(machine_now.since(at)).unwrap_or(now);
        let run = |is_failing, (first, last)| ProviderRun { is_failing, first: at(first), last: at(last) };
        let activity = self.courier.activity();
        let working =
            activity.filter_map(|(name, _, activity)| Some((name.to_owned(), run(false, activity.successes?))));
        let failing = self.courier.failing().into_iter().filter(|(_, it)| machine_now.since(it.last) < FAILURE_AGE_MAX);
        working.chain(failing.map(|(name, it)| (name, run(true, (it.since, it.last))))).collect()
    }

    /// Updates the metrics and logs failing providers until the node stops. A node that leads no shards sends nothing,
    /// and so cannot learn that a provider works again. It therefore reports none as failing. `report_runs` gets
    /// the evidence for this node's fitness.
    pub async fn run_reporter(
        self: Arc<Self>,
        list: Arc<SuppressionList>,
        leads_shards: impl Fn() -> bool,
        report_runs: impl Fn(BTreeMap<String, ProviderRun>),
    ) {
        let mut throttle = LogThrottle::default();
        loop {
            report_runs(self.runs());
            let mut failing = self.failing();
            failing.retain(|failing| failing.waiting > 0 || leads_shards());
            self.update_metrics(&failing);
            self.measure_delays(&list);
            self.rules.expire();
            for line in throttle.lines(&failing, self.clock.machine_now()) {
                match line {
                    LogLine::Failing(failing) => {
                        let paused = failing.is_paused();
                        let FailingProvider { provider, since, last_response: response, waiting, .. } = failing;
                        let response = redact_provider_response(&response);
                        tracing::warn!(provider, %since, answer = response, waiting, paused, "a provider is failing");
                    }
                    LogLine::Recovered(provider) => tracing::info!(provider, "a provider has recovered"),
                }
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    fn update_metrics(&self, failing: &[FailingProvider]) {
        let now = self.clock.wall_now();
        for provider in self.courier.names() {
            let failing = failing.iter().find(|failing| failing.provider == provider);
            let state = failing.map_or_else(ProviderGauges::default, |failing| ProviderGauges {
                failing_seconds: now.duration_since(failing.since).as_secs_f64().max(0.0),
                response_code: status_code(&failing.last_response),
                waiting: failing.waiting,
            });
            self.metrics.set_provider(provider, &state);
        }
        for (provider, total) in self.courier.refused_calls() {
            self.metrics.set_refused_calls(provider, total);
        }
        for (provider, total) in self.courier.unmatched_responses() {
            let is_paused = failing.iter().any(|failing| failing.provider == provider && failing.is_paused());
            self.metrics.recipes.set_paused(provider, is_paused);
            let responses = self.metrics.recipes.set_unmatched(provider, total);
            if responses > 0 {
                tracing::warn!(
                    provider,
                    answers = responses,
                    "a provider's recipe does not recognise a response; see `baton message list`"
                );
            }
        }
    }
}

/// Returns the three-digit status code among the first two words of a response, or 0.
fn status_code(response: &str) -> u16 {
    let words = response.split(|c: char| !c.is_ascii_alphanumeric()).take(2);
    words.filter(|word| word.len() == 3).find_map(|word| word.parse().ok()).unwrap_or_default()
}

/// A provider's state that is due to be logged.
#[derive(Debug, PartialEq, Eq)]
enum LogLine {
    Failing(FailingProvider),
    Recovered(String),
}

/// Remembers the last log line about each provider.
#[derive(Debug, Default)]
struct LogThrottle(BTreeMap<String, LastLogged>);

/// The last line about a provider that fails.
#[derive(Debug)]
struct LastLogged {
    at: MachineTime,
    /// Whether no recovery has been logged since.
    is_failing: bool,
}

impl LogThrottle {
    /// Returns the lines that are due. A flapping provider gets at most one line of each kind a minute.
    fn lines(&mut self, failing: &[FailingProvider], now: MachineTime) -> Vec<LogLine> {
        let mut lines = Vec::new();
        for (provider, last) in &mut self.0 {
            if last.is_failing && !failing.iter().any(|failing| failing.provider == *provider) {
                last.is_failing = false;
                lines.push(LogLine::Recovered(provider.clone()));
            }
        }
        for failing in failing {
            if self.0.get(&failing.provider).is_none_or(|last| now.since(last.at) >= LOG_INTERVAL) {
                self.0.insert(failing.provider.clone(), LastLogged { at: now, is_failing: true });
                lines.push(LogLine::Failing(failing.clone()));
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
        let response = "535 no".to_owned();
        FailingProvider {
            provider: provider.to_owned(),
            since,
            last_response: response,
            last_response_at: since,
            waiting: 3,
        }
    }

    #[test]
    fn a_failing_provider_has_one_line_a_minute_and_one_when_it_works_again() {
        let mut throttle = LogThrottle::default();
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
            let lines = throttle.lines(&failing, MachineTime(Duration::from_secs(second)));
            let lines: Vec<String> = lines
                .into_iter()
                .map(|line| match line {
                    LogLine::Failing(failing) => format!("fails {}", failing.provider),
                    LogLine::Recovered(provider) => format!("works {provider}"),
                })
                .collect();
            assert_eq!(lines, expected, "at {second} s");
        }
    }

    #[test]
    fn status_code_is_extracted_from_a_response() {
        for (response, expected) in [
            ("535 5.7.8 authentication failed", 535),
            ("answered 503: down", 503),
            ("connection refused", 0),
            ("no connection within 500 ms", 0),
            ("", 0),
        ] {
            assert_eq!(status_code(response), expected, "{response}");
        }
    }
}
