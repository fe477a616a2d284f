//! What is known of addresses that change, and change back.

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

fn stated(word: &str) -> StatedFact<String> {
    StatedFact::new(word.to_owned(), Timestamp::UNIX_EPOCH, String::new())
}

/// The profile once a trait is another one, or removed.
fn with(before: &Profile, name: &str, value: Option<&str>) -> Profile {
    let mut after = before.clone();
    match value {
        Some(value) => after.traits.insert(name.to_owned(), Value::from(value)),
        None => after.traits.remove(name),
    };
    follow(before, &mut after, &mut Arc::default(), &taxonomy());
    after
}

fn suppressed(profile: &Profile) -> Vec<&str> {
    profile.suppressed.keys().map(ChannelId::as_str).collect()
}

#[test]
fn what_is_known_of_an_address_goes_and_comes_with_it() {
    let mut profile = with(&Profile::default(), "phone", Some("+1"));
    profile = with(&profile, "email", Some("a@example.org"));
    for (id, word) in [("news", "complained"), ("sms", "bounced")] {
        profile.suppressed.insert(ChannelId::new(id).unwrap(), stated(word));
    }
    profile = with(&profile, "phone", Some("+2"));
    assert_eq!(suppressed(&profile), ["news"]);
    profile = with(&profile, "email", None);
    assert_eq!(suppressed(&profile), [""; 0]);
    profile = with(&profile, "email", Some("b@example.org"));
    assert_eq!(suppressed(&profile), [""; 0]);
    profile = with(&profile, "email", Some("A@example.org"));
    profile = with(&profile, "phone", Some("+1"));
    assert_eq!(suppressed(&profile), ["news", "sms"]);
    assert_eq!(
        profile.suppressed.values().map(|stated| stated.value.as_str()).collect::<Vec<_>>(),
        ["complained", "bounced"]
    );
    assert_eq!(profile.barred, []);
}

#[test]
fn so_many_addresses_are_remembered_and_tokens_leave_first() {
    let mut profile = Profile::default();
    let news = ChannelId::new("news").unwrap();
    let push = ChannelId::new("push").unwrap();
    for number in 0..50_u32 {
        let (channel, word) = if number < 5 { (&news, "bounced") } else { (&push, UNREGISTERED) };
        bar(
            &mut profile,
            BlockedAddress { channel: channel.clone(), address: AddressHash(number), stated: stated(word) },
        );
    }
    let left: Vec<u32> = profile.barred.iter().map(|barred| barred.address.0).collect();
    assert_eq!(left, (0..5).chain(35..50).collect::<Vec<_>>());
}
