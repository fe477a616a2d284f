//! One journey: its statistics, its steps as a diagram or a list, and one step in detail.

pub(crate) mod diagram;
pub(super) mod experiments;
pub(crate) mod layout;
mod list;
pub(crate) mod sending;
mod sign_up;
mod step;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::publish::{PUBLISH_TIMEOUT, TOOL};
use super::{ConsolePage, NavSection, report};
use crate::actions::FormAction;
use crate::api::{display_name, with_timeout};
use crate::components::chart::TimeAxis;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, filter_select};
use crate::components::stats::{availability_notice, counts, headline_row, reasons, sum_by_name};
use crate::components::text::{decimal, number, percent, spaced};
use crate::editor::starters::NAME_CHARS_MAX;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// The days that the charts cover, unless the URL specifies them.
const CHART_DAYS: u32 = 30;
const CHART_DAYS_MAX: u32 = 365;

/// A journey with its statistics by step.
struct JourneyView<'c> {
    journey: &'c pb::Journey,
    rows: &'c [pb::Figures],
    empty_row: pb::Figures,
    page: PageUrl,
}

impl JourneyView<'_> {
    /// Returns the statistics of a step. An empty `step` gives the journey's entries and goals.
    fn step_stats(&self, step: &str) -> &pb::Figures {
        self.rows.iter().find(|row| row.step == step).unwrap_or(&self.empty_row)
    }

    fn total(&self, field: fn(&pb::Figures) -> u64) -> u64 {
        self.rows.iter().map(field).sum()
    }

    /// Returns how many enrolments moved from one step to another. An empty `to` means the end of the journey.
    fn transition_count(&self, from: &str, to: &str) -> u64 {
        self.step_stats(from)
            .left
            .iter()
            .filter(|edge| edge.to == to && edge.name != "moved")
            .map(|edge| edge.count)
            .sum()
    }

    /// Returns the reasons why enrolments ended at a step that is not an exit step. Most are the journey's exit rules.
    fn ended_early(&self, step: &pb::JourneyStep) -> &[pb::Count] {
        if step.kind == "exit" { &[] } else { &self.step_stats(&step.id).exited }
    }

    /// Returns the URL of this page with `step` selected.
    fn step_url(&self, step: &str) -> String {
        format!("{}#detail", self.page.clone().with("step", step))
    }

    /// Describes a step and its main statistics in one line.
    fn step_summary(&self, step: &pb::JourneyStep) -> String {
        let row = self.step_stats(&step.id);
        let stats = match step.kind.as_str() {
            "message" if row.opened > 0 => {
                format!(" · {} sent · {} opened", number(row.sent), percent(row.opened, row.sent))
            }
            "message" => format!(" · {} sent", number(row.sent)),
            "exit" => format!(" · {}", number(row.entered)),
            _ if row.waiting > 0 => format!(" · {} waiting", number(row.waiting)),
            _ => String::new(),
        };
        format!("{}{stats}", step.summary)
    }
}

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let page = context.page;
    let journey = api.journey(page.get("id"), page.number("version")).await?;
    let asks_for_steps = ["view", "step", "version"].iter().any(|name| !page.get(name).is_empty());
    if journey.is_broadcast && !(asks_for_steps && report::has_further_steps(&journey)) {
        return Box::pin(report::show(context, &journey)).await;
    }
    let (split, variant) = chosen_variant(&journey, page);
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
    let warning = availability_notice(&stats);
    let stats = stats.unwrap_or_default();
    let by_day = by_day.unwrap_or_default();
    let view = JourneyView {
        journey: &journey,
        rows: &stats.rows,
        empty_row: pb::Figures::default(),
        page: page.clone().with("done", ""),
    };
    let detail = match journey.steps.iter().find(|step| step.id == page.get("step")) {
        Some(step) => step::detail(api, &view, step).await,
        None => journey_summary(&view, &by_day, days),
    };
    let sending = if journey.is_broadcast && journey.state != "deleted" {
        sending::list(api, &journey.id).await.pop()
    } else {
        None
    };
    let is_list = page.get("view") == "list";
    let body = html! {
        div #holds data-region { (render_controls(context, &journey, sending.as_ref())) (warning) }
        div.toolbar {
            div #figures data-region { (headline_stats(&view, &stats.experiments)) }
            (filters(page, &journey))
        }
        div.with-side {
            div {
                section.sheet {
                    div.apart {
                        h2 { "Steps" }
                        a href=(view.page.clone().with("view", if is_list { "picture" } else { "list" })) {
                            (if is_list { "Show as a picture" } else { "Show as a list" })
                        }
                    }
                    div #steps.wide data-region { @if is_list { (list::render(&view)) } @else { (diagram::render(&view)) } }
                }
                div #experiments data-region { (experiments::render(context, &journey, sending.as_ref(), &stats.experiments)) }
            }
            aside #detail data-region aria-label="Details" { (detail) }
        }
    };
    let about = html! { p.soft {
        (state(&journey, sending.as_ref())) " " (journey.category) " · version " (journey.version)
        @if !journey.owner.is_empty() { " · " bdi { (journey.owner) } }
    } };
    let documents = api.documents("Journey").await?;
    let sign_up = sign_up::links(api, &journey).await;
    let body = html! { (sign_up.unwrap_or_default()) (body) };
    Ok(ConsolePage {
        subtitle: about,
        tabs: report::tabs(&journey, true),
        ..ConsolePage::new(NavSection::for_kind(kind(&journey)), display_name(&documents, "Journey", &journey.id), body)
            .live()
    })
}

/// Archives a journey, or rolls out one of its variants.
pub(crate) async fn perform(visitor: &ConsoleVisitor, form: &PageUrl, action: FormAction) -> Result<(), ConsoleError> {
    let mut definitions = visitor.api.definitions();
    let by = visitor.name.clone();
    let [journey, experiment, variant] = ["id", "experiment", "variant"].map(|name| form.get_owned(name));
    if action == FormAction::RollOut {
        let request = pb::RollOutRequest {
            journey,
            experiment,
            variant,
            keep_control: form.number("keep"),
            by,
            ..Default::default()
        };
        definitions.roll_out(with_timeout(PUBLISH_TIMEOUT, request)).await?;
    } else {
        let running = if form.get("exit").is_empty() { pb::Running::Pin } else { pb::Running::Exit }.into();
        let request = pb::DeleteDefinitionsRequest {
            names: vec![format!("Journey/{journey}")],
            running,
            by,
            tool: TOOL.to_owned(),
            ..Default::default()
        };
        definitions.delete(with_timeout(PUBLISH_TIMEOUT, request)).await?;
    }
    Ok(())
}

pub(super) fn state(journey: &pb::Journey, sending: Option<&pb::Broadcast>) -> Html {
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

/// Returns the step and the id of the variant that the URL names. Both are empty if it names none.
pub(super) fn chosen_variant(journey: &pb::Journey, page: &PageUrl) -> (String, String) {
    let chosen = variants(journey).find(|(name, ..)| name == page.get("variant"));
    chosen.map_or_default(|(_, split, id)| (split, id))
}

/// Returns each variant as `(name in the URL, step id, variant id)`.
pub(super) fn variants(journey: &pb::Journey) -> impl Iterator<Item = (String, String, String)> {
    let splits = journey.steps.iter().filter(|step| step.kind == "split");
    splits.flat_map(|step| {
        step.ways.iter().map(|edge| (format!("{}: {}", step.id, edge.when), step.id.clone(), edge.when.clone()))
    })
}

fn render_controls(context: PageContext<'_>, journey: &pb::Journey, sending: Option<&pb::Broadcast>) -> Html {
    let scope = format!("journey {}", journey.id);
    let about = [("id", scope.as_str())];
    html! {
        @if let Some(broadcast) = sending {
            (sending::controls(context, broadcast))
        } @else if let Some(hold) = &journey.hold {
            div.note.wait {
                p { "Paused" @if hold.until.is_some() { " until " (TimeFormatter::UTC.full(hold.until)) } " by " bdi { (hold.by) } ": " bdi { (hold.reason) } }
                (context.button(FormAction::DisableKillSwitch, &about, "Resume"))
            }
        }
        div.acts {
            @if journey.state != "deleted" {
                a.button href=(PageUrl::editor(kind(journey), &journey.id)) {
                    (if context.visitor.may_call(FormAction::CreateDraft.method()) { "Edit" } else { "View document" })
                }
            }
            a.button href=(PageUrl::new("versions").with("id", &journey.id)) { "Versions" }
            (duplicate(context, journey))
            @if journey.hold.is_none() && sending.is_none() {
                @let terms = "Customers stay at their step and no messages are sent. Exits and goals still apply.";
                (context.with_duration(FormAction::EnableKillSwitch, &about, "Pause", terms))
            }
            (archive_or_restore(context, journey))
        }
    }
}

pub(super) fn duplicate(context: PageContext<'_>, journey: &pb::Journey) -> Html {
    let name = html! { label { "Name of the copy" input name="name" required maxlength=(NAME_CHARS_MAX); } };
    context.confirmed(
        FormAction::CreateDraft,
        &[("kind", kind(journey)), ("original", &journey.id)],
        "Duplicate",
        &name,
    )
}

pub(super) fn archive_or_restore(context: PageContext<'_>, journey: &pb::Journey) -> Html {
    if journey.state == "deleted" {
        return context.button(FormAction::CreateDraft, &[("journey", &journey.id)], "Restore as a draft");
    }
    let inputs = html! {
        p.soft { "No more customers can enter. The statistics remain, and you can restore it." }
        label { "Customers who are in it" select name="exit" {
            option value="" { "finish it" }
            option value="1" selected[journey.is_broadcast] { "leave it, and their waiting messages are cancelled" }
        } }
    };
    context.confirmed(FormAction::Archive, &[("id", &journey.id)], "Archive", &inputs)
}

fn kind(journey: &pb::Journey) -> &'static str {
    if journey.is_broadcast { "Broadcast" } else { "Journey" }
}

fn filters(page: &PageUrl, journey: &pb::Journey) -> Html {
    let versions: Vec<_> = journey.versions.iter().map(|one| one.version.to_string()).collect();
    let variants: Vec<_> = variants(journey).map(|(name, ..)| name).collect();
    html! { form.filters action=(PageUrl::new("journey")) {
        @for name in ["id", "view", "step"] { @if !page.get(name).is_empty() { input type="hidden" name=(name) value=(page.get(name)); } }
        (filter_select(page, "days", "Period", [("1", "today"), ("7", "7 days"), ("30", "30 days"), ("365", "1 year")]))
        (filter_select(page, "version", "Version", crate::components::forms::id_options(&versions)))
        @if !variants.is_empty() { (filter_select(page, "variant", "Variant", crate::components::forms::id_options(&variants))) }
        button { "Show" }
    } }
}

fn headline_stats(view: &JourneyView<'_>, experiments: &[pb::Experiment]) -> Html {
    let all = view.step_stats("");
    let stuck = view.total(|row| row.stuck);
    let queued = view.total(|row| row.queued);
    let unknown = view.total(|row| row.unknown);
    let reached = format!(
        "reached the goal{}",
        if all.entered == 0 { String::new() } else { format!(", {}", percent(all.goals, all.entered)) }
    );
    let stats = [
        Some((number(all.entered), "entered")),
        Some((number(view.total(|row| row.waiting)), "waiting")),
        Some((number(view.total(|row| row.sent)), "messages sent")),
        (unknown > 0).then(|| (number(unknown), "outcome unknown")),
        (all.goals > 0 || !view.journey.goal.is_empty()).then(|| (number(all.goals), reached.as_str())),
        (all.goal_value != 0.0).then(|| (decimal(all.goal_value, 2), "goal value")),
        experiments::headline(experiments),
        (queued > 0).then(|| (number(queued), "waiting for a place")),
        (stuck > 0).then(|| (number(stuck), "stuck")),
    ];
    headline_row(&stats.into_iter().flatten().collect::<Vec<_>>())
}

/// Renders the detail panel for the whole journey, which is shown while no step is selected.
fn journey_summary(view: &JourneyView<'_>, by_day: &pb::StatsResponse, days: u32) -> Html {
    let id = &view.journey.id;
    let axis = TimeAxis::days(by_day, days);
    let all = |field: fn(&pb::Figures) -> &Vec<pb::Count>| sum_by_name(view.rows.iter().flat_map(field));
    html! {
        @if view.rows.is_empty() {
            div.sheet.empty { h2 { "No customers have entered yet" } p { "Entry: " bdi { (view.journey.entry) } } }
        } @else {
            section.sheet {
                h2 { "By day (" (by_day.zone) ")" }
                (axis.chart("entered", &by_day.rows, |row| row.entered))
                (axis.chart("messages sent", &by_day.rows, |row| row.sent))
                @if view.step_stats("").goals > 0 { (axis.chart("reached the goal", &by_day.rows, |row| row.goals)) }
            }
        }
        (counts("Exited, by reason", id, all(|row| &row.exited).into_iter().map(|one| (spaced(&one.name), one))))
        (counts("Not sent, by reason", id, reasons(&all(|row| &row.not_sent))))
        (counts("Deferred now, by reason", id, reasons(&all(|row| &row.held_now))))
        (counts("Entry refused, by reason", id, reasons(&view.step_stats("").refused)))
    }
}
