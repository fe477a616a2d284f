//! The rule builder, for segments and for the conditions of journeys.

use maud::{Html, html};
use serde_json::{Value, json};

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::comparison::{FieldScope, OPERATORS, PROPERTIES, TRAITS};
use super::form::DocumentForm;
use super::names::NameSuggestions;

/// The conditions that name a document: their field, their label, and the kind of document.
const REFERENCES: [(&str, &str, &str); 5] = [
    ("segment", "In the segment", "Segment"),
    ("subscribed", "Subscribed to", "Topic"),
    ("consent", "Consented to", "Purpose"),
    ("reachable", "Reachable by", "Channel"),
    ("in_journey", "In the journey", "Journey"),
];

const TIMES: [(&str, &str); 3] = [("at_least", "at least"), ("at_most", "at most"), ("exactly", "exactly")];
const BOUNDS: [(&str, &str); 5] =
    [("gte", "at least"), ("lte", "at most"), ("gt", "more than"), ("lt", "less than"), ("eq", "exactly")];
const FUNCTIONS: [(&str, &str); 6] = [
    ("sum", "Sum"),
    ("avg", "Average"),
    ("min", "Lowest"),
    ("max", "Highest"),
    ("distinct", "Distinct values"),
    ("last", "Latest"),
];
const STATUSES: [(&str, &str); 5] = [
    ("", "was sent"),
    ("opened", "was opened"),
    ("clicked", "was clicked"),
    ("replied", "was answered"),
    ("bounced", "bounced"),
];
const OPENERS: [(&str, &str); 3] = [("", "does not matter"), ("person", "a person"), ("machine", "machines only")];

/// What a rule tests, which decides the conditions that can be added.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RuleSubject {
    Customer,
    Event,
}

pub(super) fn builder(form: &DocumentForm<'_>, at: &str, about: RuleSubject) -> Html {
    let additions = conditions(form, about)
        .into_iter()
        .map(|(label, rule)| (label, EditorCommand::AddCondition(at.to_owned(), rule)));
    html! { div.rules {
        @match form.get(at).map(group) {
            None => {},
            Some(None) => (condition(form, at, about)),
            Some(Some(word)) => {
                @let list = format!("{at}.{word}");
                p {
                    "Match "
                    (form.switch(
                        ["all", "any"].map(|other| (other, other == word, EditorCommand::Rename(list.clone(), other.to_owned()))),
                    ))
                    " of these"
                }
                @for index in 0..form.count(&list) { (condition(form, &format!("{list}[{index}]"), about)) }
                @if form.count(&list) == 0 { p.hint { (if word == "all" { "Every" } else { "No" }) " customer matches until you add a condition." } }
            },
        }
        (form.menu(if about == RuleSubject::Event { "+ Filter" } else { "+ Condition" }, additions))
    } }
}

fn group(rule: &Value) -> Option<&'static str> {
    ["all", "any"].into_iter().find(|word| rule[word].is_array())
}

fn conditions(form: &DocumentForm<'_>, about: RuleSubject) -> Vec<(&'static str, Value)> {
    let blank = |scope: FieldScope| Value::from(scope.write("", "is", "", &NameSuggestions::default()));
    if about == RuleSubject::Event {
        return vec![("Property", blank(PROPERTIES)), ("Expression", json!({"expr": ""}))];
    }
    let mut all = vec![
        ("Trait", blank(TRAITS)),
        ("Did an event", json!({"did": {"event": "", "within": "30d"}})),
        ("Sum or average", json!({"aggregate": {"event": "", "fn": "sum", "property": "", "is": {"gte": 100}}})),
        ("Got a message", json!({"message": {"status": "opened", "within": "30d"}})),
    ];
    all.extend(REFERENCES.map(|(field, label, _)| (label, json!({field: ""}))));
    if form.tree["kind"] == "Segment" && !form.editor.draft.ids("Score").is_empty() {
        all.push(("Score", json!({"score": {"id": "", "at_least": 50}})));
    }
    all.extend([("Group of conditions", json!({"any": []})), ("Expression", json!({"expr": ""}))]);
    all
}

fn condition(form: &DocumentForm<'_>, whole: &str, about: RuleSubject) -> Html {
    let is_negated = form.get(&format!("{whole}.not")).is_some();
    let at = if is_negated { format!("{whole}.not") } else { whole.to_owned() };
    html! { div.condition {
        div.row { @if is_negated { b.pill.bad { "not" } } (inputs(form, &at, about)) }
        div.tools { (form.button(&EditorCommand::Negate(whole.to_owned()), "Invert")) (form.remove(whole, "Remove this condition")) }
    } }
}

fn inputs(form: &DocumentForm<'_>, here: &str, about: RuleSubject) -> Html {
    let rule = form.get(here).unwrap_or(&Value::Null);
    let Some(kind) = rule.as_object().and_then(|fields| fields.keys().next()) else { return expression(form, here) };
    let whole = format!("{here}.{kind}");
    let at = |field: &str| format!("{whole}.{field}");
    let bound = |field, label, options: &[_]| {
        form.field(
            FieldCodec::Bound,
            &at(field),
            label,
            |inputs| html! { (inputs.select(0, "Comparison", options)) (inputs.number(1, label)) },
        )
    };
    html! { @match (kind.as_str(), REFERENCES.iter().find(|(field, ..)| field == kind)) {
        (_, Some((_, label, document))) => (form.reference(FieldCodec::Required, &whole, label, document)),
        _ if group(rule).is_some() => (builder(form, here, about)),
        ("did" | "aggregate", _) => {
            (form.name(FieldCodec::Required, &at("event"), "Event", "events"))
            @if kind == "did" { (bound("times", "Times", &TIMES)) } @else {
                (form.select(FieldCodec::Required, &at("fn"), "Function", &FUNCTIONS))
                (form.name(FieldCodec::Optional, &at("property"), "Of the property", "properties"))
                (bound("is", "Result", &BOUNDS))
            }
            (form.duration(&at("within"), "In the last"))
            (form.select(FieldCodec::Flag, &at("unsigned"), "Unsigned browser events", &[("", "Do not count"), ("true", "Count")]))
            (form.unshown_fields(&whole, "event times fn property is within unsigned where"))
            (builder(form, &at("where"), RuleSubject::Event))
        },
        ("message", _) => {
            (form.select(FieldCodec::Optional, &at("journey"), "A message of", &form.options("Journey", "any journey")))
            (form.select(FieldCodec::Optional, &at("status"), "Status", &STATUSES))
            (form.duration(&at("within"), "In the last"))
            (form.select(FieldCodec::Optional, &at("opened_by"), "Opened by", &OPENERS))
            (form.unshown_fields(&whole, "journey status within opened_by"))
        },
        ("score", _) => {
            (form.reference(FieldCodec::Required, &at("id"), "Score", "Score"))
            (form.text(FieldCodec::Number, &at("at_least"), "At least"))
            (form.text(FieldCodec::Number, &at("at_most"), "At most"))
        },
        ("expr", _) => (form.text(FieldCodec::Required, &whole, "Expression")),
        _ => (form.only_yaml(here)),
    } }
}

fn expression(form: &DocumentForm<'_>, at: &str) -> Html {
    let kinds = [(FieldCodec::Trait, "Trait", TRAITS.list), (FieldCodec::Property, "Property", PROPERTIES.list)];
    let Some((codec, label, list)) = kinds.into_iter().find(|(codec, ..)| codec.to_inputs(form.get(at)).is_some())
    else {
        return form.text(FieldCodec::Required, at, "Expression");
    };
    form.field(codec, at, label, |inputs| {
        html! {
            (inputs.text(0, label, Some(list)))
            (inputs.select(1, "Comparison", &OPERATORS.map(|(label, _)| (label, label))))
            span hidden[inputs.parts[1].ends_with(" set")] { (inputs.text(2, "Value", None)) }
        }
    })
}
