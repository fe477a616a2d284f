//! Tests that unsigned events, whose sender has not proved the customer's identity, cannot change where messages go.
//!
//! The events arrive with all their fields, as from a node that does not know the channels and so cannot filter out
//! addresses. `Fixture` is one in-memory customer with published documents and a manual clock.

use baton_governance::country_of;
use baton_model::profile::Profile;
use baton_model::text_id::ChannelId;

use super::*;
use crate::replay::{RecordedHistory, ReplayDocuments, replay};

const CHANNELS: &str = "
{kind: Channel, id: push, type: push}
---
{kind: Channel, id: telegram, type: chat, trait: telegram_id}
---
{kind: Channel, id: team, type: chat, trait: group}
";

/// A journey that copies the trait `new_email` to `email` by way of a third trait.
const COPY_JOURNEY: &str = "
kind: Journey
id: copy
category: transactional
entry: {event: Confirmed}
steps:
  - {id: first, update_profile: {set: {next_email: customer.traits.new_email}}}
  - {id: second, update_profile: {set: {email: customer.traits.next_email}}, on_error: continue}
";

impl Fixture {
    fn with_documents(documents: &str) -> Self {
        let mut fixture = Self::new();
        fixture.library.insert(Arc::new(publish(documents, 2)));
        fixture
    }

    /// Advances the clock by a second, ingests an event and asserts that it is accepted. `json` has the event's `name`,
    /// `traits` and `context`, all optional.
    fn ingest_json(&mut self, is_unsigned: bool, json: &str) -> Decision {
        let call: Fields = serde_json::from_str(json).unwrap();
        let part =
            |name: &str| if let Some(Value::Map(fields)) = call.get(name) { fields.clone() } else { Fields::new() };
        let name = call.get("name").and_then(Value::as_str).unwrap_or("Seen");
        let kind = if name == "group" { EventKind::Group } else { EventKind::Track };
        self.now += SignedDuration::from_secs(1);
        // An event is unsigned if it has this id prefix and is also marked as historical.
        let id = format!("{}{}", if is_unsigned { "unsigned:" } else { "" }, self.now);
        let traits = part("traits");
        let context = part("context").into();
        let event = Event { traits, context, historical: is_unsigned, ..event(&id, kind, name) };
        assert!(!is_unsigned || crate::registered_device(&event).is_none());
        let decision = self.apply(CustomerCommand::Ingest(Box::new(event)));
        assert_eq!(decision.response, CommandResponse::Ingest(IngestVerdict::Accepted), "{json}");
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
    let mut fixture = Fixture::with_documents(CHANNELS);
    let own = r#"{"traits": {"email": "ana@example.org", "phone": "0151 1234567", "telegram_id": 7, "group": "g"},
            "context": {"locale": "de-DE", "device": {"token": "old"}}}"#;
    fixture.ingest_json(false, own);
    fixture.ingest_json(false, r#"{"context": {"device": {"token": "new"}}}"#);
    let before = fixture.profile().clone();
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
        fixture.ingest_json(true, json);
        assert_eq!(*fixture.profile(), before, "{json}");
    }
    for json in [r#""locale": "en-GB""#, r#""country": "GB""#, r#""address": {"country": "GB"}"#] {
        fixture.ingest_json(true, &format!(r#"{{"traits": {{"plan": "pro", "telegram_id": 8, {json}}}}}"#));
        assert_eq!(country_of(fixture.profile()).as_deref(), Some("DE"), "{json}");
        assert_eq!(fixture.profile().text_trait("plan"), Some("pro"));
        assert_eq!(fixture.profile().traits.len(), before.traits.len() + 1, "{json}");
    }
}

#[test]
fn an_unsigned_trait_becomes_an_address_only_after_a_trusted_event_confirms_it() {
    let mut fixture = Fixture::new();
    let values = r#"{"traits": {"telegram_id": "chat"}, "context": {"locale": "en-GB"}}"#;
    fixture.ingest_json(true, values);
    assert_eq!(country_of(fixture.profile()).as_deref(), Some("GB"), "without a phone number, the locale is harmless");
    fixture.library.insert(Arc::new(publish(CHANNELS, 2)));
    fixture.ingest_json(false, r#"{"traits": {"phone": "0151 1234567"}}"#);
    assert_eq!((fixture.address("telegram"), country_of(fixture.profile())), (None, None));
    fixture.ingest_json(false, values);
    assert_eq!((fixture.address("telegram"), country_of(fixture.profile())), (Some("chat".into()), Some("GB".into())));
}

#[test]
fn a_journey_copies_no_unsigned_value_into_an_address_and_neither_does_its_replay() {
    let mut fixture = Fixture::with_documents(COPY_JOURNEY);
    let mut inputs = Vec::new();
    let mut records = Vec::new();
    for (is_unsigned, json, email) in [
        (false, r#"{"traits": {"email": "old@example.org"}}"#, "old@example.org"),
        (true, r#"{"traits": {"new_email": "new@example.org"}}"#, "old@example.org"),
        (false, r#"{"name": "Confirmed"}"#, "old@example.org"),
        (false, r#"{"name": "Confirmed", "traits": {"new_email": "new@example.org"}}"#, "new@example.org"),
    ] {
        let decision = fixture.ingest_json(is_unsigned, json);
        assert_eq!(fixture.profile().text_trait("email"), Some(email), "{json}");
        inputs.extend(decision.history);
        records.extend(decision.records);
    }
    let recorded = RecordedHistory { customer: fixture.customer.id().clone(), inputs };
    let documents = ReplayDocuments::Original(Arc::new(fixture.library));
    assert_eq!(replay(recorded, documents, ClusterId(1), &fixture.settings, fixture.now), Ok(records));
}

#[test]
fn a_trusted_country_stays_for_a_phone_number_that_comes_later() {
    let mut fixture = Fixture::new();
    fixture.ingest_json(false, r#"{"traits": {"country": "DE"}}"#);
    fixture.ingest_json(true, r#"{"traits": {"country": "FR"}}"#);
    fixture.ingest_json(false, r#"{"traits": {"phone": "0151 1234567"}}"#);
    assert_eq!(fixture.profile().country_traits().get("country").and_then(Value::as_str), Some("DE"));
}

#[test]
fn a_late_order_reaches_a_goal_unless_it_is_unsigned() {
    let mut fixture = Fixture::with_documents(
        "{kind: Journey, id: wait, category: service, entry: {event: Seen}, goal: {event: Paid}, steps: [{id: wait, delay: {for: 9d}}]}",
    );
    fixture.ingest_json(false, "{}");
    assert_eq!(fixture.ingest_json(true, r#"{"name": "Paid"}"#).counted, []);
    let late = Event { historical: true, ..event("late", EventKind::Track, "Paid") };
    assert_eq!(
        fixture.apply(CustomerCommand::Ingest(Box::new(late))).counted[0].key.measure,
        baton_stats::CounterKind::Goal
    );
}
