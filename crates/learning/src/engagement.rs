//! Predicts at which hour and on which channel a customer is likely to interact with a message: to open it, click it or
//! reply.
//!
//! The rates of all customers are a prior that weighs as much as [`PRIOR_WEIGHT`] of the customer's own observations. A
//! new customer therefore gets the average, and a regular one mostly their own history.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use baton_model::text_id::ChannelId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::fit::FitQuality;
use crate::{WHOLE, to_f64, to_parts, to_share};

/// The id of the model, of which a cluster has one.
pub const ID: &str = "engagement";

/// The minimum number of interactions for a fit.
pub const INTERACTIONS_MIN: u64 = 200;

/// A channel needs this many messages to have its own rate.
const MESSAGES_MIN: u64 = 100;

const PRIOR_WEIGHT: u32 = 5;

const HOURS: usize = 24;

/// When and where all customers interact with messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "EngagementFit")]
pub struct EngagementFit {
    /// The share of the interactions in each hour of the customer's day from midnight on, in ten-thousandths.
    pub hours: Vec<u32>,
    /// The share of each channel's messages that customers interact with, in ten-thousandths.
    pub channels: BTreeMap<ChannelId, u32>,
}

/// What one customer has done, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EngagementHistory {
    /// The local hour of the first interaction with each message.
    pub hours: Vec<usize>,
    /// The channel of each sent message, and whether the customer interacted with it.
    pub messages: Vec<(ChannelId, bool)>,
}

/// The histories of many customers, added up.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EngagementCounts {
    /// Interactions by hour.
    pub hours: [u64; HOURS],
    /// By channel, the messages with an interaction, and all messages.
    pub channels: BTreeMap<ChannelId, (u64, u64)>,
}

/// How well the latest observation of each customer was predicted from their earlier ones. Each pair has the fit, then
/// the baseline.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct EngagementEvaluation {
    /// The customers with an interaction.
    pub hour_cases: u64,
    /// The customers whose latest interaction was within an hour of the predicted hour.
    pub hour_hits: [f64; 2],
    /// The customers with a message.
    pub channel_cases: u64,
    /// The sum of the squared errors of the predicted probability of an interaction with the latest message.
    pub channel_errors: [f64; 2],
}

impl EngagementFit {
    /// For each hour, the chance of an interaction in it or in an hour next to it, in ten-thousandths. `own` has the
    /// customer's hours.
    pub fn chances_by_hour(&self, own: &[usize]) -> [u32; HOURS] {
        let mut blended = [0; HOURS];
        for (sum, share) in blended.iter_mut().zip(&self.hours) {
            *sum = u64::from(*share) * u64::from(PRIOR_WEIGHT);
        }
        for hour in own {
            blended[hour % HOURS] += u64::from(WHOLE);
        }
        let around = |hour: usize| [HOURS - 1, 0, 1].map(|offset| blended[(hour + offset) % HOURS]).iter().sum::<u64>();
        std::array::from_fn(|hour| {
            (around(hour) / (own.len() as u64 + u64::from(PRIOR_WEIGHT))).try_into().unwrap_or(WHOLE)
        })
    }

    /// The chance of an interaction on a channel, in ten-thousandths, given the customer's `own` messages. A channel
    /// without a rate starts from the mean of the others.
    pub fn chance_on(&self, channel: &ChannelId, own: &[(ChannelId, bool)]) -> u32 {
        let rates = || self.channels.values().map(|rate| u64::from(*rate));
        let mean = || rates().sum::<u64>().checked_div(rates().len() as u64).unwrap_or(u64::from(WHOLE / 2));
        let overall_rate = self.channels.get(channel).map_or_else(mean, |rate| u64::from(*rate));
        let (hits, sent) = hits_on(channel, own);
        let blended = hits * u64::from(WHOLE) + overall_rate * u64::from(PRIOR_WEIGHT);
        (blended / (sent + u64::from(PRIOR_WEIGHT))).try_into().unwrap_or(WHOLE)
    }
}

/// How many of the messages on a channel had an interaction, and how many there are.
pub fn hits_on(channel: &ChannelId, messages: &[(ChannelId, bool)]) -> (u64, u64) {
    let on_it = messages.iter().filter(|(known, _)| known == channel);
    on_it.fold((0, 0), |(hits, sent), (_, is_hit)| (hits + u64::from(*is_hit), sent + 1))
}

impl EngagementHistory {
    /// Returns the history without its latest interaction and its latest message, which [`EngagementEvaluation::add`]
    /// predicts.
    #[must_use]
    pub fn without_latest(&self) -> Self {
        let mut earlier = self.clone();
        drop((earlier.hours.pop(), earlier.messages.pop()));
        earlier
    }
}

impl EngagementCounts {
    /// Adds a customer.
    pub fn add(&mut self, history: &EngagementHistory) {
        history.hours.iter().for_each(|hour| self.hours[hour % HOURS] += 1);
        for (channel, is_hit) in &history.messages {
            let (hits, sent) = self.channels.entry(channel.clone()).or_default();
            *hits += u64::from(*is_hit);
            *sent += 1;
        }
    }

    /// The number of interactions.
    pub fn interactions(&self) -> u64 {
        self.hours.iter().sum()
    }

    /// Converts the counts to shares.
    pub fn fit(&self) -> EngagementFit {
        let share = |part: u64, whole: u64| to_parts(to_f64(part) / to_f64(whole.max(1)));
        let channels = self.channels.iter().filter(|(_, (_, sent))| *sent >= MESSAGES_MIN);
        EngagementFit {
            hours: self.hours.iter().map(|count| share(*count, self.interactions())).collect(),
            channels: channels.map(|(channel, (hits, sent))| (channel.clone(), share(*hits, *sent))).collect(),
        }
    }
}

impl EngagementEvaluation {
    /// Adds a customer. `fit` must have been learned from [`EngagementHistory::without_latest`].
    pub fn add(&mut self, fit: &EngagementFit, history: &EngagementHistory) {
        if let Some((latest, earlier)) = history.hours.split_last().filter(|_| fit.hours.iter().any(|it| *it > 0)) {
            self.hour_cases += 1;
            for (hits, own) in self.hour_hits.iter_mut().zip([earlier, &[]]) {
                let chances = fit.chances_by_hour(own);
                let best = (0..HOURS).min_by_key(|hour| Reverse(chances[*hour])).unwrap_or_default();
                *hits += f64::from(matches!((best + HOURS - latest % HOURS) % HOURS, 0 | 1 | 23));
            }
        }
        if let Some(((channel, is_hit), earlier)) = history.messages.split_last() {
            self.channel_cases += 1;
            for (errors, own) in self.channel_errors.iter_mut().zip([earlier, &[]]) {
                *errors += (to_share(fit.chance_on(channel, own)) - f64::from(*is_hit)).powi(2);
            }
        }
    }

    /// Returns the quality of the predictions of hours and channels.
    pub fn quality(&self) -> Vec<FitQuality> {
        let hours = "Latest interaction within an hour of the chosen hour";
        let channels = "Brier score for the latest message (lower is better)";
        let all = [
            FitQuality::from_sums(hours, "one hour for everybody", self.hour_hits, self.hour_cases),
            FitQuality::from_sums(channels, "one rate per channel", self.channel_errors, self.channel_cases),
        ];
        all.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a fit in which customers interact from 11:00 to 13:59, with a fifth of the emails and a tenth of the
    /// SMS.
    fn population_fit() -> EngagementFit {
        let mut counts = EngagementCounts::default();
        let messages = |channel: &str, each: usize| {
            let channel: ChannelId = channel.parse().unwrap();
            (0..100).map(move |number| (channel.clone(), number % each == 0))
        };
        let messages = messages("email", 5).chain(messages("sms", 10)).chain(messages("push", 1).take(99));
        counts.add(&EngagementHistory { hours: vec![11, 12, 12, 13], messages: messages.collect() });
        counts.fit()
    }

    #[test]
    fn a_customers_own_hours_outweigh_the_prior() {
        let check = |own: &[usize], hour: usize, chance: u32| {
            let chances = population_fit().chances_by_hour(own);
            assert_eq!((chances[hour], chances.iter().max()), (chance, Some(&chance)), "{own:?}");
        };
        check(&[], 12, 10_000);
        check(&[20, 20, 20], 12, 6_250);
        check(&[23, 23, 23, 0, 1, 1], 0, 5_454);
    }

    #[test]
    fn a_customers_own_rates_outweigh_the_prior() {
        let check = |channel: &str, own: &[bool], chance: u32| {
            let channel: ChannelId = channel.parse().unwrap();
            let own: Vec<_> = own.iter().map(|is_hit| (channel.clone(), *is_hit)).collect();
            assert_eq!(population_fit().chance_on(&channel, &own), chance);
        };
        check("email", &[], 2_000);
        check("email", &[false; 5], 1_000);
        check("sms", &[true], 2_500);
        check("push", &[], 1_500);
    }

    #[test]
    fn the_test_predicts_the_latest_hour_from_the_earlier_ones() {
        let mut test = EngagementEvaluation::default();
        for hours in [vec![20; 9], vec![13], vec![3], vec![]] {
            test.add(&population_fit(), &EngagementHistory { hours, messages: Vec::new() });
        }
        let [FitQuality { fit, baseline, cases, .. }] = test.quality().try_into().unwrap();
        assert_eq!((to_parts(fit), to_parts(baseline), cases), (6_667, 3_333, 3));
    }
}
