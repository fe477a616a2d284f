//! One shop with a weekly offer, which is tested against a hold-out or against a silent variant. What each customer
//! would order with and without the offer is drawn together, so its true effect is known.

use std::collections::BTreeMap;

use baton_model::value::{EncodedFields, Value};
use baton_testkit::seeded::SimRng;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};

use super::cluster::InMemoryCluster;

/// The effect, in standard errors, at which a two-sided test at 5 % has a power of 99 %.
const DETECTABLE: f64 = 4.29;

/// Orders follow a Pareto distribution from this amount on.
const ORDER_MIN: f64 = 20.0;

/// One in so many orders is refunded by half.
const REFUNDED_ONE_IN: usize = 8;

/// One in so many orders is sent again with another message id.
const REPEATED_ONE_IN: usize = 4;

/// The hours from an order to its refund, which is just within the default return period.
const REFUND_HOURS: i64 = 330;

/// The weeks after the last offer, until the longest window and the return period have ended.
const WEEKS_OF_WAITING: i64 = 4;

/// One in so many people is a guest, who comes once and signs in to order.
const GUESTS_ONE_IN: usize = 8;

#[derive(Debug, Default)]
pub(super) struct ShopReport {
    /// Whether the final intervals contain the truth, if there are any.
    pub is_covered: Option<bool>,
    /// Some weekly review proposed a change that lowers the profit.
    pub was_harmed: bool,
    /// Whether a change that raises the profit was proposed, if there is one that a plain test would find.
    pub is_found: Option<bool>,
}

pub(super) struct Shop {
    seed: u64,
    random: SimRng,
    cluster: InMemoryCluster,
    people: Vec<Shopper>,
    /// The share of the hold-out. `None` if the offer is tested as a variant.
    holdout: Option<f64>,
    margin: f64,
    /// The exponent of order values. From 0.5 on, they have no variance.
    tail: f64,
    /// The mean chance of an order in a week without the offer.
    rate: f64,
    offer: Offer,
    /// What fails after the first two weeks of the final offer.
    failure: Option<TrackingFailure>,
    /// Events by the hour of their arrival.
    arriving: BTreeMap<i64, Vec<Arrival>>,
}

#[derive(Clone, Copy, Default)]
struct Offer {
    /// By how much it multiplies the chance of an order.
    factor: f64,
    /// The share of orders that are returned whole because of it.
    returns: f64,
    cost: f64,
}

#[derive(Clone, Copy, PartialEq)]
enum TrackingFailure {
    NoOrders,
    NoValues,
}

#[derive(Default)]
struct Shopper {
    /// Their chance of an order, relative to the mean.
    loyalty: f64,
    /// The number of final offers that they got, or would have got.
    weeks: f64,
    is_treated: bool,
    /// Their revenue under the final offer, without and with it.
    totals: [f64; 2],
}

struct Arrival {
    customer: String,
    name: &'static str,
    occurred: i64,
    properties: EncodedFields,
}

impl Shop {
    pub fn new(seed: u64) -> Self {
        let mut random = SimRng::new(seed);
        let people = (0..1_000 + random.below(800))
            .map(|_| Shopper { loyalty: between(&mut random, 0.2, 1.8), ..Shopper::default() })
            .collect();
        Self {
            seed,
            people,
            holdout: [Some(0.2), Some(0.5), None, None][random.below(4)],
            margin: between(&mut random, 0.3, 1.0),
            tail: between(&mut random, 0.3, 0.6),
            rate: between(&mut random, 0.08, 0.2),
            failure: [TrackingFailure::NoOrders, TrackingFailure::NoValues].get(random.below(20)).copied(),
            offer: Offer::default(),
            cluster: InMemoryCluster::default(),
            arriving: BTreeMap::new(),
            random,
        }
    }

    /// Every third shop ends with a harmful offer, and half of those offers harm by raising returns. Every fourth shop
    /// begins with an offer of the opposite kind, and all correct a text.
    pub fn run(mut self) -> ShopReport {
        let is_harmful = self.seed.is_multiple_of(3);
        let edited = if self.random.once_in(4) { 2 } else { 0 };
        let weeks = edited + [1, 4, 5, 6][self.random.below(4)];
        let mut report = ShopReport::default();
        let mut is_improved = false;
        let mut experiment = pb::Experiment::default();
        for week in 0..weeks + WEEKS_OF_WAITING {
            if week == 0 || week == edited {
                self.offer = self.draw_offer(is_harmful == (week == edited));
            }
            self.publish(week > edited + 1);
            self.cluster.now = instant(168 * week);
            if week < weeks {
                (0..self.people.len()).for_each(|person| self.send_offer(person, week, week - edited));
            }
            self.deliver_until(168 * week + 167);
            let findings;
            (experiment, findings) = self.cluster.review();
            for file in findings.iter().flat_map(|finding| &finding.files) {
                let gain = self.gain_of(&file.text);
                report.was_harmed |= gain < 0.0;
                is_improved |= gain > 0.0 && week >= edited;
            }
        }
        let can_improve = self.holdout.is_none() || self.profit() < 0.0;
        report.is_found = (can_improve && self.effect_in_standard_errors() >= DETECTABLE).then_some(is_improved);
        report.is_covered = self.is_covered(&experiment);
        if report.was_harmed || [report.is_found, report.is_covered].contains(&Some(false)) {
            println!("shop {}: {report:?}, {:?}", self.seed, experiment.arms[1].verdict);
        }
        report
    }

    fn draw_offer(&mut self, is_harmful: bool) -> Offer {
        let (factor, returns, cost) = if is_harmful && self.seed.is_multiple_of(2) {
            // This offer looks like a clear winner until its orders come back.
            let factor = between(&mut self.random, 2.3, 2.6);
            (factor, 1.0 - between(&mut self.random, 0.1, 0.5) / factor, between(&mut self.random, 0.1, 0.6))
        } else if is_harmful {
            let factor = between(&mut self.random, 0.6, 1.5);
            (factor, 0.0, (factor - 1.0).max(0.0) + between(&mut self.random, 0.05, 2.0))
        } else {
            let factor = between(&mut self.random, 1.0, 2.6);
            (factor, 0.0, (factor - 1.0) * between(&mut self.random, 0.0, 0.7))
        };
        Offer { factor, returns, cost: (cost * self.base_profit() * 1e4).floor() / 1e4 }
    }

    fn publish(&mut self, is_corrected: bool) {
        self.cluster.common = format!(
            "{{kind: Channel, id: app, type: webhook}}\n---\n{{kind: Template, id: note, text: 'Corrected: {is_corrected}'}}\n---\n\
             {{kind: Revenue, id: default, event: Ordered, value: event.properties.total, currency: EUR, rates: {{JPY: 0.01}}, \
             margin: {}, refund: {{event: Refunded, value: event.properties.total, key: event.properties.order}}}}",
            self.margin
        );
        let window = if self.seed.is_multiple_of(5) { 14 } else { 5 };
        let variants = "[{id: silence, weight: 0.5, then: done}, {id: offer, weight: 0.5, then: offer}]";
        let experiment = match self.holdout {
            Some(share) => format!("holdout: {{share: {share}, seed: shop {}}}\nsteps:", self.seed),
            None => {
                format!("steps:\n  - {{id: which, split: {{experiment: shop{}, variants: {variants}}}}}", self.seed)
            }
        };
        self.cluster.publish(format!(
            "kind: Journey\nid: offer\ncategory: service\nwhy: 'Corrected: {is_corrected}'\nentry: {{event: Mailing}}\n\
             goal: {{revenue: true, within: {window}d}}\n{experiment}\n  \
             - {{id: offer, message: {{channel: app, template: note, cost: {}}}}}\n  - {{id: done, exit: done}}\n",
            self.offer.cost
        ));
    }

    /// `age` counts the weeks of the final offer, and is negative before it.
    fn send_offer(&mut self, number: usize, week: i64, age: i64) {
        let is_guest = number.is_multiple_of(GUESTS_ONE_IN);
        if is_guest && age != 0 {
            return;
        }
        let id = if is_guest { format!("anonymous:v{number}") } else { format!("c{number}") };
        let is_treated = self.cluster.track(&id, "Mailing", self.cluster.now, EncodedFields::default());
        let luck = between(&mut self.random, 0.0, 1.0);
        let total = ORDER_MIN * between(&mut self.random, 0.0, 1.0).powf(-self.tail);
        let usual_refund = self.random.once_in(REFUNDED_ONE_IN).then_some(total / 2.0);
        let is_returned = between(&mut self.random, 0.0, 1.0) < self.offer.returns;
        let refunds = [usual_refund, if is_returned { Some(total) } else { usual_refund }];
        let person = &mut self.people[number];
        let orders = [1.0, self.offer.factor].map(|factor| luck < self.rate * person.loyalty * factor);
        if age >= 0 {
            person.weeks += 1.0;
            person.is_treated = is_treated;
            for ((sum, orders), refund) in person.totals.iter_mut().zip(orders).zip(refunds) {
                *sum += f64::from(orders) * (total - refund.unwrap_or(0.0));
            }
        }
        let failure = self.failure.filter(|_| age >= 2);
        if !orders[usize::from(is_treated)] || failure == Some(TrackingFailure::NoOrders) {
            return;
        }
        // Every other guest has an account that takes part itself.
        let has_account = is_guest && number > 0 && self.random.once_in(2);
        let customer = format!("c{}", number - usize::from(has_account));
        if is_guest {
            self.cluster.sign_in(&id, &customer);
        }
        let occurred = 168 * week + [2, 26, 50, 98][self.random.below(4)];
        let arrives = occurred + [0, 0, 30, 60][self.random.below(4)];
        let (currency, scale) = if self.random.once_in(5) { ("JPY", 100.0) } else { ("EUR", 1.0) };
        let field = if failure.is_some() { "revenue" } else { "total" };
        let repeated = self.random.once_in(REPEATED_ONE_IN).then_some(("Ordered", total, occurred, arrives + 20));
        let refunded_at = occurred + REFUND_HOURS;
        let refunded = refunds[usize::from(is_treated)].map(|amount| ("Refunded", amount, refunded_at, refunded_at));
        let events = [Some(("Ordered", total, occurred, arrives)), repeated, refunded];
        for (name, amount, occurred, arrives) in events.into_iter().flatten() {
            let fields = [
                (field, Value::Double(amount * scale)),
                ("currency", currency.into()),
                ("order", Value::String(format!("{number} {week}"))),
            ];
            let properties = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
            self.arriving.entry(arrives).or_default().push(Arrival {
                customer: customer.clone(),
                name,
                occurred,
                properties,
            });
        }
    }

    fn deliver_until(&mut self, last_hour: i64) {
        for (hour, events) in self.arriving.extract_if(..=last_hour, |_, _| true) {
            self.cluster.now = instant(hour);
            for Arrival { customer, name, occurred, properties } in events {
                self.cluster.track(&customer, name, instant(occurred), properties);
            }
        }
        self.cluster.now = instant(last_hour);
    }

    /// What a customer is expected to bring in a week without the offer.
    fn base_profit(&self) -> f64 {
        self.margin * self.rate * ORDER_MIN / (1.0 - self.tail) * (1.0 - 0.5 / REFUNDED_ONE_IN as f64)
    }

    /// What one offer is expected to add.
    fn profit(&self) -> f64 {
        (self.offer.factor * (1.0 - self.offer.returns) - 1.0) * self.base_profit() - self.offer.cost
    }

    /// What approving this text of the journey adds for each customer and week.
    fn gain_of(&self, text: &str) -> f64 {
        let journey = &self.cluster.compile(text).journeys["offer"];
        let variant = journey.splits().next().map_or(1.0, |(_, split)| split.variants[1].weight);
        let share = f64::from(journey.valid.until.is_none()) * (1.0 - journey.holdout.share) * variant;
        (share - (1.0 - self.holdout.unwrap_or(0.5))) * self.profit()
    }

    /// Returns the true effect in the standard errors of a test of the difference of means, with complete data.
    fn effect_in_standard_errors(&self) -> f64 {
        let variance_of_mean = |arm: usize| {
            let average = mean(self.people.iter().map(|it| it.totals[arm]));
            let variance = mean(self.people.iter().map(|it| (it.totals[arm] - average).powi(2)));
            variance / self.people.iter().filter(|it| usize::from(it.is_treated) == arm).count() as f64
        };
        let effect = self.profit() * mean(self.people.iter().map(|it| it.weeks));
        effect.abs() / self.margin / (variance_of_mean(0) + variance_of_mean(1)).sqrt()
    }

    /// The intervals name the effect on those who got the offer, with the cap if there is one.
    fn is_covered(&self, experiment: &pb::Experiment) -> Option<bool> {
        let verdict = experiment.arms[1].verdict.as_ref()?;
        let cap = experiment.basis.as_ref()?.value_cap.unwrap_or(f64::MAX);
        let treated = || self.people.iter().filter(|it| it.is_treated);
        let value = mean(treated().map(|it| it.totals[1].min(cap) - it.totals[0].min(cap)));
        let net = self.margin * value - self.offer.cost * mean(treated().map(|it| it.weeks));
        Some(
            (verdict.value_lift? - value).abs() <= verdict.value_margin?
                && (verdict.net_lift? - net).abs() <= verdict.net_margin?,
        )
    }
}

fn between(random: &mut SimRng, low: f64, high: f64) -> f64 {
    low + (high - low) * (random.below(1 << 30) + 1) as f64 / f64::from(1 << 30)
}

fn mean(values: impl Iterator<Item = f64> + Clone) -> f64 {
    values.clone().sum::<f64>() / values.count() as f64
}

/// So many hours after the first mailing, on a Monday morning.
fn instant(hours: i64) -> Timestamp {
    Timestamp::constant(1_704_099_600, 0) + SignedDuration::from_hours(hours)
}
