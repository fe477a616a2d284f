//! A customer's life, the newest first: what they did, and each decision in a sentence with its checks behind it.
//!
//! The decisions about one message are one line, where the first of them stands.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use crate::address::Address;
use crate::parts::clock::Clock;
use crate::parts::text::{fields, object, prose};
use crate::parts::{checks, fate};

pub(super) struct Life<'a> {
    pub(super) customer: &'a str,
    /// As they are now.
    pub(super) messages: &'a [pb::Message],
    pub(super) clock: &'a Clock,
    /// Also what is routine.
    pub(super) shows_all: bool,
}

/// One line, and what opens below it.
struct Line {
    /// Stays the same while the page changes.
    id: String,
    tone: &'static str,
    text: Markup,
    /// Then a word behind it opens the line, since no link may stand in a button.
    has_links: bool,
    more: Markup,
}

impl Life<'_> {
    pub(super) fn of(&self, entries: &[pb::TimelineEntry]) -> Markup {
        let records: Vec<&pb::DecisionRecord> = entries.iter().rev().flat_map(|entry| &entry.records).collect();
        let mut lines = Vec::new();
        for entry in entries {
            let decided = entry.records.iter().rev().filter_map(|record| self.decided(record, &records));
            lines.extend(decided.chain(self.input(entry)).map(|line| (self.clock.day(entry.time), entry.time, line)));
        }
        html! {
            @for day in lines.chunk_by(|one, other| one.0 == other.0) {
                h2.day { (day[0].0) }
                ol.life { @for (_, at, Line { id, tone, text, has_links, more }) in day {
                    li {
                        (self.clock.hour(*at))
                        span class={ "dot " (tone) } {}
                        @if more.0.is_empty() { div { (text) } }
                        @else if *has_links { div { (text) " " details.why id=(id) { summary { "why" } (more) } } }
                        @else { details id=(id) { summary { (text) } (more) } }
                    }
                } }
            }
        }
    }

    fn input(&self, entry: &pb::TimelineEntry) -> Option<Line> {
        let id = format!("input-{}", entry.number);
        let Some(event) = &entry.event else {
            let text = html! { bdi.soft[entry.routine] { (entry.summary) } };
            return (self.shows_all || !entry.routine).then(|| Line {
                id,
                tone: "",
                text,
                has_links: false,
                more: html! {},
            });
        };
        let name = if event.r#type() == pb::EventType::Identify { "Profile updated" } else { &event.name };
        let telling = entry.event_details.trim_start();
        let objects = [
            object(event.traits.as_ref(), &event.traits_json),
            object(event.properties.as_ref(), &event.properties_json),
            object(event.context.as_ref(), &event.context_json),
        ];
        let more = html! {
            div.inset {
                @for object in &objects { (fields(object)) }
                p.soft { "Event " code { bdi { (event.message_id) } } @if event.historical { " (historical: triggers nothing)" } }
            }
        };
        Some(Line {
            id,
            tone: "did",
            text: html! { b { bdi { (name) } } " " bdi.soft { (telling) } },
            has_links: false,
            more,
        })
    }

    fn decided(&self, record: &pb::DecisionRecord, all: &[&pb::DecisionRecord]) -> Option<Line> {
        let id = format!("decision-{}", record.number);
        let about: Vec<_> = all.iter().filter(|other| record.verdict == "send" && other.send == record.send).collect();
        if about.first().is_some_and(|first| first.number == record.number) {
            let known = self.messages.iter().find(|message| message.id == record.send);
            let refused = about.iter().rev().find(|one| one.checks.iter().any(|check| !check.passed));
            let telling =
                refused.filter(|_| known.is_none_or(|message| message.state != "accepted")).unwrap_or(&about[0]);
            return Some(self.message(id, record, known, &telling.checks));
        }
        // Who paused or resumed stands with their input.
        let is_routine = match record.verdict.as_str() {
            "send" | "paused" | "resumed" => true,
            "step_left" => record.checks.is_empty() && !record.way.starts_with("variant"),
            _ => false,
        };
        let tone =
            if matches!(record.verdict.as_str(), "no_send" | "entry_refused" | "bound_reached") { "off" } else { "" };
        (self.shows_all || !is_routine).then(|| Line {
            id,
            tone,
            text: sentence(self.customer, record, self.clock),
            has_links: true,
            more: checks::list(&record.checks),
        })
    }

    fn message(
        &self,
        id: String,
        first: &pb::DecisionRecord,
        known: Option<&pb::Message>,
        checks: &[pb::Check],
    ) -> Line {
        // Of one that has expired, only its checks say what held it.
        let reason = |message: &pb::Message| {
            checks::refusal(checks).filter(|_| message.state == "expired").unwrap_or_else(|| fate::reason(message))
        };
        let text = html! {
            b { bdi { (first.channel) } } " " bdi { (known.map_or(&first.step, |message| &message.template)) } " "
            @if let Some(message) = known { (fate::pill(message)) " " span.soft { (reason(message)) } } @else { span.pill { (fate::label(&first.fate)) } }
        };
        let more = html! {
            (checks::list(checks))
            p.onward { a href=(Address::message(self.customer, &first.send)) { "Open the message" } " from " (why(self.customer, "journey", &first.journey)) }
        };
        Line { id, tone: known.map_or("", |message| fate::of(message).1), text, has_links: false, more }
    }
}

/// A decision in a sentence.
pub(in crate::pages) fn sentence(customer: &str, record: &pb::DecisionRecord, clock: &Clock) -> Markup {
    let journey = why(customer, "journey", &record.journey);
    let segment = why(customer, "segment", &record.segment);
    let word = if record.refused_by.is_empty() { &record.reason } else { &record.refused_by };
    let reason = html! { (fate::label(word)) @if !record.detail.is_empty() && word != "entry_where" { " (" (prose(&record.detail)) ")" } };
    html! {
        @match record.verdict.as_str() {
            "entered" => { "Entered the journey " (journey) "." },
            "entry_refused" => { "Did not enter " (journey) ": " (reason) "." },
            "exited" => { "Left the journey " (journey) ": " (reason) "." },
            "goal_reached" => { "Reached the goal of " (journey) "." },
            "segment_entered" => { "Entered the segment " (segment) "." },
            "segment_left" => { "Left the segment " (segment) "." },
            "send" if record.fate == "deferred" && record.next.is_some() => {
                bdi { (record.channel) } " " bdi { (record.step) } " deferred until " (clock.full(record.next)) ": " (reason)
            },
            "step_left" => {
                "In " (journey) ", moved from " bdi { (record.step) } " to "
                @if record.next_step.is_empty() { "the end" } @else { bdi { (record.next_step) } } ": " bdi { (record.way) } "."
            },
            _ => (prose(&record.summary)),
        }
    }
}

/// A journey or a segment, as a link to what it has to do with the customer.
pub(super) fn why(customer: &str, kind: &str, id: &str) -> Markup {
    html! { a href=(Address::of("why").with("customer", customer).with(kind, id)) { bdi { (id) } } }
}
