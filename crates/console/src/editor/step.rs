//! The kinds of steps that the editor can add, and the form of a step.

use baton_journey::text::edit::NotEditableError;
use baton_model::span::CalendarSpan;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::{Value, json};

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::draft::EditorDraft;
use super::form::DocumentForm;
use super::rules::{self, RuleSubject};
use super::{defaults, graph, journey, split_name, starters, template};
use crate::api::display_name;
use crate::components::text::{prose, spaced};

/// The name, the label and the description of each kind of new message.
const MESSAGES: [(&str, &str, &str); 2] = [
    ("email", "Send an email", "In the look of your brand."),
    ("text", "Send a text", "An SMS, push notification or chat message."),
];

/// The field of each other kind of step, the id of a new step, its label and its description.
const KINDS: [(&str, &str, &str, &str); 9] = [
    ("delay", "wait", "Wait", "For a while, or until a time of day."),
    (
        "wait_for",
        "wait-for-event",
        "Wait for an event",
        "Continue in one way if it happens in time, and in another if not.",
    ),
    ("time_window", "time-window", "Wait for a time window", "Continue only at certain hours of the week."),
    ("branch", "branch", "Branch", "Choose the next step by who the customer is or what they did."),
    ("split", "test", "A/B test", "Divide customers at random, and compare the results."),
    ("list", "list", "Add to a list", "Mark the customer for segments and other journeys."),
    ("approval", "approval", "Ask a person", "Wait until a colleague approves or rejects."),
    ("escalate", "hand-over", "Hand over", "Open the customer’s conversation, and wait until a colleague closes it."),
    ("exit", "exit", "Exit", "End the journey here."),
];

pub(super) fn title(step: &Value) -> &str {
    step["name"].as_str().unwrap_or(graph::id(step))
}

/// What a step does, in one line.
pub(super) fn describe(step: &Value) -> String {
    let kind = graph::kind(step);
    let label = match KINDS.iter().find(|known| known.0 == kind) {
        Some(known) => known.2.to_owned(),
        None if kind == "message" => "Send a message".to_owned(),
        None => spaced(kind),
    };
    let details = ["/for", "/until/local_time", "/event", "/channel", "/channels/0", "/add", "/who", ""];
    match details.iter().find_map(|pointer| step[kind].pointer(pointer)?.as_str()).filter(|detail| !detail.is_empty()) {
        Some(detail) if step[kind]["for"].is_string() => {
            format!("{label} · {}", detail.parse::<CalendarSpan>().map_or(detail.to_owned(), |span| span.in_words()))
        }
        Some(detail) => format!("{label} · {detail}"),
        None => label,
    }
}

/// The choice of a step to insert into an edge. A message can begin as a copy of one of the `templates`.
pub(super) fn chooser(form: &DocumentForm<'_>, edge: &str, templates: &[pb::Definition]) -> Html {
    let copies = templates.iter().map(|template| {
        let command = EditorCommand::AddCopiedMessage(edge.to_owned(), format!("Template/{}", template.id));
        (display_name(templates, "Template", &template.id), command)
    });
    let kinds = MESSAGES.into_iter().chain(KINDS.map(|(kind, _, label, description)| (kind, label, description)));
    html! { section.sheet {
        h2 { "Add a step" }
        @if !templates.is_empty() { div.item { (form.menu("Send a copy of a template", copies)) } }
        @for (kind, label, description) in kinds {
            div.item {
                (form.button(&EditorCommand::AddStep(edge.to_owned(), kind.to_owned()), label))
                p.hint { (description) }
            }
        }
    } }
}

/// Inserts a message step with a template of its own, and returns its id.
pub(super) fn add_message(
    draft: &mut EditorDraft,
    file: &str,
    edge: &str,
    template: &str,
) -> Result<String, NotEditableError> {
    let id = graph::unused_id(&draft.tree(file).unwrap_or_default(), "message");
    let message = defaults::add_message(draft, &format!("-{id}"), template)?;
    draft.edit(file, |text| graph::insert(text, edge, &json!({"id": id, "message": message})))?;
    Ok(id)
}

/// Inserts a step, and returns its id.
pub(super) fn add(draft: &mut EditorDraft, file: &str, edge: &str, kind: &str) -> Result<String, NotEditableError> {
    let wanted = KINDS.iter().find(|known| known.0 == kind).map_or(kind, |known| known.1);
    let id = graph::unused_id(&draft.tree(file).unwrap_or_default(), wanted);
    let long_id = format!("{}-{id}", split_name(file).1);
    let body = match kind {
        "email" => return add_message(draft, file, edge, starters::LETTER),
        "text" => return add_message(draft, file, edge, starters::TEXT),
        "delay" => json!({"for": "1d"}),
        "wait_for" => json!({"event": "", "timeout": "3d"}),
        "time_window" => json!({"from": "09:00", "to": "17:00"}),
        "branch" => json!({"cases": [{"when": {"all": []}, "then": ""}], "else": ""}),
        "split" => {
            json!({
                "experiment": long_id,
                "variants": [{"id": "a", "weight": 0.5, "then": ""}, {"id": "b", "weight": 0.5, "then": ""}],
            })
        }
        "list" => json!({"add": ""}),
        "escalate" => json!({"to": "", "pause": "non_transactional"}),
        "approval" => json!({"who": ""}),
        _ => json!("completed"),
    };
    draft.edit(file, |text| graph::insert(text, edge, &json!({"id": id, kind: body})))?;
    Ok(id)
}

pub(super) fn fields(form: &DocumentForm<'_>, index: usize) -> Html {
    let steps = graph::steps(&form.tree);
    let here = format!("steps[{index}]");
    let targets: Vec<_> =
        [("", "The default")].into_iter().chain(steps.iter().map(|step| (graph::id(step), title(step)))).collect();
    let step = &steps[index];
    let edges = graph::edges(&form.tree);
    let own = html! {
        (form.text(FieldCodec::Optional, &format!("{here}.name"), "Name"))
        (kind_fields(form, &here, step))
        details.more { summary { "Next steps" } div.fields { @for edge in edges.iter().filter(|edge| edge.from == index && edge.prefix.is_empty()) {
            (form.select(FieldCodec::Optional, &edge.at, format!("Continue at: {}", edge.label).trim_end_matches([':', ' ']), &targets))
        } } }
    };
    html! { section.sheet.fields {
        div.apart { h2 { bdi { (title(step)) } } (form.button(&EditorCommand::DeleteStep(index), "Delete step")) }
        div { @for finding in form.editor.check.at(&form.file, &here) {
            @let message = prose(&finding.message);
            @if !own.clone().into_string().contains(&message.clone().into_string()) { p class={ "finding " (finding.tone()) } { (message) } }
        } }
        (own)
    } }
}

fn kind_fields(form: &DocumentForm<'_>, here: &str, step: &Value) -> Html {
    let kind = graph::kind(step);
    let body = &step[kind];
    let whole = format!("{here}.{kind}");
    let at = |field: &str| format!("{whole}.{field}");
    html! { @match kind {
        "message" => (message(form, &whole)),
        "delay" if body.get("random").is_none() && body["until"].get("at").is_none() => {
            @let is_until = body.get("until").is_some();
            p { (form.switch([
                ("For a while", !is_until, EditorCommand::Set(whole.clone(), json!({"for": "1d"}))),
                ("Until a time of day", is_until, EditorCommand::Set(whole.clone(), json!({"until": {"local_time": "09:00"}}))),
            ])) }
            @if is_until {
                (form.text(FieldCodec::Required, &at("until.local_time"), "Local time"))
                (form.text(FieldCodec::List, &at("until.days"), "Days, such as mon..fri"))
            } @else { (form.duration(&at("for"), "Wait for")) }
            (form.unshown_fields(&whole, "for until"))
        },
        "wait_for" => {
            @if body.get("event").is_some() { (journey::event(form, &whole, FieldCodec::Required, "Event")) }
            @if body.get("when").is_some() { (rules::builder(form, &at("when"), RuleSubject::Customer)) }
            (form.duration(&if step.get("timeout").is_some() { format!("{here}.timeout") } else { at("timeout") }, "Wait at most"))
            (form.unshown_fields(&whole, "event where match when timeout then on_timeout"))
        },
        "time_window" => {
            div.row { (form.text(FieldCodec::Required, &at("from"), "From")) (form.text(FieldCodec::Required, &at("to"), "To")) }
            (form.text(FieldCodec::List, &at("days"), "Days, such as mon..fri"))
            (form.unshown_fields(&whole, "from to days"))
        },
        "branch" => {
            @for index in 0..form.count(&at("cases")) {
                div.apart { h3 { "Condition " (index + 1) } (form.remove(&at(&format!("cases[{index}]")), "Remove this branch")) }
                (rules::builder(form, &at(&format!("cases[{index}].when")), RuleSubject::Customer))
            }
            p { (form.button(&EditorCommand::Append(at("cases"), json!({"when": {"all": []}, "then": body["else"]})), "Add a condition")) }
        },
        "split" => {
            @let variants = body["variants"].as_array().map_or(&[][..], Vec::as_slice);
            @for (index, variant) in variants.iter().enumerate() { div.row {
                (form.text(
                    FieldCodec::Percent,
                    &at(&format!("variants[{index}].weight")),
                    &format!("Share of {} in %", graph::id(variant).to_uppercase()),
                ))
                @if variants.len() > 2 { (form.remove(&at(&format!("variants[{index}]")), "Remove this variant")) }
            } }
            @let id = ('a'..='z').map(String::from).find(|id| variants.iter().all(|variant| graph::id(variant) != id));
            p {
                (form.button(
                    &EditorCommand::Append(at("variants"), json!({"id": id, "weight": 0, "then": body["variants"][0]["then"]})),
                    "Add a variant",
                ))
            }
            p.hint { "Variants are compared by the goal in the journey’s settings." }
            (form.unshown_fields(&whole, "experiment variants"))
        },
        "list" if body.get("add").is_some() => (form.text(FieldCodec::Required, &at("add"), "List")),
        "escalate" => {
            (form.text(FieldCodec::Required, &at("to"), "Team"))
            (form.select(
                FieldCodec::Optional,
                &at("pause"),
                "Meanwhile",
                &[("non_transactional", "Send only transactional messages"), ("", "Keep sending")],
            ))
        },
        "approval" => { (form.text(FieldCodec::Required, &at("who"), "Person or team")) (form.duration(&at("timeout"), "Wait at most")) },
        "exit" => (form.text(FieldCodec::Required, &if body.is_object() { at("reason") } else { whole.clone() }, "Reason")),
        _ => (form.only_yaml(&whole)),
    } }
}

/// Renders the fields of a message step, and the subject and text of its template.
pub(super) fn message(form: &DocumentForm<'_>, whole: &str) -> Html {
    let at = |field: &str| format!("{whole}.{field}");
    let id = form.get(&at("template")).and_then(Value::as_str).unwrap_or_default();
    let template = form.editor.form(&format!("Template/{id}"));
    let declared = template.as_ref().and_then(|template| template.get("vars")).into_iter().chain(form.get(&at("vars")));
    let variables: std::collections::BTreeSet<_> =
        declared.filter_map(Value::as_object).flat_map(|vars| vars.keys()).collect();
    let sources = [("text", "Text"), ("trait", "Trait"), ("expression", "Expression")];
    html! {
        div.row {
            @if form.get(&at("channels")).is_some() { (form.text(FieldCodec::List, &at("channels"), "Channels")) }
            @else { (form.reference(FieldCodec::Required, &at("channel"), "Channel", "Channel")) }
        }
        div.fields { @if let Some(template) = &template { (template::text_inputs(template)) } }
        @let sharing = form.editor.shared_template_notice(&format!("Template/{id}"));
        div { @if let Some(sharing) = &sharing { (sharing) } }
        div.acts {
            @if sharing.is_some() {
                (form.button(&EditorCommand::CopyTemplate(at("template")), "Edit a copy"))
                (form.link("Template", id, "Edit the shared template"))
            } @else if template.is_some() {
                (form.link("Template", id, "Edit content"))
            } @else {
                (form.button(&EditorCommand::Create(at("template"), "Template".to_owned(), json!("")), "Write the message"))
            }
        }
        div.fields { @for name in variables.into_iter().filter(|name| !name.contains(['.', '['])) {
            (form.field(FieldCodec::Binding, &at(&format!("vars.{name}")), &format!("Value for {name}"), |inputs| html! {
                (inputs.select(0, "Source", &sources)) (inputs.text(1, name, (inputs.parts[0] == "trait").then_some("traits")))
            }))
        } }
        @if form.get(&at("confirm")).is_some() {
            div.row {
                (form.reference(FieldCodec::Required, &at("confirm.topic"), "Subscribes to", "Topic"))
                (form.reference(FieldCodec::Required, &at("confirm.purpose"), "Asks for consent to", "Purpose"))
            }
        }
        details.more open[form.get(&at("guard")).is_some()] { summary { "Send only if" } (rules::builder(form, &at("guard"), RuleSubject::Customer)) }
        (form.unshown_fields(whole, "channel channels template vars guard confirm"))
    }
}
