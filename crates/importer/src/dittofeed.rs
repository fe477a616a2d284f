//! Dittofeed: a `JourneyDefinition`, alone or in its resource, and the segments that it names.

mod path;
mod segment;
mod step;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::document::{ImportedDocument, ImportedJourney, ImportedSegment};
use crate::graph::{NodeOutline, StepGraph, slug};
use crate::report::{ConversionReport, PURPOSE};
use crate::rule;

/// The types of a journey's `entryNode`; all others begin a segment.
const ENTRIES: [&str; 2] = ["EntryNode", "EventEntryNode"];

/// What the journey calls its exit, which has no id.
const EXIT: &str = "ExitNode";

/// The ids of the segments in the files, by the ids that Dittofeed gave them.
pub(crate) struct SegmentIds(BTreeMap<String, String>);

impl SegmentIds {
    /// Collects the segments among `resources`.
    pub(crate) fn from_resources<'a>(resources: impl Iterator<Item = &'a Value>) -> Self {
        let named = resources
            .filter(|resource| is_segment(resource))
            .filter_map(|resource| Some((resource["id"].as_str()?.to_owned(), slug(resource["name"].as_str()?))));
        Self(named.collect())
    }

    /// Returns the Baton id of a segment. If the files lack it, notes that the user must supply it.
    pub(crate) fn id(&self, id: &str, report: &mut ConversionReport) -> String {
        self.0.get(id).cloned().unwrap_or_else(|| {
            let text = "this segment is not in the files: also pass the file that defines it, or write a `Segment` \
                        with this ID";
            report.note(&format!("segment {id}"), text);
            id.to_owned()
        })
    }
}

/// The definition in a resource, or the resource itself if it is one.
fn definition(resource: &Value) -> &Value {
    resource.get("definition").unwrap_or(resource)
}

fn entry_type(resource: &Value) -> Option<&str> {
    definition(resource)["entryNode"]["type"].as_str()
}

/// Whether the resource has a name and an id, but no definition yet.
pub(crate) fn is_draft(resource: &Value) -> bool {
    resource["name"].is_string() && resource["id"].is_string() && resource["definition"].is_null()
}

pub(crate) fn is_journey(resource: &Value) -> bool {
    entry_type(resource).is_some_and(|entry| ENTRIES.contains(&entry))
}

pub(crate) fn is_segment(resource: &Value) -> bool {
    entry_type(resource).is_some_and(|entry| !ENTRIES.contains(&entry))
}

/// Adds a segment.
pub(crate) fn segment(resource: &Value, segments: &SegmentIds, report: &mut ConversionReport) {
    let id = resource["id"].as_str().and_then(|id| segments.0.get(id).cloned());
    let id = id.unwrap_or_else(|| slug(resource["name"].as_str().unwrap_or_default()));
    let definition = definition(resource);
    for node in definition["nodes"].as_array().into_iter().flatten().chain([&definition["entryNode"]]) {
        match node["type"].as_str().unwrap_or_default() {
            "SubscriptionGroup" => {
                let default = if node["subscriptionGroupType"] == "OptOut" { "subscribed" } else { "unsubscribed" };
                report.topic(node["subscriptionGroupId"].as_str().unwrap_or_default(), Some(default));
            }
            "Manual" => {
                let text = format!("the list `{id}` starts empty: add `{id}` to the `lists` trait of each member");
                report.note(&format!("segment {id}"), text);
            }
            _ => (),
        }
    }
    let rule = segment::rule(definition, &id).unwrap_or_else(|what| {
        report.note(&format!("segment {id}"), format!("the condition is a placeholder: cannot convert {what}"));
        rule::placeholder(&what)
    });
    report.add(ImportedDocument::Segment(ImportedSegment { id, rule }));
}

/// Adds a journey and the documents that it refers to.
pub(crate) fn journey(resource: &Value, file: &str, segments: &SegmentIds, report: &mut ConversionReport) {
    let definition = definition(resource);
    let id = slug(resource["name"].as_str().unwrap_or(file));
    let location = format!("journey {id}");
    let nodes: BTreeMap<&str, &Value> = definition["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|node| Some((node["id"].as_str()?, node)))
        .collect();
    let outlines: Vec<NodeOutline<'_>> = nodes
        .iter()
        .map(|(key, node)| NodeOutline { key, preferred_id: step::preferred_id(node), links: step::links(node) })
        .collect();
    let graph = StepGraph::new(definition["entryNode"]["child"].as_str().unwrap_or(EXIT), &outlines);
    for outline in outlines.iter().filter(|outline| !graph.reaches(outline.key)) {
        report.note(&location, format!("skipped the node `{}` because it is unreachable", outline.key));
    }
    let reached = nodes.iter().filter(|(key, _)| graph.reaches(key));
    let topics: Vec<&str> = reached.filter_map(|(_, node)| node["subscriptionGroupId"].as_str()).collect();
    let (category, topic, purpose) = match topics.first() {
        Some(topic) => ("marketing", Some((*topic).to_owned()), Some(PURPOSE)),
        None => ("transactional", None, None),
    };
    if topic.is_some() {
        for topic in &topics {
            report.topic(topic, None);
        }
        report.purpose();
    } else {
        let text = "its messages have no subscription group, so it was imported as transactional: topics, consent and \
                    frequency caps do not apply. If it is marketing, set `category: marketing`, `topic` and `purpose`";
        report.note(&location, text);
    }
    let steps = graph.steps(|key| {
        let location = format!("{location}, step {}", graph.id(key));
        step::convert(
            nodes[key],
            &graph,
            topic.as_deref(),
            segments,
            &mut step::StepNotes { location: &location, report },
        )
    });
    if resource["status"].as_str().is_some_and(|status| status != "Running") {
        let text = format!(
            "it is not running in Dittofeed (status {}), but will start when published: remove it to prevent that",
            resource["status"]
        );
        report.note(&location, text);
    }
    let (entry, reentry) = entry(resource, &location, segments, report);
    let exit = unsubscribe_exits(&nodes);
    let timezone = nodes.values().find_map(|node| step::timezone(node));
    let journey = ImportedJourney {
        id,
        category,
        topic,
        purpose,
        entry,
        audience: None,
        reentry,
        exit,
        goal: None,
        timezone,
        steps,
    };
    report.add(ImportedDocument::Journey(Box::new(journey)));
}

/// Returns an exit for each topic. In Dittofeed, an unsubscribed customer leaves the journey at a message, unless it
/// has `skipOnFailure`.
fn unsubscribe_exits(nodes: &BTreeMap<&str, &Value>) -> Vec<Value> {
    let strict = nodes.values().filter(|node| node["skipOnFailure"].as_bool() != Some(true));
    let topics: BTreeSet<&str> = strict.filter_map(|node| node["subscriptionGroupId"].as_str()).collect();
    let exit = |topic| json!({"when": {"not": {"subscribed": topic}}, "reason": "unsubscribed"});
    topics.into_iter().map(exit).collect()
}

/// Returns the journey's `entry` and `reentry`. By default, Dittofeed allows no re-entry.
fn entry(
    resource: &Value,
    location: &str,
    segments: &SegmentIds,
    report: &mut ConversionReport,
) -> (Value, Option<Value>) {
    let entry = &definition(resource)["entryNode"];
    let once = Some(json!({"policy": "never"}));
    let several = resource["canRunMultiple"] == true;
    if let Some(event) = entry["event"].as_str() {
        let Some(key) = entry["key"].as_str() else {
            let text = "a customer has one enrolment at a time, whereas Dittofeed starts a run for each event: to \
                        allow several, set `key` under `entry` to a value that distinguishes them";
            report.note(location, text);
            return (json!({"event": event}), None);
        };
        let key = path::field("event.properties", key).unwrap_or_else(|what| {
            report.note(location, format!("the `key` under `entry` is a placeholder: cannot convert {what}"));
            format!("? {what}")
        });
        let fields = json!({"event": event, "key": key});
        return (fields, once.filter(|_| !several));
    }
    let segment = segments.id(entry["segment"].as_str().unwrap_or_default(), report);
    let text = "customers who are already in the segment when you publish do not enter, because they may have \
                completed the journey: set `existing: enter` under `entry` to enrol them";
    report.note(location, text);
    // A bare definition has `reEnter`, but not the resource's `canRunMultiple`.
    let returns = entry["reEnter"] == true && (several || resource.get("definition").is_none());
    (json!({"segment": {"enters": segment}}), once.filter(|_| !returns))
}
