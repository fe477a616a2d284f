//! Derives the rates of a campaign from its counts, and compares them with those of earlier campaigns. The API, the CLI
//! and the console all take their rates from here, so that they agree.

use crate::pb::v1 as pb;

/// The fewest earlier campaigns that make a usual rate.
const EARLIER_MIN: usize = 3;

/// A smaller difference from the usual rate, relative to it, is not pointed out.
const DIFFERENCE_MIN: f64 = 0.2;

/// With fewer cases, both counted and expected, chance alone often makes such a difference.
const CASES_MIN: f64 = 20.0;

/// Above these rates, mailbox providers begin to refuse a sender's emails or to file them as spam.
const ALARMING_RATES: [(RateKind, f64); 2] = [(RateKind::Bounced, 0.01), (RateKind::Complained, 0.001)];

/// What a [`pb::Rate`] counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RateKind {
    /// Messages that were reported as delivered.
    Delivered,
    /// Messages that were not reported as bounced or undelivered.
    NotBounced,
    /// Messages that bounced.
    Bounced,
    /// Messages that were opened, which may include opens by machines.
    Opened,
    /// Messages that a person opened.
    OpenedByPeople,
    /// Messages that only machines opened.
    OpenedByMachines,
    /// Messages in which a link was clicked.
    Clicked,
    /// Messages in which a machine followed a link.
    ClickedByMachines,
    /// Messages through which the customer unsubscribed.
    Unsubscribed,
    /// Messages that were reported as spam.
    Complained,
    /// Enrolments that reached a goal without a value.
    Goals,
    /// Orders whose last touch was one of the messages.
    Orders,
    /// The value of those orders.
    Revenue,
}

impl RateKind {
    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Delivered => "delivered",
            Self::NotBounced => "not_bounced",
            Self::Bounced => "bounced",
            Self::Opened => "opened",
            Self::OpenedByPeople => "opened_by_people",
            Self::OpenedByMachines => "opened_by_machines",
            Self::Clicked => "clicked",
            Self::ClickedByMachines => "clicked_by_machines",
            Self::Unsubscribed => "unsubscribed",
            Self::Complained => "complained",
            Self::Goals => "goals",
            Self::Orders => "orders",
            Self::Revenue => "revenue",
        }
    }

    /// Returns the rate of this kind, unless it is not measured.
    pub fn find(self, rates: &[pb::Rate]) -> Option<&pb::Rate> {
        rates.iter().find(|rate| rate.name == self.name())
    }
}

/// What a campaign's documents ask Baton to measure. Counts can prove more, because providers also report opens.
#[derive(Debug, Clone, Copy, Default)]
pub struct CampaignSetup {
    /// Whether Baton tracks opens.
    pub tracks_opens: bool,
    /// Whether Baton tracks clicks.
    pub tracks_clicks: bool,
    /// `Orders` if the goal has a value, `Goals` if it has none, and `None` without a goal.
    pub goal: Option<RateKind>,
}

/// Returns the rates of a campaign that are measured. Returns none if no message has reached a provider.
pub fn rates(row: &pb::Figures, setup: CampaignSetup) -> Vec<pb::Rate> {
    if attempted(row) == 0 {
        return Vec::new();
    }
    let kinds = measured_kinds(row, setup);
    let has_delivery_reports = kinds.contains(&RateKind::Delivered);
    kinds.into_iter().map(|kind| rate(kind, row, has_delivery_reports)).collect()
}

/// Returns the rates of the emails to one mailbox provider, measured like the rates of the `whole` campaign.
pub fn mailbox_rates(row: &pb::Figures, whole: &pb::Figures, setup: CampaignSetup) -> Vec<pb::Rate> {
    let mut kinds = measured_kinds(whole, setup);
    kinds.retain(|kind| !matches!(kind, RateKind::Goals | RateKind::Orders | RateKind::Revenue));
    let has_delivery_reports = kinds.contains(&RateKind::Delivered);
    let judged = |kind| {
        let rate = rate(kind, row, has_delivery_reports);
        let is_alarming = ALARMING_RATES.iter().any(|(alarming, limit)| *alarming == kind && rate.value > *limit);
        pb::Rate { is_alarming, ..rate }
    };
    kinds.into_iter().map(judged).collect()
}

/// Sets the usual value of a rate from the rates of earlier campaigns. If the rate is final, also compares them.
pub fn compare(rate: &mut pb::Rate, earlier: &[&[pb::Rate]], is_final: bool) {
    let alike: Vec<_> = earlier.iter().copied().flatten().filter(|it| it.name == rate.name && it.base > 0).collect();
    if alike.len() < EARLIER_MIN {
        return;
    }
    let base = alike.iter().map(|it| it.base).sum();
    let usual_cases = share(to_f64(alike.iter().map(|it| it.count).sum()), base);
    let usual = rate.amount.map_or(usual_cases, |_| share(alike.iter().filter_map(|it| it.amount).sum(), base));
    let has_enough_cases = to_f64(rate.count).max(usual_cases * to_f64(rate.base)) >= CASES_MIN;
    let difference = rate.value - usual;
    if is_final && has_enough_cases && difference != 0.0 && difference.abs() >= usual.abs() * DIFFERENCE_MIN {
        rate.comparison = String::from(if difference > 0.0 { "higher" } else { "lower" });
    }
    rate.usual = Some(usual);
}

/// Returns the open rate to show: that of people, or else that of all opens.
pub fn open_rate(rates: &[pb::Rate]) -> Option<&pb::Rate> {
    RateKind::OpenedByPeople.find(rates).or_else(|| RateKind::Opened.find(rates))
}

/// Returns how many messages remain unsent for a cause.
pub fn still_not_sent(row: &pb::Figures, cause: &str) -> u64 {
    row.still_not_sent.iter().find(|count| count.name == cause).map_or(0, |count| count.count)
}

fn measured_kinds(row: &pb::Figures, setup: CampaignSetup) -> Vec<RateKind> {
    let attributed_opens = row.opened_by_people + row.opened_by_machines;
    let opens = attributed_opens.max(row.opened);
    // Opens by machines count as deliveries, even if the provider reports none.
    let has_delivery_reports = row.delivered > opens || (row.delivered > 0 && row.delivered >= not_bounced(row));
    // A click implies an open, so where only clicks are tracked, the opens say nothing.
    let implied_opens = if setup.tracks_clicks { row.clicked } else { 0 };
    let mut kinds = vec![if has_delivery_reports { RateKind::Delivered } else { RateKind::NotBounced }];
    kinds.push(RateKind::Bounced);
    if setup.tracks_opens || opens > implied_opens {
        if attributed_opens < row.opened {
            kinds.push(RateKind::Opened);
        } else {
            kinds.extend([RateKind::OpenedByPeople, RateKind::OpenedByMachines]);
        }
    }
    kinds.extend((setup.tracks_clicks || row.clicked + row.clicked_by_machines > 0).then_some(RateKind::Clicked));
    kinds.extend((row.clicked_by_machines > 0).then_some(RateKind::ClickedByMachines));
    kinds.extend([RateKind::Unsubscribed, RateKind::Complained]);
    if setup.goal == Some(RateKind::Orders) || row.last_touch.is_some_and(|credit| credit.value != 0.0) {
        kinds.extend([RateKind::Orders, RateKind::Revenue]);
    } else {
        kinds.extend(setup.goal);
    }
    kinds
}

fn rate(kind: RateKind, row: &pb::Figures, has_delivery_reports: bool) -> pb::Rate {
    // Opens still arrive while delivery reports are missing, which would inflate every rate.
    let are_reports_complete = has_delivery_reports && 10 * row.delivered >= 9 * not_bounced(row);
    let arrived = if are_reports_complete { row.delivered } else { not_bounced(row) };
    let credit = row.last_touch.unwrap_or_default();
    let (count, base) = match kind {
        RateKind::Delivered => (row.delivered, attempted(row)),
        RateKind::NotBounced => (not_bounced(row), attempted(row)),
        RateKind::Bounced => (row.bounced, attempted(row)),
        RateKind::Opened => (row.opened, arrived),
        RateKind::OpenedByPeople => (row.opened_by_people, arrived),
        RateKind::OpenedByMachines => (row.opened_by_machines, arrived),
        RateKind::Clicked => (row.clicked, arrived),
        RateKind::ClickedByMachines => (row.clicked_by_machines, arrived),
        RateKind::Unsubscribed => (row.unsubscribed, arrived),
        RateKind::Complained => (row.complained, arrived),
        RateKind::Goals => (row.goals, arrived),
        RateKind::Orders | RateKind::Revenue => (whole_orders(credit), arrived),
    };
    let amount = (kind == RateKind::Revenue).then_some(credit.value);
    let value = share(amount.unwrap_or_else(|| to_f64(count)), base);
    pb::Rate { name: kind.name().to_owned(), count, base, value, amount, ..Default::default() }
}

/// The messages that could have bounced. A provider that rejects an address at once has not sent the message.
fn attempted(row: &pb::Figures) -> u64 {
    // A rejected address stays a bounce after its message is retried, but `still_not_sent` then omits it.
    let unreachable = row.not_sent.iter().find(|count| count.name == "unreachable").map_or(0, |count| count.count);
    let rejected = unreachable.saturating_sub(still_not_sent(row, "unreachable"));
    (row.sent + rejected.max(still_not_sent(row, "address_rejected"))).max(row.bounced)
}

fn not_bounced(row: &pb::Figures) -> u64 {
    attempted(row).saturating_sub(row.bounced + row.undelivered)
}

/// Returns the number of orders in a credit by first or last touch, which divides none.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is a whole number, and not negative")]
pub fn whole_orders(credit: pb::Credit) -> u64 {
    credit.goals.round() as u64
}

fn share(part: f64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part / to_f64(whole) }
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn to_f64(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests;
