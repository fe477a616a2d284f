//! The page behind an unsubscribe link.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use baton_model::brand::Text;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::TopicId;
use baton_ports::preferences::{PreferenceChange, TopicChoice, TopicPreferences};
use baton_ports::public_paths::TEST_TOKEN;
use maud::{Html, html};

use super::PagesState;
use super::form::{self, ACTION, ALL, SHOWN, SHOWN_TICKED, THIS, TICKED, TOPIC};
use super::page::RecipientPage;

pub(super) async fn show(
    State(pages): State<Arc<PagesState>>,
    Path(link): Path<String>,
    page: RecipientPage,
) -> Response {
    let Ok(_permit) = pages.permits.try_acquire() else { return page.busy() };
    if link == TEST_TOKEN {
        return page.test_message_notice();
    }
    let choices = match pages.preferences.read(link).await {
        Ok(choices) => choices,
        Err(error) => return page.error_response(&error),
    };
    let page = page.for_recipient(&choices.recipient);
    let body = html! { (this_topic(&page, &choices)) (topics(&page, Text::Topics, &choices.topics)) (unsubscribe_all_form(&page)) };
    page.show(page.text(Text::Heading), &body)
}

pub(super) async fn change(
    State(pages): State<Arc<PagesState>>,
    Path(link): Path<String>,
    page: RecipientPage,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let Ok(_permit) = pages.permits.try_acquire() else { return page.busy() };
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let Some(requested) = form::parse_change(content_type, &body) else {
        return page.notice(StatusCode::BAD_REQUEST, Text::NotUnderstood, Text::OpenAgain);
    };
    let choices = match pages.preferences.change(link, requested.clone()).await {
        Ok(choices) => choices,
        Err(error) => return page.error_response(&error),
    };
    let page = page.for_recipient(&choices.recipient);
    let others = html! { (topics(&page, Text::Topics, &choices.topics)) (unsubscribe_all_form(&page)) };
    match requested {
        // An email provider's program reads this.
        PreferenceChange::OneClick => format!("Unsubscribed from {}.\n", choices.topic.name).into_response(),
        PreferenceChange::Unsubscribe => {
            page.done(&page.filled(Text::Unsubscribed, page.topic(&choices.topic).0), &others)
        }
        PreferenceChange::Choose(_) => page.done(page.text(Text::Saved), &others),
        PreferenceChange::UnsubscribeFromAll => {
            let body = html! { (scope(&page)) (topics(&page, Text::Mistake, &choices.topics)) };
            page.done(page.text(Text::UnsubscribedAll), &body)
        }
    }
}

/// Renders why the link's message was sent, and the button that unsubscribes from its topic.
fn this_topic(page: &RecipientPage, TopicPreferences { topic, why, .. }: &TopicPreferences) -> Html {
    let name = page.topic(topic).0;
    let since = topic.since.map(|time| {
        let fill = |date: String, (part, format)| date.replace(part, &time.strftime(format).to_string());
        [("YYYY", "%Y"), ("MM", "%m"), ("DD", "%d")].into_iter().fold(page.text(Text::Date).to_owned(), fill)
    });
    html! {
        form method="post" {
            h2 { (page.text(Text::Why)) }
            @if let Some(why) = why { p { (why.get(Some(&page.language))) } }
            p {
                (page.filled(Text::SentUnder, name))
                @if let Some(date) = since { " " (page.filled(Text::SubscribedOn, &date)) }
            }
            @if topic.subscribed {
                button.first name=(ACTION) value=(THIS) { (page.filled(Text::Unsubscribe, name)) }
            } @else {
                p { (page.filled(Text::NotSubscribed, name)) }
            }
        }
    }
}

fn topics(page: &RecipientPage, heading: Text, topics: &[TopicChoice]) -> Html {
    html! {
        @if !topics.is_empty() {
            form method="post" autocomplete="off" {
                fieldset { legend { (page.text(heading)) } @for topic in topics { (row(page, topic)) } }
                button name=(ACTION) value=(TICKED) { (page.text(Text::Save)) }
            }
        }
    }
}

fn row(page: &RecipientPage, topic: &TopicChoice) -> Html {
    let (name, description) = page.topic(topic);
    let checkbox = |id: &TopicId, is_on: bool| {
        let shown = if is_on { SHOWN_TICKED } else { SHOWN };
        html! { input type="checkbox" name=(TOPIC) value=(id) checked[is_on]; input type="hidden" name=(shown) value=(id); }
    };
    html! {
        div.topic {
            label { span { (name) small { (description) } } (checkbox(&topic.id, topic.subscribed)) }
            @if !topic.channels.is_empty() {
                div.channels role="group" aria-label=(name) {
                    @for channel in &topic.channels {
                        label { (checkbox(&channel.id, channel.subscribed)) (page.text(label(channel.kind))) }
                    }
                }
            }
        }
    }
}

/// It is offered even if no listed topic is subscribed, because it also covers hidden and future ones.
fn unsubscribe_all_form(page: &RecipientPage) -> Html {
    html! {
        form method="post" {
            h2 { (page.text(Text::AllHeading)) }
            (scope(page))
            button name=(ACTION) value=(ALL) { (page.text(Text::UnsubscribeAll)) }
        }
    }
}

fn scope(page: &RecipientPage) -> Html {
    html! { p.soft { (page.text(Text::AllExplained)) " " (page.text(Text::Essential)) } }
}

fn label(kind: ChannelKind) -> Text {
    match kind {
        ChannelKind::Email => Text::Email,
        ChannelKind::Sms => Text::Sms,
        ChannelKind::Whatsapp => Text::Whatsapp,
        ChannelKind::Voice => Text::Voice,
        ChannelKind::Push => Text::Push,
        ChannelKind::Chat => Text::Chat,
        ChannelKind::Inbox => Text::Inbox,
        ChannelKind::Webhook => Text::Webhook,
    }
}
