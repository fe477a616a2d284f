//! The edges between the steps of a journey, read from its document so that an invalid draft has them too.
//!
//! A step without `next` continues at the following one. So after a step is inserted or deleted, each other step is
//! reconnected to where it led before.

use std::collections::BTreeMap;

use baton_journey::text::edit::{self, NotEditableError};
use serde_json::{Value, json};

use super::commands::append;
use super::draft::path;
use super::first_free_id;
use crate::components::text::spaced;

/// The edge from the trigger to the first step.
pub(super) const ENTRY: &str = "entry";

/// The fields of a step that do not name its kind.
pub(super) const COMMON_FIELDS: [&str; 8] =
    ["id", "name", "next", "on_error", "on_timeout", "timeout", "grace", "retry"];

pub(super) struct DraftEdge {
    /// The index of the step that the edge leaves.
    pub(super) from: usize,
    /// The path of the field that names the target. The field need not exist yet.
    pub(super) at: String,
    pub(super) label: String,
    /// The id of a step, or `None` for the end of the journey.
    pub(super) to: Option<String>,
    /// Whether it follows the step's `next`, or the following step.
    pub(super) is_default: bool,
    /// The text that precedes the target's id in the field.
    pub(super) prefix: &'static str,
}

pub(super) fn steps(journey: &Value) -> &[Value] {
    journey["steps"].as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn id(step: &Value) -> &str {
    step["id"].as_str().unwrap_or_default()
}

pub(super) fn kind(step: &Value) -> &str {
    step.as_object()
        .into_iter()
        .flatten()
        .map(|(name, _)| name.as_str())
        .find(|name| !COMMON_FIELDS.contains(name))
        .unwrap_or_default()
}

pub(super) fn edges(journey: &Value) -> Vec<DraftEdge> {
    let mut all = Vec::new();
    for (from, step) in steps(journey).iter().enumerate() {
        for (field, label) in outcomes(step) {
            let named = edit::find(step, &path(&field)).and_then(Value::as_str);
            let ends = matches!(field.as_str(), "approval.on_reject" | "approval.on_timeout");
            let is_default = field == "next" || named.is_none() && !ends;
            let prefix = if named.is_some_and(|named| named.starts_with("goto ")) { "goto " } else { "" };
            let to = if is_default { next(journey, from) } else { named.map(|named| named[prefix.len()..].to_owned()) };
            all.push(DraftEdge { from, at: format!("steps[{from}].{field}"), label, to, is_default, prefix });
        }
    }
    all
}

/// Inserts a step into an edge. Each of its empty targets becomes the old target of that edge.
pub(super) fn insert(text: &str, at: &str, step: &Value) -> Result<String, NotEditableError> {
    let journey = read(text);
    let new = Some(id(step).to_owned());
    let all = steps(&journey);
    let edge = edges(&journey).into_iter().find(|edge| edge.at == at);
    let mut defaults = default_targets(&journey);
    let mut text = text.to_owned();
    let (index, to) = match edge {
        None if at == ENTRY => (0, all.first().map(|first| id(first).to_owned())),
        None => return Err(NotEditableError { path: path(at) }),
        Some(DraftEdge { from, to, .. }) if at.ends_with("].next") => {
            defaults.insert(id(&all[from]).to_owned(), new);
            (from + 1, to)
        }
        Some(edge) => {
            text = connect(&text, &edge.at, edge.prefix, new.as_deref())?;
            (
                all.iter()
                    .position(|step| Some(id(step)) == edge.to.as_deref())
                    .unwrap_or(all.len())
                    .max(edge.from + 1),
                edge.to,
            )
        }
    };
    text = edit::insert(&text, &path("steps").item(index), step)?;
    for edge in edges(&read(&text)).iter().filter(|edge| edge.from == index && edge.to.as_deref() == Some("")) {
        text = connect(&text, &edge.at, "", to.as_deref())?;
    }
    defaults.insert(id(step).to_owned(), to);
    reconnect(text, &defaults)
}

/// Deletes a step, and redirects its incoming edges to the target of its first outgoing edge.
pub(super) fn delete(text: &str, index: usize) -> Result<String, NotEditableError> {
    let journey = read(text);
    let deleted = steps(&journey).get(index).map(|step| id(step).to_owned());
    let mut defaults = default_targets(&journey);
    let successor =
        edges(&journey).into_iter().find(|edge| edge.from == index && edge.to != deleted).and_then(|edge| edge.to);
    let mut text = edit::remove(text, &path("steps").item(index))?;
    for edge in edges(&read(&text)).iter().filter(|edge| !edge.is_default && edge.to == deleted) {
        text = connect(&text, &edge.at, edge.prefix, successor.as_deref())?;
    }
    for to in defaults.values_mut().filter(|to| **to == deleted) {
        to.clone_from(&successor);
    }
    if index == 0 && successor.is_some() && steps(&journey).get(1).map(id) != successor.as_deref() {
        text = edit::insert(&text, &path("steps[0]"), &json!({"id": unused_id(&journey, "start"), "goto": successor}))?;
    }
    reconnect(text, &defaults)
}

pub(super) fn unused_id(journey: &Value, wanted: &str) -> String {
    first_free_id(wanted, |wanted| steps(journey).iter().any(|step| id(step) == wanted))
}

/// The fields that can name a step's targets, with their labels.
fn outcomes(step: &Value) -> Vec<(String, String)> {
    let kind = kind(step);
    let one = |field: &str, label: &str| (field.to_owned(), label.to_owned());
    let body = &step[kind];
    let each = |list: &str, noun: &str| -> Vec<_> {
        let items = body[list].as_array().into_iter().flatten().zip(0..);
        let label = |item: &Value, number: u32| {
            item["id"]
                .as_str()
                .map(str::to_uppercase)
                .or_else(|| Some(format!("{number}: {}", condition(item.get("when").unwrap_or(item))?)))
                .unwrap_or_else(|| format!("{noun} {number}"))
        };
        items.map(|(item, index)| (format!("{kind}.{list}[{index}].then"), label(item, index + 1))).collect()
    };
    let mut all = match kind {
        "exit" => Vec::new(),
        "goto" => vec![one(if body.is_object() { "goto.to" } else { "goto" }, "")],
        "branch" => [each("cases", "condition"), vec![one("branch.else", "otherwise")]].concat(),
        "split" => each("variants", "variant"),
        "wait_for" if body["branches"].is_array() => each("branches", "condition"),
        "wait_for" => vec![one("wait_for.then", "happened")],
        "approval" => vec![one("approval.on_approve", "approved"), one("approval.on_reject", "rejected")],
        "call" => vec![one("call.on_2xx", "succeeded"), one("call.on_4xx", "refused")],
        _ => vec![one("next", "")],
    };
    if matches!(kind, "wait_for" | "approval" | "call") && step.get("timeout").or(body.get("timeout")).is_some() {
        let field =
            if step.get("on_timeout").is_some() { "on_timeout".to_owned() } else { format!("{kind}.on_timeout") };
        all.push(one(&field, "timed out"));
    }
    for name in ["on_error", "past", "on_capped", "on_failed", "on_suppressed", "on_unreachable"] {
        let field = if name == "on_error" { name.to_owned() } else { format!("{kind}.{name}") };
        match edit::find(step, &path(&field)) {
            Some(Value::String(action)) if action.starts_with("goto ") => all.push((field, spaced(name))),
            Some(Value::Object(_)) => all.push((field + ".goto", spaced(name))),
            _ => {}
        }
    }
    all
}

fn next(journey: &Value, index: usize) -> Option<String> {
    steps(journey)[index]["next"].as_str().or(steps(journey).get(index + 1).map(id)).map(str::to_owned)
}

/// Where each step continues by default.
fn default_targets(journey: &Value) -> BTreeMap<String, Option<String>> {
    steps(journey).iter().enumerate().map(|(index, step)| (id(step).to_owned(), next(journey, index))).collect()
}

fn reconnect(mut text: String, defaults: &BTreeMap<String, Option<String>>) -> Result<String, NotEditableError> {
    let journey = read(&text);
    let all = steps(&journey);
    let edges = edges(&journey);
    for (index, step) in all.iter().enumerate() {
        let uses_default = step.get("next").is_some() || edges.iter().any(|edge| edge.from == index && edge.is_default);
        let Some(wanted) = defaults.get(id(step)).filter(|wanted| uses_default && **wanted != next(&journey, index))
        else {
            continue;
        };
        let at = format!("steps[{index}].next");
        let following = all.get(index + 1);
        if wanted.as_deref() != following.map(id) && !(wanted.is_none() && following.is_some_and(is_end)) {
            text = connect(&text, &at, "", wanted.as_deref())?;
        } else if step.get("next").is_some() {
            text = edit::remove(&text, &path(&at))?;
        }
    }
    Ok(text)
}

/// Sets the target of the field at path `at`. A field cannot name the end of the journey, so an exit step represents
/// the end.
fn connect(text: &str, at: &str, prefix: &str, to: Option<&str>) -> Result<String, NotEditableError> {
    let journey = read(text);
    match to.or(steps(&journey).iter().find(|step| is_end(step)).map(id)) {
        Some(to) => edit::set(text, &path(at), &format!("{prefix}{to}").into()),
        None => connect(
            &append(text, "steps", &json!({"id": unused_id(&journey, "end"), "exit": "completed"}))?,
            at,
            prefix,
            None,
        ),
    }
}

pub(super) fn is_end(step: &Value) -> bool {
    step["exit"] == "completed"
}

fn read(text: &str) -> Value {
    edit::get(text, &path("")).unwrap_or_default()
}

/// A simple rule in a few words, for the label of a branch.
fn condition(rule: &Value) -> Option<String> {
    const CHARS_MAX: usize = 24;
    let words = match rule {
        Value::String(expression) => expression
            .replace("customer.traits.", "")
            .replace("event.properties.", "")
            .replace("==", "is")
            .replace('\'', ""),
        Value::Array(rules) if rules.len() == 1 => condition(&rules[0])?,
        _ => [
            ("all", ""),
            ("any", ""),
            ("not", "not "),
            ("segment", "in "),
            ("did", "did "),
            ("event", ""),
            ("message", ""),
            ("status", ""),
        ]
        .iter()
        .find_map(|(field, words)| Some(format!("{words}{}", condition(rule.get(field)?)?)))?,
    };
    (!words.is_empty()).then(|| baton_model::printable::one_line(&words, CHARS_MAX))
}
