//! The forms with which an agent acts in a conversation.

use baton_model::conversation::AgentAction;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::RejectedForm;
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::text::count_with_noun;

/// Separates the channel from an unverified address in the field `channel`. Neither can contain it.
pub(super) const ROUTE_SEPARATOR: char = '\t';

pub(super) fn buttons(
    context: PageContext<'_>,
    thread: &pb::Thread,
    conversation: &pb::Conversation,
    agent: &str,
) -> Html {
    let revision = conversation.revision.to_string();
    let about = [("customer", conversation.customer_id.as_str()), ("revision", &revision)];
    html! {
        div.acts {
            @if conversation.owner == agent {
                (context.button(FormAction::Conversation(AgentAction::Release), &about, "Release"))
            } @else {
                (context.button(FormAction::Conversation(AgentAction::Take), &about, "Take over"))
            }
            @if conversation.state != "closed" {
                (context.confirmed(FormAction::Conversation(AgentAction::Close), &about, "Close", &closing(thread, conversation)))
            }
        }
    }
}

pub(super) fn form(
    context: PageContext<'_>,
    thread: &pb::Thread,
    conversation: &pb::Conversation,
    clock: &TimeFormatter,
    rejected: Option<&RejectedForm<'_>>,
) -> Html {
    let typed = |name| rejected.map_or("", |rejected| rejected.form.get(name));
    let action = FormAction::Conversation(AgentAction::Reply);
    let inputs = html! {
        div.acts role="radiogroup" aria-label="Kind" {
            label.tick { input type="radio" name="kind" value="reply" checked[typed("kind") != "note"]; "Reply" }
            label.tick { input type="radio" name="kind" value="note" checked[typed("kind") == "note"]; "Note for the team" }
        }
        div.for-reply {
            select name="channel" aria-label="Channel" {
                @for route in thread.routes.iter().filter(|route| route.refusal.is_empty()) {
                    option value=(route.channel) selected[route.channel == typed("channel")] { "By " (route.channel) " to " (route.address) }
                }
                @for route in thread.unverified_routes.iter().filter(|route| route.refusal.is_empty()) {
                    @let value = format!("{}{ROUTE_SEPARATOR}{}", route.channel, route.address);
                    option value=(value) selected[value == typed("channel")] { "By " (route.channel) " to " (route.address) " (unverified)" }
                }
            }
            @for route in &thread.routes {
                @if !route.refusal.is_empty() {
                    p.soft { "Not by " bdi { (route.channel) } ": " (route.refusal) }
                } @else if route.window_end_time.is_some() {
                    p.soft { "WhatsApp accepts replies until " (clock.full(route.window_end_time)) }
                }
            }
        }
        textarea name="text" rows="6" dir="auto" required maxlength="8000" aria-label="Text" autofocus[rejected.is_some()] { (typed("text")) }
        div.acts {
            // Enter presses the first button, and must not send.
            button disabled hidden {}
            button.primary.for-reply { "Send" }
            button.primary.for-note { "Add the note" }
            details.ask.for-reply {
                summary.button { "Send and close…" }
                div.act { (closing(thread, conversation)) button name="close" value="true" { "Send and close" } }
            }
            small #draft role="status" {}
        }
    };
    html! {
        div #composer.sheet {
            @if let Some(rejected) = rejected { p.note.bad role="alert" { b { "Not done: " } (rejected.problem.message_html()) } }
            (context.form(action, &[("customer", &conversation.customer_id), ("revision", &conversation.revision.to_string())], &inputs))
            (context.unless_allowed(action, "You need the approver or the operator role to answer."))
        }
    }
}

/// Asks what to do with the waiting messages on closing. A reply alone has deferred none, so they are sent unless the
/// agent chooses otherwise.
fn closing(thread: &pb::Thread, conversation: &pb::Conversation) -> Html {
    let waiting = count_with_noun(thread.waiting_messages.len() as u64, "waiting message");
    let cancels = conversation.pauses;
    html! {
        @if !conversation.team.is_empty() {
            p { "This ends the hand-over to " b { bdi { (conversation.team) } } ", and journey " bdi { (conversation.journey) } " continues." }
        }
        @if cancels || !thread.waiting_messages.is_empty() {
            p.soft { "When this page was loaded, they had " (waiting) "." }
            label.tick { input type="radio" name="waiting" value="cancel" checked[cancels]; "Cancel what is waiting" }
            label.tick { input type="radio" name="waiting" value="send" checked[!cancels]; "Send it, within caps and quiet hours" }
        }
    }
}
