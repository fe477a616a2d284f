//! A customer's traits as the inputs of a form, and the traits that a submitted form has changed.
//!
//! Each input comes with its original value. Only what the user has changed is written, so a form that has been open
//! for a while overwrites nothing else.

use axum::http::StatusCode;
use baton_files::contacts::ContactField;
use baton_wire::pb::v1 as pb;
use baton_wire::profile::UNEDITABLE_TRAITS;
use jiff::civil::Date;
use maud::{Html, html};
use serde_json::{Map, Value};

use crate::api::ConsoleApi;
use crate::components::forms::{input_name, inputs_of_kind};
use crate::components::text::spaced;
use crate::components::time_zones::zone_options;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The kinds of the inputs with a trait's new and original value.
const NEW: &str = "trait";
const ORIGINAL: &str = "was";

/// The form leaves out longer values and further details, which bounds its size.
const VALUE_CHARS_MAX: usize = 200;
const DETAILS_MAX: usize = 50;

const TIME_ZONE: &str = "timezone";

/// The inputs for one customer's traits.
pub(super) struct TraitInputs<'t> {
    pub(super) traits: &'t Map<String, Value>,
    /// The form that was rejected, whose values are shown again.
    pub(super) typed: Option<&'t PageUrl>,
}

impl TraitInputs<'_> {
    pub(super) fn names(&self) -> Html {
        html! { div.twins { @for (name, label) in self.name_traits() { (self.input(name, label)) } } }
    }

    pub(super) fn time_zone(&self) -> Html {
        let chosen = self.shown(TIME_ZONE);
        html! { label {
            "Time zone"
            (self.original(TIME_ZONE))
            select name=(input_name(NEW, TIME_ZONE)) {
                option value="" { "Not known" }
                (zone_options(&chosen))
            }
        } }
    }

    /// The other traits that fit into an input, and the inputs for a new one.
    pub(super) fn details(&self) -> Html {
        let names = self.name_traits();
        let is_detail = |name: &&String| {
            *name != TIME_ZONE
                && names.iter().chain(&UNEDITABLE_TRAITS).all(|(other, _)| other != name)
                && fits_input(&self.traits[*name])
        };
        let typed = |name| self.typed.map_or("", |form| form.get(name));
        html! {
            div.twins { @for name in self.traits.keys().filter(is_detail).take(DETAILS_MAX) { (self.input(name, &label(name))) } }
            details.more open[!typed("new_name").is_empty() || !typed("new_value").is_empty()] {
                summary { "Add a detail" }
                div.twins {
                    label { "Name of the detail" input name="new_name" value=(typed("new_name")) maxlength="100" placeholder="Birthday"; }
                    label { "Value" input name="new_value" value=(typed("new_value")) maxlength=(VALUE_CHARS_MAX) placeholder="1990-03-24"; }
                }
            }
        }
    }

    pub(super) fn input(&self, name: &str, label: &str) -> Html {
        let shown = self.shown(name);
        let field = input_name(NEW, name);
        html! { label {
            bdi { (label) }
            (self.original(name))
            @match self.traits.get(name) {
                Some(Value::Bool(_)) => select name=(field) { @for (value, text) in [("true", "Yes"), ("false", "No"), ("", "Not known")] {
                    option value=(value) selected[shown == value] { (text) }
                } },
                Some(Value::Number(_)) if name != "phone" => { input type="number" step="any" name=(field) value=(shown); },
                Some(Value::String(text)) if is_date(text) => { input type="date" name=(field) value=(shown); },
                _ => { input name=(field) value=(shown) dir="auto" autocomplete="off"; },
            }
        } }
    }

    /// The traits from which the customer's display name comes, each with its label.
    fn name_traits(&self) -> Vec<(&'static str, &'static str)> {
        if self.traits.contains_key("name") {
            return vec![("name", "Name")];
        }
        let used = |usual, other| {
            if self.traits.contains_key(other) && !self.traits.contains_key(usual) { other } else { usual }
        };
        vec![(used("first_name", "firstName"), "First name"), (used("last_name", "lastName"), "Last name")]
    }

    fn original(&self, name: &str) -> Html {
        html! { input type="hidden" name=(input_name(ORIGINAL, name)) value=(self.value(ORIGINAL, name)); }
    }

    fn shown(&self, name: &str) -> String {
        self.value(NEW, name)
    }

    fn value(&self, kind: &str, name: &str) -> String {
        // A rejected form has no input for a trait that has arrived since.
        let has_input =
            |form: &&PageUrl| [NEW, ORIGINAL].iter().any(|kind| !form.get(&input_name(kind, name)).is_empty());
        match (self.typed.filter(has_input), self.traits.get(name)) {
            (Some(form), _) => form.get_owned(&input_name(kind, name)),
            // Browsers remove line breaks from inputs, which must not count as a change.
            (None, Some(Value::String(text))) => text.replace(['\r', '\n'], " "),
            (None, other) => other.map_or_default(Value::to_string),
        }
    }
}

/// Returns the new text of a trait, if the form has changed it.
pub(super) fn changed_text<'f>(form: &'f PageUrl, name: &str) -> Option<&'f str> {
    let text = form.get(&input_name(NEW, name)).trim();
    (text != original_text(form, name)).then_some(text)
}

pub(super) fn original_text<'f>(form: &'f PageUrl, name: &str) -> &'f str {
    form.get(&input_name(ORIGINAL, name)).trim()
}

/// Returns the changed traits other than addresses. Each keeps the type that it has in `traits`, and an emptied one is
/// `null`.
pub(super) async fn changed_traits(
    api: &ConsoleApi,
    form: &PageUrl,
    traits: &Map<String, Value>,
) -> Result<Map<String, Value>, ConsoleError> {
    let mut changed = Map::new();
    for (name, _) in inputs_of_kind(form, NEW).chain(inputs_of_kind(form, ORIGINAL)) {
        let Some(text) = changed_text(form, &name).filter(|_| !matches!(name.as_str(), "email" | "phone")) else {
            continue;
        };
        let value = match traits.get(&name) {
            _ if text.is_empty() => Value::Null,
            Some(Value::Bool(_)) => (text == "true").into(),
            Some(Value::Number(_)) => number(&name, text)?,
            _ => text.into(),
        };
        changed.insert(name, value);
    }
    let name = form.get("new_name").trim();
    let text = form.get("new_value").trim();
    if !name.is_empty() || !text.is_empty() {
        let known = api.insights().list_event_names(pb::ListEventNamesRequest::default()).await?.into_inner().names;
        changed.extend([new_detail(name, text, &known)?]);
    }
    Ok(changed)
}

/// A new detail gets the name and the type that other customers have for it, so that one rule covers them all.
fn new_detail(typed: &str, text: &str, known: &[pb::CountedName]) -> Result<(String, Value), ConsoleError> {
    let (ContactField::Trait(usual), false) = (ContactField::trait_for(typed), text.is_empty()) else {
        return Err(invalid("A new detail needs both a name and a value."));
    };
    let find = |name: &str| known.iter().find(|counted| counted.event.is_empty() && counted.field == name);
    let known = find(typed).or_else(|| find(&usual));
    let name = known.map_or(usual, |counted| counted.field.clone());
    let types = known.iter().flat_map(|counted| &counted.types).map(String::as_str);
    let types: Vec<_> = types.filter(|kind| *kind != "null").collect();
    let value = match (&types[..], text.to_lowercase().as_str()) {
        _ if is_local_date(text) => {
            return Err(invalid(&format!(
                "Rules cannot read `{text}` as a date. Write it as year-month-day, such as `1990-03-24`."
            )));
        }
        (["string"], _) => text.into(),
        (["number"], _) => number(&name, text)?,
        (["boolean"], "yes" | "true") => true.into(),
        (["boolean"], "no" | "false") => false.into(),
        (["boolean"], _) => return Err(invalid(&format!("“{}” must be `yes` or `no`.", label(&name)))),
        _ => text.parse().map_or_else(|_| text.into(), Value::Number),
    };
    Ok((name, value))
}

fn number(name: &str, text: &str) -> Result<Value, ConsoleError> {
    let number = text.parse().ok().or_else(|| serde_json::Number::from_f64(text.parse().ok()?));
    number.map(Value::Number).ok_or_else(|| invalid(&format!("“{}” must be a number, such as `412.50`.", label(name))))
}

fn invalid(message: &str) -> ConsoleError {
    ConsoleError::new(StatusCode::BAD_REQUEST, message)
}

fn fits_input(value: &Value) -> bool {
    match value {
        Value::String(text) => text.chars().count() <= VALUE_CHARS_MAX && !text.contains(char::is_control),
        Value::Bool(_) | Value::Number(_) => true,
        Value::Null | Value::Array(_) | Value::Object(_) => false,
    }
}

/// Whether a date input can hold the text. Browsers empty such an input otherwise, which would remove the trait.
fn is_date(text: &str) -> bool {
    text.parse::<Date>().is_ok_and(|date| date.year() > 0 && date.to_string() == text)
}

/// Whether the text is a date such as `03/24/1990` or `24.3.1990`.
fn is_local_date(text: &str) -> bool {
    let digits =
        text.split(['/', '.', '-']).map(|part| part.bytes().all(|byte| byte.is_ascii_digit()).then_some(part.len()));
    matches!(digits.collect::<Vec<_>>()[..], [Some(1..=2), Some(1..=2), Some(4)])
}

/// Turns `total_spent` into `Total spent`.
fn label(name: &str) -> String {
    let words = spaced(name);
    let mut letters = words.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_new_detail_gets_the_name_and_type_that_other_customers_have() {
        let known = [("postcode", "string"), ("total_spent", "number"), ("isPro", "boolean")].map(|(field, kind)| {
            pb::CountedName { field: field.to_owned(), types: vec![kind.to_owned()], ..Default::default() }
        });
        for (name, text, expected) in [
            ("Postcode", "10115", json!(["postcode", "10115"])),
            ("Total spent", "412.50", json!(["total_spent", 412.5])),
            ("Total spent", "a lot", Value::Null),
            ("isPro", "Yes", json!(["isPro", true])),
            ("Shoe size", "42", json!(["shoe_size", 42])),
            ("Member number", "007", json!(["member_number", "007"])),
            ("Birthday", "1990-03-24", json!(["birthday", "1990-03-24"])),
            ("Birthday", "03/24/1990", Value::Null),
            ("Birthday", "", Value::Null),
            ("", "green", Value::Null),
        ] {
            assert_eq!(json!(new_detail(name, text, &known).ok()), expected, "{name}: {text}");
        }
    }
}
