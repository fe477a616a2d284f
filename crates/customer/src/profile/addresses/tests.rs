//! Tests that a bounce or a complaint stays with its address. A channel is no longer suppressed after the customer's
//! address changes. In data format 10, the profile remembers the old address in case they change back.

use baton_model::profile::StatedFact;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::ChannelId;
use baton_model::value::Value;
use jiff::Timestamp;

use super::*;

fn channel(id: &str, kind: ChannelKind) -> (ChannelId, Channel) {
    let id = ChannelId::new(id).unwrap();
    let channel = Channel::new(id.clone(), kind);
    (id, channel)
}

fn taxonomy() -> Taxonomy {
    let channels = [
        channel("news", ChannelKind::Email),
        channel("sms", ChannelKind::Sms),
        channel("whatsapp", ChannelKind::Whatsapp),
    ];
    Taxonomy { channels: channels.into(), ..Taxonomy::default() }
}

fn suppression(reason: &str) -> StatedFact<String> {
    StatedFact::new(reason.to_owned(), Timestamp::UNIX_EPOCH, String::new())
}

/// Returns the profile with a trait set, or removed if `value` is `None`, and its suppressions updated to match.
fn with_trait(before: &Profile, name: &str, value: Option<&str>) -> Profile {
    let mut after = before.clone();
    match value {
        Some(value) => after.traits.insert(name.to_owned(), Value::from(value)),
        None => after.traits.remove(name),
    };
    apply_changes(before, &mut after, &mut Arc::default(), &taxonomy(), DataFormat::OLDEST);
    after
}

fn suppressed_channels(profile: &Profile) -> Vec<&str> {
    profile.suppressed.keys().map(ChannelId::as_str).collect()
}

#[test]
fn a_suppression_follows_its_address() {
    let mut profile = with_trait(&Profile::default(), "phone", Some("+1"));
    profile = with_trait(&profile, "email", Some("a@example.org"));
    for (id, reason) in [("news", "complained"), ("sms", "bounced")] {
        profile.suppressed.insert(ChannelId::new(id).unwrap(), suppression(reason));
    }
    profile = with_trait(&profile, "phone", Some("+2"));
    assert_eq!(suppressed_channels(&profile), ["news"]);
    profile = with_trait(&profile, "email", None);
    assert_eq!(suppressed_channels(&profile), [""; 0]);
    profile = with_trait(&profile, "email", Some("b@example.org"));
    assert_eq!(suppressed_channels(&profile), [""; 0]);
    profile = with_trait(&profile, "email", Some("A@example.org"));
    profile = with_trait(&profile, "phone", Some("+1"));
    assert_eq!(suppressed_channels(&profile), ["news", "sms"]);
    assert_eq!(
        profile.suppressed.values().map(|stated| stated.value.as_str()).collect::<Vec<_>>(),
        ["complained", "bounced"]
    );
    assert_eq!(profile.barred, []);
}

#[test]
fn remembered_addresses_are_bounded_and_push_tokens_are_evicted_first() {
    let mut profile = Profile::default();
    let news = ChannelId::new("news").unwrap();
    let push = ChannelId::new("push").unwrap();
    for number in 0..50_u32 {
        let (channel, reason) = if number < 5 { (&news, "bounced") } else { (&push, UNREGISTERED) };
        bar(
            &mut profile,
            BlockedAddress { channel: channel.clone(), address: AddressHash(number), stated: suppression(reason) },
        );
    }
    let remaining: Vec<u32> = profile.barred.iter().map(|barred| barred.address.0).collect();
    assert_eq!(remaining, (0..5).chain(35..50).collect::<Vec<_>>());
}
