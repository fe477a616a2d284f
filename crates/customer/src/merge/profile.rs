//! Unites two profiles, and limits what a merged visitor's later events can change.
//!
//! The newest statement wins, as within one customer, with these exceptions: the primary keeps its addresses, a tie goes to the opt-out,
//! and a visitor never reverses an opt-out.

use std::sync::Arc;

use baton_model::address::AddressHash;
use baton_model::event::Event;
use baton_model::profile::{Barred, Consent, Profile, Stated, Subscription};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::small_map::SmallMap;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{ChannelId, TicketId, TopicId};
use baton_model::value::{Fields, Value, weight};
use jiff::Timestamp;

use crate::Rejection;
use crate::profile::addresses::{UNREGISTERED, address, bar};
use crate::profile::{self, Moment, device};
use crate::turn::Turn;
use crate::unsigned::{self, is_address, is_country, is_guarded, same_addresses, same_country};

/// Ends the source of an opt-in that a visitor made.
const BY_VISITOR: &str = "(as a visitor)";

pub(super) fn absorb(turn: &mut Turn<'_>, theirs: &Profile, is_visitor: bool) {
    let (ours, current) = (Arc::clone(&turn.state.profile), Arc::clone(&turn.current));
    let mut united = Profile::clone(&ours);
    let mut theirs = theirs.clone();
    if is_visitor {
        mark_opt_ins(&Profile::default(), &mut theirs);
    }
    let theirs = &theirs;
    for (purpose, stated) in &theirs.consents {
        let was_denied = ours.consents.get(purpose).is_some_and(|known| known.value == Consent::Denied);
        unite_statement(&mut united.consents, purpose, stated, stated.value == Consent::Denied, was_denied);
    }
    for (topic, stated) in &theirs.subscriptions {
        let is_opt_out = stated.value == Subscription::Unsubscribed;
        unite_statement(&mut united.subscriptions, topic, stated, is_opt_out, is_unsubscribed(&ours, topic));
    }
    unite_devices(&mut united, theirs);
    unite_tickets(&mut united, theirs);
    unite_last_seen(&mut united, theirs);
    united.pause = theirs.pause.iter().chain(&ours.pause).max_by_key(|it| it.until.unwrap_or(Timestamp::MAX)).cloned();
    let dropped = unite_traits(&mut united, theirs, is_visitor, &current.taxonomy);
    if dropped > 0 {
        let detail = format!("the profile is full, so traits of the merged customer were dropped: {dropped}");
        turn.record_bound(Reason::new(ReasonCode::CustomerTooLarge, detail));
    }
    profile::note_zone_change(&ours, &mut united, turn.at);
    profile::take(turn, united);

    let mut united = Profile::clone(&turn.state.profile);
    unite_bounces(&mut united, theirs, &current.taxonomy);
    profile::take(turn, united);
}

/// The profile after an event under the id of a merged visitor; `None` if it stays the same.
pub(crate) fn after_visitor_event(
    turn: &Turn<'_>,
    event: &mut Event,
    moment: Moment,
) -> Result<Option<Profile>, Rejection> {
    if device::is_removal(event) {
        event.traits.clear();
        return profile::after(&turn.state.profile, event, moment, turn.log);
    }
    unsigned::restricted(turn, event, moment, |before, after| {
        mark_opt_ins(before, after);
        same_addresses(before, after, &turn.current.taxonomy) && !reverses_opt_out(before, after)
    })
}

fn reverses_opt_out(before: &Profile, after: &Profile) -> bool {
    let is_denied =
        |profile: &Profile, purpose| profile.consents.get(purpose).is_some_and(|it| it.value == Consent::Denied);
    before.suppressed != after.suppressed
        || before.consents.keys().any(|purpose| is_denied(before, purpose) && !is_denied(after, purpose))
        || after.subscriptions.keys().any(|topic| is_unsubscribed(before, topic) && !is_unsubscribed(after, topic))
}

fn is_unsubscribed(profile: &Profile, topic: &TopicId) -> bool {
    profile.subscription(Some(topic)).is_some_and(|stated| stated.value == Subscription::Unsubscribed)
}

/// Whether a visitor made the opt-in. It then overrides no opt-out, even after further merges.
pub(crate) fn is_by_visitor<T>(stated: &Stated<T>) -> bool {
    stated.source.ends_with(BY_VISITOR)
}

/// Marks the opt-ins that `before` does not have as a visitor's.
fn mark_opt_ins(before: &Profile, after: &mut Profile) {
    fn mark<Id: Ord, T: PartialEq>(before: &SmallMap<Id, Stated<T>>, after: &mut SmallMap<Id, Stated<T>>, opt_in: &T) {
        for (id, stated) in after.iter_mut().filter(|(_, stated)| stated.value == *opt_in) {
            if before.get(id) != Some(&*stated) {
                format!("{} {BY_VISITOR}", stated.source).trim_start().clone_into(&mut stated.source);
            }
        }
    }
    mark(&before.consents, &mut after.consents, &Consent::Granted);
    mark(&before.subscriptions, &mut after.subscriptions, &Subscription::Subscribed);
}

fn unite_statement<Id: Ord + Clone, T: Clone>(
    known: &mut SmallMap<Id, Stated<T>>,
    about: &Id,
    stated: &Stated<T>,
    is_opt_out: bool,
    has_opted_out: bool,
) {
    let ours = known.get(about);
    let wins = if is_opt_out {
        ours.is_none_or(|ours| ours.at <= stated.at || is_by_visitor(ours))
    } else {
        ours.is_none_or(|ours| ours.at < stated.at) && !(has_opted_out && is_by_visitor(stated))
    };
    if wins {
        known.insert(about.clone(), stated.clone());
    }
}

/// Returns how many traits did not fit.
fn unite_traits(united: &mut Profile, theirs: &Profile, is_visitor: bool, taxonomy: &Taxonomy) -> usize {
    let (ours, mut dropped) = (united.clone(), 0);
    let (our_times, their_times) = (ours.trait_times.others.unpack(), theirs.trait_times.others.unpack());
    let removed = their_times.keys().filter(|name| !theirs.traits.contains_key(*name));
    for name in theirs.traits.keys().chain(removed) {
        let (value, is_unsigned) = (theirs.traits.get(name), theirs.unsigned.traits.contains(name));
        let at = their_times.get(name).copied().or(theirs.trait_times.most).unwrap_or(Timestamp::UNIX_EPOCH);
        let our_time =
            our_times.get(name).copied().or(ours.trait_times.most.filter(|_| ours.traits.contains_key(name)));
        let keeps_address = ours.has_national_phone() && is_country(name);
        let is_protected = if is_visitor { is_guarded } else { is_address };
        let keeps_trait = ours.trusted_trait(name).is_some() && (is_unsigned || is_protected(name, taxonomy));
        if keeps_address || keeps_trait || our_time >= Some(at) {
            continue;
        }
        let stated = Fields::from_iter([(name.clone(), value.cloned().unwrap_or(Value::Null))]);
        if united.weight() + weight(&stated) > Profile::WEIGHT_MAX {
            dropped += 1;
            continue;
        }
        united.state_traits(&stated, at);
        united.unsigned.traits.extend(is_unsigned.then(|| name.clone()));
    }
    // The same national digits are somebody else's number in another country.
    if !ours.traits.contains_key("phone") && united.has_national_phone() && !same_country(theirs, united) {
        united.traits.remove("phone");
    }
    dropped
}

fn unite_devices(united: &mut Profile, theirs: &Profile) {
    for (token, theirs) in &theirs.devices {
        device::register(united, token, theirs.kind.clone(), theirs.seen_at);
    }
    for Barred { address, stated, .. } in theirs.barred.iter().filter(|barred| barred.stated.value == UNREGISTERED) {
        // At the same instant, the secondary has lost the token because the primary registered it.
        united.devices.retain(|token, device| AddressHash::of(token) != *address || stated.at <= device.seen_at);
    }
}

fn unite_tickets(united: &mut Profile, theirs: &Profile) {
    for (id, closed_at) in theirs.closed_tickets.unpack() {
        if let Some(id) = TicketId::new(&id).ok().filter(|id| !united.ticket_changed_after(id, closed_at)) {
            united.tickets.remove(&id);
            united.note_closed(&id, Some(closed_at));
        }
    }
    for (id, ticket) in &theirs.tickets {
        if !united.ticket_changed_after(id, ticket.opened_at) {
            united.note_closed(id, None);
            united.tickets.insert(id.clone(), ticket.clone());
        }
    }
}

fn unite_last_seen(united: &mut Profile, theirs: &Profile) {
    if united.last_seen.timezone.is_none() {
        united.last_seen.timezone.clone_from(&theirs.last_seen.timezone);
    }
    // The locale can complete a national phone number.
    if united.last_seen.locale.is_none() && !united.has_national_phone() {
        united.last_seen.locale.clone_from(&theirs.last_seen.locale);
        united.unsigned.locale = theirs.unsigned.locale;
    }
}

/// Bounces and complaints stay with their address, whether or not the united profile uses it.
fn unite_bounces(united: &mut Profile, theirs: &Profile, taxonomy: &Taxonomy) {
    let address_of = |profile: &Profile, channel: &ChannelId| address(taxonomy.channels.get(channel)?, profile);
    let current = theirs.suppressed.iter().filter_map(|(channel, stated)| {
        Some(Barred { channel: channel.clone(), address: address_of(theirs, channel)?, stated: stated.clone() })
    });
    for barred in current.chain(theirs.barred.iter().cloned()) {
        if barred.stated.value == UNREGISTERED {
            if united.devices.keys().all(|token| AddressHash::of(token) != barred.address) {
                bar(united, barred);
            }
        } else if address_of(united, &barred.channel) == Some(barred.address) {
            profile::state(&mut united.suppressed, barred.channel, barred.stated);
        } else {
            bar(united, barred);
        }
    }
}
