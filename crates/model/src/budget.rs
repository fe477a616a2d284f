//! Budgets, which limit the cost of a journey's messages.

use std::ops::Range;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

use crate::money::Money;
use crate::text_id::JourneyId;

/// A limit on the cost of a journey's messages, across the whole cluster. A message that would exceed it is deferred
/// until the budget is raised or its next period begins, for at most `max_defer`. Transactional journeys are exempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Budget {
    /// The most that the messages may cost, by the `cost` of their channels and steps.
    pub amount: Money,
    /// The period that the amount is for, in the cluster's time zone. By default it is for the journey's whole life.
    #[serde(default)]
    pub per: Option<BudgetPeriod>,
}

/// How often a budget starts afresh.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
pub enum BudgetPeriod {
    /// At midnight.
    #[serde(rename = "calendar day")]
    Day,
    /// On Mondays.
    #[serde(rename = "calendar week")]
    Week,
    /// On the first day of each month.
    #[serde(rename = "calendar month")]
    Month,
}

/// One period of one journey's budget.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BudgetAccount {
    /// The journey.
    pub journey: JourneyId,
    /// The name of the period, such as `2024-03`, or `total` for a budget without periods.
    pub period: String,
}

/// The cost that one delivery attempt charges to a budget.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BudgetCharge {
    /// The account that is charged.
    pub account: BudgetAccount,
    /// The budget.
    pub budget: Budget,
    /// The amount, which is greater than zero.
    pub cost: Money,
}

impl Budget {
    /// Returns the account that a journey's message is charged to at that instant.
    pub fn account(self, journey: &JourneyId, at: Timestamp, zone: &TimeZone) -> BudgetAccount {
        let pattern = self.per.map_or("total", |per| match per {
            BudgetPeriod::Day => "%Y-%m-%d",
            BudgetPeriod::Week => "%G-W%V",
            BudgetPeriod::Month => "%Y-%m",
        });
        BudgetAccount { journey: journey.clone(), period: zone.to_datetime(at).strftime(pattern).to_string() }
    }

    /// Returns the period that contains an instant; `None` if the budget has no periods.
    pub fn period(self, at: Timestamp, zone: &TimeZone) -> Option<Range<Timestamp>> {
        let day = zone.to_datetime(at).date();
        let (first, length) = match self.per? {
            BudgetPeriod::Day => (day, 1.day()),
            BudgetPeriod::Week => (day.saturating_sub(day.weekday().to_monday_zero_offset().days()), 1.week()),
            BudgetPeriod::Month => (day.first_of_month(), 1.month()),
        };
        let midnight = |day: jiff::civil::Date| day.to_zoned_datetime(zone.clone()).ok().map(|zoned| zoned.timestamp());
        Some(midnight(first)?..midnight(first.saturating_add(length))?)
    }

    /// Returns the explanation for a message that this budget defers. The text changes whenever the budget does.
    pub fn exhausted_message(self) -> String {
        let per = self.per.map_or("", |per| match per {
            BudgetPeriod::Day => " per calendar day",
            BudgetPeriod::Week => " per calendar week",
            BudgetPeriod::Month => " per calendar month",
        });
        format!("the budget of {}{per} is used up", self.amount)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_follow_the_calendar_of_the_zone() {
        let zone = crate::time::zone("Europe/Berlin").unwrap();
        let at = "2024-12-31T23:30:00Z".parse().unwrap();
        let check = |per, name: &str, end: Option<&str>| {
            let budget = Budget { amount: Money(1), per };
            assert_eq!(budget.account(&"a".parse().unwrap(), at, &zone).period, name);
            assert_eq!(budget.period(at, &zone).map(|period| period.end.to_string()).as_deref(), end);
        };
        check(Some(BudgetPeriod::Day), "2025-01-01", Some("2025-01-01T23:00:00Z"));
        check(Some(BudgetPeriod::Week), "2025-W01", Some("2025-01-05T23:00:00Z"));
        check(Some(BudgetPeriod::Month), "2025-01", Some("2025-01-31T23:00:00Z"));
        check(None, "total", None);
    }
}
