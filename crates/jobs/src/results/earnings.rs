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
    let verdict = arm.verdict.unwrap_or_default();
    let has_earlier = holdout.basis.as_ref().is_none_or(|basis| basis.has_earlier_results);
    if matches!(verdict.finding.as_str(), "" | "too_early") && has_earlier && arm.lift.or(arm.value_lift).is_some() {
        let units = arm.units.saturating_sub(arm.open_units).min(entries) as f64;
        return pb::JourneyInsight {
            caused_goals: estimate(arm.lift, arm.margin, units),
            caused_value: estimate(arm.value_lift, arm.value_margin, units),
            finding: "earlier_results".to_owned(),
            ..Default::default()
        };
    }
    let amounts = amounts(&[&verdict]);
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
pub fn with_earlier_verdicts(present: pb::JourneyInsight, experiments: &[pb::Experiment]) -> pb::JourneyInsight {
    let Some(holdout) = holdout(experiments).filter(|holdout| shared_with(holdout).is_empty()) else { return present };
    let earlier = holdout.basis.as_ref().map_or(&[][..], |basis| &basis.earlier_verdicts);
    if earlier.is_empty() {
        return present;
    }
    let all = amounts(&holdout.arms.iter().skip(1).flat_map(|arm| &arm.verdict).chain(earlier).collect::<Vec<_>>());
    pb::JourneyInsight {
        caused_goals: all.caused_goals,
        caused_value: all.caused_value,
        net_value: all.net_value,
        measured_cost: all.measured_cost,
        uncapped_value: all.uncapped_value,
        includes_earlier_versions: true,
        finding: if present.finding == "too_early" { "earlier_results".to_owned() } else { present.finding },
        ..present
    }
}

/// The sum of the amounts that the verdicts have measured. The margins are added in full, because the same customers
/// can take part in several verdicts.
fn amounts(verdicts: &[&pb::Verdict]) -> pb::JourneyInsight {
    let add = |one: pb::Estimate, other: pb::Estimate| pb::Estimate {
        estimate: one.estimate + other.estimate,
        low: one.low + other.low,
        high: one.high + other.high,
    };
    let sum = |of: fn(&pb::Verdict) -> Option<pb::Estimate>| verdicts.iter().filter_map(|it| of(it)).reduce(add);
    let total = |per_unit: fn(&pb::Verdict) -> Option<f64>| {
        verdicts.iter().filter_map(|it| Some(per_unit(it)? * it.units as f64)).reduce(|sum, more| sum + more)
    };
    let is_capped = verdicts.iter().any(|verdict| verdict.uncapped_value_lift.is_some());
    pb::JourneyInsight {
        caused_goals: sum(|it| estimate(it.lift, it.margin, it.units as f64)),
        caused_value: sum(|it| estimate(it.value_lift, it.value_margin, it.units as f64)),
        net_value: sum(|it| estimate(it.net_lift, it.net_margin, it.units as f64)),
        measured_cost: total(|it| it.net_lift.map(|_| it.cost_lift)),
        uncapped_value: total(|it| it.uncapped_value_lift.or(it.value_lift)).filter(|_| is_capped),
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
