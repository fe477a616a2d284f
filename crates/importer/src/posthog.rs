//! PostHog: a workflow (`HogFlow`), as its API gives it.

mod condition;
mod entry;
mod flow;
mod step;
mod text;

use serde_json::{Value, json};

use crate::document::{Document, Journey};
use crate::graph::{Graph, Outline, slug};
use crate::report::{PURPOSE, Report};

use flow::Flow;

/// The topic of marketing messages that name no category.
const TOPIC: &str = "marketing";

pub(crate) fn is_workflow(resource: &Value) -> bool {
    resource["actions"].is_array() && resource["edges"].is_array()
}

/// Adds a workflow and what it names.
pub(crate) fn workflow(resource: &Value, file: &str, report: &mut Report) {
    let id = slug(resource["name"].as_str().filter(|name| !name.is_empty()).unwrap_or(file));
    let place = format!("journey {id}");
    let flow = Flow::of(resource);
    let outlines: Vec<Outline<'_>> = flow.outlines();
    let graph = Graph::new(flow.first(), &outlines);
    for outline in outlines.iter().filter(|outline| !graph.reaches(outline.key)) {
        report.note(&place, format!("skipped the step `{}` because it is unreachable", outline.wanted));
    }
    let marketing = flow.marketing();
    let topic = marketing.first().map(|first| (*first).to_owned());
    for topic in &marketing {
        report.topic(topic, None);
    }
    for cohort in condition::cohorts(resource) {
        report.note(&format!("segment {cohort}"), "write a `Segment` with this ID: the export has no cohorts");
    }
    let (category, purpose) = if topic.is_some() {
        report.purpose();
        ("marketing", Some(PURPOSE))
    } else {
        ("transactional", None)
    };
    let steps = graph.steps(|key| {
        let step = step::Step { flow: &flow, graph: &graph, journey: &id, topic: topic.as_deref(), key };
        step.draw(report)
    });
    let entry::Frame { entry, audience, reentry, exit, goal } = entry::read(resource, flow.trigger(), &place, report);
    for (field, advice) in [
        ("email_sending_rate_limit", "set `per_second` for the provider in the node configuration"),
        ("abort_action", "handle failures at each step with `on_failed`, `on_4xx` or `on_error`"),
    ] {
        if resource.get(field).is_some_and(|value| !value.is_null() && *value != json!("")) {
            report.note(&place, format!("`{field}` was not converted: {advice}"));
        }
    }
    if resource["status"].as_str().is_some_and(|status| status != "active") {
        let text = format!(
            "it is not active in PostHog (status {}), but will start when published: remove it to prevent that",
            resource["status"]
        );
        report.note(&place, text);
    }
    let timezone = flow.timezone();
    let journey = Journey { id, category, topic, purpose, entry, audience, reentry, exit, goal, timezone, steps };
    report.add(Document::Journey(Box::new(journey)));
}
