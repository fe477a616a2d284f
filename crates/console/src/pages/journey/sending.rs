//! The state and the progress of a broadcast, and the actions that change them.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::actions::FormAction;
use crate::api::{ConsoleApi, with_timeout};
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::text::number;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::publish::PUBLISH_TIMEOUT;
use crate::visitor::ConsoleVisitor;

/// Returns one broadcast, or all published ones if `id` is empty. Returns none if the call fails.
pub(crate) async fn list(api: &ConsoleApi, id: &str) -> Vec<pb::Broadcast> {
    let listed = api.broadcasts().list(pb::ListBroadcastsRequest { workspace: 0, id: id.to_owned() }).await;
    listed.map_or_default(|listed| listed.into_inner().broadcasts)
}

/// Whether the broadcast will send nothing more by itself.
pub(in crate::pages) fn has_ended(broadcast: &pb::Broadcast) -> bool {
    ["cancelled", "finished"].contains(&broadcast.state.as_str())
}

pub(in crate::pages) fn pill(broadcast: &pb::Broadcast) -> Html {
    let tone = match broadcast.state.as_str() {
        "scheduled" => "now",
        "sending" => "good",
        "paused" => "wait",
        _ => "off",
    };
    html! { span class={ "pill " (tone) } { (broadcast.state) } }
}

pub(in crate::pages) fn controls(context: PageContext<'_>, broadcast: &pb::Broadcast) -> Html {
    let about = [("id", broadcast.id.as_str())];
    let terms = |text: &str| html! { p.soft { (text) } };
    let pausing = terms("Its messages wait until you resume it. They then use the newest text.");
    let cancelling = terms("No more customers enter, and waiting messages are cancelled.");
    let restarting = terms("It goes to the customers who have not had it: at its time, or at once if that has passed.");
    html! { section #progress.sheet.fields {
        p {
            (pill(broadcast))
            @if let Some(pause) = &broadcast.pause { " Paused by " bdi { (pause.by) } ": " bdi { (pause.reason) } }
        }
        @if let Some(pb::BroadcastProgress { sent, waiting, not_sent, unknown, dead }) = broadcast.progress {
            @let waiting = waiting.saturating_sub(dead);
            @let not_sent = not_sent + dead;
            @let done = sent + not_sent + unknown;
            progress value=(done) max=((done + waiting).max(1)) aria-label="Progress of the customers who have entered" {}
            p { (number(sent)) " sent, " (number(waiting)) " waiting, " (number(not_sent)) " not sent." }
        }
        @if broadcast.state == "sending" { p.hint { "Customers can enter until " (TimeFormatter::UTC.full(broadcast.end_time)) "." } }
        div.acts {
            @if broadcast.state == "cancelled" {
                (context.confirmed(FormAction::ResumeBroadcast, &about, "Resume", &restarting))
            } @else if broadcast.pause.is_some() {
                (context.button(FormAction::ResumeBroadcast, &about, "Resume"))
            } @else if broadcast.state != "finished" {
                (context.with_reason(FormAction::PauseBroadcast, &about, "Pause", &pausing))
            }
            @if !has_ended(broadcast) {
                (context.confirmed(FormAction::CancelBroadcast, &about, "Cancel", &cancelling))
            }
        }
    } }
}

pub(crate) async fn perform(visitor: &ConsoleVisitor, form: &PageUrl, action: FormAction) -> Result<(), ConsoleError> {
    let request = pb::ChangeBroadcastRequest {
        workspace: 0,
        id: form.get_owned("id"),
        by: visitor.name.clone(),
        reason: form.get_owned("reason"),
    };
    let request = with_timeout(PUBLISH_TIMEOUT, request);
    let mut broadcasts = visitor.api.broadcasts();
    match action {
        FormAction::PauseBroadcast => broadcasts.pause(request).await?,
        FormAction::CancelBroadcast => broadcasts.cancel(request).await?,
        _ => broadcasts.resume(request).await?,
    };
    Ok(())
}
