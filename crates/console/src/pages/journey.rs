//! One journey: its figures, its steps as a picture or a list, and one step in detail.

pub(super) mod experiments;
pub(crate) mod layout;
mod list;
pub(crate) mod picture;
pub(crate) mod sending;
mod sign_up;
mod step;

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::publish::PUBLISH_MAX;
use super::{Page, Section};
use crate::acts::Act;
use crate::address::Address;
use crate::api::{Api, display_name, within};
use crate::editor::broadcast;
use crate::editor::starters::NAME_CHARS_MAX;
use crate::parts::chart::Axis;
use crate::parts::clock::Clock;
use crate::parts::figures::{caveat, counts, reasons, strip, sum};
use crate::parts::forms::{Forms, choice};
use crate::parts::text::{decimal, number, percent, spaced};
use crate::problem::Problem;
use crate::visitor::Visitor;

/// The days of the charts, unless the address says others; and the most.
const CHART_DAYS: u32 = 30;
const CHART_DAYS_MAX: u32 = 365;

/// A journey with its figures by step.
struct Counted<'c> {
    journey: &'c pb::Journey,
    rows: &'c [pb::Figures],
    nothing: pb::Figures,
    page: Address,
}

impl Counted<'_> {
    /// Those of a step; of none, entries and goals.
    fn at(&self, step: &str) -> &pb::Figures {
        self.rows.iter().find(|row| row.step == step).unwrap_or(&self.nothing)
    }

    fn all(&self, of: fn(&pb::Figures) -> u64) -> u64 {
        self.rows.iter().map(of).sum()
    }

    /// How many went from one step to another; to none is to the end.
    fn went(&self, from: &str, to: &str) -> u64 {
        self.at(from).left.iter().filter(|way| way.to == to && way.name != "moved").map(|way| way.count).sum()
    }

    /// How enrolments ended on a step that is no end: by the journey's exits, mostly.
    fn ended_early(&self, step: &pb::JourneyStep) -> &[pb::Count] {
        if step.kind == "exit" { &[] } else { &self.at(&step.id).exited }
    }

    /// This page, with that step open.
    fn open(&self, step: &str) -> String {
        format!("{}#detail", self.page.clone().with("step", step))
    }

    /// What a step does and has done, in a line.
    fn line(&self, step: &pb::JourneyStep) -> String {
        let row = self.at(&step.id);
        let figures = match step.kind.as_str() {
            "message" if row.opened > 0 => {
                format!(" · {} sent · {} opened", number(row.sent), percent(row.opened, row.sent))
            }
            "message" => format!(" · {} sent", number(row.sent)),
            "exit" => format!(" · {}", number(row.entered)),
            _ if row.waiting > 0 => format!(" · {} waiting", number(row.waiting)),
            _ => String::new(),
        };
        format!("{}{figures}", step.summary)
    }
}

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let api = &forms.visitor.api;
    let page = forms.page;
    let journey = api.journey(page.get("id"), page.number("version")).await?;
    let (split, variant) = variants(&journey)
        .find(|(name, ..)| name == page.get("variant"))
        .map(|(_, split, id)| (split, id))
        .unwrap_or_default();
    let by_step = pb::StatsRequest {
        journey: journey.id.clone(),
        version: page.number("version"),
        split,
        variant,
        days: page.number("days"),
        by: vec![pb::Dimension::Step.into()],
        ..Default::default()
    };
    let days = if by_step.days == 0 { CHART_DAYS } else { by_step.days.min(CHART_DAYS_MAX) };
    let by_day = pb::StatsRequest { days, by: vec![pb::Dimension::Day.into()], ..by_step.clone() };
    let (stats, by_day) = futures::join!(api.stats(by_step), api.stats(by_day));
    let warning = caveat(&stats);
    let stats = stats.unwrap_or_default();
    let by_day = by_day.unwrap_or_default();
    let counted = Counted {
        journey: &journey,
        rows: &stats.rows,
        nothing: pb::Figures::default(),
        page: page.clone().with("done", ""),
    };
    let detail = match journey.steps.iter().find(|step| step.id == page.get("step")) {
        Some(step) => step::detail(api, &counted, step).await,
        None => whole(&counted, &by_day, days),
    };
    let sending = if journey.is_broadcast && journey.state != "deleted" {
        sending::list(api, &journey.id).await.pop()
    } else {
        None
    };
    let is_list = page.get("view") == "list";
    let body = html! {
        div #holds data-region { (holds(forms, &journey, sending.as_ref())) (warning) }
        div.toolbar {
            div #figures data-region { (figures(&counted, &stats.experiments)) }
            (filters(page, &journey))
        }
        div.with-side {
            div {
                section.sheet {
                    div.apart {
                        h2 { "Steps" }
                        a href=(counted.page.clone().with("view", if is_list { "" } else { "list" })) { (if is_list { "Show as a picture" } else { "Show as a list" }) }
                    }
                    div #steps.wide data-region { @if is_list { (list::of(&counted)) } @else { (picture::of(&counted)) } }
                }
                div #experiments data-region { (experiments::of(forms, &journey, &stats.experiments)) }
            }
            aside #detail data-region aria-label="Details" { (detail) }
        }
    };
    let text = broadcast_text(api, &journey).await;
    let about = html! { p.soft {
        (state(&journey, sending.as_ref())) " " (journey.category) " · version " (journey.version) @if !journey.owner.is_empty() { " · " bdi { (journey.owner) } }
        @if let Some(line) = broadcast_line(&text) { " · " bdi { (line) } }
    } };
    let documents = api.documents("Journey").await?;
    let sign_up = sign_up::links(api, &journey).await;
    let body = html! { (sign_up.unwrap_or_default()) (body) };
    Ok(Page {
        about,
        ..Page::new(Section::of_kind(kind(&journey)), display_name(&documents, "Journey", &journey.id), body).live()
    })
}

/// Archives a journey, or rolls out one of its variants.
pub(crate) async fn act(visitor: &Visitor, form: &Address, act: Act) -> Result<(), Problem> {
    let mut definitions = visitor.api.definitions();
    let by = visitor.name.clone();
    let [journey, experiment, variant] = ["id", "experiment", "variant"].map(|name| form.owned(name));
    if act == Act::RollOut {
        let request = pb::RollOutRequest {
            journey,
            experiment,
            variant,
            keep_control: form.number("keep"),
            by,
            ..Default::default()
        };
        definitions.roll_out(within(PUBLISH_MAX, request)).await?;
    } else {
        let running = if form.get("exit").is_empty() { pb::Running::Pin } else { pb::Running::Exit }.into();
        let request = pb::DeleteDefinitionsRequest {
            names: vec![format!("Journey/{journey}")],
            running,
            by,
            ..Default::default()
        };
        definitions.delete(within(PUBLISH_MAX, request)).await?;
    }
    Ok(())
}

/// The document of a broadcast, which has its time and audience. Empty for other journeys, and if it is unavailable.
pub(super) async fn broadcast_text(api: &Api, journey: &pb::Journey) -> String {
    if !journey.is_broadcast {
        return String::new();
    }
    api.document("Journey", &journey.id, journey.version).await.unwrap_or_default().text
}

/// Such as `To regulars, on Monday 2 March 2026 at 09:00 local time`.
pub(super) fn broadcast_line(text: &str) -> Option<String> {
    Some(format!("To {}, {}", broadcast::audience(text), broadcast::time(text)?))
}

pub(super) fn state(journey: &pb::Journey, sending: Option<&pb::Broadcast>) -> Markup {
    if let Some(broadcast) = sending {
        return sending::pill(broadcast);
    }
    match journey.state.as_str() {
        "ended" => html! { span.pill { "ended" } },
        "deleted" => html! { span.pill title="Its state in the API is “deleted”" { "archived" } },
        _ if journey.hold.is_some() => html! { span.pill.wait title="Paused by a kill switch" { "held" } },
        _ => html! { span.pill.good { "running" } },
    }
}

/// Each variant: as the address names it, its step, and its id.
fn variants(journey: &pb::Journey) -> impl Iterator<Item = (String, String, String)> {
    let splits = journey.steps.iter().filter(|step| step.kind == "split");
    splits.flat_map(|step| {
        step.ways.iter().map(|way| (format!("{}: {}", step.id, way.when), step.id.clone(), way.when.clone()))
    })
}

fn holds(forms: Forms<'_>, journey: &pb::Journey, sending: Option<&pb::Broadcast>) -> Markup {
    let scope = format!("journey {}", journey.id);
    let about = [("id", scope.as_str())];
    html! {
        @if let Some(broadcast) = sending {
            (sending::controls(forms, broadcast))
        } @else if let Some(hold) = &journey.hold {
            div.note.wait {
                p { "Paused until " (Clock::UTC.full(hold.until)) " by " bdi { (hold.by) } ": " bdi { (hold.reason) } }
                (forms.button(Act::Release, &about, "Resume"))
            }
        }
        div.acts {
            @if journey.state != "deleted" {
                a.button href=(Address::editor(kind(journey), &journey.id)) { (if forms.visitor.may(Act::Create.method()) { "Edit" } else { "View document" }) }
            } @else { (forms.button(Act::Create, &[("journey", &journey.id)], "Restore as a draft")) }
            a.button href=(Address::of("versions").with("id", &journey.id)) { "Versions" }
            @let name = html! { label { "Name of the copy" input name="name" required maxlength=(NAME_CHARS_MAX); } };
            (forms.confirmed(Act::Create, &[("kind", kind(journey)), ("original", &journey.id)], "Duplicate", &name))
            @if journey.hold.is_none() && sending.is_none() {
                @let terms = "Customers stay at their step and no messages are sent. Exits and goals still apply.";
                (forms.for_a_while(Act::Hold, &about, "Pause", terms))
            }
            @if journey.state != "deleted" { (archive(forms, journey)) }
        }
    }
}

fn archive(forms: Forms<'_>, journey: &pb::Journey) -> Markup {
    let inputs = html! {
        p.soft { "No more customers can enter. The statistics remain, and you can restore it." }
        label { "Customers who are in it" select name="exit" {
            option value="" { "finish it" }
            option value="1" selected[journey.is_broadcast] { "leave it, and their waiting messages are cancelled" }
        } }
    };
    forms.confirmed(Act::Archive, &[("id", &journey.id)], "Archive", &inputs)
}

fn kind(journey: &pb::Journey) -> &'static str {
    if journey.is_broadcast { "Broadcast" } else { "Journey" }
}

fn filters(page: &Address, journey: &pb::Journey) -> Markup {
    let versions: Vec<_> = journey.versions.iter().map(|one| one.version.to_string()).collect();
    let variants: Vec<_> = variants(journey).map(|(name, ..)| name).collect();
    html! { form.filters action=(Address::of("journey")) {
        @for name in ["id", "view", "step"] { @if !page.get(name).is_empty() { input type="hidden" name=(name) value=(page.get(name)); } }
        (choice(page, "days", "Period", [("1", "today"), ("7", "7 days"), ("30", "30 days"), ("365", "1 year")]))
        (choice(page, "version", "Version", crate::parts::forms::plain(&versions)))
        @if !variants.is_empty() { (choice(page, "variant", "Variant", crate::parts::forms::plain(&variants))) }
        button { "Show" }
    } }
}

fn figures(counted: &Counted<'_>, experiments: &[pb::Experiment]) -> Markup {
    let all = counted.at("");
    let stuck = counted.all(|row| row.stuck);
    let unknown = counted.all(|row| row.unknown);
    let reached = format!(
        "reached the goal{}",
        if all.entered == 0 { String::new() } else { format!(", {}", percent(all.goals, all.entered)) }
    );
    let figures = [
        Some((number(all.entered), "entered")),
        Some((number(counted.all(|row| row.waiting)), "waiting")),
        Some((number(counted.all(|row| row.sent)), "messages sent")),
        (unknown > 0).then(|| (number(unknown), "outcome unknown")),
        (all.goals > 0 || !counted.journey.goal.is_empty()).then(|| (number(all.goals), reached.as_str())),
        (all.goal_value != 0.0).then(|| (decimal(all.goal_value, 2), "goal value")),
        experiments::headline(experiments),
        (stuck > 0).then(|| (number(stuck), "stuck")),
    ];
    strip(&figures.into_iter().flatten().collect::<Vec<_>>())
}

/// What is shown while no step is open.
fn whole(counted: &Counted<'_>, by_day: &pb::StatsResponse, days: u32) -> Markup {
    let id = &counted.journey.id;
    let axis = Axis::days(by_day, days);
    let all = |of: fn(&pb::Figures) -> &Vec<pb::Count>| sum(counted.rows.iter().flat_map(of));
    html! {
        @if counted.rows.is_empty() {
            div.sheet.empty { h2 { "No customers have entered yet" } p { "Entry: " bdi { (counted.journey.entry) } } }
        } @else {
            section.sheet {
                h2 { "By day (" (by_day.zone) ")" }
                (axis.chart("entered", &by_day.rows, |row| row.entered))
                (axis.chart("messages sent", &by_day.rows, |row| row.sent))
                @if counted.at("").goals > 0 { (axis.chart("reached the goal", &by_day.rows, |row| row.goals)) }
            }
        }
        (counts("Exited, by reason", id, all(|row| &row.exited).into_iter().map(|one| (spaced(&one.name), one))))
        (counts("Not sent, by reason", id, reasons(&all(|row| &row.not_sent))))
        (counts("Deferred now, by reason", id, reasons(&all(|row| &row.held_now))))
        (counts("Entry refused, by reason", id, reasons(&counted.at("").refused)))
    }
}
