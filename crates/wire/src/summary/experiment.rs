//! What a reader must know to understand the findings of an experiment.

use baton_model::plural::counted;

use crate::pb::v1 as pb;

/// A group's lift in the experiment's outcome with its interval, such as `+3.9 points (+1.8 to +6.0)`. Empty if it has none.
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

/// The notes on an experiment, each a sentence.
pub fn experiment_notes(experiment: &pb::Experiment) -> Vec<String> {
    let open: u64 = experiment.arms.iter().map(|arm| arm.open_units).sum();
    let periods = experiment.periods.iter().filter(|period| period.arms.iter().any(|arm| arm.units > 0)).count();
    let notes = [
        (experiment.obstacle == "no_window").then(|| {
            "There is no verdict, because the groups are not observed for the same time. Give the journey a goal with `within`.".to_owned()
        }),
        (experiment.obstacle == "shared_units").then(|| {
            "There is no verdict, because customers who share a unit do not behave independently. The sizes count customers.".to_owned()
        }),
        experiment.arms.iter().any(|arm| arm.finding == "mismatch").then(|| {
            "The group sizes do not match their shares. Something other than chance affected the assignment, so the groups cannot be compared.".to_owned()
        }),
        (experiment.outcome == "value").then(|| "The finding is about the value per unit.".to_owned()),
        (open > 0 && experiment.obstacle.is_empty()).then(|| {
            let consequence = if experiment.closed_windows_only { "is left out of the lift" } else { "may still change the lift" };
            format!("The window is still open for {}, whose outcome {consequence}.", counted(open, "unit"))
        }),
        (periods > 1).then(|| format!("The groups are compared within each of {periods} periods, so the lift can differ from the difference of their totals.")),
        experiment.is_adaptive.then(|| "The weights change by themselves. `baton model show` and the Learning page have the current ones.".to_owned()),
        (!experiment.winner.is_empty()).then(|| format!("The variant `{}` is rolled out.", experiment.winner)),
    ];
    notes.into_iter().flatten().collect()
}
