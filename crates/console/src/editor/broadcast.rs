//! A broadcast on one page. It is a journey with a one-off schedule, and one message for each variant.

use baton_journey::text::edit;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use maud::{Html, html};
use serde_json::Value;
use tonic::Status;

use super::codec::{EVERYONE, FieldCodec};
use super::commands::EditorCommand;
use super::draft::path;
use super::form::{DocumentForm, FieldInputs};
use super::rules::{self, RuleSubject};
use super::{graph, journey, preview, split_name, step, variants};
use crate::api::ConsoleApi;
use crate::components::time_zones::{zone_link, zone_options};
use crate::pages::journey::sending;

pub(super) const SCHEDULE_PATH: &str = "entry.schedule.at";
pub(super) const AUDIENCE_PATH: &str = "entry.schedule.audience";

const SPREADS: [(&str, &str); 5] =
    [("", "All at once"), ("10m", "10 minutes"), ("30m", "30 minutes"), ("2h", "2 hours"), ("8h", "8 hours")];

const MODES: [(&str, &str, &str); 3] = [
    ("local", "Recipient’s time zone", "At this time wherever they are"),
    ("zone", "One time zone", "Everyone at the same moment"),
    ("now", "Now", "As soon as it is published"),
];

pub(super) async fn show(api: &ConsoleApi, form: &DocumentForm<'_>) -> Html {
    let preview = preview::for_step(api, form, selected_step(form).unwrap_or(0)).await;
    html! { div.with-side {
        div.numbered { (fields(form, &preview)) (form.editor.panel("conflicts", &form.file)) }
        aside.follows aria-label="Recipients" { (form.editor.panel("recipients", &form.file)) }
    } }
}

pub(super) fn fields(form: &DocumentForm<'_>, preview: &Html) -> Html {
    let mut segments = form.options("Segment", "Choose…");
    segments.push((EVERYONE, "All customers"));
    html! {
        section.sheet.fields {
            h2 { "Audience" }
            (form.text(FieldCodec::Optional, "name", "Name of the campaign"))
            @if let Some(chosen) = FieldCodec::Audience.to_inputs(form.get(AUDIENCE_PATH)) {
                (form.field(FieldCodec::Audience, AUDIENCE_PATH, "Send to", |inputs| html! {
                    (inputs.select(0, "Send to", &segments)) "leave out" (inputs.select(1, "Leave out", &form.options("Segment", "Nobody")))
                }))
                @let blank = FieldCodec::Audience.parse_inputs(&[String::new(), chosen[1].clone()], &form.editor.names).unwrap_or_default();
                div.acts {
                    (form.button(
                        &EditorCommand::Create(AUDIENCE_PATH.to_owned(), "Segment".to_owned(), blank),
                        "New segment",
                    ))
                    (form.own_segment_link(&chosen[0]))
                }
            } @else { (rules::builder(form, AUDIENCE_PATH, RuleSubject::Customer)) }
            (journey::permission(form))
            (form.unshown_fields("", "kind id name category topic purpose priority goal holdout entry steps"))
        }
        section #message.sheet {
            div.apart {
                h2 { "Message" }
                (variants::controls(form, selected_step(form)))
            }
            @if let Some(index) = selected_step(form) {
                div.pair { div.fields { (step::message(form, &format!("steps[{index}].message"))) } (preview) }
            }
        }
        section #schedule.sheet.fields {
            h2 { "Schedule" }
            (form.field(FieldCodec::Schedule, SCHEDULE_PATH, "Send", |inputs| schedule(inputs, &form.editor.draft.defaults.zone)))
            div.row { (form.select(FieldCodec::Optional, "entry.schedule.spread", "Spread over", &SPREADS)) p.hint { (schedule_sentence(form)) } }
            div.row {
                (form.text(FieldCodec::Number, "priority", "Priority, from 0 to 100"))
                p.hint { "Above the usual 50, it goes before other campaigns wherever a policy lets only one through." }
            }
            (form.unshown_fields("entry.schedule", "at audience spread"))
        }
        section #goal.sheet.fields { h2 { "Goal" } (journey::goal(form)) }
    }
}

fn schedule_sentence(form: &DocumentForm<'_>) -> String {
    form.editor.draft.text(&form.file).and_then(time).map_or_default(|time| format!("It goes out {time}."))
}

/// Describes what happens to the broadcast `name`, whose new time is `new_time`, if the changes are published.
pub(super) async fn describe_publish_effect(
    api: &ConsoleApi,
    name: &str,
    new_time: &str,
    changes: &[pb::DocumentChange],
) -> String {
    let replaced = changes.iter().find(|change| change.name == name).and_then(|change| change.published.as_ref());
    let keeps_time = replaced.is_none_or(|old| time(&old.text).as_deref() == Some(new_time));
    let published = sending::list(api, "").await.into_iter().find(|broadcast| broadcast.id == split_name(name).1);
    match published.unwrap_or_default().state.as_str() {
        state @ ("paused" | "cancelled") if keeps_time => {
            format!("It is {state}, and sends nothing until it is resumed.")
        }
        "sending" if keeps_time => "It is being sent. Customers who have had it do not get it again.".to_owned(),
        "finished" if keeps_time => "It has finished. Customers who have had it do not get it again.".to_owned(),
        _ => format!("It goes out {new_time}."),
    }
}

/// When a journey goes out, in words. `None` unless it is a broadcast with a valid time.
pub(crate) fn time(text: &str) -> Option<String> {
    let schedule = edit::get(text, &path("entry.schedule")).filter(|schedule| schedule.get("every").is_none())?;
    let at = schedule["at"].as_str()?;
    let time = if at == "now" {
        "as soon as it is published".to_owned()
    } else {
        let pieces = Pieces::parse(at).ok()?;
        let zone = match (at.split_once('['), pieces.to_numeric_offset()) {
            (Some((_, zone)), _) => format!("{} time", zone.trim_end_matches(']')),
            (None, Some(Offset::UTC)) => "UTC".to_owned(),
            (None, Some(offset)) => format!("UTC{offset}"),
            (None, None) => "local time".to_owned(),
        };
        let hour = pieces.time().map_or_default(|time| format!(" at {} {zone}", time.strftime("%H:%M")));
        format!("on {}{hour}", pieces.date().strftime("%A %-d %B %Y"))
    };
    let details = [("offset", "shifted by"), ("local_time", "at the local time"), ("spread", "spread over")];
    let details = details.iter().filter_map(|(field, words)| Some(format!(", {words} {}", schedule[field].as_str()?)));
    Some(time + &details.collect::<String>())
}

/// Who gets a broadcast, in words.
pub(crate) fn audience(text: &str) -> String {
    let is_narrowed = ["audience", "entry.where"].iter().any(|at| edit::get(text, &path(at)).is_some());
    let parts = FieldCodec::Audience.to_inputs(edit::get(text, &path(AUDIENCE_PATH)).as_ref()).filter(|_| !is_narrowed);
    let Some([to, without]) = parts.as_deref() else { return "customers who match its conditions".to_owned() };
    let to = if to == EVERYONE { "all customers" } else { to };
    if without.is_empty() { to.to_owned() } else { format!("{to}, except {without}") }
}

/// The indexes of the message steps.
pub(super) fn messages(journey: &Value) -> impl Iterator<Item = usize> {
    graph::steps(journey).iter().enumerate().filter_map(|(index, step)| step.get("message").map(|_| index))
}

pub(super) fn is_broadcast(text: &str) -> bool {
    FieldCodec::Schedule.to_inputs(edit::get(text, &path(SCHEDULE_PATH)).as_ref()).is_some()
}

/// Returns the instant at which a broadcast's fixed date has arrived in every time zone.
pub(super) fn latest_send_time(text: &str) -> Option<Timestamp> {
    let schedule = edit::get(text, &path("entry.schedule"))?;
    let at = schedule["at"]
        .as_str()
        .filter(|_| ["every", "offset", "local_time"].iter().all(|field| schedule.get(field).is_none()))?;
    at.parse().ok().or_else(|| jiff::tz::offset(-12).to_timestamp(at.parse::<DateTime>().ok()?).ok())
}

pub(super) async fn is_moved_to_the_past(api: &ConsoleApi, change: &pb::DocumentChange) -> Result<bool, Status> {
    let before = change.published.as_ref().and_then(|published| latest_send_time(&published.text));
    let Some(at) = latest_send_time(&change.text).filter(|at| Some(*at) != before) else { return Ok(false) };
    Ok(at < api.now().await?)
}

/// The name of a message step's template.
pub(super) fn template(journey: &Value, index: usize) -> String {
    format!("Template/{}", journey["steps"][index]["message"]["template"].as_str().unwrap_or_default())
}

/// The message step that the page shows.
fn selected_step(form: &DocumentForm<'_>) -> Option<usize> {
    messages(&form.tree).min_by_key(|index| form.tree["steps"][index]["id"] != form.editor.page.get("step"))
}

/// `company_zone` is suggested until the author has chosen a time zone.
fn schedule(FieldInputs { name, parts, is_disabled, .. }: &FieldInputs, company_zone: &str) -> Html {
    let zone = if parts[0] == "zone" { &parts[3] } else { company_zone };
    html! { div.schedule.fields {
        div.cards { @for (mode, label, description) in MODES {
            label {
                input type="radio" name=(name) value=(mode) checked[parts[0] == mode] disabled[*is_disabled];
                b { (label) }
                span.hint { (description) }
            }
        } }
        div.row {
            label { "Date" input type="date" max="9999-12-31" name=(name) value=(parts[1]) disabled[*is_disabled]; }
            label { "Time" input type="time" name=(name) value=(parts[2]) disabled[*is_disabled]; }
            label.zone { "Time zone" select name=(name) aria-label="Time zone" disabled[*is_disabled] { (zone_options(zone)) } }
        }
        @if parts[0] == "local" { p.hint { "Recipients whose time zone is unknown get it in yours: " (zone_link(company_zone)) "." } }
    } }
}
