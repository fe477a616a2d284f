//! The queue of conversations, beside the thread of one of them.

mod composer;
mod thread;

use baton_model::conversation::AgentAction;
use baton_model::number::format_duration;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ConsolePage, NavSection, PageResponse};
use crate::actions::FormAction;
use crate::components::forms::{PageContext, RejectedForm};
use crate::components::text::number;
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;

const PAGE_SIZE: i32 = 25;

pub(super) async fn show(
    context: PageContext<'_>,
    rejected: Option<RejectedForm<'_>>,
) -> Result<ConsolePage, ConsoleError> {
    let PageContext { visitor, page } = context;
    let list = |view: &str, page_size, page_token| {
        let state = match view {
            "" => "open",
            "mine" => "",
            other => other,
        };
        let request = pb::ListConversationsRequest {
            workspace: 0,
            state: state.to_owned(),
            team: page.get_owned("team"),
            mine: view == "mine",
            by: visitor.name.clone(),
            page_size,
            page_token,
        };
        Box::pin(async move { visitor.api.conversations().list(request).await.map(tonic::Response::into_inner) })
    };
    let view = page.get("view");
    let (listed, open, mine) = futures::try_join!(
        list(view, PAGE_SIZE, page.get_owned("from")),
        list("", 1, String::new()),
        list("mine", 1, String::new())
    )?;
    let thread = match page.get("customer") {
        "" => {
            html! { div.empty { h2 { "Choose a conversation" } p { "Replies and hand-overs from journeys arrive here." } } }
        }
        _ => Box::pin(thread::show(context, &listed.agent, rejected.as_ref())).await?,
    };
    let counted = |label, found: &pb::ListConversationsResponse| {
        format!("{label} ({}{})", number(found.count), if found.count_is_partial { "+" } else { "" })
    };
    let views = [
        (counted("Open", &open), ""),
        (counted("Mine", &mine), "mine"),
        ("Waiting for the customer".to_owned(), "waiting"),
        ("Closed".to_owned(), "closed"),
    ];
    let here = PageUrl::new("conversations").with("team", page.get("team"));
    let tabs =
        frame::tabs(views.iter().map(|(label, name)| (label.as_str(), here.clone().with("view", name), *name == view)));
    let here = here.with("view", view).with("from", page.get("from"));
    let body = html! {
        div.desk {
            div.queue {
                form.filters action=(PageUrl::new("conversations")) {
                    input type="hidden" name="view" value=(view);
                    label { "Team" input name="team" value=(page.get("team")) placeholder="All teams" size="12"; }
                    button { "Show" }
                }
                div #queue data-region { (queue(&listed, &here, page.get("customer"))) }
            }
            (thread)
        }
    };
    Ok(ConsolePage { tabs, ..ConsolePage::new(NavSection::Conversations, "Conversations", body).live() })
}

fn queue(listed: &pb::ListConversationsResponse, here: &PageUrl, current: &str) -> Html {
    let minutes = |one: &pb::Conversation| {
        listed.time.unwrap_or_default().seconds.abs_diff(one.state_time.unwrap_or_default().seconds) / 60
    };
    html! {
        @for one in &listed.conversations {
            a href=(here.clone().with("customer", &one.customer_id)) aria-current=[(one.customer_id == current).then_some("true")] {
                span.apart {
                    b { bdi { (name(one)) } }
                    small { @if minutes(one) == 0 { "now" } @else { (format_duration(minutes(one) * 60)) } }
                }
                bdi.excerpt { (one.excerpt) }
                span {
                    @if !one.team.is_empty() { span.pill.wait { "Handed over" } " " }
                    (labels(&one.labels))
                    small {
                        (one.channel_type)
                        @if one.owner == listed.agent { " · You" } @else if !one.owner.is_empty() { " · " bdi { (one.owner) } }
                    }
                }
            }
        }
        @if listed.conversations.is_empty() { p.empty { "No conversations" } }
        @if !listed.next_page_token.is_empty() { a href=(here.clone().with("from", &listed.next_page_token)) { "Next" } }
    }
}

fn labels(labels: &[String]) -> Html {
    html! { @for label in labels { span.pill { bdi { (label) } } " " } }
}

fn name(conversation: &pb::Conversation) -> &str {
    if conversation.customer_name.is_empty() { &conversation.customer_id } else { &conversation.customer_name }
}

/// The name, the method and the confirmation of an action's form.
pub(crate) fn action_metadata(action: AgentAction) -> (&'static str, &'static str, &'static str) {
    match action {
        AgentAction::Take => ("take", "/baton.v1.ConversationService/Take", "The conversation is yours."),
        AgentAction::Release => ("leave", "/baton.v1.ConversationService/Release", "The conversation is released."),
        AgentAction::Reply => ("reply", "/baton.v1.ConversationService/Reply", "The reply is being sent."),
        AgentAction::Note => ("note", "/baton.v1.ConversationService/AddNote", "The note is added."),
        AgentAction::Close => ("close", "/baton.v1.ConversationService/Close", "The conversation is closed."),
    }
}

pub(crate) async fn perform(
    context: PageContext<'_>,
    form: &PageUrl,
    action: AgentAction,
) -> Result<PageResponse, ConsoleError> {
    let visitor = context.visitor;
    let action = if form.get("kind") == "note" { AgentAction::Note } else { action };
    // Without a login the name is not a person's, and an agent's own address is not for customers.
    let sender_name =
        Some(visitor.name.clone()).filter(|name| name != "console" && !name.contains('@')).unwrap_or_default();
    let (channel, to) = form.get("channel").split_once(composer::ROUTE_SEPARATOR).unwrap_or((form.get("channel"), ""));
    let request = pb::ConversationAction {
        workspace: 0,
        customer_id: form.get_owned("customer"),
        revision: form.number("revision"),
        by: visitor.name.clone(),
        text: form.get("text").replace("\r\n", "\n"),
        channel: channel.to_owned(),
        to: to.to_owned(),
        sender_name,
        cancel_waiting: form.get("waiting") == "cancel",
    };
    let mut client = visitor.api.conversations();
    let sent = request.clone();
    let result = match action {
        AgentAction::Take => client.take(sent).await,
        AgentAction::Release => client.release(sent).await,
        AgentAction::Reply => client.reply(sent).await,
        AgentAction::Note => client.add_note(sent).await,
        AgentAction::Close => client.close(sent).await,
    };
    let done = match result {
        Ok(response) => response.into_inner(),
        Err(status) => {
            return Box::pin(show(context, Some(RejectedForm { form, problem: status.into() })))
                .await
                .map(PageResponse::Page);
        }
    };
    // The conversation is open again if the customer has written meanwhile, or the reply has failed.
    if action == AgentAction::Reply
        && !form.get("close").is_empty()
        && let Some(after) = done.conversation.filter(|after| !done.duplicate && after.state == "waiting")
    {
        let request = pb::ConversationAction { revision: after.revision, text: String::new(), ..request };
        client
            .close(request)
            .await
            .map_err(|status| ConsoleError::from(status).with_progress("The reply is being sent"))?;
    }
    Ok(PageResponse::Redirect(
        context.page.clone().with("earlier", "").with("done", FormAction::Conversation(action).name()),
    ))
}
