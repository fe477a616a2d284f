//! PostHog: a workflow (`HogFlow`), as its API gives it.

mod condition;
mod entry;
mod flow;
mod step;
mod text;

use serde_json::{Value, json};

use crate::document::{ImportedDocument, ImportedJourney};
use crate::graph::{NodeOutline, StepGraph, slug};
use crate::report::{ConversionReport, PURPOSE};

use flow::WorkflowGraph;

/// The topic of marketing messages that name no category.
const TOPIC: &str = "marketing";

pub(crate) fn is_workflow(resource: &Value) -> bool {
    resource["actions"].is_array() && resource["edges"].is_array()
}

/// Adds a workflow and the documents that it refers to.
pub(crate) fn workflow(resource: &Value, file: &str, report: &mut ConversionReport) {
    let id = slug(resource["name"].as_str().filter(|name| !name.is_empty()).unwrap_or(file));
    let location = format!("journey {id}");
    let flow = WorkflowGraph::from_resource(resource);
    let outlines: Vec<NodeOutline<'_>> = flow.outlines();
    let graph = StepGraph::new(flow.first(), &outlines);
    for outline in outlines.iter().filter(|outline| !graph.reaches(outline.key)) {
        report.note(&location, format!("skipped the step `{}` because it is unreachable", outline.preferred_id));
    }
    let marketing = flow.marketing_topics();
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
        let step = step::ActionConverter { flow: &flow, graph: &graph, journey: &id, topic: topic.as_deref(), key };
        step.convert(report)
    });
    let entry::JourneySettings { entry, audience, reentry, exit, goal } =
        entry::read(resource, flow.trigger(), &location, report);
    for (field, advice) in [
        ("email_sending_rate_limit", "set `per_second` for the provider in the node configuration"),
        ("abort_action", "handle failures at each step with `on_failed`, `on_4xx` or `on_error`"),
    ] {
        if resource.get(field).is_some_and(|value| !value.is_null() && *value != json!("")) {
            report.note(&location, format!("`{field}` was not converted: {advice}"));
        }
    }
    if resource["status"].as_str().is_some_and(|status| status != "active") {
        let text = format!(
            "it is not active in PostHog (status {}), but will start when published: remove it to prevent that",
            resource["status"]
        );
        report.note(&location, text);
    }
    let timezone = flow.timezone();
    let journey =
        ImportedJourney { id, category, topic, purpose, entry, audience, reentry, exit, goal, timezone, steps };
    report.add(ImportedDocument::Journey(Box::new(journey)));
}
