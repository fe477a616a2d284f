//! Synthetic profiles for the demo's customers, derived from each customer's index.

use std::collections::BTreeMap;

use baton_model::identity::VISITOR_PREFIX;

use super::orders::DemoOrder;

/// Every nth customer never grants consent, and must get no message.
const NO_CONSENT_EVERY: usize = 20;

/// Every nth customer has no time zone, so the fallback applies.
const NO_ZONE_EVERY: usize = 15;

/// Every nth customer fills a cart as a visitor and signs in, before their first order.
const VISITOR_EVERY: usize = 10;

/// The index of the first visitor. It is small, so that a demo with few customers has one.
const FIRST_VISITOR: usize = 3;

/// The customers' time zones. Common zones are listed twice.
const ZONES: [&str; 8] = [
    "America/New_York",
    "America/Chicago",
    "America/Los_Angeles",
    "America/New_York",
    "America/Denver",
    "Europe/London",
    "Asia/Tokyo",
    "America/Los_Angeles",
];

/// The customers, by their number in the file.
pub(crate) type Shoppers = BTreeMap<String, Shopper>;

/// One customer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shopper {
    /// The customer id in events.
    pub id: String,
    /// Their email address.
    pub email: String,
    /// Their time zone, if known.
    pub zone: Option<&'static str>,
    /// Whether they ever grant consent.
    pub consents: bool,
    /// The id under which they browse before they sign in, if they do.
    pub visitor: Option<String>,
}

/// The first customers of the purchases, at most `count_max`.
pub(crate) fn shoppers(orders: &[DemoOrder], count_max: usize) -> Shoppers {
    let mut numbers: Vec<&String> = orders.iter().map(|order| &order.customer).collect();
    numbers.sort();
    numbers.dedup();
    numbers
        .into_iter()
        .take(count_max)
        .enumerate()
        .map(|(index, number)| (number.clone(), shopper(index, number)))
        .collect()
}

fn shopper(index: usize, number: &str) -> Shopper {
    let ordinal = index + 1;
    Shopper {
        id: format!("cdnow-{number}"),
        email: format!("customer-{number}@shop.example"),
        zone: (!ordinal.is_multiple_of(NO_ZONE_EVERY)).then_some(ZONES[index % ZONES.len()]),
        consents: !ordinal.is_multiple_of(NO_CONSENT_EVERY),
        visitor: (ordinal % VISITOR_EVERY == FIRST_VISITOR).then(|| format!("{VISITOR_PREFIX}browser-{number}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demo::orders::parse;

    #[test]
    fn one_in_twenty_never_consents_and_fewer_customers_are_the_same_customers() {
        let lines: Vec<String> = (1..=40).map(|number| format!("{number:05} 19970101 1 1")).collect();
        let orders = parse(&lines.join("\n")).unwrap();
        let all = shoppers(&orders, usize::MAX);
        assert_eq!(all.values().filter(|shopper| !shopper.consents).count(), 2);
        let few = shoppers(&orders, 7);
        assert_eq!(few.len(), 7);
        assert!(few.iter().all(|(number, shopper)| all[number] == *shopper));
    }
}
