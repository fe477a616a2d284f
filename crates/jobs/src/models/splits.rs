//! Fits the weights of a split to the results of its experiment, and stops the variants that exceed a guardrail.

use baton_journey::step::split::SplitStep;
use baton_learning::guardrail::StoppedVariant;
use baton_learning::split::{self, GOALS_MIN, PeriodTallies, SplitFit, UNITS_MIN, VariantTally};
use baton_learning::{Fit, to_f64};
use baton_model::send::MessageStatus;
use baton_model::text_id::SegmentId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::LEARNING;
use baton_wire::summary::{verdict_name, what_to_check};

use super::{AdaptiveSplit, FitOutcome, LearnedModel, ModelFitter};

/// A split learns from the participants of so many days, so that it follows a lasting change.
const LEARNED_DAYS: u32 = 365;

/// Guardrails look at the messages of so many days.
const GUARDED_DAYS: u32 = 30;

/// A scheduled fit is dropped unless some weight changes by so much. Each fit is a version of the documents, and a
/// period of the experiment.
const CHANGE_MIN: f64 = 0.02;

impl ModelFitter {
    pub(super) async fn fit_split(
        &self,
        deadline: CallDeadline,
        model: &LearnedModel<'_>,
        adaptive: AdaptiveSplit<'_>,
    ) -> Result<FitOutcome, RpcError> {
        let AdaptiveSplit { journey, step, split, .. } = adaptive;
        let Some(learn) = split.learn() else { return Ok(FitOutcome::NotLearning) };
        let request = pb::StatsRequest {
            journey: journey.id.to_string(),
            days: LEARNED_DAYS,
            limit_experiments: true,
            ..Default::default()
        };
        let experiments = self.backend.stats(deadline, &request).await?.experiments;
        let experiment = experiments.into_iter().find(|it| it.split == step.as_str()).unwrap_or_default();
        // Weights follow the estimates as they are, so they do not wait for a verdict. But they must not follow faulty
        // data.
        let is_faulty = |arm: &&pb::ExperimentArm| {
            matches!(verdict_name(arm), "missing_values" | "missing_orders" | "late_messages")
                || (verdict_name(arm) == "conflicting" && arm.verdict.as_ref().is_some_and(|it| it.net_lift.is_some()))
        };
        if let Some(advice) = experiment.arms.iter().filter(is_faulty).find_map(|arm| what_to_check(&experiment, arm)) {
            return Ok(FitOutcome::TooLittleData(advice));
        }
        let (metric, periods) = tallies(&experiment, split);
        let chosen = |is_wanted: &dyn Fn(&pb::ExperimentPeriod) -> bool| -> Vec<&PeriodTallies> {
            periods.iter().filter(|(period, _)| is_wanted(period)).map(|(_, tallies)| tallies).collect()
        };

        let current = split.fit(model.definitions);
        let stops = split.stops(current);
        let is_stopped = |id: &str| stops.iter().any(|stop| stop.variant == id);
        let variants: Vec<_> = split.variants.iter().map(|it| (it.id.as_str(), is_stopped(&it.id))).collect();
        let learned = |periods: Vec<&PeriodTallies>, segment| split::learn(&periods, &variants, learn.floor, segment);
        let Some(of_all) = learned(chosen(&|_| true), None) else {
            return Ok(FitOutcome::TooLittleData(describe_missing_data(&chosen(&|_| true), &variants)));
        };
        // A segment with too little data gets the weights of the customers outside all segments, who fall back to the
        // overall weights.
        let is_other = |period: &pb::ExperimentPeriod| learn.by.iter().all(|segment| segment.as_str() != period.group);
        let mut weights = learned(chosen(&is_other), None).unwrap_or(of_all);
        for segment in &learn.by {
            weights.extend(
                learned(chosen(&|period| period.group == segment.as_str()), Some(segment)).into_iter().flatten(),
            );
        }

        let written: Vec<_> = split.variants.iter().map(|variant| variant.weight).collect();
        let fit = Fit {
            observations: chosen(&|_| true).into_iter().flatten().map(|tally| tally.units).sum(),
            quality: split::quality(&chosen(&|period| period.fit > Some(0)), &written, metric).into_iter().collect(),
            split: Some(SplitFit { seed: split.seed.clone(), weights, stopped: stops.into_iter().cloned().collect() }),
            ..model.next_fit()
        };
        let differs = |group: Option<&SegmentId>| {
            let before = split.weights(current, group);
            let after = split.weights(Some(&fit), group);
            before.into_iter().zip(after).any(|(before, after)| (before - after).abs() >= CHANGE_MIN)
        };
        let is_different = learn.by.iter().map(Some).chain([None]).any(differs);
        Ok(FitOutcome::New { fit: Box::new(fit), is_different })
    }

    /// Stops the variants that exceed a guardrail, except the last one, and leaves a note for the journey's owner.
    pub async fn check_guardrails(&self, deadline: CallDeadline, model: &LearnedModel<'_>) -> Result<(), RpcError> {
        let Some(adaptive) = model.split().filter(|it| !it.adaptation.guardrails.is_empty()) else { return Ok(()) };
        let split = adaptive.split;
        let current = adaptive.split.fit(model.definitions);
        let by = vec![pb::Dimension::Variant.into()];
        let request =
            pb::StatsRequest { journey: adaptive.journey.id.to_string(), days: GUARDED_DAYS, by, ..Default::default() };
        let mut exceeded = exceeded(&self.backend.stats(deadline, &request).await?.rows, adaptive);
        let mut stopped: Vec<StoppedVariant> = split.stops(current).into_iter().cloned().collect();
        exceeded.retain(|stop| stopped.iter().all(|known| known.variant != stop.variant));
        let before = stopped.len();
        let proposals = if exceeded.is_empty() { Vec::new() } else { self.store().proposals().await? };
        for stop in exceeded {
            // A variant without weight was retired, and must not get the others' customers.
            let mut others = split.variants.iter().filter(|it| it.weight > 0.0 && it.id != stop.variant);
            let is_last = others.all(|other| stopped.iter().any(|known| known.variant == other.id));
            let note = guardrail_note(model, adaptive, &stop, is_last);
            let subject =
                |it: &pb::Proposal| it.finding.as_ref().map(|finding| (finding.kind.clone(), finding.subject.clone()));
            // The note comes first. After a crash in between, the next check finds the same variant and stops it.
            if proposals.iter().all(|known| subject(known) != subject(&note)) {
                tracing::warn!(
                    model = %model.id,
                    variant = stop.variant,
                    reason = stop.reason(),
                    "a variant has exceeded a guardrail"
                );
                if let Err(error) = self.store().propose(note).await {
                    tracing::warn!(%error, "the note about a guardrail cannot be stored");
                }
            }
            stopped.extend((!is_last).then_some(stop));
        }
        if stopped.len() > before {
            let mut fit = current.cloned().unwrap_or_else(|| model.next_fit());
            let next = model.next_fit();
            let weights = fit.split.take().map_or_default(|known| known.weights);
            let split = Some(SplitFit { seed: split.seed.clone(), weights, stopped });
            self.publish_fit(
                &Fit { number: next.number, based_on: next.based_on, split, ..fit },
                AuditActor::component("guardrail"),
            )
            .await?;
        }
        Ok(())
    }
}

/// What is compared, and the tallies of each period in which the split adapted. Without a value, costs have no unit to
/// be set against.
fn tallies<'e>(
    experiment: &'e pb::Experiment,
    split: &SplitStep,
) -> (&'static str, Vec<(&'e pb::ExperimentPeriod, PeriodTallies)>) {
    let margin = experiment.basis.as_ref().and_then(|basis| basis.profit_margin);
    let tally = |&pb::ArmCounts { units, goals, value, value_squares, cost, .. }: &pb::ArmCounts| match margin {
        Some(margin) => {
            VariantTally { units, goals, sum: margin * value, squares: margin * margin * value_squares, cost }
        }
        None => VariantTally { units, goals, sum: to_f64(goals), squares: to_f64(goals), cost: 0.0 },
    };
    let tallies = |period: &pb::ExperimentPeriod| {
        let arms = split.variants.iter().map(|variant| period.arms.iter().find(|arm| arm.name == variant.id));
        arms.map(|arm| arm.map_or_default(tally)).collect()
    };
    let periods = experiment.basis.iter().flat_map(|basis| &basis.periods).filter(|period| period.fit.is_some());
    let metric = if margin.is_some() { "Value per participant, after costs" } else { "Conversions per participant" };
    (metric, periods.map(|period| (period, tallies(period))).collect())
}

/// Describes how much data a split has, and how much it needs to learn.
fn describe_missing_data(periods: &[&PeriodTallies], variants: &[(&str, bool)]) -> String {
    let running = || variants.iter().enumerate().filter(|(_, (_, is_stopped))| !is_stopped);
    let total =
        |index: usize, of: fn(&VariantTally) -> u64| periods.iter().map(|period| of(&period[index])).sum::<u64>();
    let units: Vec<_> = running().map(|(index, (id, _))| format!("{id} has {}", total(index, |it| it.units))).collect();
    let goals: u64 = running().map(|(index, _)| total(index, |it| it.goals)).sum();
    format!(
        "each variant needs {UNITS_MIN} participants whose window has ended ({}), and all need {GOALS_MIN} conversions (they have {goals})",
        units.join(", ")
    )
}

/// A stop for each variant that exceeds a guardrail, the worst first.
fn exceeded(
    rows: &[pb::Figures],
    AdaptiveSplit { step, split, adaptation, .. }: AdaptiveSplit<'_>,
) -> Vec<StoppedVariant> {
    let is_variant =
        |row: &&pb::Figures| row.split == step.as_str() && split.variants.iter().any(|it| it.id == row.variant);
    let stop = |row: &pb::Figures| {
        adaptation.guardrails.iter().find_map(|guardrail| {
            let count = match guardrail.status {
                MessageStatus::Unsubscribed => row.unsubscribed,
                MessageStatus::Complained => row.complained,
                _ => row.bounced,
            };
            guardrail.stop(&row.variant, count, row.sent)
        })
    };
    let mut stops: Vec<_> = rows.iter().filter(is_variant).filter_map(stop).collect();
    let excess = |stop: &StoppedVariant| to_f64(stop.count) / to_f64(stop.sent) / f64::from(stop.limit);
    stops.sort_by(|one, other| excess(other).total_cmp(&excess(one)));
    stops
}

fn guardrail_note(
    model: &LearnedModel<'_>,
    AdaptiveSplit { journey, .. }: AdaptiveSplit<'_>,
    stop: &StoppedVariant,
    is_last: bool,
) -> pb::Proposal {
    let variant = &stop.variant;
    let id = &journey.id;
    let (title, consequence) = if is_last {
        (
            format!("The last variant of {id}, {variant}, exceeds a guardrail"),
            "It continues, because no other variant is left. Pause or change the journey.",
        )
    } else {
        let consequence = "Nobody gets it any more. To try it again, give it a new id or change the guardrail.";
        (format!("A guardrail has stopped {variant} in {id}"), consequence)
    };
    let owner = journey.owner.as_ref().map_or_else(String::new, |owner| format!("For {owner}: "));
    let subject = format!("{} {variant} {} {} {is_last}", model.id, stop.status.name(), stop.limit);
    pb::Proposal {
        title,
        author: LEARNING.to_owned(),
        documents: vec![format!("Journey/{id}")],
        base_version: model.definitions.version.0,
        is_note: true,
        finding: Some(pb::ReviewFinding {
            kind: "guardrail".to_owned(),
            subject,
            observations: stop.sent,
            monthly_gain: None,
        }),
        details: Some(pb::ProposalDetails {
            reason: format!("{owner}{}. {consequence}", stop.reason()),
            ..Default::default()
        }),
        ..Default::default()
    }
}
