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
use maud::{Markup, html};

use super::Pages;
use super::form::{self, ALL, SHOWN, SHOWN_TICKED, THIS, TICKED, TOPIC, WISH};
use super::page::Page;

pub(super) async fn show(State(pages): State<Arc<Pages>>, Path(link): Path<String>, page: Page) -> Response {
    let Ok(_place) = pages.places.try_acquire() else { return page.busy() };
    if link == TEST_TOKEN {
        return page.of_a_test();
    }
    let choices = match pages.preferences.read(link).await {
        Ok(choices) => choices,
        Err(error) => return page.refused(&error),
    };
    let page = page.of(&choices.recipient);
    let body =
        html! { (this_topic(&page, &choices)) (topics(&page, Text::Topics, &choices.topics)) (everything(&page)) };
    page.show(page.text(Text::Heading), &body)
}

pub(super) async fn change(
    State(pages): State<Arc<Pages>>,
    Path(link): Path<String>,
    page: Page,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let Ok(_place) = pages.places.try_acquire() else { return page.busy() };
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let Some(wish) = form::wish(content_type, &body) else {
        return page.notice(StatusCode::BAD_REQUEST, Text::NotUnderstood, Text::OpenAgain);
    };
    let choices = match pages.preferences.change(link, wish.clone()).await {
        Ok(choices) => choices,
        Err(error) => return page.refused(&error),
    };
    let page = page.of(&choices.recipient);
    let others = html! { (topics(&page, Text::Topics, &choices.topics)) (everything(&page)) };
    match wish {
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

/// Why the link's message was sent, and the button that ends its topic.
fn this_topic(page: &Page, TopicPreferences { topic, why, .. }: &TopicPreferences) -> Markup {
    let name = page.topic(topic).0;
    let since = topic.since.map(|time| {
        let fill = |date: String, (part, format)| date.replace(part, &time.strftime(format).to_string());
        [("YYYY", "%Y"), ("MM", "%m"), ("DD", "%d")].into_iter().fold(page.text(Text::Date).to_owned(), fill)
    });
    html! {
        form method="post" {
            h2 { (page.text(Text::Why)) }
            @if let Some(why) = why { p { (why) } }
            p {
                (page.filled(Text::SentUnder, name))
                @if let Some(date) = since { " " (page.filled(Text::SubscribedOn, &date)) }
            }
            @if topic.subscribed {
                button.first name=(WISH) value=(THIS) { (page.filled(Text::Unsubscribe, name)) }
            } @else {
                p { (page.filled(Text::NotSubscribed, name)) }
            }
        }
    }
}

fn topics(page: &Page, heading: Text, topics: &[TopicChoice]) -> Markup {
    html! {
        @if !topics.is_empty() {
            form method="post" autocomplete="off" {
                fieldset { legend { (page.text(heading)) } @for topic in topics { (row(page, topic)) } }
                button name=(WISH) value=(TICKED) { (page.text(Text::Save)) }
            }
        }
    }
}

fn row(page: &Page, topic: &TopicChoice) -> Markup {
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
fn everything(page: &Page) -> Markup {
    html! {
        form method="post" {
            h2 { (page.text(Text::AllHeading)) }
            (scope(page))
            button name=(WISH) value=(ALL) { (page.text(Text::UnsubscribeAll)) }
        }
    }
}

fn scope(page: &Page) -> Markup {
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
