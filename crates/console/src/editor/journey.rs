//! The tabs of a journey: its steps, its settings, and a simulation.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use serde_json::{Value, json};
use tonic::Status;

use super::codec::Codec;
use super::commands::Command;
use super::form::Form;
use super::preview::{self, Sample};
use super::rules::{self, About};
use super::{graph, picture, step};
use crate::api::Api;
use crate::pages::why::decisions;
use crate::parts::clock::Clock;
use crate::problem::Problem;

/// How far into the future a simulation runs.
const SIMULATED_DAYS: i64 = 90;

/// Each page of 1,000 decisions replays the history again, so a simulation stops after this many.
const PAGES_MAX: usize = 10;

pub(super) async fn steps(api: &Api, form: &Form<'_>) -> Markup {
    let page = &form.editor.page;
    let panel = match graph::steps(&form.tree).iter().position(|step| step["id"] == page.get("step")) {
        _ if !page.get("add").is_empty() => step::chooser(form, page.get("add")),
        Some(index) => {
            let preview = preview::of_step(api, form, index).await;
            html! { (step::fields(form, index)) (preview) }
        }
        None => entry(form),
    };
    let by_step =
        pb::StatsRequest { journey: form.id().to_owned(), by: vec![pb::Dimension::Step.into()], ..Default::default() };
    let statistics = api.stats(by_step).await.unwrap_or_default();
    html! { div.workbench {
        div.canvas.wide tabindex="0" { (picture::of(form, &statistics.rows)) }
        aside #panel tabindex="-1" aria-label="Selected step" { (panel) }
    } }
}

pub(super) fn entry_in_words(form: &Form<'_>) -> String {
    match (form.get("entry.event").and_then(Value::as_str), Codec::Membership.show(form.get("entry.segment"))) {
        (Some(event), _) => format!("Event · {event}"),
        (_, Some(change)) => format!("Segment · {}", change.join(" ")),
        _ if form.get("entry.schedule").is_some() => "On a schedule".to_owned(),
        _ => "Through the API".to_owned(),
    }
}

pub(super) fn entry(form: &Form<'_>) -> Markup {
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
        @else { p { (form.switch(triggers.map(|(label, field, value)| (label, has(field), Command::Set("entry".to_owned(), json!({field: value})))))) } }
        @if has("event") { (event(form, "entry", Codec::Required, "Event")) }
        @if has("event") || has("key") {
            (form.text(Codec::Optional, "entry.key", "Key"))
            p.hint { "With a key such as " code { "event.properties.order_id" } ", each order gets its own run of the journey. Receipts need one." }
        }
        @if let Some(change) = Codec::Membership.show(form.get("entry.segment")) {
            (form.field(Codec::Membership, "entry.segment", "When a customer", |inputs| html! {
                (inputs.select(0, "Change", &[("enters", "joins"), ("exits", "leaves")])) (inputs.select(1, "Segment", &form.options("Segment", "Choose…")))
            }))
            div.acts {
                (form.button(&Command::Create("entry.segment".to_owned(), "Segment".to_owned(), json!({&change[0]: ""})), "New segment"))
                (form.link("Segment", &change[1], "Edit segment"))
            }
            (form.select(Codec::Optional, "entry.existing", "Customers who are already in it", &[("", "do not enter"), ("enter", "enter on publishing")]))
        }
        @if has("schedule") {
            @if has("schedule.cron") { (form.text(Codec::Required, "entry.schedule.cron", "Minute, hour, day, month and weekday (cron)")) }
            @if has("schedule.at") { (form.text(Codec::Required, "entry.schedule.at", "Date")) }
            h3 { "Customers" }
            (rules::builder(form, "entry.schedule.audience", About::Customer))
            (form.others("entry.schedule", "cron at audience"))
        }
        (form.others("entry", if has("event") { "event where key" } else { "segment existing schedule api key" }))
    } }
}

/// The `event` of a map, with its filter.
pub(super) fn event(form: &Form<'_>, at: &str, codec: Codec, label: &str) -> Markup {
    let matches = [("", "Choose…"), ("key", "the run with the same key"), ("any", "every run")];
    html! { div.fields {
        (form.name(codec, &format!("{at}.event"), label, "events"))
        @if form.get(&format!("{at}.event")).is_some() {
            @if at != "entry" && form.get("entry.key").is_some() { (form.select(Codec::Optional, &format!("{at}.match"), "Applies to", &matches)) }
            (rules::builder(form, &format!("{at}.where"), About::Event))
        }
    } }
}

pub(super) fn permission(form: &Form<'_>) -> Markup {
    html! { div.row { (form.reference(Codec::Optional, "topic", "Topic", "Topic")) (form.reference(Codec::Optional, "purpose", "Needs consent to", "Purpose")) } }
}

pub(super) fn goal(form: &Form<'_>) -> Markup {
    html! {
        @if form.get("goal.revenue") == Some(&json!(true)) { div.acts {
                span { "The goal is revenue." }
                (form.link("Revenue", "default", "Edit its definition"))
                (form.button(&Command::Remove("goal".to_owned()), "Choose another goal"))
            } }
        @else { p { (form.button(&Command::MeasureRevenue, "Measure revenue")) }
            (event(form, "goal", Codec::Optional, "Goal event"))
            div { @if form.get("goal.event").is_some() { (form.name(Codec::PropertyName, "goal.value", "Property with its value", "properties")) } } }
        div.row { (form.duration("goal.within", "Counts within")) (form.text(Codec::Percent, "holdout.share", "Hold out, in %")) }
        p.hint { "Customers who are held out get nothing, which shows what the messages cause." }
        (form.others("goal", "event where match within revenue value"))
    }
}

pub(super) fn settings(form: &Form<'_>) -> Markup {
    let categories = [("marketing", "Marketing"), ("service", "Service"), ("transactional", "Transactional")];
    let exits = [("On an event", json!({"event": ""})), ("On a condition", json!({"when": {"any": []}}))];
    html! { div.halves {
        div {
            section.sheet.fields {
                h2 { "Messages" }
                    (form.text(Codec::Optional, "name", "Name"))
                div.row { (form.select(Codec::Required, "category", "Category", &categories)) (form.text(Codec::Optional, "owner", "Owner")) }
                (permission(form))
                (form.text(Codec::Optional, "why", "Why recipients get them"))
                div.row { (form.text(Codec::Number, "priority", "Priority, from 0 to 100")) (form.text(Codec::List, "policies", "Further policies")) }
                (form.others("", "kind id name category owner topic purpose why priority policies goal holdout audience reentry valid exit entry steps"))
            }
            section.sheet.fields { h2 { "Goal" } (goal(form)) }
        }
        div {
            section.sheet.fields {
                h2 { "Who can enter" }
                (rules::builder(form, "audience", About::Customer))
                div.row {
                    (form.select(Codec::Optional, "reentry.policy", "A customer can enter", &[("", "again after leaving"), ("never", "only once")]))
                    (form.duration("reentry.min_interval", "At most once in"))
                }
                div.row { (form.text(Codec::Optional, "valid.from", "From (YYYY-MM-DD)")) (form.text(Codec::Optional, "valid.until", "Before (YYYY-MM-DD)")) }
            }
            section.sheet.fields {
                h2 { "Leave early" }
                @for at in (0..form.count("exit")).map(|index| format!("exit[{index}]")) { div.condition {
                    @if form.get(&format!("{at}.event")).is_some() { (event(form, &at, Codec::Required, "On the event")) }
                    @else { (rules::builder(form, &format!("{at}.when"), About::Customer)) }
                    div.tools { (form.remove(&at, "Remove this exit")) }
                } }
                (form.menu("+ Exit", exits.map(|(label, rule)| (label, Command::Append("exit".to_owned(), rule)))))
            }
        }
    } }
}

pub(super) async fn simulation(api: &Api, form: &Form<'_>) -> Markup {
    let sample = Sample::choose(api, &form.editor.page).await;
    let result = match &sample.customer {
        _ if form.editor.check.has_problems() => html! { p.note.wait { "Fix the draft’s problems to simulate it." } },
        Some(customer) => simulate(api, form, customer).await.unwrap_or_else(|status| Problem::from(status).told()),
        None => html! {},
    };
    html! {
        section.sheet.fields {
            (sample.input("view.as", "Simulate with"))
            p.hint { "This replays the customer’s history as if the journey had always been like this, and continues for " (SIMULATED_DAYS) " days. Nothing is sent." }
        }
        (result)
    }
}

async fn simulate(api: &Api, form: &Form<'_>, customer: &pb::Customer) -> Result<Markup, Status> {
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
        (decisions(&customer.customer_id, &records, &Clock::of(customer)))
    })
}
