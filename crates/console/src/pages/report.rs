//! The report of a broadcast: its rates, who opened it, its links, its mailbox providers, and who did not get it.

mod again;
pub(crate) mod email;
mod links;
mod mailboxes;
mod opens;
mod tiles;
mod unsent;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use self::email::MessagePreview;
use super::journey::{archive_or_restore, chosen_variant, duplicate, experiments, sending, state, variants};
use super::{ConsolePage, NavSection};
use crate::api::display_name;
use crate::components::campaigns::time_of_day;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::stats::{counts, reasons};
use crate::components::text::{count_with_noun, is_blank, number, prose};
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;

/// A report with the parts that all its panels read.
struct ReportView<'r> {
    report: &'r pb::BroadcastReport,
    broadcast: &'r pb::Broadcast,
    figures: &'r pb::Figures,
    /// What one of its messages is called: `email` or `message`.
    noun: &'static str,
}

pub(super) async fn show(context: PageContext<'_>, journey: &pb::Journey) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let (split, variant) = chosen_variant(journey, context.page);
    let step = email::first_message(journey, &split, &variant);
    let request = pb::GetBroadcastReportRequest { workspace: 0, id: journey.id.clone(), split, variant };
    let mut client = api.broadcasts();
    let (report, journeys, segments) =
        futures::join!(client.get_report(request), api.documents("Journey"), api.documents("Segment"));
    let journeys = journeys?;
    let name = display_name(&journeys, "Journey", &journey.id);
    let (report, problem) = match report {
        Ok(report) => (report.into_inner(), None),
        // A broadcast must remain possible to pause while a shard has no leader.
        Err(status) => {
            let broadcast = sending::list(api, &journey.id).await.pop();
            (pb::BroadcastReport { broadcast, ..Default::default() }, Some(status))
        }
    };
    let broadcast = report.broadcast.clone().unwrap_or_default();
    let figures = report.figures.clone().unwrap_or_default();
    let preview = MessagePreview::load(api, journey, step, &figures).await;
    let is_email = !report.mailbox_providers.is_empty() || preview.as_ref().is_some_and(MessagePreview::is_email);
    let noun = if is_email { "email" } else { "message" };
    let view = ReportView { report: &report, broadcast: &broadcast, figures: &figures, noun };
    let published = report.broadcast.as_ref().filter(|_| journey.state != "deleted");
    let resend = published.and_then(|_| again::dialog(context, &view, name, journey));

    let body = html! {
        div #holds data-region {
            @if let Some(unfinished) = published.filter(|it| it.state != "finished") {
                (sending::controls(context, unfinished))
            }
            @if let Some(status) = &problem {
                p.note.wait { "Statistics are currently unavailable: " (prose(status.message())) }
            }
        }
        div #figures data-region {
            @if problem.is_none() { (headline(&view, &segments?)) }
            (variant_switch(journey, context.page))
            (tiles::render(&view))
        }
        div.sheet.beside {
            div #reactions.fields data-region { (reactions(&view, preview.as_ref(), published.and(step))) }
            @if let Some(preview) = &preview { (preview.render(&figures.links)) }
        }
        div #experiments data-region { (experiments::render(context, journey, published, &report.experiments)) }
        div #outcomes.columns data-region {
            (mailboxes::render(&view))
            (unsent::render(&view))
            (counts("Waiting, by reason", &journey.id, reasons(&figures.held_now)))
        }
        @if let Some(dialog) = &resend { (dialog) }
    };
    let actions = html! {
        (archive_or_restore(context, journey))
        (duplicate(context, journey))
        @if resend.is_some() { (again::button()) }
    };
    let page = ConsolePage {
        subtitle: state(journey, published),
        actions,
        tabs: tabs(journey, false),
        ..ConsolePage::new(NavSection::Broadcasts, name, body)
    };
    Ok(if published.is_some_and(|it| it.state != "finished") { page.live() } else { page })
}

/// Whether a broadcast does more than send one message to each recipient. Only then is a diagram of its steps useful.
pub(super) fn has_further_steps(journey: &pb::Journey) -> bool {
    let is_kind = |id: &str, kind: &str| journey.steps.iter().any(|step| step.id == id && step.kind == kind);
    journey.steps.iter().any(|step| match step.kind.as_str() {
        "split" | "exit" => false,
        "message" => step.ways.iter().any(|way| !way.to.is_empty() && !is_kind(&way.to, "exit")),
        _ => true,
    })
}

/// Renders the tabs of a broadcast, and none for another journey.
pub(super) fn tabs(journey: &pb::Journey, shows_steps: bool) -> Html {
    if !journey.is_broadcast {
        return html! {};
    }
    let id = &journey.id;
    let tabs = [
        Some(("Report", PageUrl::journey(id), !shows_steps)),
        has_further_steps(journey).then(|| ("Steps", PageUrl::journey(id).with("view", "picture"), shows_steps)),
        Some(("Messages", PageUrl::new("messages").with("journey", id), false)),
        (journey.state != "deleted").then(|| ("Setup", PageUrl::editor("Broadcast", id), false)),
        Some(("Versions", PageUrl::new("versions").with("id", id), false)),
    ];
    frame::tabs(tabs.into_iter().flatten())
}

/// Says who got the broadcast and when, or when it goes out.
fn headline(view: &ReportView<'_>, segments: &[pb::Definition]) -> Html {
    let ReportView { report, broadcast, figures, noun } = view;
    let waiting = figures.waiting.saturating_sub(figures.dead);
    let unreached = figures.unknown + unsent::total(figures);
    // The figures count messages, and a customer can have several, for example after a resend.
    let audience = (figures.sent + waiting + unreached).min(figures.entered);
    let reached = figures.sent.min(audience.saturating_sub(unreached));
    let segment = html! {
        @if broadcast.is_part_of_segment { "a part of " }
        a href=(PageUrl::editor("Segment", &broadcast.segment)) {
            bdi { (display_name(segments, "Segment", &broadcast.segment)) }
        }
    };
    let has_segment = segments.iter().any(|segment| segment.id == broadcast.segment);
    let day = TimeFormatter::in_zone(&report.zone).zoned(broadcast.send_time);
    html! { div.apart.headline {
        p {
            @if audience > 0 {
                "Sent to " b { (number(reached)) } " of " (count_with_noun(audience, "customer"))
                @if has_segment { " in " (segment) }
            } @else if sending::has_ended(broadcast) {
                "Sent to no customer"
            } @else {
                "Goes out" @if has_segment { " to " (segment) }
            }
            @if let Some((day, time)) = day.zip(time_of_day(broadcast, &report.zone)) {
                " on " (day.strftime("%A %-d %B %Y")) ", at " (time)
            }
        }
        @if report.rates.iter().any(|rate| rate.usual.is_some()) {
            small {
                "“Usually” means your " (report.compared_broadcasts)
                @if *noun == "email" { " email" } " broadcasts before this one"
            }
        }
    } }
}

fn variant_switch(journey: &pb::Journey, page: &PageUrl) -> Html {
    let link = |name: &str, label: Html| {
        let address = PageUrl::journey(&journey.id).with("variant", name);
        html! { a href=(address) aria-current=[(page.get("variant") == name).then_some("true")] { (label) } }
    };
    html! { @if variants(journey).next().is_some() { nav.switch.variant-switch aria-label="Variants" {
        (link("", html! { "All variants" }))
        @for (name, _, id) in variants(journey) { (link(&name, html! { "Variant " bdi { (id) } })) }
    } } }
}

/// Renders the opens and the clicks, or says why there are none. `step` is the message step, while it is published.
fn reactions(view: &ReportView<'_>, preview: Option<&MessagePreview>, step: Option<&pb::JourneyStep>) -> Html {
    let panels = html! { (opens::render(view)) (links::render(view, preview)) };
    let audience =
        |step: &pb::JourneyStep| PageUrl::new("audience").with("journey", &view.broadcast.id).with("step", &step.id);
    html! {
        @if view.report.rates.is_empty() {
            div.empty {
                h2 { "Nothing has been sent" }
                @if let Some(step) = step { p { a href=(audience(step)) { "Who would get this?" } } }
            }
        } @else if is_blank(&panels) {
            div.empty {
                h2 { "Opens and clicks were not tracked" }
                @if view.noun == "email" { p { "Turn on tracking in the next email to see them here." } }
            }
        } @else { (panels) }
    }
}

/// `1 person`, `2,169 people`
fn people(count: u64) -> String {
    format!("{} {}", number(count), if count == 1 { "person" } else { "people" })
}
