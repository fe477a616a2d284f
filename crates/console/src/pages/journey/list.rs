//! The steps of a journey in the order of its document. Each way is a link, so a loop is one too.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::Counted;
use crate::parts::text::{number, spaced};

pub(super) fn of(counted: &Counted<'_>) -> Markup {
    let steps = &counted.journey.steps;
    html! { ol.steps { @for (place, step) in steps.iter().enumerate() {
        li.item id={ "step" (place) } {
            p.apart {
                a href=(counted.open(&step.id)) aria-current=[(step.id == counted.page.get("step")).then_some("true")] { b { bdi { (name(step)) } } }
                span.num { (number(counted.at(&step.id).entered)) " entered" }
            }
            p.soft { bdi { (counted.line(step)) } }
            ul { @for (to, when) in ways(step) { li.apart {
                span {
                    @if !when.is_empty() { bdi { (when) } " " }
                    @match steps.iter().position(|other| other.id == to) {
                        Some(there) => { (if there <= place { "↑ back to " } else { "→ " }) a href={ "#step" (there) } { bdi { (name(&steps[there])) } } },
                        None => "→ the end",
                    }
                }
                span.num.soft { (number(counted.went(&step.id, to))) }
            } }
            @for end in counted.ended_early(step) { li.apart { span { "exited here: " bdi { (spaced(&end.name)) } } span.num.soft { (number(end.count)) } } } }
        }
    } } }
}

pub(super) fn name(step: &pb::JourneyStep) -> &str {
    if step.name.is_empty() { &step.id } else { &step.name }
}

/// Each step that it leads to, once, with when.
pub(super) fn ways(step: &pb::JourneyStep) -> Vec<(&str, String)> {
    let mut ways: Vec<(&str, String)> = Vec::new();
    for way in &step.ways {
        match ways.iter_mut().find(|(to, _)| *to == way.to) {
            // The usual way needs no word, whatever else leads there.
            Some((_, when)) if when.is_empty() => {}
            Some((_, when)) => *when = format!("{when}, {}", way.when),
            None => ways.push((&way.to, way.when.clone())),
        }
    }
    ways
}
