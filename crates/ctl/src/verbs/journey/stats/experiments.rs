//! The results of experiments, as tables and as CSV.

use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;
use baton_wire::summary::{net_lift, verdict_name};

use crate::table::non_empty_table;

/// `None` if there is no experiment.
pub(in crate::verbs) fn text(experiments: &[pb::Experiment]) -> Option<String> {
    let arms = || experiments.iter().flat_map(|experiment| experiment.arms.iter().map(move |arm| (experiment, arm)));
    let interval = |lift: Option<f64>, margin: Option<f64>, scale: f64, digits: usize| {
        let shown = |(lift, margin): (f64, f64)| format!("{:+.digits$} ± {:.digits$}", lift * scale, margin * scale);
        lift.zip(margin).map_or_default(shown)
    };
    let conversions = arms().map(|(experiment, arm)| {
        let finding = match verdict_name(arm) {
            "" => "control".to_owned(),
            name => name.replace('_', " "),
        };
        let provisional = arm.provisional_lift.map(|lift| format!("{:+.1} (provisional)", 100.0 * lift));
        let lift = provisional.unwrap_or_else(|| interval(arm.lift, arm.margin, 100.0, 1));
        [name(experiment), arm.name.clone(), arm.units.to_string(), arm.goals.to_string(), lift, finding]
    });
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    let values =
        arms().filter(|(experiment, _)| experiment.arms.iter().any(|arm| arm.value != 0.0)).map(|(experiment, arm)| {
            let per_unit = format!("{:.2}", arm.value / arm.units.max(1) as f64);
            [
                name(experiment),
                arm.name.clone(),
                per_unit,
                interval(arm.value_lift, arm.value_margin, 1.0, 2),
                net_lift(experiment, arm),
            ]
        });
    let notes: Vec<_> = experiments.iter().filter(|experiment| experiment.segment.is_empty()).flat_map(notes).collect();
    let parts = [
        Some(non_empty_table(["EXPERIMENT", "ARM", "UNITS", "GOALS", "LIFT IN POINTS", "FINDING"], conversions)?),
        non_empty_table(["EXPERIMENT", "ARM", "VALUE PER UNIT", "LIFT IN VALUE", "NET VALUE"], values),
        (!notes.is_empty()).then(|| notes.join("\n")),
    ];
    Some(parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n"))
}

/// One line for each arm, whose name begins with that of its experiment.
pub(in crate::verbs) fn as_csv(experiments: &[pb::Experiment]) -> String {
    let arms = experiments.iter().flat_map(|experiment| {
        let named = |arm: &pb::ExperimentArm| pb::ExperimentArm {
            name: format!("{}: {}", name(experiment), arm.name),
            ..arm.clone()
        };
        experiment.arms.iter().map(named)
    });
    csv(&arms.collect::<Vec<_>>())
}

fn name(experiment: &pb::Experiment) -> String {
    let name = [&experiment.split, &experiment.policy]
        .into_iter()
        .find(|name| !name.is_empty())
        .map_or("hold-out", |name| name);
    if experiment.segment.is_empty() { name.to_owned() } else { format!("{name} in {}", experiment.segment) }
}

/// What a reader must know to understand the finding.
fn notes(experiment: &pb::Experiment) -> impl Iterator<Item = String> {
    let notes = baton_wire::summary::experiment_notes(experiment);
    notes.into_iter().map(|note| format!("{}: {note}", name(experiment)))
}
