//! Lists the steps of a journey in document order. Each edge is a link to its target, which also works for loops.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::JourneyView;
use crate::components::text::{branch_label, number, spaced};

pub(super) fn render(view: &JourneyView<'_>) -> Html {
    let steps = &view.journey.steps;
    html! { ol.steps { @for (index, step) in steps.iter().enumerate() {
        li.item id={ "step" (index) } {
            p.apart {
                a href=(view.step_url(&step.id)) aria-current=[(step.id == view.page.get("step")).then_some("true")] { b { bdi { (name(step)) } } }
                span.num { (number(view.step_stats(&step.id).entered)) " entered" }
            }
            p.soft { bdi { (view.step_summary(step)) } }
            ul {
                @for (to, when) in successors(step) { li.apart {
                    span {
                        @if !when.is_empty() { bdi { (when) } " " }
                        @match steps.iter().position(|other| other.id == to) {
                            Some(there) => {
                                (if there <= index { "↑ back to " } else { "→ " })
                                a href={ "#step" (there) } { bdi { (name(&steps[there])) } }
                            },
                            None => "→ the end",
                        }
                    }
                    span.num.soft { (number(view.transition_count(&step.id, to))) }
                } }
                @for end in view.ended_early(step) {
                    li.apart { span { "exited here: " bdi { (spaced(&end.name)) } } span.num.soft { (number(end.count)) } }
                }
            }
        }
    } } }
}

pub(super) fn name(step: &pb::JourneyStep) -> &str {
    if step.name.is_empty() { &step.id } else { &step.name }
}

/// Returns each distinct target of a step, with the conditions that lead there.
pub(super) fn successors(step: &pb::JourneyStep) -> Vec<(&str, String)> {
    let mut targets: Vec<(&str, String)> = Vec::new();
    for edge in &step.ways {
        match targets.iter_mut().find(|(to, _)| *to == edge.to) {
            // The default edge needs no label, even if other edges have the same target.
            Some((_, when)) if when.is_empty() => {}
            Some((_, when)) => *when = format!("{when}, {}", branch_label(&edge.when)),
            None => targets.push((&edge.to, branch_label(&edge.when))),
        }
    }
    targets
}
