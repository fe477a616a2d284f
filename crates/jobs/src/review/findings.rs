//! What the daily review concludes from the statistics of journeys.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use std::sync::Arc;

use baton_control::definitions::requests::DocumentView;
use baton_journey::changes;
use baton_journey::journey::Journey;
use baton_model::money::Money;
use baton_model::send::Category;
use baton_stats::StatsCalendar;
use baton_wire::pb::v1 as pb;
use baton_wire::summary::verdict_in_words;
use baton_wire::summary::{verdict_lift, verdict_name};

use super::notes::earns_more_from_fewer;
use crate::results::activity::JourneyActivity;
use crate::results::earnings::{estimate, holdout, shared_with};

/// The days by which budgets and conflicts are judged.
pub const RECENT_DAYS: u32 = 30;

/// After so many days without an entry, a journey is unused.
pub const UNUSED_DAYS: u32 = 90;

/// The share of a proposed hold-out, and of the control after a roll-out.
const CONTROL_SHARE: f64 = 0.1;

/// The entries within [`UNUSED_DAYS`] from which a hold-out is proposed.
const ENTRIES_MIN: u64 = 100;

/// A conflict is reported from so many held messages, if they are at least a tenth of the journey's.
const HELD_MIN: u64 = 20;

/// A journey that is neither transactional nor ended, with its statistics.
pub struct JourneyResults {
    /// The compiled journey.
    pub journey: Arc<Journey>,
    /// Its document.
    pub document: DocumentView,
    /// No customer can enter the journey until a score has been fitted.
    pub awaits_fit: bool,
    /// The statistics of all time.
    pub all_time: pb::Figures,
    /// The statistics of the last [`UNUSED_DAYS`].
    pub quarter: pb::Figures,
    /// The statistics of the last [`RECENT_DAYS`].
    pub month: pb::Figures,
    /// The daily entries and goals.
    pub activity: JourneyActivity,
    /// The statistics of all time by version, variant and channel, if it has an experiment.
    pub variants: Vec<pb::Figures>,
    /// The experiments, overall and within each compared segment, without the orders that can still be returned. All
    /// proposed changes rest on these.
    pub experiments: Vec<pb::Experiment>,
    /// The overall experiments including those orders, so that a note about a fault does not wait for refunds.
    pub latest_experiments: Vec<pb::Experiment>,
    /// What it has earned, according to `experiments`.
    pub insight: pb::JourneyInsight,
    /// How much of its budget it has used.
    pub budget: Option<pb::BudgetUse>,
}

/// A finding, with the proposal to store for it.
pub(super) struct ProposedFinding {
    pub about: pb::ReviewFinding,
    pub title: String,
    pub documents: Vec<String>,
    /// The changed documents. Empty if the finding is only a note.
    pub files: Vec<pb::DocumentFile>,
    pub details: pb::ProposalDetails,
}

/// All findings, those about money first.
pub(super) fn find(
    journeys: &[JourneyResults],
    held_back: &[pb::HeldBack],
    calendar: &StatsCalendar,
) -> Vec<ProposedFinding> {
    let mut all = Vec::new();
    for observed in journeys.iter().filter(|it| it.journey.entry.broadcast().is_none() || it.all_time.waiting > 0) {
        let winner = |experiment| observed.winner(experiment).or_else(|| observed.losing_winner(experiment));
        let winners: Vec<_> = observed.experiments.iter().filter_map(winner).collect();
        // A journey that does not pay may do so with its best variant.
        let ending = observed.unprofitable_journey(calendar).filter(|_| winners.is_empty());
        if ending.is_none() {
            all.extend(observed.experiments.iter().filter_map(|experiment| observed.poor_segment(experiment)));
        }
        all.extend(winners.into_iter().chain(ending));
    }
    all.extend(journeys.iter().flat_map(|observed| observed.notes(calendar)));
    all.extend(journeys.iter().filter_map(|short| short.more_budget(journeys)));
    all.extend(journeys.iter().filter_map(JourneyResults::missing_holdout));
    all.extend(held_back.iter().filter_map(conflict));
    all
}

impl JourneyResults {
    pub(super) fn id(&self) -> &str {
        &self.document.id
    }

    /// A finding that changes the journey to `text`. It is a note if there is no such text.
    pub(super) fn finding(
        &self,
        about: pb::ReviewFinding,
        title: String,
        reason: String,
        text: Option<String>,
    ) -> ProposedFinding {
        ProposedFinding {
            about,
            title,
            documents: vec![format!("Journey/{}", self.id())],
            files: text.into_iter().map(|text| self.document.with_text(&text)).collect(),
            details: pb::ProposalDetails { reason, insights: vec![self.insight.clone()], ..Default::default() },
        }
    }

    pub(super) fn with_evidence(
        &self,
        mut finding: ProposedFinding,
        experiment: Option<&pb::Experiment>,
    ) -> ProposedFinding {
        let of_journey =
            |it: &pb::Experiment| pb::JourneyExperiment { journey: self.id().to_owned(), experiment: Some(it.clone()) };
        finding.details.experiments.extend(experiment.map(of_journey));
        finding
    }

    fn holdout(&self) -> Option<&pb::Experiment> {
        holdout(&self.experiments)
    }

    fn cost(&self) -> f64 {
        self.insight.sending_cost + self.insight.step_cost
    }

    /// Whether a segment responds so badly that the journey has a positive lift without it.
    fn has_poor_segment(&self) -> bool {
        let caused = |experiment: &pb::Experiment| {
            let arm = experiment.arms.get(1)?;
            Some(verdict_lift(arm) * arm.verdict.as_ref()?.units as f64)
        };
        let segments = self.experiments.iter().filter(|it| !it.segment.is_empty() && losing_side(it).is_some());
        let mut poor = segments.filter_map(caused);
        self.holdout().and_then(caused).is_some_and(|whole| poor.any(|part| part < whole))
    }

    fn unprofitable_journey(&self, calendar: &StatsCalendar) -> Option<ProposedFinding> {
        let id = self.id();
        let holdout = self.holdout()?;
        let entered = losing_side(holdout).filter(|_| !self.has_poor_segment())?;
        let reason = format!(
            "Customers who enter the journey do worse than its hold-out: {}.",
            verdict_in_words(holdout, entered)
        );
        let about = review_finding("does_not_pay", id.to_owned(), self.all_time.entered);
        let finding = if self.journey.splits().any(|(_, split)| split.adaptation.is_some() && split.winner.is_none()) {
            let reason = format!(
                "{reason} Its weights change by themselves, so roll out the best variant to see whether that pays."
            );
            self.finding(about, format!("{id} has not paid so far"), reason, None)
        } else {
            let reason = format!("{reason} After this change nobody enters it, and running enrolments finish.");
            let text = changes::end(&self.document.text, calendar.day(calendar.now)).ok();
            self.finding(about, format!("End {id}"), reason, text)
        };
        Some(self.with_evidence(finding, Some(holdout)))
    }

    /// The best of the variants that beat the control, or the control if it beats all others.
    fn winner(&self, experiment: &pb::Experiment) -> Option<ProposedFinding> {
        let is_undecided =
            !experiment.split.is_empty() && experiment.segment.is_empty() && experiment.winner.is_empty();
        let learns =
            self.journey.splits().any(|(_, split)| split.experiment == experiment.name && split.learn().is_some());
        let (control, others) = experiment.arms.split_first().filter(|_| is_undecided && !learns)?;
        if verdict_name(control) == "stopped" || others.iter().any(|arm| earns_more_from_fewer(experiment, arm)) {
            return None;
        }
        let running: Vec<_> = others.iter().filter(|arm| verdict_name(arm) != "stopped" && arm.share > 0.0).collect();
        let better = running.iter().copied().filter(|arm| verdict_name(arm) == "better");
        let id = self.id();
        let name = &experiment.name;
        let (winner, kept, reason) = if let Some(best) =
            better.max_by(|one, other| verdict_lift(one).total_cmp(&verdict_lift(other)))
        {
            if best.share >= 1.0 - CONTROL_SHARE {
                return None;
            }
            let reason = format!(
                "In the A/B test {name}, {} does better than {}: {}. Send it to {}%, and keep {}% on {1} to see whether that lasts.",
                best.name,
                control.name,
                verdict_in_words(experiment, best),
                100.0 - 100.0 * CONTROL_SHARE,
                100.0 * CONTROL_SHARE,
            );
            (best, CONTROL_SHARE, reason)
        } else if !running.is_empty() && running.iter().all(|arm| verdict_name(arm) == "worse") {
            (control, 0.0, format!("In the A/B test {name}, every other variant does worse than {}.", control.name))
        } else {
            return None;
        };
        let units = participants(experiment);
        // The participants of a month who would get the winner in place of the control.
        let moved = self.monthly_participants(experiment) * (control.share - kept).max(0.0);
        let monthly_gain = winner.verdict.as_ref().and_then(|it| estimate(it.net_lift, it.net_margin, moved));
        let about = pb::ReviewFinding {
            monthly_gain,
            ..review_finding("winner", format!("{id} {name} {}", winner.name), units)
        };
        let text = changes::roll_out(&self.document.text, &self.journey, &experiment.split, &winner.name, kept).ok();
        let finding = self.finding(about, format!("Roll out {} in {id}", winner.name), reason, text);
        Some(self.with_evidence(finding, Some(experiment)))
    }

    /// The control, if the variant that is rolled out has turned out worse.
    fn losing_winner(&self, experiment: &pb::Experiment) -> Option<ProposedFinding> {
        let (control, others) = experiment.arms.split_first().filter(|_| experiment.segment.is_empty())?;
        let loser = others.iter().find(|arm| arm.name == experiment.winner && verdict_name(arm) == "worse")?;
        let id = self.id();
        let name = &experiment.name;
        let reason = format!(
            "In the A/B test {name}, {} is rolled out, but does worse than {}: {}.",
            loser.name,
            control.name,
            verdict_in_words(experiment, loser)
        );
        let moved = self.monthly_participants(experiment) * loser.share;
        let monthly_gain =
            loser.verdict.as_ref().and_then(|it| estimate(it.net_lift.map(|lift| -lift), it.net_margin, moved));
        let about = pb::ReviewFinding {
            monthly_gain,
            ..review_finding("losing_winner", format!("{id} {name} {}", loser.name), participants(experiment))
        };
        // A control that a guardrail has stopped must not come back, so the finding is then only a note.
        let text = changes::roll_out(&self.document.text, &self.journey, &experiment.split, &control.name, 0.0)
            .ok()
            .filter(|_| verdict_name(control) != "stopped");
        let finding = self.finding(about, format!("Roll back {} in {id}", loser.name), reason, text);
        Some(self.with_evidence(finding, Some(experiment)))
    }

    /// Estimates how many participants an experiment gains in a month.
    fn monthly_participants(&self, experiment: &pb::Experiment) -> f64 {
        participants(experiment) as f64 * self.month.entered as f64 / self.all_time.entered.max(1) as f64
    }

    fn poor_segment(&self, experiment: &pb::Experiment) -> Option<ProposedFinding> {
        let id = self.id();
        let segment = &experiment.segment;
        let entered = losing_side(experiment)
            .filter(|_| !segment.is_empty() && !changes::excludes(&self.document.text, segment))?;
        let reason = format!(
            "Within the segment {segment}, customers who enter the journey do worse than its hold-out: {}.",
            verdict_in_words(experiment, entered)
        );
        let about = review_finding("poor_segment", format!("{id} {segment}"), entered.units);
        let text = changes::exclude(&self.document.text, segment).ok();
        Some(
            self.with_evidence(
                self.finding(about, format!("Exclude {segment} from {id}"), reason, text),
                Some(experiment),
            ),
        )
    }

    fn missing_holdout(&self) -> Option<ProposedFinding> {
        let Self { journey, quarter, .. } = self;
        let is_unmeasured = journey.category == Category::Marketing && journey.holdout.share <= 0.0;
        if !is_unmeasured
            || journey.entry.broadcast().is_some()
            || self.month.entered == 0
            || quarter.sent == 0
            || quarter.entered < ENTRIES_MIN
        {
            return None;
        }
        let is_measurable = journey.has_event_goal() && journey.window().is_some();
        let reason = format!(
            "The journey has had {} entries in {UNUSED_DAYS} days. Without a hold-out, nobody can tell what it causes.{}",
            quarter.entered,
            if is_measurable { "" } else { " A hold-out needs a `goal` with `event` and `within`, so add that, too." }
        );
        let text = changes::hold_out(&self.document.text, CONTROL_SHARE).ok().filter(|_| is_measurable);
        let title = format!("Add a {}% hold-out to {}", 100.0 * CONTROL_SHARE, self.id());
        Some(self.finding(
            review_finding("no_holdout", self.id().to_owned(), self.all_time.entered),
            title,
            reason,
            text,
        ))
    }

    /// Returns the lower and upper bound of the return on each unit of cost.
    fn return_on_cost(&self) -> Option<(f64, f64)> {
        let net = self.insight.net_value.filter(|_| self.insight.finding != "conflicting")?;
        let cost = self.insight.measured_cost.filter(|cost| *cost > 0.0)?;
        Some((1.0 + net.low / cost, 1.0 + net.high / cost))
    }

    /// If the journey is profitable and has used up its budget, proposes to give it a fifth of the budget of the
    /// journey that clearly returns least.
    fn more_budget(&self, journeys: &[Self]) -> Option<ProposedFinding> {
        let budget = self.journey.budget?;
        let used = self.budget.as_ref()?;
        let is_used_up = used.waiting > 0 || used.used + self.cost() / self.all_time.sent.max(1) as f64 > used.amount;
        let (least, _) = self.return_on_cost().filter(|(least, _)| is_used_up && *least > 1.0)?;
        let donors = journeys.iter().filter_map(|other| {
            let theirs = other.journey.budget?;
            let (_, most) = other.return_on_cost()?;
            (theirs.per == budget.per && most < least).then_some((other, theirs.amount, most))
        });
        let (donor, amount, most) = donors.min_by(|one, other| one.2.total_cmp(&other.2))?;
        // What a budget without periods has spent does not come back.
        let spent =
            Money::from_amount(donor.budget.as_ref()?.used).filter(|_| budget.per.is_none()).unwrap_or(Money::ZERO);
        let moved = Some(Money(amount.0 / 5).min(amount.minus(spent))).filter(|moved| *moved > Money::ZERO)?;
        let id = self.id();
        let from = donor.id();
        let reason = format!(
            "The budget of {id} is used up. For each 1.00 that it costs, it causes at least {least:.2}, and {from} at most {most:.2}."
        );
        let texts = changes::set_budget(&self.document.text, budget.amount.plus(moved))
            .and_then(|more| Ok((more, changes::set_budget(&donor.document.text, amount.minus(moved))?)));
        let (more, less) = texts.ok().unzip();
        let about = review_finding("budget", format!("{id} {from}"), self.all_time.entered + donor.all_time.entered);
        let mut finding = self.finding(about, format!("Move {moved} of budget from {from} to {id}"), reason, more);
        finding.documents.push(format!("Journey/{from}"));
        finding.files.extend(less.map(|text| donor.document.with_text(&text)));
        finding.details.insights.push(donor.insight.clone());
        Some(donor.with_evidence(self.with_evidence(finding, self.holdout()), donor.holdout()))
    }
}

fn participants(experiment: &pb::Experiment) -> u64 {
    experiment.arms.iter().map(|arm| arm.units).sum()
}

/// Returns the arm of the customers who entered, if it does worse than a hold-out that no other journey shares.
fn losing_side(experiment: &pb::Experiment) -> Option<&pb::ExperimentArm> {
    let is_own = experiment.split.is_empty() && shared_with(experiment).is_empty();
    experiment.arms.get(1).filter(|arm| is_own && verdict_name(arm) == "worse")
}

fn conflict(held: &pb::HeldBack) -> Option<ProposedFinding> {
    let pb::HeldBack { journey, owner, other_journey, other_owner, count, messages } = held;
    let named = |id: &str, owner: &str| if owner.is_empty() { id.to_owned() } else { format!("{id} (owner: {owner})") };
    let reason = format!(
        "In {RECENT_DAYS} days, the {messages} messages of {} were deferred or dropped {count} times, because a message of {} had \
         taken their place under a frequency cap or gap. Agree on their priorities, schedules or audiences.",
        named(journey, owner),
        named(other_journey, other_owner),
    );
    (*count >= HELD_MIN && count * 10 >= *messages).then(|| ProposedFinding {
        about: review_finding("conflict", format!("{journey} {other_journey}"), *count),
        title: format!("{other_journey} often holds back {journey}"),
        documents: [journey, other_journey].map(|id| format!("Journey/{id}")).into(),
        files: Vec::new(),
        details: pb::ProposalDetails { reason, ..Default::default() },
    })
}

pub(super) fn review_finding(kind: &str, subject: String, observations: u64) -> pb::ReviewFinding {
    pb::ReviewFinding { kind: kind.to_owned(), subject, observations, monthly_gain: None }
}
