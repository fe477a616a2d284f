//! Converts rows of statistics to protobuf (`pb::Figures`), and adds up the rows of several nodes.

use std::collections::BTreeMap;

use baton_jobs::string_or_empty;
use baton_model::money::Money;
use baton_model::send::MessageStatus;
use baton_model::tracking::OpenedBy;
use baton_stats::{AttributionModel, BucketBound, CounterKind, StatsCalendar, StatsCell, StatsRowKey};
use baton_stats::{MailboxProvider, UnvaluedReason};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

/// A smaller value is what rounding has left of amounts that were taken back.
const VALUE_MIN: f64 = 1e-7;

pub(super) fn to_pb(
    group: StatsRowKey,
    sums: BTreeMap<CounterKind, StatsCell>,
    calendar: &StatsCalendar,
) -> pb::Figures {
    let (split, variant) = group.variant.map_or_default(|variant| (variant.split.to_string(), variant.id));
    let mut row = pb::Figures {
        journey: string_or_empty(group.journey),
        segment: string_or_empty(group.segment),
        channel: string_or_empty(group.channel),
        mailbox_provider: string_or_empty(group.mailbox.map(MailboxProvider::name)),
        still_not_sent: still_not_sent(&sums),
        version: group.version.map_or(0, |version| version.0),
        split,
        variant,
        step: string_or_empty(group.step),
        start_time: calendar.start(group.period).map(instant::to_pb),
        ..Default::default()
    };
    // After a merge, a conversion can be counted on one node and taken back on another. So a part may be negative, and
    // wraps until `without_negative_counts` gets the sum.
    let is_shown = |(measure, sum): &(CounterKind, StatsCell)| {
        let is_signed = matches!(measure, CounterKind::Goal | CounterKind::Unvalued(_) | CounterKind::Credited(_));
        if sum.count == 0 { sum.value.abs() > VALUE_MIN } else { sum.count > 0 || is_signed }
    };
    for (measure, sum) in sums.into_iter().filter(is_shown) {
        let all = count(String::new(), &sum);
        let named = |name| pb::Count { name, ..all.clone() };
        let credit = || Some(pb::Credit { goals: AttributionModel::conversions(sum.count), value: sum.value });
        match measure {
            CounterKind::Entered | CounterKind::Arrived => {
                row.entered = all.count;
                row.customer_ids = all.customer_ids;
            }
            CounterKind::Refused(reason) => row.refused.push(named(reason)),
            CounterKind::Left { by, to } => row.left.push(pb::Count { to: string_or_empty(to), ..named(by) }),
            CounterKind::Exited(reason) => row.exited.push(named(reason)),
            CounterKind::Goal => {
                row.goals = sum.count.cast_unsigned();
                row.goal_value = sum.value;
            }
            CounterKind::Message(MessageStatus::Decided) => row.decided = all.count,
            CounterKind::Message(MessageStatus::Accepted) => {
                row.sent = all.count;
                row.recipient_ids = all.customer_ids;
            }
            CounterKind::Message(MessageStatus::Delivered) => row.delivered = all.count,
            CounterKind::Message(MessageStatus::Opened) => row.opened = all.count,
            CounterKind::Message(MessageStatus::Clicked) => row.clicked = all.count,
            CounterKind::Message(MessageStatus::Replied) => row.replied = all.count,
            CounterKind::Message(MessageStatus::Bounced) => row.bounced = all.count,
            CounterKind::Message(MessageStatus::Complained) => row.complained = all.count,
            CounterKind::Message(MessageStatus::Undelivered) => row.undelivered = all.count,
            CounterKind::Message(MessageStatus::Unsubscribed) => row.unsubscribed = all.count,
            CounterKind::Unvalued(UnvaluedReason::MissingValue) => row.missing_values = sum.count.cast_unsigned(),
            CounterKind::Unvalued(UnvaluedReason::UnknownCurrency) => {
                row.unknown_currencies = sum.count.cast_unsigned();
            }
            CounterKind::Opened(OpenedBy::Person) => row.opened_by_people = all.count,
            CounterKind::Opened(OpenedBy::Machine) => row.opened_by_machines = all.count,
            CounterKind::ClickedByMachine => row.clicked_by_machines = all.count,
            CounterKind::Unknown => row.unknown = all.count,
            CounterKind::Held(reason) => row.held.push(named(reason)),
            CounterKind::NotSent(reason) => row.not_sent.push(named(reason)),
            CounterKind::Waiting => row.waiting = all.count,
            CounterKind::Stuck => row.stuck = all.count,
            CounterKind::Asking => row.asking = all.count,
            CounterKind::Queued => row.queued = all.count,
            CounterKind::HeldNow(reason) => row.held_now.push(named(reason)),
            CounterKind::Underway => row.underway = all.count,
            CounterKind::Dead => row.dead = all.count,
            CounterKind::Stayed(up_to) => row.time_spent.push(bucket(up_to, all.count, sum.value)),
            CounterKind::Clicked(link) => row.links.push(named(link)),
            CounterKind::HeldBy(journey) => row.held_by.push(named(journey.to_string())),
            CounterKind::SendingCost => row.sending_cost = Money(all.count).amount(),
            CounterKind::StepCost => row.step_cost = Money(all.count).amount(),
            CounterKind::Credited(AttributionModel::FirstTouch) => row.first_touch = credit(),
            CounterKind::Credited(AttributionModel::LastTouch) => row.last_touch = credit(),
            CounterKind::Credited(AttributionModel::EqualShares) => row.equal_shares = credit(),
            // The first two are in `still_not_sent`, and no row has the others.
            CounterKind::NotSentReplaced(_)
            | CounterKind::NotSentCause(_)
            | CounterKind::Message(MessageStatus::Failed | MessageStatus::NotSent)
            | CounterKind::Units { .. }
            | CounterKind::Converted { .. }
            | CounterKind::Squares { .. }
            | CounterKind::Observed { .. }
            | CounterKind::Delivery { .. }
            | CounterKind::Spent
            | CounterKind::Participants(..)
            | CounterKind::Started
            | CounterKind::Completed
            | CounterKind::Joined
            | CounterKind::Departed
            | CounterKind::Parked
            | CounterKind::Customers => {}
        }
    }
    row
}

/// The messages that were not sent and have not been retried, each under its most exact cause.
fn still_not_sent(sums: &BTreeMap<CounterKind, StatsCell>) -> Vec<pb::Count> {
    let remaining = |(measure, sum): (&CounterKind, &StatsCell)| match measure {
        CounterKind::NotSentCause(cause) => Some(count(cause.clone(), sum)),
        CounterKind::NotSent(reason) => {
            let mut rest = sum.clone();
            if let Some(replaced) = sums.get(&CounterKind::NotSentReplaced(reason.clone())) {
                rest.count -= replaced.count;
                rest.customers.retain(|customer| !replaced.customers.contains(customer));
            }
            Some(count(reason.clone(), &rest))
        }
        _ => None,
    };
    sums.iter().filter_map(remaining).filter(|remaining| remaining.count > 0).collect()
}

pub(super) fn count(name: String, sum: &StatsCell) -> pb::Count {
    let customer_ids = sum.customers.iter().map(ToString::to_string).collect();
    pb::Count { name, to: String::new(), count: sum.count.try_into().unwrap_or(0), customer_ids }
}

/// One row for each group in which something was counted, in order.
pub(super) fn sum(rows: impl Iterator<Item = pb::Figures>) -> Vec<pb::Figures> {
    let mut sums = BTreeMap::new();
    for row in rows {
        let pb::Figures {
            journey, version, split, variant, segment, step, channel, mailbox_provider, start_time, ..
        } = row.clone();
        let key = (
            journey.clone(),
            version,
            split.clone(),
            variant.clone(),
            segment.clone(),
            step.clone(),
            channel.clone(),
            mailbox_provider.clone(),
            start_time.map(|start| start.seconds),
        );
        let nothing = pb::Figures {
            journey,
            version,
            split,
            variant,
            segment,
            step,
            channel,
            mailbox_provider,
            start_time,
            ..Default::default()
        };
        if row != nothing {
            add(sums.entry(key).or_insert(nothing), row);
        }
    }
    sums.into_values().collect()
}

/// Completes the sum of all nodes, in which a count is negative only if a part is missing.
pub(super) fn without_negative_counts(row: &mut pb::Figures) {
    for count in [&mut row.goals, &mut row.missing_values, &mut row.unknown_currencies] {
        *count = count.cast_signed().max(0).cast_unsigned();
    }
}

/// Adds the counts of `more`, whatever its dimensions are.
pub(crate) fn add(row: &mut pb::Figures, more: pb::Figures) {
    macro_rules! add {
        ($($number:ident)*; $($counts:ident)*) => {
            $(row.$number += more.$number;)*
            $(add_counts(&mut row.$counts, more.$counts);)*
        };
    }
    add!(
        entered goal_value waiting stuck asking queued decided sent delivered opened clicked replied bounced complained
        undelivered unsubscribed underway dead unknown sending_cost step_cost
        opened_by_people opened_by_machines clicked_by_machines;
        refused left exited held not_sent still_not_sent held_now links held_by
    );
    row.goals = row.goals.wrapping_add(more.goals);
    row.missing_values = row.missing_values.wrapping_add(more.missing_values);
    row.unknown_currencies = row.unknown_currencies.wrapping_add(more.unknown_currencies);
    add_credit(&mut row.first_touch, more.first_touch);
    add_credit(&mut row.last_touch, more.last_touch);
    add_credit(&mut row.equal_shares, more.equal_shares);
    add_buckets(&mut row.time_spent, more.time_spent);
    [row.sending_cost, row.step_cost, row.goal_value] = [row.sending_cost, row.step_cost, row.goal_value].map(rounded);
    add_customers(&mut row.customer_ids, more.customer_ids);
    add_customers(&mut row.recipient_ids, more.recipient_ids);
}

/// Rounds to millionths, the unit of costs and shares, so that the order of addition does not affect the result.
fn rounded(amount: f64) -> f64 {
    (amount * 1e6).round() / 1e6
}

pub(crate) fn add_credit(credit: &mut Option<pb::Credit>, more: Option<pb::Credit>) {
    if let Some(more) = more {
        let known = credit.get_or_insert_default();
        known.goals = rounded(known.goals + more.goals);
        known.value = rounded(known.value + more.value);
    }
}

pub(crate) fn bucket(up_to: BucketBound, count: u64, sum: f64) -> pb::Bucket {
    pb::Bucket { up_to: up_to.value(), count, sum, cumulative_count: 0 }
}

/// Adds by bound, and leaves the buckets in order, with their cumulative counts.
pub(crate) fn add_buckets(buckets: &mut Vec<pb::Bucket>, more: impl IntoIterator<Item = pb::Bucket>) {
    buckets.extend(more);
    buckets.sort_by(|one, other| one.up_to.unwrap_or(f64::MAX).total_cmp(&other.up_to.unwrap_or(f64::MAX)));
    buckets.dedup_by(|more, known| {
        let is_same = more.up_to == known.up_to;
        if is_same {
            known.count = known.count.wrapping_add(more.count);
            known.sum += more.sum;
        }
        is_same
    });
    let mut cumulative = 0_u64;
    for bucket in buckets {
        cumulative = cumulative.wrapping_add(bucket.count);
        bucket.cumulative_count = cumulative;
    }
}

/// Merges counts by name, and sorts the most frequent first.
pub(crate) fn add_counts(counts: &mut Vec<pb::Count>, more: impl IntoIterator<Item = pb::Count>) {
    for more in more {
        if let Some(known) = counts.iter_mut().find(|known| (&known.name, &known.to) == (&more.name, &more.to)) {
            known.count = known.count.saturating_add(more.count);
            add_customers(&mut known.customer_ids, more.customer_ids);
        } else {
            counts.push(more);
        }
    }
    counts.sort_by(|one, other| (other.count, &one.name, &one.to).cmp(&(one.count, &other.name, &other.to)));
}

fn add_customers(ids: &mut Vec<String>, more: Vec<String>) {
    ids.extend(more);
    ids.sort();
    ids.truncate(StatsCell::CUSTOMERS_MAX);
}

/// Removes the ids of customers.
pub(crate) fn remove_examples(row: &mut pb::Figures) {
    let pb::Figures {
        customer_ids,
        recipient_ids,
        refused,
        left,
        exited,
        held,
        not_sent,
        still_not_sent,
        held_now,
        links,
        held_by,
        ..
    } = row;
    let counts =
        [refused, left, exited, held, not_sent, still_not_sent, held_now, links, held_by].into_iter().flatten();
    counts.map(|count| &mut count.customer_ids).chain([customer_ids, recipient_ids]).for_each(Vec::clear);
}
