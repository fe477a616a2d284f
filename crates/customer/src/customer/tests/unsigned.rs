//! Unsigned events and addresses. The events arrive unrestricted, as from a node that does not know the channels.

use baton_governance::country_of;
use baton_model::profile::Profile;
use baton_model::text_id::ChannelId;

use super::*;
use crate::replay::{Documents, Recorded, replay};

const CHANNELS: &str = "
{kind: Channel, id: push, type: push}
---
{kind: Channel, id: telegram, type: chat, trait: telegram_id}
---
{kind: Channel, id: team, type: chat, trait: group}
";

const COPIES: &str = "
kind: Journey
id: copy
category: transactional
entry: {event: Confirmed}
steps:
  - {id: first, update_profile: {set: {next_email: customer.traits.new_email}}}
  - {id: second, update_profile: {set: {email: customer.traits.next_email}}, on_error: continue}
";

impl Bench {
    fn with(documents: &str) -> Self {
        let mut bench = Self::new();
        bench.library.insert(Arc::new(publish(documents, 2)));
        bench
    }

    /// Applies the event that a JSON object describes, one second after the previous one.
    fn takes(&mut self, is_unsigned: bool, json: &str) -> Decision {
        let call: Fields = serde_json::from_str(json).unwrap();
        let part =
            |name: &str| if let Some(Value::Map(fields)) = call.get(name) { fields.clone() } else { Fields::new() };
        let name = call.get("name").and_then(Value::as_str).unwrap_or("Seen");
        let kind = if name == "group" { EventKind::Group } else { EventKind::Track };
        self.now += SignedDuration::from_secs(1);
        let id = format!("{}{}", if is_unsigned { "unsigned:" } else { "" }, self.now);
        let traits = part("traits");
        let context = part("context").into();
        let event = Event { traits, context, historical: is_unsigned, ..event(&id, kind, name) };
        assert!(!is_unsigned || crate::registered_device(&event).is_none());
        let decision = self.apply(Command::Ingest(Box::new(event)));
        assert_eq!(decision.answer, Answer::Ingest(IngestAnswer::Accepted), "{json}");
        decision
    }

    fn profile(&self) -> &Profile {
        self.customer.sections().profile
    }

    fn address(&self, channel: &str) -> Option<String> {
        let channel = &self.library.current().taxonomy.channels[&ChannelId::new(channel).unwrap()];
        channel.address(self.profile()).map(Into::into)
    }
}

#[test]
fn no_unsigned_event_changes_an_address() {
    for format in [DataFormat::STATISTICS, DataFormat::NEWEST] {
        let mut bench = Bench::with(CHANNELS);
        bench.settings.format = format;
        let own = r#"{"traits": {"email": "ana@example.org", "phone": "0151 1234567", "telegram_id": 7, "group": "g"},
            "context": {"locale": "de-DE", "device": {"token": "old"}}}"#;
        bench.takes(false, own);
        bench.takes(false, r#"{"context": {"device": {"token": "new"}}}"#);
        let before = bench.profile().clone();
        for json in [
            r#"{"traits": {"telegram_id": 8, "email": "eve@example.org", "phone": "+15550100"}}"#,
            r#"{"traits": {"telegram_id": null, "email": null}}"#,
            r#"{"traits": {"telegram_id": 7}}"#,
            r#"{"context": {"device": {"token": "old"}}}"#,
            r#"{"context": {"device": {"endpoint": "https://push.example/eve", "keys": {"auth": "a", "p256dh": "b"}}}}"#,
            r#"{"name": "Device Removed", "context": {"device": {"token": "new"}}}"#,
            r#"{"name": "group", "traits": {"size": 3}}"#,
            r#"{"context": {"locale": "en-GB"}}"#,
        ] {
            bench.takes(true, json);
            assert_eq!(*bench.profile(), before, "{json}");
        }
        for json in [r#""locale": "en-GB""#, r#""country": "GB""#, r#""address": {"country": "GB"}"#] {
            bench.takes(true, &format!(r#"{{"traits": {{"plan": "pro", "telegram_id": 8, {json}}}}}"#));
            assert_eq!(country_of(bench.profile()).as_deref(), Some("DE"), "{json}");
            assert_eq!(bench.profile().text_trait("plan"), Some("pro"));
            assert_eq!(bench.profile().traits.len(), before.traits.len() + 1, "{json}");
        }
    }
}

#[test]
fn a_value_from_before_it_was_an_address_counts_only_once_a_trusted_sender_states_it() {
    let mut bench = Bench::new();
    let values = r#"{"traits": {"telegram_id": "chat"}, "context": {"locale": "en-GB"}}"#;
    bench.takes(true, values);
    assert_eq!(country_of(bench.profile()).as_deref(), Some("GB"), "it is no part of an address yet");
    bench.library.insert(Arc::new(publish(CHANNELS, 2)));
    bench.takes(false, r#"{"traits": {"phone": "0151 1234567"}}"#);
    assert_eq!((bench.address("telegram"), country_of(bench.profile())), (None, None));
    bench.takes(false, values);
    assert_eq!((bench.address("telegram"), country_of(bench.profile())), (Some("chat".into()), Some("GB".into())));
}

#[test]
fn a_journey_copies_no_unsigned_value_into_an_address_and_neither_does_its_replay() {
    let mut bench = Bench::with(COPIES);
    let mut inputs = Vec::new();
    let mut records = Vec::new();
    for (is_unsigned, json, email) in [
        (false, r#"{"traits": {"email": "old@example.org"}}"#, "old@example.org"),
        (true, r#"{"traits": {"new_email": "new@example.org"}}"#, "old@example.org"),
        (false, r#"{"name": "Confirmed"}"#, "old@example.org"),
        (false, r#"{"name": "Confirmed", "traits": {"new_email": "new@example.org"}}"#, "new@example.org"),
    ] {
        let decision = bench.takes(is_unsigned, json);
        assert_eq!(bench.profile().text_trait("email"), Some(email), "{json}");
        inputs.extend(decision.history);
        records.extend(decision.records);
    }
    let recorded = Recorded { customer: bench.customer.id().clone(), inputs };
    let documents = Documents::OfThen(Arc::new(bench.library));
    assert_eq!(replay(recorded, documents, ClusterId(1), &bench.settings, bench.now), Ok(records));
}

#[test]
fn a_trusted_country_stays_for_a_phone_number_that_comes_later() {
    let mut bench = Bench::new();
    bench.takes(false, r#"{"traits": {"country": "DE"}}"#);
    bench.takes(true, r#"{"traits": {"country": "FR"}}"#);
    bench.takes(false, r#"{"traits": {"phone": "0151 1234567"}}"#);
    assert_eq!(bench.profile().country_traits().get("country").and_then(Value::as_str), Some("DE"));
}

#[test]
fn a_late_order_reaches_a_goal_unless_it_is_unsigned() {
    let mut bench = Bench::with(
        "{kind: Journey, id: wait, category: service, entry: {event: Seen}, goal: {event: Paid}, steps: [{id: wait, delay: {for: 9d}}]}",
    );
    bench.takes(false, "{}");
    assert_eq!(bench.takes(true, r#"{"name": "Paid"}"#).counted, []);
    let late = Event { historical: true, ..event("late", EventKind::Track, "Paid") };
    assert_eq!(bench.apply(Command::Ingest(Box::new(late))).counted[0].figure.measure, baton_stats::Measure::Goal);
}
