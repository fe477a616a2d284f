//! What the daily review says where evidence is missing or conflicting. A note says what to check, and changes nothing.

use std::collections::BTreeMap;

use baton_model::plural::counted;
use baton_model::reason::ReasonCode;
use baton_stats::StatsCalendar;
use baton_wire::pb::v1 as pb;
use baton_wire::summary::{verdict_in_words, verdict_name, what_to_check};
use jiff::SignedDuration;

use super::findings::{JourneyResults, ProposedFinding, UNUSED_DAYS, review_finding};
use crate::results::earnings::shared_with;

/// A variant is reported once so many of its messages have expired, because a few can be chance.
const EXPIRED_MIN: u64 = 20;

impl JourneyResults {
    pub(super) fn notes(&self, calendar: &StatsCalendar) -> Vec<ProposedFinding> {
        let undecided = || self.latest_experiments.iter().filter(|it| it.segment.is_empty() && it.winner.is_empty());
        let doubts = undecided().filter_map(|it| it.arms.iter().find_map(|arm| self.evidence_note(it, arm)));
        let expiring = undecided().flat_map(|it| it.arms.iter().filter_map(move |arm| self.expiry_note(it, arm)));
        doubts.chain(expiring).chain(self.inactivity_note(calendar)).chain(self.missing_values_note()).collect()
    }

    /// Reports a variant most of whose messages on some channel expire, so that the test does not show what they do.
    fn expiry_note(&self, experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> Option<ProposedFinding> {
        let since = experiment.basis.as_ref()?.since_version;
        let is_of_arm =
            |row: &&pb::Figures| row.split == experiment.split && row.variant == arm.name && row.version >= since;
        let mut channels = BTreeMap::<&str, (u64, u64)>::new();
        for row in self.variants.iter().filter(is_of_arm) {
            let (expired, ended) = channels.entry(&row.channel).or_default();
            *ended += row.sent + row.unknown;
            for reason in &row.not_sent {
                *ended += reason.count;
                if reason.name == ReasonCode::MaxDefer.as_str() {
                    *expired += reason.count;
                }
            }
        }
        let (channel, (expired, ended)) =
            channels.into_iter().find(|(_, (expired, ended))| *expired >= EXPIRED_MIN && 2 * expired > *ended)?;
        let id = self.id();
        let variant = &arm.name;
        let reason = format!(
            "In the A/B test {}, {expired} of the {ended} messages of {variant} on the channel {channel} expired \
             while they were deferred, so the test does not show what they would achieve. See what defers them with \
             `baton journey stats {id} --variant {} {variant}`, and relax that policy or raise `max_defer`.",
            experiment.name, experiment.split
        );
        let about = review_finding("expiring_variant", format!("{id} {} {variant}", experiment.name), expired);
        let title = format!("Most messages of {variant} in {id} expire");
        Some(self.with_evidence(self.finding(about, title, reason, None), Some(experiment)))
    }

    fn evidence_note(&self, experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> Option<ProposedFinding> {
        let id = self.id();
        let result = verdict_in_words(experiment, arm);
        let others = shared_with(experiment);
        let reason = match verdict_name(arm) {
            "better" if earns_more_from_fewer(experiment, arm) => format!(
                "The group `{}` converts less often than the control, but earns more: {result}. If that is intended, set \
                 `outcome: value` in the goal.",
                arm.name
            ),
            "worse" if !others.is_empty() => format!(
                "Together with {}, it does worse than their shared hold-out: {result}. Give each its own `holdout.seed` to \
                 find out which does not pay.",
                others.join(", ")
            ),
            "missing_orders" | "conflicting" | "mismatch" | "late_messages" => what_to_check(experiment, arm)?,
            _ => return None,
        };
        let about = review_finding(
            "evidence",
            format!("{id} {} {}", experiment.name, verdict_name(arm)),
            self.all_time.entered,
        );
        let what = if experiment.split.is_empty() { "the hold-out" } else { &experiment.name };
        Some(self.with_evidence(self.finding(about, format!("Check {what} of {id}"), reason, None), Some(experiment)))
    }

    fn missing_values_note(&self) -> Option<ProposedFinding> {
        let pb::Figures { goals, missing_values, unknown_currencies, .. } = self.month;
        let unvalued = missing_values + unknown_currencies;
        let reason = format!(
            "In the last month, {} had no value, and {unknown_currencies} had a currency without a rate. Compare `value` and \
             `rates` with the events that arrive. A correction applies only to later events.",
            counted(missing_values, "event")
        );
        let title = format!("Conversions of {} have no value", self.id());
        (unvalued > 0 && 20 * unvalued >= goals).then(|| {
            self.finding(review_finding("missing_values", self.id().to_owned(), unvalued), title, reason, None)
        })
    }

    fn inactivity_note(&self, calendar: &StatsCalendar) -> Option<ProposedFinding> {
        if self.awaits_fit || self.journey.entry.schedule.is_some() {
            return None;
        }
        let id = self.id();
        let since = calendar.now.saturating_sub(SignedDuration::from_hours(24 * i64::from(UNUSED_DAYS))).ok()?;
        let was_open = self.document.published_at < since && self.journey.valid.contains(since, &calendar.zone);
        let entered = self.all_time.entered;
        let (about, days) = match self.activity.silent_days() {
            // The number of entries distinguishes one inactive period from the next, so that dismissing this note does
            // not hide a later one.
            Some(days) => (review_finding("silent_trigger", format!("{id} {entered}"), entered), days),
            None if was_open && self.quarter.entered == 0 => {
                (review_finding("unused", id.to_owned(), entered), UNUSED_DAYS as usize)
            }
            None => return None,
        };
        let reason = format!(
            "Nobody has entered the journey for {days} days. Check whether its trigger still arrives under the same name, and \
             whether its entries are refused."
        );
        Some(self.finding(about, format!("Nobody enters {id}"), reason, None))
    }
}

/// Whether an arm is better by its net value, but surely worse by the conversions that its goal asks for.
pub(super) fn earns_more_from_fewer(experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> bool {
    let conversions = arm.verdict.as_ref().and_then(|verdict| verdict.lift.zip(verdict.margin));
    experiment.outcome == "conversion"
        && verdict_name(arm) == "better"
        && conversions.is_some_and(|(lift, margin)| lift < -margin)
}
