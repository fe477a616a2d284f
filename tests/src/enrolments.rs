//! A journey for fault tests, and the check of its results. Each event starts its own enrolment, which sends one
//! message, waits for one timer and exits.

use std::collections::{BTreeMap, BTreeSet};

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};

use crate::timeline::FullTimeline;

/// Step `wait` of [`documents`]: how long each enrolment waits after its message.
pub const WAIT: SignedDuration = SignedDuration::from_secs(1);

/// Returns a channel and its journey. The event's property `note` becomes the text of the message.
pub fn documents(channel: &str, kind: &str, event: &str) -> String {
    CHANNEL.replace("CHANNEL", channel).replace("KIND", kind).replace("EVENT", event)
}

/// The template of every message.
pub const TEMPLATE: &str = "
kind: Template
id: note
subject: A note
text: '{{ vars.note }}'
vars: {note: {}}
";

/// A channel and its journey.
const CHANNEL: &str = "
---
kind: Channel
id: CHANNEL
type: KIND
---
kind: Journey
id: by-CHANNEL
category: transactional
entry: {event: EVENT, key: event.properties.note}
reentry: {policy: never, max_concurrent: 1000}
steps:
  - {id: note, message: {channel: CHANNEL, template: note, vars: {note: context.note}}}
  - {id: wait, delay: {for: PT1S}}
  - {id: done, exit: waited}
";

/// Asserts that each event started one enrolment, whose message was accepted, whose timer fired once and not early, and
/// which ended. Returns the send ids.
pub fn verify(customer: &str, timeline: &FullTimeline, events: usize) -> Vec<String> {
    let distinct = |records: &[&pb::DecisionRecord], what: &str| {
        let distinct: BTreeSet<String> = records.iter().map(|record| record.enrolment.clone()).collect();
        assert_eq!(distinct.len(), records.len(), "{customer}: an enrolment {what} twice");
        distinct
    };
    let entered = distinct(&timeline.verdicts("entered"), "began");
    assert_eq!(entered.len(), events, "{customer}: one enrolment per event");
    let mut left = timeline.verdicts("step_left");
    left.retain(|record| record.step == "wait");
    let fired: BTreeMap<String, Timestamp> = left.iter().map(|record| (record.enrolment.clone(), at(record))).collect();
    assert_eq!(distinct(&left, "had its timer fire"), entered, "{customer}: every timer fires");
    assert_eq!(distinct(&timeline.verdicts("exited"), "ended"), entered, "{customer}: every enrolment ends");
    let accepted = timeline.send_outcomes("accepted");
    for record in &accepted {
        let waited = fired[&record.enrolment].duration_since(at(record));
        assert!(waited >= WAIT, "{customer}: a timer of {WAIT} fired after {waited}");
    }
    assert_eq!(distinct(&accepted, "had its message accepted"), entered, "{customer}");
    timeline.send_outcomes("released").into_iter().map(|record| record.send.clone()).collect()
}

fn at(record: &pb::DecisionRecord) -> Timestamp {
    instant::from_pb(record.at.unwrap()).unwrap()
}
