//! Tests that the profile keeps the value with the latest event timestamp, in whatever order the events arrive.
//!
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use std::collections::BTreeMap;

use baton_model::profile::{Consent, Profile, Subscription};
use baton_model::send::MessageStatus;
use proptest::prelude::*;

use super::*;

/// An event that sets one `field` of the profile. `expected` is the field's value if this is the latest update, or
/// empty if the update removes it. The other members are the event's name and its JSON parts.
struct ProfileUpdate {
    field: &'static str,
    expected: &'static str,
    event: &'static str,
    properties: &'static str,
    context: &'static str,
    traits: &'static str,
}

const fn track(
    field: &'static str,
    expected: &'static str,
    event: &'static str,
    properties: &'static str,
) -> ProfileUpdate {
    ProfileUpdate { field, expected, event, properties, context: "{}", traits: "{}" }
}

const fn traits(field: &'static str, expected: &'static str, traits: &'static str) -> ProfileUpdate {
    ProfileUpdate { field, expected, event: "identify", properties: "{}", context: "{}", traits }
}

const fn with_context(field: &'static str, expected: &'static str, context: &'static str) -> ProfileUpdate {
    ProfileUpdate { field, expected, event: "Seen", properties: "{}", context, traits: "{}" }
}

const UPDATES: &[ProfileUpdate] = &[
    traits("plan", "free", r#"{"plan": "free"}"#),
    traits("plan", "pro", r#"{"plan": "pro"}"#),
    traits("plan", "", r#"{"plan": null}"#),
    traits("email", "a@example.org", r#"{"email": "a@example.org"}"#),
    traits("email", "b@example.org", r#"{"email": "b@example.org"}"#),
    ProfileUpdate { event: "group", ..traits("group", "tea", r#"{"name": "tea"}"#) },
    ProfileUpdate { event: "group", ..traits("group", "cake", r#"{"name": "cake"}"#) },
    track("consent", "Granted", "Consent Changed", r#"{"purpose": "ads", "status": "granted"}"#),
    track("consent", "Denied", "Consent Changed", r#"{"purpose": "ads", "status": "denied"}"#),
    track("topic", "Subscribed", "Subscription Changed", r#"{"topic": "news", "status": "subscribed"}"#),
    track("topic", "Unsubscribed", "Subscription Changed", r#"{"topic": "news", "status": "unsubscribed"}"#),
    track("ticket", "high", "Ticket Opened", r#"{"ticket_id": "t1", "severity": "high"}"#),
    track("ticket", "", "Ticket Resolved", r#"{"ticket_id": "t1"}"#),
    track("ticket", "low", "Ticket Reopened", r#"{"ticket_id": "t1", "severity": "low"}"#),
    with_context("device", "ios", r#"{"device": {"token": "d1", "type": "ios"}}"#),
    with_context("device", "android", r#"{"device": {"token": "d1", "type": "android"}}"#),
    with_context("zone", "Europe/Prague", r#"{"timezone": "Europe/Prague"}"#),
    with_context("zone", "GMT+9", r#"{"timezone": "GMT+9"}"#),
    with_context("locale", "cs-CZ", r#"{"locale": "cs-CZ"}"#),
    with_context("locale", "ja-JP", r#"{"locale": "ja-JP"}"#),
];

impl ProfileUpdate {
    /// Builds the event for this update. `number` determines its id, and every third event is marked as historical.
    fn event(&self, number: usize, at: Timestamp) -> Event {
        let kind = match self.event {
            "identify" => EventKind::Identify,
            "group" => EventKind::Group,
            _ => EventKind::Track,
        };
        let fields = |json: &str| serde_json::from_str::<Fields>(json).unwrap();
        Event {
            timestamp: Some(at),
            client_timestamp: Some(at.to_string()),
            historical: number.is_multiple_of(3),
            properties: fields(self.properties).into(),
            context: fields(self.context).into(),
            traits: fields(self.traits),
            ..event(&format!("m{number}"), kind, self.event)
        }
    }
}

/// Returns the profile's values, spelled like `field` and `expected` in [`UPDATES`].
fn profile_values(profile: &Profile) -> BTreeMap<&'static str, String> {
    let text = |name: &str| profile.text_trait(name).map(str::to_owned);
    let group = profile.traits.get("group").and_then(|group| group.at(["name"])?.as_str());
    let consent = profile.consents.values().next().map(|stated| match stated.value {
        Consent::Granted => "Granted",
        Consent::Denied => "Denied",
    });
    let topic = profile.subscriptions.values().next().map(|stated| match stated.value {
        Subscription::Subscribed => "Subscribed",
        Subscription::Unsubscribed => "Unsubscribed",
    });
    let all = [
        ("plan", text("plan")),
        ("email", text("email")),
        ("group", group.map(str::to_owned)),
        ("consent", consent.map(str::to_owned)),
        ("topic", topic.map(str::to_owned)),
        ("ticket", profile.tickets.values().next().map(|ticket| ticket.severity.clone())),
        ("device", profile.devices.values().next().map(|device| device.kind.clone())),
        ("zone", profile.last_seen.timezone.clone().map(String::from)),
        ("locale", profile.last_seen.locale.clone().map(String::from)),
    ];
    all.into_iter().filter_map(|(field, value)| Some((field, value?))).collect()
}

/// Generates indices into [`UPDATES`] in timestamp order, and a permutation of their positions as the arrival order.
fn updates_and_arrival_order() -> impl Strategy<Value = (Vec<usize>, Vec<usize>)> {
    let updates = prop::collection::vec(0..UPDATES.len(), 1..40);
    updates.prop_flat_map(|updates| {
        let arrival: Vec<usize> = (0..updates.len()).collect();
        (Just(updates), Just(arrival).prop_shuffle())
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_latest_update_wins_in_any_arrival_order((updates, arrival) in updates_and_arrival_order()) {
        let mut fixture = Fixture::new();
        let start = fixture.now;
        let occurred_at = |number: usize| start + SignedDuration::from_mins(number.try_into().unwrap());
        let mut expected = BTreeMap::new();
        for update in updates.iter().map(|index| &UPDATES[*index]) {
            expected.insert(update.field, update.expected.to_owned());
        }
        expected.retain(|_, value| !value.is_empty());

        fixture.now = start + SignedDuration::from_hours(1);
        for number in arrival {
            fixture.now += SignedDuration::from_secs(1);
            let event = UPDATES[updates[number]].event(number, occurred_at(number));
            let decision = fixture.apply(CustomerCommand::Ingest(Box::new(event)));
            prop_assert!(
                matches!(decision.response, CommandResponse::Ingest(IngestVerdict::Accepted | IngestVerdict::Warned(_)))
            );
        }
        prop_assert_eq!(profile_values(fixture.customer.sections().profile), expected);
    }
}

#[test]
fn the_latest_delivery_report_determines_the_suppression_reason() {
    for order in [[0, 1], [1, 0]] {
        let mut fixture = Fixture::new();
        fixture.library.insert(Arc::new(publish(LETTERS, 2)));
        let wrote =
            Event { properties: properties([("letter", "a".into())]), ..event("m1", EventKind::Track, "Wrote") };
        fixture.apply(CustomerCommand::Ingest(Box::new(wrote)));
        fixture.now += SignedDuration::from_hours(25);
        let sent = fixture.apply(CustomerCommand::Wake).outbox;
        let Some(OutboxChange::Release(send)) = sent.first() else { panic!("{sent:?}") };
        fixture.apply(CustomerCommand::Permit { send: *send, epoch: Epoch(1) });
        let sent_at = fixture.now;
        let reports = [(MessageStatus::Complained, 1), (MessageStatus::Bounced, 2)];
        fixture.now += SignedDuration::from_hours(1);
        for (status, minute) in order.map(|index| reports[index]) {
            let at = sent_at + SignedDuration::from_mins(minute);
            fixture.apply(CustomerCommand::Report {
                send: *send,
                status,
                at,
                detail: String::new(),
                attempted: false,
                provider: String::new(),
                spares_profile: false,
                by_machine: None,
            });
        }
        let suppressed = fixture.customer.sections().profile.suppressed.values().next().unwrap();
        assert_eq!(
            (&*suppressed.value, suppressed.at),
            ("bounced", sent_at + SignedDuration::from_mins(2)),
            "{order:?}"
        );
    }
}
