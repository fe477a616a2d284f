//! Computes the revenue attributed to a journey and its cost, next to the verdict of its hold-out.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use baton_wire::pb::v1 as pb;

/// The hold-out among the experiments of a journey.
pub fn holdout(experiments: &[pb::Experiment]) -> Option<&pb::Experiment> {
    experiments.iter().find(|experiment| experiment.split.is_empty())
}

/// The other journeys that have the same hold-out.
pub fn shared_with(holdout: &pb::Experiment) -> &[String] {
    holdout.basis.as_ref().map_or(&[], |basis| &basis.shared_with)
}

/// What a journey earns, from its row of statistics and its experiments.
pub fn journey_insight(
    row: &pb::Figures,
    experiments: &[pb::Experiment],
    attribution: pb::Attribution,
) -> pb::JourneyInsight {
    let unmeasured = |finding: &str| pb::JourneyInsight { finding: finding.to_owned(), ..Default::default() };
    let caused = match holdout(experiments) {
        None => unmeasured("no_holdout"),
        Some(holdout) if !shared_with(holdout).is_empty() => unmeasured("shared_holdout"),
        Some(holdout) => incremental_effect(holdout, row.entered),
    };
    pb::JourneyInsight {
        journey: row.journey.clone(),
        sent: row.sent,
        credited: Some(credit(row, attribution).unwrap_or_default()),
        sending_cost: row.sending_cost,
        step_cost: row.step_cost,
        missing_values: row.missing_values,
        unknown_currencies: row.unknown_currencies,
        ..caused
    }
}

/// The fields that follow from a hold-out, in a period with so many entries.
pub fn incremental_effect(holdout: &pb::Experiment, entries: u64) -> pb::JourneyInsight {
    let arm = holdout.arms.get(1).cloned().unwrap_or_default();
    let verdict = arm.verdict.clone().unwrap_or_default();
    let has_earlier = holdout.basis.as_ref().is_none_or(|basis| basis.has_earlier_results);
    if super::verdicts::is_pending(&verdict) && has_earlier && arm.lift.or(arm.value_lift).is_some() {
        return pb::JourneyInsight { finding: "earlier_results".to_owned(), ..of_first_windows(&arm, entries) };
    }
    let amounts = of_verdict(&verdict);
    let finding = match verdict.finding.as_str() {
        "better" if amounts.net_value.is_some() => "pays_off",
        "worse" if amounts.net_value.is_some() => "does_not_pay",
        "" => "too_early",
        other => other,
    };
    pb::JourneyInsight {
        finding: finding.to_owned(),
        currency: crate::string_or_empty(holdout.basis.as_ref().map(|basis| &basis.currency)),
        ..amounts
    }
}

/// Adds what a journey caused before its verdict was restarted, so that the amounts cover the same period as its
/// messages and its credit. The finding remains that of the `present` verdict.
pub fn with_earlier_results(
    present: pb::JourneyInsight,
    experiments: &[pb::Experiment],
    entries: u64,
) -> pb::JourneyInsight {
    let own = holdout(experiments).filter(|holdout| shared_with(holdout).is_empty());
    let combined = own.and_then(|own| own.basis.as_ref()?.combined_verdict.as_ref().zip(own.arms.get(1)));
    let Some((verdict, arm)) = combined else { return present };
    let all = of_verdict(verdict);
    pb::JourneyInsight {
        // A customer who takes part again has no second first window.
        caused_goals: estimate(verdict.lift, verdict.margin, first_windows(arm, entries)).or(present.caused_goals),
        caused_value: all.caused_value,
        net_value: all.net_value,
        measured_cost: all.measured_cost,
        uncapped_value: all.uncapped_value,
        includes_earlier_versions: true,
        finding: if present.finding == "too_early" { "earlier_results".to_owned() } else { present.finding },
        ..present
    }
}

/// The amounts that follow from each customer's first window, whatever the version.
fn of_first_windows(arm: &pb::ExperimentArm, entries: u64) -> pb::JourneyInsight {
    let units = first_windows(arm, entries);
    pb::JourneyInsight {
        caused_goals: estimate(arm.lift, arm.margin, units),
        caused_value: estimate(arm.value_lift, arm.value_margin, units),
        ..Default::default()
    }
}

/// The number of first windows that have ended, in a period with so many entries.
fn first_windows(arm: &pb::ExperimentArm, entries: u64) -> f64 {
    arm.units.saturating_sub(arm.open_units).min(entries) as f64
}

/// The amounts that follow from a verdict.
fn of_verdict(verdict: &pb::Verdict) -> pb::JourneyInsight {
    let units = verdict.units as f64;
    let net_value = estimate(verdict.net_lift, verdict.net_margin, units);
    pb::JourneyInsight {
        caused_goals: estimate(verdict.lift, verdict.margin, units),
        caused_value: estimate(verdict.value_lift, verdict.value_margin, units),
        net_value,
        measured_cost: net_value.map(|_| verdict.cost_lift * units),
        uncapped_value: verdict.uncapped_value_lift.map(|lift| lift * units),
        ..Default::default()
    }
}

/// Returns the conversions of a row under one attribution model.
pub fn credit(row: &pb::Figures, attribution: pb::Attribution) -> Option<pb::Credit> {
    match attribution {
        pb::Attribution::Unspecified | pb::Attribution::LastTouch => row.last_touch,
        pb::Attribution::FirstTouch => row.first_touch,
        pb::Attribution::EqualShares => row.equal_shares,
    }
}

/// Scales a lift and its margin to `units` participants.
pub(crate) fn estimate(lift: Option<f64>, margin: Option<f64>, units: f64) -> Option<pb::Estimate> {
    let (lift, margin) = lift.zip(margin)?;
    Some(pb::Estimate { estimate: lift * units, low: (lift - margin) * units, high: (lift + margin) * units })
}
