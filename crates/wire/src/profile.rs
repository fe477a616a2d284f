//! Converts a [`Profile`] to its parts of `baton.v1.Customer`, and reads subscriptions back from that message.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt::Display;

use baton_model::customer_set::{GROUP_TRAIT, LISTS_TRAIT};
use baton_model::permission::{EmailStatus, StatementBasis};
use baton_model::profile::{Consent, FormerAddress, Profile, SendingPause, StatedFact, Subscription, SupportTicket};
use baton_model::small_map::SmallMap;
use baton_model::suppression::SUPPRESSIBLE_KINDS;
use baton_model::tags::TAGS_TRAIT;
use baton_model::text_id::PurposeId;
use baton_model::text_id::{TicketId, TopicId};
use baton_model::time;
use baton_model::value::Value;

use crate::pb::v1 as pb;
use crate::{fields, instant};

/// The traits that a `ProfileEdit` refuses because they decide who gets a message, each with what to do instead.
pub const UNEDITABLE_TRAITS: [(&str, &str); 6] = [
    ("email", "correct the email address instead"),
    ("phone", "correct the phone number instead"),
    ("email_verified", "only the service that verifies addresses can state it, in an `identify` event"),
    (TAGS_TRAIT, "add or remove tags instead"),
    (LISTS_TRAIT, "change it with an `identify` event or a `list` step"),
    (GROUP_TRAIT, "change it with a `group` event"),
];

/// Converts a customer's email status.
pub fn email_status_to_pb(EmailStatus { state, origin }: EmailStatus) -> pb::EmailStatus {
    let (time, source) = origin.unzip();
    pb::EmailStatus {
        state: state.name().to_owned(),
        time: time.map(instant::to_pb),
        source: source.unwrap_or_default(),
    }
}

/// Returns a `Customer` message in which only the profile's fields are set.
pub fn to_pb(profile: &Profile) -> pb::Customer {
    pb::Customer {
        traits: Some(fields::to_pb(&profile.traits)),
        traits_json: fields::exact_text(&profile.traits),
        consents: statements(&profile.consents, |consent| consent_name(*consent).to_owned()),
        subscriptions: statements(&profile.subscriptions, |stated| subscription_name(*stated).to_owned()),
        suppressed: statements(&profile.suppressed, String::clone),
        tickets: profile.tickets.iter().map(|(id, ticket)| ticket_to_pb(id, ticket)).collect(),
        devices: devices(profile),
        pause: profile.pause.as_ref().map(pause_to_pb),
        time_zones: stated_zones(profile),
        former_addresses: profile.former_addresses.iter().map(former_to_pb).collect(),
        ..pb::Customer::default()
    }
}

/// Returns the customer's explicit subscription choices, skipping any that this release cannot parse.
pub fn subscriptions(customer: &pb::Customer) -> BTreeMap<TopicId, StatedFact<Subscription>> {
    let stated = |statement: &pb::Statement| {
        let known = [Subscription::Subscribed, Subscription::Unsubscribed];
        let value = known.into_iter().find(|known| subscription_name(*known) == statement.value)?;
        let at = instant::from_pb(statement.time?).ok()?;
        let authority = if statement.unproven() { StatementBasis::Undated } else { StatementBasis::Live };
        let confirmed_on = SUPPRESSIBLE_KINDS.into_iter().find(|kind| kind.name() == statement.confirmed_on());
        Some((
            TopicId::new(&statement.subject).ok()?,
            StatedFact { value, at, authority, source: statement.source.clone(), confirmed_on },
        ))
    };
    customer.subscriptions.iter().filter_map(stated).collect()
}

/// Returns the purposes to which the customer has consented.
pub fn granted_purposes(customer: &pb::Customer) -> BTreeSet<PurposeId> {
    let granted = customer.consents.iter().filter(|stated| stated.value == consent_name(Consent::Granted));
    granted.filter_map(|stated| stated.subject.parse().ok()).collect()
}

/// Returns whether the customer has denied a purpose, and has granted none.
pub fn has_withdrawn_consent(customer: &pb::Customer) -> bool {
    let denied = consent_name(Consent::Denied);
    !customer.consents.is_empty() && customer.consents.iter().all(|stated| stated.value == denied)
}

/// Returns the addresses that the customer used to have.
pub fn former_addresses(customer: &pb::Customer) -> Vec<FormerAddress> {
    let parse = |former: &pb::FormerAddress| {
        Some(FormerAddress {
            kind: SUPPRESSIBLE_KINDS.into_iter().find(|kind| kind.name() == former.channel_type)?,
            address: former.address.clone(),
            country: former.country.clone(),
            until: instant::from_pb(former.end_time?).ok()?,
        })
    };
    customer.former_addresses.iter().filter_map(parse).collect()
}

fn former_to_pb(former: &FormerAddress) -> pb::FormerAddress {
    pb::FormerAddress {
        channel_type: former.kind.name().to_owned(),
        address: former.address.clone(),
        country: former.country.clone(),
        end_time: Some(instant::to_pb(former.until)),
    }
}

/// Returns the customer's time zone values in order of precedence, up to the first recognised one. The result is empty
/// if the first is a plain zone name. Values that are not strings are listed too.
fn stated_zones(profile: &Profile) -> Vec<pb::StatedZone> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let stated = profile.traits.get("timezone").filter(|value| **value != Value::Null).map(text);
    let zones =
        [("trait timezone", stated), ("context.timezone", profile.last_seen.timezone.clone().map(String::from))];
    let zone = |(source, text): (&str, Option<String>)| {
        let text = text?;
        let zone = time::zone(&text).map_or_else(String::new, |zone| time::zone_name(&zone).into_owned());
        Some(pb::StatedZone { source: source.to_owned(), text, zone })
    };
    let mut zones: Vec<pb::StatedZone> = zones.into_iter().filter_map(zone).collect();
    let known = zones.iter().position(|stated| !stated.zone.is_empty());
    zones.truncate(known.map_or(zones.len(), |known| known + 1));
    zones.retain(|stated| known != Some(0) || stated.text != stated.zone);
    zones
}

/// Converts the devices, in the order that [`Profile::newest_device`] prefers.
fn devices(profile: &Profile) -> Vec<pb::Device> {
    let mut devices: Vec<_> = profile.devices.iter().collect();
    devices.sort_by_key(|(_, device)| device.seen_at);
    let newest_first = devices.into_iter().rev().map(|(token, device)| pb::Device {
        token: token.clone(),
        r#type: device.kind.clone(),
        seen_time: Some(instant::to_pb(device.seen_at)),
    });
    newest_first.collect()
}

fn statements<Id: Display, T>(stated: &SmallMap<Id, StatedFact<T>>, word: impl Fn(&T) -> String) -> Vec<pb::Statement> {
    let statement = |(id, stated): (&Id, &StatedFact<T>)| pb::Statement {
        confirmed_on: stated.confirmed_on.map(|kind| kind.name().to_owned()),
        subject: id.to_string(),
        value: word(&stated.value),
        time: Some(instant::to_pb(stated.at)),
        source: stated.source.clone(),
        unproven: (!stated.authority.proves_recipient_action()).then_some(true),
    };
    stated.iter().map(statement).collect()
}

/// Whether the customer has granted a purpose.
pub fn grants(customer: &pb::Customer, purpose: &PurposeId) -> bool {
    let granted = consent_name(Consent::Granted);
    customer.consents.iter().any(|stated| stated.subject == purpose.as_str() && stated.value == granted)
}

fn consent_name(consent: Consent) -> &'static str {
    match consent {
        Consent::Granted => "granted",
        Consent::Denied => "denied",
    }
}

fn subscription_name(subscription: Subscription) -> &'static str {
    match subscription {
        Subscription::Subscribed => "subscribed",
        Subscription::Unsubscribed => "unsubscribed",
    }
}

fn ticket_to_pb(id: &TicketId, ticket: &SupportTicket) -> pb::Ticket {
    pb::Ticket {
        ticket_id: id.to_string(),
        severity: ticket.severity.clone(),
        open_time: Some(instant::to_pb(ticket.opened_at)),
    }
}

/// Converts a pause to protobuf.
pub fn pause_to_pb(pause: &SendingPause) -> pb::Pause {
    pb::Pause {
        by: pause.by.to_string(),
        reason: pause.reason.clone(),
        since: Some(instant::to_pb(pause.since)),
        until: pause.until.map(instant::to_pb),
    }
}

#[cfg(test)]
mod tests;
