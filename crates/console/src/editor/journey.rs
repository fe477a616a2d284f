//! The tabs of a journey: its steps, its settings, and a simulation.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::{Value, json};
use tonic::Status;

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::form::DocumentForm;
use super::preview::{self, PreviewCustomer};
use super::rules::{self, RuleSubject};
use super::{diagram, graph, step};
use crate::api::ConsoleApi;
use crate::components::clock::TimeFormatter;
use crate::error::ConsoleError;
use crate::pages::explain::decisions;
use crate::pages::library;

/// How far into the future a simulation runs.
const SIMULATED_DAYS: i64 = 90;

/// Each page of 1,000 decisions replays the history again, so a simulation stops after this many.
const PAGES_MAX: usize = 10;

pub(super) async fn steps(api: &ConsoleApi, form: &DocumentForm<'_>) -> Html {
    let page = &form.editor.page;
    let panel = match graph::steps(&form.tree).iter().position(|step| step["id"] == page.get("step")) {
        _ if !page.get("add").is_empty() => {
            let templates = library::templates(api, &form.editor.draft.catalogue).await.unwrap_or_default();
            step::chooser(form, page.get("add"), &templates)
        }
        Some(index) => {
            let preview = preview::for_step(api, form, index).await;
            html! { (step::fields(form, index)) (preview) }
        }
        None => entry(form),
    };
    let by_step =
        pb::StatsRequest { journey: form.id().to_owned(), by: vec![pb::Dimension::Step.into()], ..Default::default() };
    let statistics = api.stats(by_step).await.unwrap_or_default();
    html! { div.workbench {
        div.canvas.wide tabindex="0" { (diagram::render(form, &statistics.rows)) }
        aside #panel tabindex="-1" aria-label="Selected step" { (panel) }
    } }
}

pub(super) fn describe_entry(form: &DocumentForm<'_>) -> String {
    let events = form.get("entry.event").and_then(|events| event_codec(form).to_inputs(Some(events))?.pop());
    match (events, FieldCodec::Membership.to_inputs(form.get("entry.segment"))) {
        (Some(event), _) => format!("Event · {event}"),
        (_, Some(change)) => format!("Segment · {}", change.join(" ")),
        _ if form.tree["entry"]["schedule"]["every"] == "year" => "Every year".to_owned(),
        _ if form.get("entry.schedule").is_some() => "On a schedule".to_owned(),
        _ => "Through the API".to_owned(),
    }
}

/// The name of a single event may contain a comma, so only a list is edited as one.
fn event_codec(form: &DocumentForm<'_>) -> FieldCodec {
    if form.get("entry.event").is_some_and(Value::is_array) { FieldCodec::List } else { FieldCodec::Required }
}

pub(super) fn entry(form: &DocumentForm<'_>) -> Html {
    let has = |field: &str| form.get(&format!("entry.{field}")).is_some();
    let triggers = [
        ("Event", "event", json!("")),
        ("Segment", "segment", json!({"enters": ""})),
        ("Schedule", "schedule", json!({"cron": "0 9 * * mon"})),
        ("API", "api", json!(true)),
    ];
    html! { section.sheet.fields {
        h2 { "How customers enter" }
        @if has("key") || has("where") { p.hint { "To choose another way to enter, first remove the key and the filters." } }
        @else {
            p {
                (form.switch(
                    triggers.map(|(label, field, value)| (label, has(field), EditorCommand::Set("entry".to_owned(), json!({field: value})))),
                ))
            }
        }
        @if has("event") { (event(form, "entry", event_codec(form), "Event")) }
        @if has("event") || has("key") {
            (form.text(FieldCodec::Optional, "entry.key", "Key"))
            p.hint { "With a key such as " code { "event.properties.order_id" } ", each order gets its own run of the journey." }
        }
        @if let Some(change) = FieldCodec::Membership.to_inputs(form.get("entry.segment")) {
            (form.field(FieldCodec::Membership, "entry.segment", "When a customer", |inputs| html! {
                (inputs.select(0, "Change", &[("enters", "joins"), ("exits", "leaves")]))
                (inputs.select(1, "Segment", &form.options("Segment", "Choose…")))
            }))
            div.acts {
                (form.button(&EditorCommand::Create("entry.segment".to_owned(), "Segment".to_owned(), json!({&change[0]: ""})), "New segment"))
                (form.own_segment_link(&change[1]))
            }
            (form.select(
                FieldCodec::Optional,
                "entry.existing",
                "Customers who are already in it",
                &[("", "do not enter"), ("enter", "enter on publishing")],
            ))
        }
        @if has("schedule") {
            @if has("schedule.cron") { (form.text(FieldCodec::Required, "entry.schedule.cron", "Minute, hour, day, month and weekday (cron)")) }
            @if FieldCodec::TraitName.to_inputs(form.get("entry.schedule.at")).is_some() {
                (form.name(FieldCodec::TraitName, "entry.schedule.at", "Trait with the date", "traits"))
            } @else if has("schedule.at") {
                (form.text(FieldCodec::Required, "entry.schedule.at", "Date"))
            }
            @if has("schedule.at") { div.row {
                (form.select(FieldCodec::Optional, "entry.schedule.every", "Repeat", &[("year", "Every year"), ("", "Only once")]))
                (form.text(FieldCodec::Optional, "entry.schedule.local_time", "Local time"))
            } }
            h3 { "Customers" }
            (rules::builder(form, "entry.schedule.audience", RuleSubject::Customer))
            (form.unshown_fields("entry.schedule", "cron at every local_time audience"))
        }
        (form.unshown_fields("entry", if has("event") { "event where key" } else { "segment existing schedule api key" }))
    } }
}

/// Renders the inputs for the `event` field of the map at path `at`, and for its filter.
pub(super) fn event(form: &DocumentForm<'_>, at: &str, codec: FieldCodec, label: &str) -> Html {
    let matches = [("", "Choose…"), ("key", "the run with the same key"), ("any", "every run")];
    html! { div.fields {
        (form.name(codec, &format!("{at}.event"), label, "events"))
        @if form.get(&format!("{at}.event")).is_some() {
            @if at != "entry" && form.get("entry.key").is_some() {
                (form.select(FieldCodec::Optional, &format!("{at}.match"), "Applies to", &matches))
            }
            (rules::builder(form, &format!("{at}.where"), RuleSubject::Event))
        }
    } }
}

pub(super) fn permission(form: &DocumentForm<'_>) -> Html {
    let inherited = if form.tree["topic"].is_string() { "The topic's purpose, if any" } else { "None" };
    html! {
        div.row {
            (form.reference(FieldCodec::Optional, "topic", "Topic", "Topic"))
            (form.reference_or(FieldCodec::Optional, "purpose", "Needs consent to", "Purpose", inherited))
        }
    }
}

pub(super) fn goal(form: &DocumentForm<'_>) -> Html {
    let goal = &form.tree["goal"];
    let within = goal["within"].as_str().unwrap_or("7d");
    let status = |label, status| {
        let command = EditorCommand::Set("goal".to_owned(), json!({"status": status, "within": within}));
        (label, goal["status"] == status, command)
    };
    let is_event = goal["revenue"] != true && goal.get("status").is_none();
    let choices = [
        ("Measure revenue", goal["revenue"] == true, EditorCommand::MeasureRevenue),
        status("Count clicks", "clicked"),
        status("Count opens", "opened"),
        ("Count an event, or nothing", is_event, EditorCommand::Remove("goal".to_owned())),
    ];
    html! {
        div.acts { (form.switch(choices)) @if goal["revenue"] == true { (form.link("Revenue", "default", "Edit its definition")) } }
        div.fields {
            @if is_event { (event(form, "goal", FieldCodec::Optional, "Goal event")) }
            @if goal.get("event").is_some() {
                (form.name(FieldCodec::PropertyName, "goal.value", "Property with its value", "properties"))
            }
        }
        @if goal["status"] == "opened" { p.hint { "Opens by scanners and privacy proxies do not count." } }
        div.row { (form.duration("goal.within", "Counts within")) (form.text(FieldCodec::Percent, "holdout.share", "Hold out, in %")) }
        p.hint { "Customers who are held out get nothing, which shows what the messages cause." }
        (form.unshown_fields("goal", "event where match within revenue value status"))
    }
}

pub(super) fn settings(form: &DocumentForm<'_>) -> Html {
    let categories = [("marketing", "Marketing"), ("service", "Service"), ("transactional", "Transactional")];
    let exits = [("On an event", json!({"event": ""})), ("On a condition", json!({"when": {"any": []}}))];
    html! { div.halves {
        div {
            section.sheet.fields {
                h2 { "Messages" }
                    (form.text(FieldCodec::Optional, "name", "Name"))
                div.row {
                    (form.select(FieldCodec::Required, "category", "Category", &categories))
                    (form.text(FieldCodec::Optional, "owner", "Owner"))
                }
                (permission(form))
                (form.text(FieldCodec::Optional, "why", "Why recipients get them"))
                div.row {
                    (form.text(FieldCodec::Number, "priority", "Priority, from 0 to 100"))
                    (form.text(FieldCodec::List, "policies", "Further policies"))
                }
                (form.unshown_fields(
                    "",
                    "kind id name category owner topic purpose why priority policies goal holdout audience reentry running valid exit entry steps",
                ))
            }
            section.sheet.fields { h2 { "Goal" } (goal(form)) }
        }
        div {
            section.sheet.fields {
                h2 { "Who can enter" }
                (rules::builder(form, "audience", RuleSubject::Customer))
                div.row {
                    (form.select(
                        FieldCodec::Optional,
                        "reentry.policy",
                        "A customer can enter",
                        &[("", "again after leaving"), ("never", "only once")],
                    ))
                    (form.duration("reentry.min_interval", "At most once in"))
                }
                (form.select(
                    FieldCodec::Optional,
                    "running.policy",
                    "When you publish changes, customers who are in the journey",
                    &[("follow", "get the changes"), ("", "keep the version that they entered")],
                ))
                div.row {
                    (form.text(FieldCodec::Optional, "valid.from", "From (YYYY-MM-DD)"))
                    (form.text(FieldCodec::Optional, "valid.until", "Before (YYYY-MM-DD)"))
                }
            }
            section.sheet.fields {
                h2 { "Leave early" }
                @for at in (0..form.count("exit")).map(|index| format!("exit[{index}]")) { div.condition {
                    @if form.get(&format!("{at}.event")).is_some() { (event(form, &at, FieldCodec::Required, "On the event")) }
                    @else { (rules::builder(form, &format!("{at}.when"), RuleSubject::Customer)) }
                    div.tools { (form.remove(&at, "Remove this exit")) }
                } }
                (form.menu("+ Exit", exits.map(|(label, rule)| (label, EditorCommand::Append("exit".to_owned(), rule)))))
            }
        }
    } }
}

pub(super) async fn simulation(api: &ConsoleApi, form: &DocumentForm<'_>) -> Html {
    let sample = PreviewCustomer::choose(api, &form.editor.page).await;
    let result = match &sample.customer {
        _ if form.editor.check.has_problems() => html! { p.note.wait { "Fix the draft’s problems to simulate it." } },
        Some(customer) => {
            simulate(api, form, customer).await.unwrap_or_else(|status| ConsoleError::from(status).alert())
        }
        None => html! {},
    };
    html! {
        section.sheet.fields {
            (sample.input("view.as", "Simulate with"))
            p.hint {
                "This replays the customer’s history as if the journey had always been like this, and continues for "
                (SIMULATED_DAYS) " days. Nothing is sent."
            }
        }
        (result)
    }
}

async fn simulate(api: &ConsoleApi, form: &DocumentForm<'_>, customer: &pb::Customer) -> Result<Html, Status> {
    let customer_id = customer.customer_id.clone();
    let files = form.editor.draft.stored.files.clone();
    let mut until = customer.time.unwrap_or_default();
    until.seconds += SIMULATED_DAYS * 86_400;
    let mut request =
        pb::SimulateRequest { customer_id, files, until: Some(until), page_size: 1_000, ..Default::default() };
    let mut records = Vec::new();
    for _ in 0..PAGES_MAX {
        let page = api.journeys().simulate(request.clone()).await?.into_inner();
        records.extend(page.decisions.into_iter().filter(|record| record.journey == form.id()));
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    Ok(html! {
        @if !request.page_token.is_empty() { p.note.wait { "This customer’s history is long, so only its beginning was simulated." } }
        @else if records.is_empty() { p.note.now { "Nothing in this customer’s history starts the journey. Try another customer." } }
        (decisions(&customer.customer_id, &records, &[], &TimeFormatter::for_customer(customer)))
    })
}
