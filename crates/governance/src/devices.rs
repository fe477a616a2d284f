//! Which devices a push message goes to.
//!
//! A message to the latest device picks it anew for each attempt. A message to all devices becomes one send for each device when it is
//! released, so that each has its own provider, attempts and idempotency key. Caps and gaps count those sends as one message.

use std::cmp::Reverse;

use baton_model::address::AddressHash;
use baton_model::profile::Device;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::taxonomy::ChannelKind;

use crate::ledger::Ledger;
use crate::message::Devices;
use crate::world::World;

/// The token and the device that the next attempt of a send goes to. `None` unless it is a push message that has one.
///
/// If a send's own device was removed and no other device can get the message, it goes to the latest device.
pub fn device_of<'w>(send: &OutboundMessage, ledger: &Ledger, world: &World<'w>) -> Option<(&'w str, &'w Device)> {
    let latest = || reachable(send, world).first().copied();
    let Some(bound) = send.went_to.filter(|_| goes_to_all(send, ledger, world)) else { return latest() };
    let own = registered(send, world).into_iter().find(|(token, _)| AddressHash::new(token) == bound);
    own.or_else(|| latest().filter(|_| !ledger.to_other_devices(send).any(|other| other.may_arrive())))
}

/// Whether a send is for a device that was removed, while the message still goes to others.
pub(crate) fn has_lost_device(send: &OutboundMessage, ledger: &Ledger, world: &World<'_>) -> bool {
    send.went_to.is_some() && goes_to_all(send, ledger, world) && device_of(send, ledger, world).is_none()
}

/// What a send notes as the destination of its next attempt. A message to the customer's current address notes none.
pub(crate) fn destination(send: &OutboundMessage, ledger: &Ledger, world: &World<'_>) -> Option<AddressHash> {
    let channel = world.taxonomy.channels.get(&send.kind.channel)?;
    let provenance = world.provenance_of(send, ledger);
    if provenance.goes_elsewhere(channel, world.profile) {
        return provenance.own_address(channel).as_deref().map(AddressHash::new);
    }
    let (token, _) = device_of(send, ledger, world)?;
    let is_older = world.profile.newest_device().is_some_and(|(latest, _)| latest != token);
    (is_older || goes_to_all(send, ledger, world)).then(|| AddressHash::new(token))
}

/// Binds a message to all devices to the latest one, and returns a send for each of the others.
pub(crate) fn fan_out(send: &mut OutboundMessage, ledger: &Ledger, world: &World<'_>) -> Vec<OutboundMessage> {
    if send.went_to.is_some() || !goes_to_all(send, ledger, world) {
        return Vec::new();
    }
    let mut tokens = reachable(send, world).into_iter().map(|(token, _)| token);
    send.went_to = tokens.next().map(AddressHash::new);
    tokens
        .map(|token| OutboundMessage {
            id: send.id.for_device(token),
            went_to: Some(AddressHash::new(token)),
            ..send.clone()
        })
        .collect()
}

/// Retries and resends go to the latest device.
fn goes_to_all(send: &OutboundMessage, ledger: &Ledger, world: &World<'_>) -> bool {
    is_push(send, world)
        && !ledger.is_requested(send.id)
        && world.message(send).is_some_and(|message| message.devices == Devices::All)
}

fn is_push(send: &OutboundMessage, world: &World<'_>) -> bool {
    !world.profile.devices.is_empty()
        && world.taxonomy.channels.get(&send.kind.channel).is_some_and(|channel| channel.kind == ChannelKind::Push)
}

/// The devices that a provider of the message reaches, latest first. If there is none, it is the latest device alone, so that the message
/// fails with an error that names the missing platform.
fn reachable<'w>(send: &OutboundMessage, world: &World<'w>) -> Vec<(&'w str, &'w Device)> {
    let mut devices = registered(send, world);
    let Some(channel) = world.taxonomy.channels.get(&send.kind.channel).filter(|_| devices.len() > 1) else {
        return devices;
    };
    let of_step = world.message(send).map(|message| message.providers).unwrap_or_default();
    let providers = world.capabilities.providers_of(of_step, channel);
    let is_reached = |(_, device): &(&str, &Device)| {
        providers.is_empty() || providers.iter().any(|name| world.capabilities.reaches(name, &device.kind))
    };
    if devices.iter().any(is_reached) {
        devices.retain(is_reached);
    } else {
        devices.truncate(1);
    }
    devices
}

/// The customer's devices, latest first, except those from which somebody has complained about the channel.
fn registered<'w>(send: &OutboundMessage, world: &World<'w>) -> Vec<(&'w str, &'w Device)> {
    if !is_push(send, world) {
        return Vec::new();
    }
    let is_barred = |token: &str| {
        let mut on_channel = world.profile.barred.iter().filter(|barred| barred.channel == send.kind.channel);
        on_channel.any(|barred| barred.address == AddressHash::new(token))
    };
    let devices = world.profile.devices.iter().map(|(token, device)| (token.as_str(), device));
    let mut devices: Vec<_> = devices.filter(|(token, _)| !is_barred(token)).collect();
    devices.sort_by_key(|(token, device)| Reverse((device.seen_at, *token)));
    devices
}

impl Ledger {
    /// The sends of the same message to other devices.
    pub(crate) fn to_other_devices<'l>(
        &'l self,
        send: &'l OutboundMessage,
    ) -> impl Iterator<Item = OutboundMessage> + 'l {
        let is_bound = send.went_to.is_some() && !self.is_requested(send.id);
        let of_visit = is_bound.then(|| self.visit(send.enrolment, &send.kind.step, send.visit));
        of_visit.into_iter().flatten().filter(|other| other.id != send.id && other.kind.channel == send.kind.channel)
    }

    /// Whether caps, gaps and the send time do not apply to a send: it is a resend, or the message has passed them for another device.
    pub(crate) fn is_exempt(&self, send: &OutboundMessage) -> bool {
        self.is_resend(send.id)
            || self.to_other_devices(send).any(|other| other.has_cap_reservation() || other.counted_at().is_some())
    }

    /// Whether a send can take a place under a cap. Of the sends to several devices, that is the one that has come furthest.
    pub(crate) fn counts_for_caps(&self, send: &OutboundMessage) -> bool {
        let progress = |send: &OutboundMessage| {
            let is_attempting = matches!(send.state, SendState::Attempting { .. });
            (send.counted_at(), is_attempting, send.has_cap_reservation(), !send.is_final(), send.id)
        };
        !self.is_resend(send.id) && self.to_other_devices(send).all(|other| progress(&other) < progress(send))
    }
}
