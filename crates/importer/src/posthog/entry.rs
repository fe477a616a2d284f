//! Converts a workflow's entry, re-entry, exits and goal.

use serde_json::{Value, json};

use super::condition::{PropertyScope, events, properties};
use crate::report::ConversionReport;
use crate::rule;

/// The expressions that identify only the person.
const PERSON_ID_PATHS: [&str; 4] = ["person.id", "person.distinct_id", "event.distinct_id", "distinct_id"];

/// Everything of a journey that is not a step.
#[derive(Debug, Default)]
pub(super) struct JourneySettings {
    /// Empty for a placeholder that the user must fill in.
    pub(super) entry: Value,
    pub(super) audience: Option<Value>,
    pub(super) reentry: Option<Value>,
    pub(super) exit: Vec<Value>,
    pub(super) goal: Option<Value>,
}

/// Converts everything in a workflow except its steps.
pub(super) fn read(
    resource: &Value,
    action: Option<&Value>,
    location: &str,
    report: &mut ConversionReport,
) -> JourneySettings {
    let trigger = action.map(|action| &action["config"]).filter(|config| config.is_object());
    let trigger = trigger.unwrap_or(&resource["trigger"]);
    let (entry, audience) = convert_trigger(trigger, location, report);
    let mut read = JourneySettings {
        entry,
        audience,
        reentry: reentry(&resource["trigger_masking"], location, report),
        ..JourneySettings::default()
    };
    let condition = resource["exit_condition"].as_str().unwrap_or_default();
    if condition.contains("trigger_not_matched") {
        let filters = &trigger["filters"];
        let of_events = filters["events"].as_array().into_iter().flatten().map(|event| &event["properties"]);
        let conditions: Vec<&Value> = of_events.chain([&filters["properties"]]).flat_map(person_only).collect();
        let person = json!({"properties": conditions});
        match properties(&person, PropertyScope::Event) {
            Ok(rules) if rules.is_empty() => (),
            Ok(rules) => read.exit.push(json!({"when": rule::not(rule::all(rules)), "reason": "no_longer_matches"})),
            Err(what) => report.note(location, format!("an early exit was not converted: write an `exit` for {what}")),
        }
    }
    if resource["conversion"].is_object() {
        conversion(&resource["conversion"], condition.contains("conversion"), &mut read, location, report);
    }
    read
}

/// Converts the trigger to `entry` and `audience`.
fn convert_trigger(trigger: &Value, location: &str, report: &mut ConversionReport) -> (Value, Option<Value>) {
    let filters = &trigger["filters"];
    if filters["filter_test_accounts"] == true {
        report.note(location, "test accounts are not filtered out: exclude them under `audience`");
    }
    match trigger["type"].as_str().unwrap_or_default() {
        "event" => {
            let several = "a customer has one enrolment at a time, whereas PostHog starts a run for each event: to \
                           allow several, set `key` under `entry` to a value that distinguishes them";
            match events(filters) {
                Ok(events) if !events.is_empty() => {
                    report.note(location, several);
                    for other in &events[1..] {
                        let text = format!(
                            "the event {} also starts the workflow, but a journey has only one entry: write a second \
                             journey for that event, with a `start_journey` step",
                            other["event"]
                        );
                        report.note(location, text);
                    }
                    return (events[0].clone(), None);
                }
                Ok(_) => {
                    report.note(location, "`entry` is a placeholder: any event starts the workflow, so choose one");
                }
                Err(what) => report.note(location, format!("`entry` is a placeholder: cannot convert {what}")),
            }
        }
        "manual" | "webhook" | "tracking_pixel" => {
            let text = "to start the journey, send a `Journey Started` event with `journey` set to this ID";
            report.note(location, text);
            return (json!({"api": true}), None);
        }
        "schedule" if trigger["cron"].is_string() => return (json!({"schedule": {"cron": trigger["cron"]}}), None),
        "schedule" | "batch" => {
            report.note(location, "the export has no schedule: set `entry: {schedule: {cron: ..}}` or `{api: true}`");
            return match properties(filters, PropertyScope::Event) {
                Ok(rules) if rules.is_empty() => (json!({}), None),
                Ok(rules) => (json!({}), Some(rule::all(rules))),
                Err(what) => {
                    report.note(location, format!("`audience` is a placeholder: cannot convert {what}"));
                    (json!({}), Some(rule::placeholder(&what)))
                }
            };
        }
        other => {
            report
                .note(location, format!("`entry` is a placeholder: Baton has no equivalent of the trigger `{other}`"));
        }
    }
    (json!({}), None)
}

/// Converts PostHog's trigger masking to `reentry`.
fn reentry(masking: &Value, location: &str, report: &mut ConversionReport) -> Option<Value> {
    let hash = masking["hash"].as_str()?;
    let who = hash.trim_matches(|c: char| c.is_whitespace() || matches!(c, '{' | '}'));
    if masking["threshold"].as_u64().is_some_and(|threshold| threshold > 1) || !PERSON_ID_PATHS.contains(&who) {
        report.note(
            location,
            format!("`trigger_masking` by `{hash}` was not converted: set `reentry`, and `key` under `entry`"),
        );
        return None;
    }
    if masking["ttl"].as_f64().is_none_or(|ttl| ttl <= 0.0) {
        return Some(json!({"policy": "never"}));
    }
    Some(json!({"policy": "after_exit", "min_interval": rule::format_duration(&masking["ttl"])}))
}

/// The conditions on the person, which may change later.
fn person_only(conditions: &Value) -> Vec<&Value> {
    conditions.as_array().into_iter().flatten().filter(|condition| condition["type"] != "event").collect()
}

/// Sets the journey's goal and, if `exits`, ends the journey on conversion.
fn conversion(
    conversion: &Value,
    exits: bool,
    read: &mut JourneySettings,
    location: &str,
    report: &mut ConversionReport,
) {
    let goals = conversion["events"].as_array().into_iter().flatten().map(|goal| events(&goal["filters"]));
    let goals = goals.collect::<Result<Vec<_>, _>>().map(|goals| goals.concat());
    let conditions = properties(&json!({"properties": conversion["filters"]}), PropertyScope::Enrolment);
    let (Ok(goals), Ok(conditions)) = (goals, conditions) else {
        return report.note(location, "the conversion was not imported: write a `goal`, and an `exit` with `as: goal`");
    };
    if let Some(first) = goals.first() {
        let mut goal = first.clone();
        if let Some(minutes) = conversion["window_minutes"].as_f64() {
            goal["within"] = json!(rule::format_duration(&json!(minutes * 60.0)));
        }
        read.goal = Some(goal);
    }
    for other in goals.iter().skip(1) {
        let text =
            format!("{} is also a goal, but a journey has only one, so it only ends the journey", other["event"]);
        report.note(location, text);
    }
    if exits {
        let as_goal = |mut exit: Value| {
            exit["as"] = json!("goal");
            exit
        };
        read.exit.extend(goals.into_iter().map(as_goal));
        read.exit.extend((!conditions.is_empty()).then(|| json!({"when": rule::all(conditions), "as": "goal"})));
    } else if !conditions.is_empty() {
        report.note(location, "conversion by person properties was not imported: a `goal` must be an event");
    }
}
