//! A customer's timeline, newest first: their events, and each decision as a sentence that expands to its checks.
//!
//! All decisions about one message share one line, at the position of the first.

use baton_model::conversation::AGENT_REPLY_ID;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::api::display_name;
use crate::components::clock::TimeFormatter;
use crate::components::text::{branch_label, fields, is_blank, object, prose};
use crate::components::{checks, message_status};
use crate::page_url::PageUrl;

pub(super) struct TimelineView<'a> {
    pub(super) customer: &'a str,
    /// The customer's messages in their current state.
    pub(super) messages: &'a [pb::Message],
    /// The published documents, for their names.
    pub(super) documents: &'a [pb::Definition],
    pub(super) clock: &'a TimeFormatter,
    /// Whether routine steps and attempts are shown too.
    pub(super) shows_all: bool,
}

/// One line of the timeline, with its expandable details.
struct TimelineLine {
    /// The element id, which is stable across live updates.
    id: String,
    tone: &'static str,
    text: Html,
    /// Whether the text contains links. A separate "why" then expands the line, because a button must not contain a
    /// link.
    has_links: bool,
    details: Html,
}

impl TimelineView<'_> {
    pub(super) fn render(&self, entries: &[pb::TimelineEntry]) -> Html {
        let records: Vec<&pb::DecisionRecord> = entries.iter().rev().flat_map(|entry| &entry.records).collect();
        let mut lines = Vec::new();
        for entry in entries {
            let decided = entry.records.iter().rev().filter_map(|record| self.decision_line(record, &records));
            lines.extend(
                decided.chain(self.input_line(entry)).map(|line| (self.clock.day(entry.time), entry.time, line)),
            );
        }
        html! {
            @for day in lines.chunk_by(|one, other| one.0 == other.0) {
                h2.day { (day[0].0) }
                ol.life { @for (_, at, TimelineLine { id, tone, text, has_links, details: more }) in day {
                    li {
                        (self.clock.hour(*at))
                        span class={ "dot " (tone) } {}
                        @if is_blank(more) { div { (text) } }
                        @else if *has_links { div { (text) " " details.why id=(id) { summary { "why" } (more) } } }
                        @else { details id=(id) { summary { (text) } (more) } }
                    }
                } }
            }
        }
    }

    fn input_line(&self, entry: &pb::TimelineEntry) -> Option<TimelineLine> {
        let id = format!("input-{}", entry.number);
        let Some(event) = &entry.event else {
            let text = html! { bdi.soft[entry.routine] { (entry.summary) } };
            return (self.shows_all || !entry.routine).then(|| TimelineLine {
                id,
                tone: "",
                text,
                has_links: false,
                details: html! {},
            });
        };
        let name = if event.r#type() == pb::EventType::Identify { "Profile updated" } else { &event.name };
        let event_details = entry.event_details.trim_start();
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
        Some(TimelineLine {
            id,
            tone: "did",
            text: html! { b { bdi { (name) } } " " bdi.soft { (event_details) } },
            has_links: false,
            details: more,
        })
    }

    fn decision_line(&self, record: &pb::DecisionRecord, all: &[&pb::DecisionRecord]) -> Option<TimelineLine> {
        let id = format!("decision-{}", record.number);
        let about: Vec<_> = all.iter().filter(|other| record.verdict == "send" && other.send == record.send).collect();
        if about.first().is_some_and(|first| first.number == record.number) {
            let known = self.messages.iter().find(|message| message.id == record.send);
            let refused = about.iter().rev().find(|one| one.checks.iter().any(|check| !check.passed));
            let decisive =
                refused.filter(|_| known.is_none_or(|message| message.state != "accepted")).unwrap_or(&about[0]);
            return Some(self.message_line(id, record, known, &decisive.checks));
        }
        // The line of the input already shows who paused or resumed the customer.
        let is_routine = match record.verdict.as_str() {
            "send" | "paused" | "resumed" => true,
            "step_left" => record.checks.is_empty() && !record.way.starts_with("variant"),
            _ => false,
        };
        let tone =
            if matches!(record.verdict.as_str(), "no_send" | "entry_refused" | "bound_reached") { "off" } else { "" };
        (self.shows_all || !is_routine).then(|| TimelineLine {
            id,
            tone,
            text: describe_decision(self.customer, record, self.documents, self.clock),
            has_links: true,
            details: checks::list(&record.checks),
        })
    }

    fn message_line(
        &self,
        id: String,
        first: &pb::DecisionRecord,
        known: Option<&pb::Message>,
        checks: &[pb::Check],
    ) -> TimelineLine {
        // For an expired message, only the checks show what deferred it.
        let reason = |message: &pb::Message| {
            checks::refusal(checks)
                .filter(|_| message.state == "expired")
                .unwrap_or_else(|| message_status::reason(message))
        };
        let text = html! {
            b { bdi { (first.channel) } } " " bdi { (known.map_or(first.step.as_str(), |message| display_name(self.documents, "Template", &message.template))) } " "
            @if let Some(message) = known {
                (message_status::pill(message)) " "
                span.soft { (reason(message)) }
            } @else {
                span.pill { (message_status::label(&first.fate)) }
            }
        };
        let more = html! {
            (checks::list(checks))
            p.onward {
                a href=(PageUrl::message(self.customer, &first.send)) { "Open the message" }
                " from " (explain_link(self.customer, "Journey", &first.journey, self.documents))
            }
        };
        TimelineLine {
            id,
            tone: known.map_or("", |message| message_status::name_and_tone(message).1),
            text,
            has_links: false,
            details: more,
        }
    }
}

/// A decision in a sentence.
pub(in crate::pages) fn describe_decision(
    customer: &str,
    record: &pb::DecisionRecord,
    documents: &[pb::Definition],
    clock: &TimeFormatter,
) -> Html {
    let journey = explain_link(customer, "Journey", &record.journey, documents);
    let segment = explain_link(customer, "Segment", &record.segment, documents);
    let word = if record.refused_by.is_empty() { &record.reason } else { &record.refused_by };
    let reason = html! { (message_status::label(word)) @if !record.detail.is_empty() && word != "entry_where" { " (" (prose(&record.detail)) ")" } };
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
            "send" if matches!(record.fate.as_str(), "dead" | "guard_false") => {
                bdi { (record.channel) } " " bdi { (record.step) } " not sent: " (message_status::label(&record.fate))
                @if !record.detail.is_empty() { " (" (prose(&record.detail)) ")" }
            },
            "step_left" => {
                "In " (journey) ", moved from " bdi { (record.step) } " to "
                @if record.next_step.is_empty() { "the end" } @else { bdi { (record.next_step) } } ": " bdi { (branch_label(&record.way)) } "."
            },
            _ => (prose(&record.summary)),
        }
    }
}

/// Renders a link to the page that explains why the customer is or is not in a journey or segment.
pub(super) fn explain_link(customer: &str, kind: &str, id: &str, documents: &[pb::Definition]) -> Html {
    if id == AGENT_REPLY_ID {
        return html! { "an agent" };
    }
    let page = PageUrl::new("why").with("customer", customer).with(&kind.to_lowercase(), id);
    html! { a href=(page) { bdi { (display_name(documents, kind, id)) } } }
}
