//! Merges the profile of one customer (the *secondary*, `theirs`) into another's (the *primary*, `ours`), and limits
//! what later events under a merged anonymous id can change.
//!
//! The newest value wins, as within one customer, with these exceptions: the primary keeps its addresses, a tie goes to
//! the opt-out, and an opt-in does not pass to an address that it was not given for.

use std::borrow::Cow;
use std::sync::Arc;

use baton_model::address::AddressHash;
use baton_model::customer_set::LISTS_TRAIT;
use baton_model::event::Event;
use baton_model::format::DataFormat;
use baton_model::permission::{PreferenceStatement, StatementBasis};
use baton_model::profile::{BlockedAddress, Profile, TraitTimes};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::tags::TAGS_TRAIT;
use baton_model::taxonomy::{Channel, Taxonomy};
use baton_model::text_id::{ChannelId, TicketId};
use baton_model::time::saturating_add;
use baton_model::value::{Fields, Value, weight};
use jiff::{SignedDuration, Timestamp};

use crate::EventRejection;
use crate::profile::addresses::{UNREGISTERED, address_hash, bar, is_barrable, remember_former};
use crate::profile::{self, EventTimes, device};
use crate::provenance::{is_same_address, is_same_person};
use crate::turn::Turn;
use crate::unsigned::{self, is_address, is_country, is_guarded, same_country};

/// How long the secondary's addresses still count as the person's. They may yet reply STOP to a message that went
/// there.
const REPLIES_EXPECTED_FOR: SignedDuration = SignedDuration::from_hours(30 * 24);

pub(super) fn absorb(turn: &mut Turn<'_>, theirs: &Profile, is_visitor: bool) {
    let ours = Arc::clone(&turn.state.profile);
    let current = Arc::clone(&turn.current);
    // The suppression list must learn that these are the primary's own, even if they lose against its opt-ins.
    turn.output.links_subscribers |= theirs.opt_outs().next().is_some() && turn.supports(DataFormat::LISTED_OPT_OUTS);
    let mut merged = Profile::clone(&ours);
    for statement in theirs.statements().filter_map(|statement| inherited(turn, statement, theirs, is_visitor)) {
        merged.record(statement);
    }
    let mut shared = Cow::Borrowed(theirs);
    if is_visitor && is_stranger(turn, theirs) {
        // The visitor may be another person, so their traits only fill gaps, and never become an address.
        let Profile { traits, unsigned, trait_times, .. } = shared.to_mut();
        // Without their times, no trait counts as removed.
        *trait_times = TraitTimes { most: trait_times.most, ..TraitTimes::default() };
        traits.retain(|name, _| !is_guarded(name, &current.taxonomy));
        unsigned.traits = traits.keys().cloned().collect();
    }
    merge_devices(&mut merged, theirs);
    merge_tickets(&mut merged, theirs);
    merge_last_seen(&mut merged, theirs);
    merged.pause = theirs.pause.iter().chain(&ours.pause).max_by_key(|it| it.until.unwrap_or(Timestamp::MAX)).cloned();
    let dropped = merge_traits(&mut merged, &shared, is_visitor, &current.taxonomy);

    for name in [LISTS_TRAIT, TAGS_TRAIT] {
        merge_lists(&mut merged, name, &ours, &shared);
    }
    if turn.supports(DataFormat::EXACT_LISTS) {
        profile::lists::remove_left(&mut merged, [&ours, &shared]);
    }
    if dropped > 0 {
        let detail = format!("the profile is full, so traits of the merged customer were dropped: {dropped}");
        turn.record_limit_reached(Reason::new(ReasonCode::CustomerTooLarge, detail));
    }
    for former in &theirs.former_addresses {
        merged.add_former_address(former.clone());
    }
    remember_former(theirs, &mut merged, &current.taxonomy, saturating_add(turn.at, REPLIES_EXPECTED_FOR));
    profile::note_zone_change(&ours, &mut merged, turn.at);
    profile::replace(turn, merged);

    let mut merged = Profile::clone(&turn.state.profile);
    merge_bounces(&mut merged, theirs, &current.taxonomy, turn.environment.settings.format);
    profile::replace(turn, merged);
}

/// The profile after an event under the id of a merged visitor; `None` if it stays the same.
pub(crate) fn after_visitor_event(
    turn: &Turn<'_>,
    mut event: Event,
    times: EventTimes,
) -> Result<Option<Profile>, EventRejection> {
    if device::is_removal(&event) {
        event.traits.clear();
        return profile::after_event(&turn.state.profile, &event, times, turn.log);
    }
    unsigned::restricted_profile_after(turn, &mut event, times, |before, after| {
        unsigned::mark_and_compare(turn, before, after) && before.suppressed == after.suppressed
    })
}

/// Whether a visitor has given another address than the customer who signs in, and so may be another person.
pub(super) fn is_stranger(turn: &Turn<'_>, visitor: &Profile) -> bool {
    let has_address =
        |profile| turn.current.taxonomy.address_channels().any(|channel| channel.address(profile).is_some());
    has_address(visitor) && has_address(&turn.state.profile) && !is_same_person(turn, visitor)
}

fn has_other_address(turn: &Turn<'_>, channel: &Channel, theirs: &Profile) -> bool {
    let ours = &turn.state.profile;
    channel.address(ours).is_some()
        && channel.address(theirs).is_some()
        && !is_same_address(turn, channel, ours, theirs)
}

/// Adapts a consent or subscription of the secondary for the primary. Returns `None` for an opt-in that was given for
/// another address.
fn inherited(
    turn: &Turn<'_>,
    mut statement: PreferenceStatement,
    theirs: &Profile,
    is_visitor: bool,
) -> Option<PreferenceStatement> {
    if statement.value.is_opt_out() {
        return Some(statement);
    }
    let confirmed_on = statement.confirmed_on.map(Channel::placeholder);
    let is_for_other = match &confirmed_on {
        Some(channel) if is_same_address(turn, channel, &turn.state.profile, theirs) => false,
        Some(channel) if has_other_address(turn, channel, theirs) => true,
        _ => is_visitor && is_stranger(turn, theirs),
    };
    let is_proven = confirmed_on.is_some_and(|channel| {
        let is_unchanged = channel.address_trait().and_then(|name| theirs.address_since(name)) <= Some(statement.at);
        is_unchanged && is_same_address(turn, &channel, &turn.state.profile, theirs)
    });
    if is_visitor && !is_proven {
        statement.authority = StatementBasis::Visitor;
    } else if statement.authority == StatementBasis::Live && may_tie(turn, &statement) {
        // The events of two ids have no common order of arrival, so only a later date can reverse the opt-out.
        statement.authority = StatementBasis::Dated;
    }
    (!is_for_other).then_some(statement)
}

/// Whether the primary can have made the opposite of an opt-in at the same time. Any other opt-in must stay live, so
/// that it yields to an opt-out that arrives late.
fn may_tie(turn: &Turn<'_>, opt_in: &PreferenceStatement) -> bool {
    let ours = &turn.state.profile;
    ours.has_opted_out(&opt_in.value)
        && (!turn.supports(DataFormat::NO_LOST_OPT_OUTS) || ours.opt_outs().any(|(_, at)| at == opt_in.at))
}

/// Merges the secondary's traits, and returns how many did not fit.
fn merge_traits(merged: &mut Profile, theirs: &Profile, is_visitor: bool, taxonomy: &Taxonomy) -> usize {
    let ours = merged.clone();
    let mut dropped = 0;
    let our_times = ours.trait_times.others.decode();
    let their_times = theirs.trait_times.others.decode();
    let removed = their_times.keys().filter(|name| !theirs.traits.contains_key(*name));
    for name in theirs.traits.keys().chain(removed) {
        let value = theirs.traits.get(name);
        let is_unsigned = theirs.unsigned.traits.contains(name);
        let at = their_times.get(name).copied().or(theirs.trait_times.most).unwrap_or(Timestamp::UNIX_EPOCH);
        let our_time =
            our_times.get(name).copied().or(ours.trait_times.most.filter(|_| ours.traits.contains_key(name)));
        let keeps_address = ours.has_national_phone() && is_country(name);
        let is_protected = if is_visitor { is_guarded } else { is_address };
        let keeps_trait =
            (is_unsigned && !ours.is_gap(name)) || (ours.trusted_trait(name).is_some() && is_protected(name, taxonomy));
        let replaces_unsigned = ours.unsigned.traits.contains(name) && !is_unsigned;
        if keeps_address || keeps_trait || (our_time >= Some(at) && !replaces_unsigned) {
            continue;
        }
        let stated = Fields::from_iter([(name.clone(), value.cloned().unwrap_or(Value::Null))]);
        if merged.weight() + weight(&stated) > Profile::WEIGHT_MAX {
            dropped += 1;
            continue;
        }
        merged.update_traits(&stated, at);
        merged.unsigned.traits.extend(is_unsigned.then(|| name.clone()));
    }
    // The same national digits are a different number in another country.
    if !ours.traits.contains_key("phone") && merged.has_national_phone() && !same_country(theirs, merged) {
        merged.traits.remove("phone");
    }
    dropped
}

/// The person keeps the lists or the tags of both ids, as far as they fit.
fn merge_lists(merged: &mut Profile, name: &str, ours: &Profile, theirs: &Profile) {
    let [Some(Value::List(ours)), Some(Value::List(theirs))] = [ours, theirs].map(|it| it.trusted_trait(name)) else {
        return;
    };
    let both = Value::List(ours.iter().chain(theirs.iter().filter(|item| !ours.contains(item))).cloned().collect());
    if merged.weight() + both.weight() <= Profile::WEIGHT_MAX {
        merged.traits.insert(name.to_owned(), both);
    }
}

fn merge_devices(merged: &mut Profile, theirs: &Profile) {
    for (token, theirs) in &theirs.devices {
        device::register(merged, token, theirs.kind.clone(), theirs.seen_at);
    }
    for BlockedAddress { address, stated, .. } in
        theirs.barred.iter().filter(|barred| barred.stated.value == UNREGISTERED)
    {
        // The device stays if the times are equal: the secondary then lost the token because the primary registered it.
        merged.devices.retain(|token, device| AddressHash::new(token) != *address || stated.at <= device.seen_at);
    }
}

fn merge_tickets(merged: &mut Profile, theirs: &Profile) {
    for (id, closed_at) in theirs.closed_tickets.decode() {
        if let Some(id) = TicketId::new(&id).ok().filter(|id| !merged.ticket_changed_after(id, closed_at)) {
            merged.tickets.remove(&id);
            merged.set_ticket_closed_at(&id, Some(closed_at));
        }
    }
    for (id, ticket) in &theirs.tickets {
        if !merged.ticket_changed_after(id, ticket.opened_at) {
            merged.set_ticket_closed_at(id, None);
            merged.tickets.insert(id.clone(), ticket.clone());
        }
    }
}

fn merge_last_seen(merged: &mut Profile, theirs: &Profile) {
    if merged.last_seen.timezone.is_none() {
        merged.last_seen.timezone.clone_from(&theirs.last_seen.timezone);
    }
    // The locale can complete a national phone number.
    if merged.last_seen.locale.is_none() && !merged.has_national_phone() {
        merged.last_seen.locale.clone_from(&theirs.last_seen.locale);
        merged.unsigned.locale = theirs.unsigned.locale;
    }
}

/// Bounces and complaints stay with their address, whether or not the merged profile uses it.
fn merge_bounces(merged: &mut Profile, theirs: &Profile, taxonomy: &Taxonomy, format: DataFormat) {
    let address_of = |profile: &Profile, channel: &ChannelId| address_hash(taxonomy.channels.get(channel)?, profile);
    let current = theirs.suppressed.iter().filter_map(|(channel, stated)| {
        Some(BlockedAddress { channel: channel.clone(), address: address_of(theirs, channel)?, stated: stated.clone() })
    });
    for barred in current.chain(theirs.barred.iter().cloned()) {
        if barred.stated.value == UNREGISTERED {
            if merged.devices.keys().all(|token| AddressHash::new(token) != barred.address) {
                bar(merged, barred);
            }
        } else if address_of(merged, &barred.channel) == Some(barred.address) {
            profile::insert_if_newer(&mut merged.suppressed, barred.channel, barred.stated);
        } else if theirs.barred.contains(&barred)
            || taxonomy.channels.get(&barred.channel).is_some_and(|channel| is_barrable(channel, format))
        {
            bar(merged, barred);
        }
    }
}
