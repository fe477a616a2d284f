//! Reports delays and failures of messages that occur although no provider is paused, for `baton cluster health` and
//! the metrics.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use baton_actors::WaitingSendGroup;
use baton_control::suppression::SuppressionList;
use baton_model::number::format_duration;
use baton_model::plural::counted;
use baton_model::send::Category;
use baton_ports::clock::MachineTime;
use baton_ports::courier::AdmissionBlocker;

use crate::provider_health::ProviderHealth;

/// A transactional message that has waited longer is late. Campaigns at a limited rate wait by design, so others have
/// more time.
const TRANSACTIONAL_LATE_AFTER: Duration = Duration::from_mins(1);
const OTHERS_LATE_AFTER: Duration = Duration::from_hours(1);

/// Confirmations of the suppression list pause during an election. A longer pause is a problem.
const UNCONFIRMED_MAX: Duration = Duration::from_secs(3);

/// How long a streak of refusals, or a number without a country, is reported after the last such message.
const REPORTED_FOR: Duration = Duration::from_hours(24);

/// The number of messages to phone numbers without a known country, and the time of the latest.
#[derive(Debug, Default)]
pub struct NationalNumberCounter(Mutex<Option<(u64, MachineTime)>>);

impl NationalNumberCounter {
    /// Counts one such number.
    pub fn record(&self, now: MachineTime) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *known = Some((known.map_or(0, |(count, _)| count) + 1, now));
    }
}

impl ProviderHealth {
    /// Describes the delivery problems that make this node unhealthy.
    pub fn problems(&self, list: &SuppressionList) -> Vec<String> {
        let age = list.age();
        let unconfirmed = (age > UNCONFIRMED_MAX)
            .then(|| format!("{} (for {})", list.staleness_reason(), format_duration(age.as_secs())))
            .or_else(|| (list.is_confirmed() && list.is_incomplete()).then(|| list.staleness_reason().to_owned()));
        let refusing = self.refusing().into_iter().map(|(provider, (response, count))| {
            format!(
                "provider {provider} has refused {count} messages in a row and accepted none; last response: {response}"
            )
        });
        unconfirmed
            .into_iter()
            .chain(describe_late_queues(&self.waiting.all(), false))
            .chain(refusing)
            .chain(self.rules.problems())
            .collect()
    }

    /// Describes the problems that need attention although messages are being sent.
    pub fn warnings(&self) -> Vec<String> {
        let known = *self.national_numbers.0.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = known.filter(|(_, last)| self.clock.machine_now().since(*last) < REPORTED_FOR);
        let advice = "store numbers with `+`, or set the trait `address.country` or delivery.default_country";
        recent
            .map(|(count, _)| format!("failed messages to phone numbers without a known country: {count}; {advice}"))
            .into_iter()
            .chain(describe_late_queues(&self.waiting.all(), true))
            .collect()
    }

    pub(crate) fn measure_delays(&self, list: &SuppressionList) {
        let waiting = self.waiting.all();
        let refusing = self.refusing();
        for provider in self.courier.names() {
            let oldest = |is_counted: fn(Category) -> bool| {
                let theirs = waiting
                    .iter()
                    .filter(|it| it.obstacle.provider.as_deref() == Some(provider) && is_counted(it.category));
                theirs.map(|it| it.longest_wait).max().unwrap_or_default().as_secs_f64()
            };
            let transactional = oldest(|category| category == Category::Transactional);
            let refusals = refusing.get(provider).map_or(0, |(_, count)| *count);
            self.metrics.delays.set_provider(provider, transactional, oldest(|_| true), refusals);
        }
        self.metrics.delays.set_list_age(list.age().as_secs_f64());
    }

    /// Returns the last response and the length of each recent streak of refusals, by provider.
    fn refusing(&self) -> BTreeMap<String, (String, u32)> {
        let now = self.clock.machine_now();
        let recent =
            self.courier.refusing().into_iter().filter(|(_, (streak, _))| now.since(streak.last) < REPORTED_FOR);
        recent.map(|(provider, (streak, count))| (provider, (streak.last_response, count))).collect()
    }
}

/// Describes the queues that are falling behind, in one line per provider: either those that wait for its rate limit,
/// or the others.
fn describe_late_queues(waiting: &[WaitingSendGroup], is_rate_limited: bool) -> Vec<String> {
    let limit =
        |category| if category == Category::Transactional { TRANSACTIONAL_LATE_AFTER } else { OTHERS_LATE_AFTER };
    let mut oldest = BTreeMap::<Option<&str>, &WaitingSendGroup>::new();
    let selected = waiting.iter().filter(|it| (it.obstacle.reason == AdmissionBlocker::RATE_LIMIT) == is_rate_limited);
    for late in selected.filter(|it| !it.obstacle.reason.is_empty() && it.longest_wait > limit(it.category)) {
        let known = oldest.entry(late.obstacle.provider.as_deref()).or_insert(late);
        *known = std::cmp::max_by_key(*known, late, |it| it.longest_wait);
    }
    let line = |(provider, oldest): (Option<&str>, &WaitingSendGroup)| {
        let sends: usize =
            waiting.iter().filter(|it| it.obstacle.provider.as_deref() == provider).map(|it| it.sends).sum();
        let whose =
            provider.map_or_else(|| "a queue".to_owned(), |provider| format!("the queue of provider {provider}"));
        format!(
            "{whose} is falling behind: {} waiting, the oldest for {}; {}",
            counted(sends, "message"),
            format_duration(oldest.longest_wait.as_secs()),
            oldest.obstacle.reason
        )
    };
    oldest.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_is_late_after_a_minute_for_receipts_and_after_an_hour_for_campaigns() {
        let waiting = |category, sends, seconds| {
            let obstacle =
                AdmissionBlocker { provider: Some("relay".to_owned()), reason: "every slot is taken".to_owned() };
            WaitingSendGroup { obstacle, channel: None, category, sends, longest_wait: Duration::from_secs(seconds) }
        };
        assert_eq!(
            describe_late_queues(
                &[waiting(Category::Transactional, 5, 59), waiting(Category::Marketing, 900, 3_000)],
                false
            ),
            [""; 0]
        );
        assert_eq!(
            describe_late_queues(
                &[waiting(Category::Transactional, 5, 61), waiting(Category::Transactional, 7, 125)],
                false
            ),
            ["the queue of provider relay is falling behind: 12 messages waiting, the oldest for 2m 5s; \
                 every slot is taken"]
        );
        assert_eq!(describe_late_queues(&[waiting(Category::Marketing, 900, 3_601)], false).len(), 1);

        let mut limited = [waiting(Category::Marketing, 900, 3_601)];
        limited[0].obstacle.reason = AdmissionBlocker::RATE_LIMIT.to_owned();
        assert_eq!([false, true].map(|is_warning| describe_late_queues(&limited, is_warning).len()), [0, 1]);
    }
}
