//! The results of a journey's hold-out and A/B tests.

use baton_wire::pb::v1 as pb;
use baton_wire::summary::experiment_notes;
use baton_wire::summary::what_to_check;
use baton_wire::summary::{net_lift, verdict_lift, verdict_name};
use maud::{Html, html};

use crate::actions::FormAction;
use crate::components::forms::PageContext;
use crate::components::scan::table_with_numbers;
use crate::components::text::{decimal, number, percent, prose, spaced, to_f64};

/// Returns the lift over the hold-out as the value and label of a headline statistic.
pub(super) fn headline(experiments: &[pb::Experiment]) -> Option<(String, &'static str)> {
    let arm = experiments.iter().find(|experiment| experiment.split.is_empty())?.arms.get(1)?;
    Some((lift(arm).unwrap_or_else(|| finding(arm).0), "lift over the hold-out"))
}

/// Renders the experiments. `broadcast` is the journey's state, if it is a broadcast.
pub(in crate::pages) fn render(
    context: PageContext<'_>,
    journey: &pb::Journey,
    broadcast: Option<&pb::Broadcast>,
    experiments: &[pb::Experiment],
) -> Html {
    let may_roll_out = journey.state != "deleted" && broadcast.is_none_or(|broadcast| broadcast.state != "finished");
    let has_split = journey.steps.iter().any(|step| step.kind == "split");
    html! {
        @for experiment in experiments { section.sheet {
            h2 { (title(experiment)) }
            (results(experiment))
            @if may_roll_out { (roll_out(context, journey, experiment)) }
        } }
        @if journey.holdout > 0.0 && journey.goal.is_empty() {
            p.note.now { "To compare with the hold-out, give the journey a " code { "goal" } "." }
        }
        @else if has_split && experiments.is_empty() { p.note.now { "To compare variants, give the journey a " code { "goal" } "." } }
    }
}

pub(in crate::pages) fn title(experiment: &pb::Experiment) -> Html {
    html! {
        @if !experiment.policy.is_empty() { "Trial of the policy " bdi { (experiment.policy) } }
        @else if experiment.split.is_empty() { "Hold-out comparison" } @else { "A/B test: " bdi { (experiment.split) } }
        @if !experiment.segment.is_empty() { " in the segment " bdi { (experiment.segment) } }
    }
}

/// Renders the table of an experiment's arms, with its caveats.
pub(in crate::pages) fn results(experiment: &pb::Experiment) -> Html {
    let has_value = experiment.arms.iter().any(|arm| arm.value != 0.0);
    let values = ["Value per participant", "Lift in value", "Net value"].into_iter().filter(|_| has_value);
    let heading: Vec<_> =
        ["Group", "Size", "Reached the goal", "Lift"].into_iter().chain(values).chain(["Finding"]).collect();
    let rows = html! { @for arm in &experiment.arms { (row(experiment, arm, has_value)) } };
    let is_blocked = experiment.arms.iter().any(|arm| what_to_check(experiment, arm).is_some());
    html! {
        (table_with_numbers(&heading, 1..heading.len() - 1, &rows))
        p.soft.onward {
            "Each participant is counted once, starting from "
            @if experiment.policy.is_empty() { "version " (experiment.since_version) ". " }
            @else { "the first message that the policy blocks or would block. " }
            "Margins are 95 % confidence intervals, and remain valid however often you check them."
        }
        @for note in experiment_notes(experiment) { p class=(if is_blocked { "note wait" } else { "soft" }) { (prose(&note)) } }
    }
}

/// Suggests the variant with the highest significant lift, or else the control.
fn roll_out(context: PageContext<'_>, journey: &pb::Journey, experiment: &pb::Experiment) -> Html {
    let better = experiment
        .arms
        .iter()
        .filter(|arm| verdict_name(arm) == "better")
        .max_by(|one, other| verdict_lift(one).total_cmp(&verdict_lift(other)));
    let suggested = better.or(experiment.arms.first());
    let inputs = html! {
        @if better.is_none() { p.note.wait { "No variant is significantly better than the control." } }
        label {
            "Winner"
            select name="variant" {
                @for arm in &experiment.arms { option value=(arm.name) selected[suggested == Some(arm)] { (arm.name) } }
            }
        }
        label {
            "Keep measuring"
            select name="keep" {
                option value="" { "no: everyone gets the winner" }
                option value="0.1" { "yes: 10 % keep the control" }
            }
        }
    };
    html! { @if !experiment.split.is_empty() && experiment.segment.is_empty() {
        div.onward { (context.confirmed(FormAction::RollOut, &[("id", &journey.id), ("experiment", &experiment.split)], "Roll out", &inputs)) }
    } }
}

fn row(experiment: &pb::Experiment, arm: &pb::ExperimentArm, has_value: bool) -> Html {
    let (word, tone, meaning) = finding(arm);
    html! { tr {
        td { bdi { (if experiment.split.is_empty() { spaced(&arm.name) } else { arm.name.clone() }) } }
        td.num { (number(arm.units)) }
        td.num { (number(arm.goals)) " · " (percent(arm.goals, arm.units)) }
        td.num { (lift(arm).unwrap_or_default()) }
        @if has_value {
            td.num { (decimal(arm.value / to_f64(arm.units.max(1)), 2)) }
            td.num {
                @if let Some((lift, margin)) = arm.value_lift.zip(arm.value_margin) {
                    @if lift > 0.0 { "+" }
                    (decimal(lift, 2)) " ± " (decimal(margin, 2))
                }
            }
                td.num { (net_lift(experiment, arm)) }
        }
        td { span class={ "pill " (tone) } title=[meaning] { (word) } }
    } }
}

fn lift(arm: &pb::ExperimentArm) -> Option<String> {
    if let Some(lift) = arm.provisional_lift {
        return Some(format!("{:+.1} pts (provisional)", lift * 100.0));
    }
    let (lift, margin) = arm.lift.zip(arm.margin)?;
    Some(format!(
        "{}{} ± {} pts",
        if lift > 0.0 { "+" } else { "" },
        decimal(lift * 100.0, 1),
        decimal(margin * 100.0, 1)
    ))
}

/// The finding as the API and the CLI name it, its tone, and an explanation.
fn finding(arm: &pb::ExperimentArm) -> (String, &'static str, Option<&'static str>) {
    let (tone, meaning) = match verdict_name(arm) {
        "" => return ("control".to_owned(), "off", None),
        "too_early" => ("now", Some("There is not enough data yet")),
        "unclear" => ("now", Some("No significant difference from the control so far")),
        "better" => ("good", Some("Significantly better than the control")),
        "worse" => ("bad", Some("Significantly worse than the control")),
        "stopped" => ("bad", Some("A guardrail has stopped it")),
        _ => ("wait", Some("The groups cannot be compared")),
    };
    (spaced(verdict_name(arm)), tone, meaning)
}
