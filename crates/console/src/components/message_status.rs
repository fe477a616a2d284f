//! Shows the status of a message. Its colour (the CSS class called its tone) always comes with a label.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::stats;
use super::text::{prose, spaced};

/// Each state of the API, an explanation, and its tone.
pub(crate) const STATES: [(&str, &str, &str); 12] = [
    ("dead", "Every delivery attempt failed; the message waits for a retry", "bad"),
    ("deferred", "Postponed by a policy or a pause", "wait"),
    ("released", "Passed all checks and is queued for delivery", "now"),
    ("attempting", "Being sent to the provider", "now"),
    ("accepted", "Sent: the provider accepted the message", "good"),
    ("unknown", "May have been sent: the provider gave no clear response", "wait"),
    ("failed", "Not sent: delivery failed permanently", "bad"),
    ("render_error", "Not sent: the template could not be rendered", "bad"),
    ("dropped", "Not sent: stopped by a check or an operator", "off"),
    ("cancelled", "Not sent: cancelled before delivery", "off"),
    ("expired", "Not sent: deferred for too long", "off"),
    ("guard_false", "Not sent: the condition for sending was not met", "off"),
];

/// The reports by which lists can be filtered besides states.
pub(crate) const REPORTS: [(&str, &str); 2] = [("bounced", "bounced"), ("complained", "complained")];

/// Whether the message was sent, may have been, or is still pending.
pub(crate) fn may_arrive(message: &pb::Message) -> bool {
    ["deferred", "released", "attempting", "dead", "accepted", "unknown"].contains(&message.state.as_str())
}

/// Returns the API name and the tone of the most significant delivery report, or else of the message's state.
pub(crate) fn name_and_tone(message: &pb::Message) -> (&str, &'static str) {
    let reports = [
        (message.complaint_time, "complained", "bad"),
        (message.bounce_time, "bounced", "bad"),
        (message.unsubscribe_time, "unsubscribed", "wait"),
        (message.reply_time, "replied", "good"),
        (message.click_time, "clicked", "good"),
        (message.open_time, "opened", "good"),
        (message.deliver_time, "delivered", "good"),
        (message.undeliver_time, "undelivered", "bad"),
    ];
    let reported = reports.into_iter().find_map(|(at, word, tone)| at.map(|_| (word, tone)));
    let state = STATES.into_iter().find(|(state, ..)| *state == message.state).map(|(word, _, tone)| (word, tone));
    reported.or(state).unwrap_or((&message.state, "off"))
}

pub(crate) fn pill(message: &pb::Message) -> Html {
    let (word, tone) = name_and_tone(message);
    let meaning = STATES.into_iter().find(|(state, ..)| *state == word).map(|(_, meaning, _)| meaning);
    html! { span class={ "pill " (tone) } title=[meaning] { (label(word)) } }
}

/// Renders why the message was not sent, or not yet. Empty for a sent message.
pub(crate) fn reason(message: &pb::Message) -> Html {
    let response = message.attempts.last().filter(|_| message.state != "accepted").map_or("", |last| &last.answer);
    let word = label(&message.refused_by);
    html! {
        @if !response.is_empty() && (message.reason == "provider" || word.is_empty()) { bdi { (response) } }
        @else { (word) @if !message.detail.is_empty() { ": " (prose(&message.detail)) } }
    }
}

/// Returns the label for a state or reason of the API, with jargon reworded.
pub(crate) fn label(word: &str) -> String {
    match word {
        "guard" | "guard_false" => stats::reason("guard"),
        "dead" => "out of attempts".to_owned(),
        "entry_where" | "unreachable" => stats::reason(word),
        _ => spaced(word),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_api_state_is_listed() {
        assert_eq!(BTreeSet::from(STATES.map(|(state, ..)| state)), BTreeSet::from(baton_wire::message::STATES));
    }
}
