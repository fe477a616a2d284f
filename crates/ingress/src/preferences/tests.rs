//! Tests of the page contents and the events for preference changes, with three topics. A statement is a customer's
//! explicit choice about a topic.

use baton_control::settings::days;
use baton_journey::parse::parse_all;
use baton_journey::publish;
use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;
use jiff::Timestamp;

use super::*;

const TOPICS: &str = "
{kind: Topic, id: offers, default: subscribed, name: Weekly offers, description: Each Friday}
---
{kind: Topic, id: cart_reminders, default: subscribed}
---
{kind: Topic, id: news, default: unsubscribed}
";

fn definitions() -> Definitions {
    publish(&parse_all(&[SourceText::new("topics.yaml", TOPICS)]).unwrap(), DefinitionsVersion(1), days(400)).unwrap()
}

fn topic(id: &str) -> TopicId {
    TopicId::new(id).unwrap()
}

/// Parses statements, each dated one second after the Unix epoch: `offers+` subscribes and `offers-` unsubscribes.
fn stated(words: &str) -> TopicStatements {
    let statement = |word: &str| {
        let id = word.trim_end_matches(['+', '-']);
        let is_no = word.ends_with('-');
        let value = if is_no { Subscription::Unsubscribed } else { Subscription::Subscribed };
        (topic(id), StatedFact::new(value, Timestamp::from_second(1).unwrap(), String::new()))
    };
    words.split_whitespace().map(statement).collect()
}

#[test]
fn only_missing_statements_are_recorded() {
    let choose = |words: &str| {
        PreferenceChange::Choose(
            stated(words).into_iter().map(|(id, on)| (id, on.value == Subscription::Subscribed)).collect(),
        )
    };
    let table = [
        ("", PreferenceChange::OneClick, "offers-"),
        ("offers+", PreferenceChange::Unsubscribe, "offers-"),
        ("offers-", PreferenceChange::OneClick, ""),
        ("offers- news+", PreferenceChange::UnsubscribeFromAll, "cart_reminders- news-"),
        ("offers- news- cart_reminders-", PreferenceChange::UnsubscribeFromAll, ""),
        ("", choose("offers+ news-"), ""),
        ("", choose("offers- news+"), "news+ offers-"),
        ("offers-", choose("offers+ unpublished+"), "offers+"),
    ];
    for (before, change, expected) in table {
        let missing = missing_statements(&topic("offers"), &change, &stated(before), &definitions());
        let sign = |value| if value == Subscription::Subscribed { '+' } else { '-' };
        let actual: Vec<String> = missing.into_iter().map(|(id, value)| format!("{id}{}", sign(value))).collect();
        assert_eq!(actual.join(" "), expected, "{before} {change:?}");
    }
    let gone = missing_statements(
        &topic("gone"),
        &PreferenceChange::UnsubscribeFromAll,
        &stated("offers- news- cart_reminders-"),
        &definitions(),
    );
    assert_eq!(gone, [(topic("gone"), Subscription::Unsubscribed)], "a topic may be published again");
}

#[test]
fn page_shows_topic_names_and_effective_subscriptions() {
    let seen = choices(&topic("offers"), &stated("news+ offers-"), &definitions());
    let topics: Vec<_> =
        seen.topics.iter().map(|topic| (&*topic.name, &*topic.description, topic.subscribed)).collect();
    assert_eq!(topics, [("Cart reminders", "", true), ("News", "", true), ("Weekly offers", "Each Friday", false)]);
    assert_eq!(seen.topic.name, "Weekly offers");
    let gone = choices(&topic("old-sale"), &stated("old-sale+"), &definitions()).topic;
    assert_eq!((gone.name.as_str(), gone.subscribed), ("Old sale", true));
}

#[test]
fn repeated_change_has_the_same_event_id_until_another_statement() {
    let event = |before: Option<i64>, change| {
        let stated =
            |second| StatedFact::new(Subscription::Subscribed, Timestamp::from_second(second).unwrap(), String::new());
        subscription_event(&topic("offers"), Subscription::Unsubscribed, before.map(stated).as_ref(), &change, "")
    };
    let first = event(None, PreferenceChange::OneClick);
    assert_eq!(first.message_id, event(None, PreferenceChange::OneClick).message_id);
    assert_ne!(first.message_id, event(Some(1), PreferenceChange::OneClick).message_id);
    assert_ne!(
        event(Some(1), PreferenceChange::OneClick).message_id,
        event(Some(2), PreferenceChange::OneClick).message_id
    );
    let source = |event: Event| event.properties.text("source").map(str::to_owned);
    assert_eq!(source(first).as_deref(), Some("unsubscribe link"));
    assert_eq!(source(event(None, PreferenceChange::Unsubscribe)).as_deref(), Some("preference page"));
}
