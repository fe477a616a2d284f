//! Tests of converting a profile to `baton.v1.Customer`.

use baton_model::profile::LastSeen;
use baton_model::text_id::{ChannelId, Owner, PurposeId, TopicId};
use baton_model::value::Fields;
use jiff::Timestamp;

use super::*;

fn stated<T>(value: T) -> StatedFact<T> {
    StatedFact::new(value, Timestamp::from_second(7).unwrap(), "form")
}

#[test]
fn every_profile_field_is_converted() {
    let since = Timestamp::from_second(3).unwrap();
    let profile = Profile {
        traits: Fields::from_iter([("plan".to_owned(), "pro".into()), ("timezone".to_owned(), "Mars/Base".into())]),
        consents: SmallMap::from_iter([
            (PurposeId::new("ads").unwrap(), stated(Consent::Denied)),
            (PurposeId::new("news").unwrap(), stated(Consent::Granted)),
        ]),
        subscriptions: SmallMap::from_iter([
            (TopicId::new("a").unwrap(), stated(Subscription::Subscribed)),
            (TopicId::new("b").unwrap(), stated(Subscription::Unsubscribed)),
        ]),
        tickets: SmallMap::from_iter([(
            TicketId::new("t1").unwrap(),
            SupportTicket { severity: "high".to_owned(), opened_at: since },
        )]),
        suppressed: SmallMap::from_iter([(ChannelId::new("sms").unwrap(), stated("STOP".to_owned()))]),
        pause: Some(SendingPause { by: Owner::new("jo").unwrap(), reason: "asked".to_owned(), since, until: None }),
        last_seen: LastSeen { timezone: Some("GMT+2".into()), locale: None },
        ..Profile::default()
    };

    let customer = to_pb(&profile);

    let describe = |statements: &[pb::Statement]| -> Vec<String> {
        let one = |s: &pb::Statement| format!("{} {} {} {}", s.subject, s.value, s.source, s.time.unwrap().seconds);
        statements.iter().map(one).collect()
    };
    assert_eq!(fields::pack(customer.traits.as_ref().unwrap()).map(|packed| packed.to_fields()), Ok(profile.traits));
    assert_eq!(describe(&customer.consents), ["ads denied form 7", "news granted form 7"]);
    assert_eq!(describe(&customer.subscriptions), ["a subscribed form 7", "b unsubscribed form 7"]);
    assert_eq!(SmallMap::from_iter(subscriptions(&customer)), profile.subscriptions, "nodes ask each other");
    assert_eq!(describe(&customer.suppressed), ["sms STOP form 7"]);
    assert_eq!((&*customer.tickets[0].ticket_id, &*customer.tickets[0].severity), ("t1", "high"));
    let zones: Vec<_> = customer.time_zones.iter().map(|z| format!("{}: {} is {}", z.source, z.text, z.zone)).collect();
    assert_eq!(zones, ["trait timezone: Mars/Base is ", "context.timezone: GMT+2 is +02"]);
    let pause = customer.pause.unwrap();
    assert_eq!((&*pause.by, &*pause.reason, pause.since.unwrap().seconds, pause.until), ("jo", "asked", 3, None));
}
