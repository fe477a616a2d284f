//! Formats the results of experiments, and the caveats that a reader needs.

use baton_model::plural::counted;

use crate::pb::v1 as pb;

/// A group's lift in the experiment's outcome with its interval, such as `+3.9 points (+1.8 to +6.0)`. Empty if it has
/// none.
pub fn lift_in_words(experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> String {
    let (lift, scale, digits, unit) = if experiment.outcome == "value" {
        (arm.value_lift.zip(arm.value_margin), 1.0, 2, "per unit")
    } else {
        (arm.lift.zip(arm.margin), 100.0, 1, "points")
    };
    lift.map_or_else(String::new, |(lift, margin)| {
        let [lift, low, high] = [lift, lift - margin, lift + margin].map(|amount| amount * scale);
        format!("{lift:+.digits$} {unit} ({low:+.digits$} to {high:+.digits$})")
    })
}

/// An amount with its currency, if the cluster names one.
pub fn money(amount: impl std::fmt::Display, currency: &str) -> String {
    if currency.is_empty() { amount.to_string() } else { format!("{amount} {currency}") }
}

/// The verdict on a group, or its finding if its experiment has no verdicts.
pub fn verdict_name(arm: &pb::ExperimentArm) -> &str {
    arm.verdict.as_ref().map_or(&arm.finding, |verdict| &verdict.finding)
}

/// The lift that a verdict is about, by which groups can be ranked.
pub fn verdict_lift(arm: &pb::ExperimentArm) -> f64 {
    arm.verdict.as_ref().and_then(|verdict| verdict.net_lift.or(verdict.lift)).unwrap_or(0.0)
}

/// Formats the lift that a verdict is about, with its interval. Empty if there is none.
pub fn verdict_in_words(experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> String {
    let Some((verdict, basis)) = arm.verdict.as_ref().zip(experiment.basis.as_ref()) else {
        return lift_in_words(experiment, arm);
    };
    let Some((net, margin)) = verdict.net_lift.zip(verdict.net_margin) else {
        let conversions = pb::ExperimentArm { lift: verdict.lift, margin: verdict.margin, ..Default::default() };
        return lift_in_words(experiment, &conversions);
    };
    let amount = money(format!("{net:+.2}"), &basis.currency);
    format!("{amount} per participant after costs ({:+.2} to {:+.2})", net - margin, net + margin)
}

/// Why a group has no verdict, and what to do about it, if more data will not help.
pub fn what_to_check(experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> Option<String> {
    let is_capped = experiment.basis.as_ref().is_some_and(|basis| basis.value_cap.is_some());
    let (cause, advice) = match verdict_name(arm) {
        "no_window" => ("the groups are not observed for the same time", "Give the journey a goal with `within`"),
        "shared_units" => ("customers who share a unit do not behave independently", "The sizes count customers"),
        "late_messages" => ("a group gets its messages after the window", "Make the goal's `within` longer"),
        "mismatch" => ("the group sizes do not match their shares", "Check what else affects who takes part"),
        "missing_values" => {
            ("too many conversions have no value", "Correct `value` or `rates`, which applies only to later orders")
        }
        "missing_orders" => (
            "almost no conversions arrived for a while",
            "Look for the gap with `baton journey stats --by day`, and import what is missing",
        ),
        "conflicting" if is_capped => ("a few very large orders reverse the result", "Check whether they are real"),
        "conflicting" => ("the group that converts more also costs more", "Give the goal a value"),
        _ => return None,
    };
    Some(format!("There is no verdict, because {cause}. {advice}."))
}

/// The net value of a group with its margin, and without the cap if there is one. Empty if it has none.
pub fn net_lift(experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> String {
    let shown = |(verdict, basis): (&pb::Verdict, &pb::VerdictBasis)| {
        let net = money(format!("{:+.2} ± {:.2}", verdict.net_lift?, verdict.net_margin?), &basis.currency);
        let Some(uncapped) = verdict.uncapped_value_lift else { return Some(net) };
        Some(format!("{net} (uncapped {:+.2})", basis.profit_margin? * uncapped - verdict.cost_lift))
    };
    arm.verdict.as_ref().zip(experiment.basis.as_ref()).and_then(shown).unwrap_or_default()
}

/// Returns the caveats about a journey's amounts, each a sentence.
pub fn insight_notes(insight: &pb::JourneyInsight) -> Vec<String> {
    let amount = |amount: f64| money(format!("{amount:.2}"), &insight.currency);
    let cost = insight.sending_cost + insight.step_cost;
    let notes = [
        insight.includes_earlier_versions.then(|| {
            "The amounts include results from before the journey or a price changed, which the finding leaves out."
                .to_owned()
        }),
        insight.uncapped_value.map(|value| {
            format!("The totals of the largest buyers are capped. Uncapped, it caused {}.", amount(value))
        }),
        insight
            .measured_cost
            .filter(|measured| (measured - cost).abs() > 0.01 * cost)
            .map(|measured| format!("The caused and net values are those of messages that cost {}.", amount(measured))),
        (insight.missing_values > 0).then(|| format!("{} had no value.", counted(insight.missing_values, "event"))),
        (insight.unknown_currencies > 0)
            .then(|| format!("{} had a currency without a rate.", counted(insight.unknown_currencies, "order"))),
    ];
    notes.into_iter().flatten().collect()
}

/// The notes on an experiment, each a sentence.
pub fn experiment_notes(experiment: &pb::Experiment) -> Vec<String> {
    let open: u64 = experiment.arms.iter().map(|arm| arm.open_units).sum();
    let periods = experiment.periods.iter().filter(|period| period.arms.iter().any(|arm| arm.units > 0)).count();
    let basis = experiment.basis.as_ref();
    let notes = [
        experiment.arms.iter().find_map(|arm| what_to_check(experiment, arm)),
        basis.and_then(|basis| basis.profit_margin).map(|_| "The finding is about the net value.".to_owned()),
        basis
            .filter(|it| it.is_continuous)
            .map(|_| "The net value covers all entries, and the other columns the first.".to_owned()),
        basis
            .filter(|it| it.has_earlier_results)
            .map(|_| "The finding leaves out results of earlier versions and releases.".to_owned()),
        basis
            .and_then(|it| it.value_cap)
            .map(|cap| format!("Each participant counts for at most {cap} in the net value.")),
        basis
            .filter(|it| it.unvalued > 0)
            .map(|it| format!("{} of {} conversions have no value.", it.unvalued, it.conversions)),
        basis
            .filter(|it| !it.shared_with.is_empty())
            .map(|it| format!("The result includes the effect and cost of {}.", it.shared_with.join(", "))),
        (open > 0 && experiment.obstacle.is_empty()).then(|| {
            format!("The window is still open for {}, whose outcome is provisional.", counted(open, "participant"))
        }),
        (periods > 1).then(|| {
            format!(
                "The groups are compared within each of {periods} periods, \
                 so the lift can differ from the difference of their totals."
            )
        }),
        experiment.is_adaptive.then(|| {
            "The weights change by themselves. `baton model show` and the Learning page have the current ones."
                .to_owned()
        }),
        (!experiment.winner.is_empty()).then(|| format!("The variant `{}` is rolled out.", experiment.winner)),
    ];
    notes.into_iter().flatten().collect()
}
