//! Chooses the devices that a push message goes to.
//!
//! A message with `devices: latest` picks the most recently seen device again for each attempt. A message with
//! `devices: all` becomes one *send* (unit of delivery) for each device when it is released to the outbox (the delivery
//! queue), so that each has its own provider, attempts and idempotency key. Such a send is *bound* to its device by the
//! token's hash in `went_to`. Frequency caps and minimum gaps count those sends as one message.

use std::cmp::Reverse;

use baton_model::address::AddressHash;
use baton_model::profile::Device;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::taxonomy::ChannelKind;

use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::message::Devices;

/// Returns the token and device for the send's next attempt, or `None` if it is not a push message or has no device.
///
/// If the send's own device was removed and no other device can get the message, it goes to the latest device.
pub fn target_device<'w>(
    send: &OutboundMessage,
    ledger: &SendLedger,
    context: &PolicyContext<'w>,
) -> Option<(&'w str, &'w Device)> {
    let latest = || reachable_devices(send, context).first().copied();
    let Some(bound_hash) = send.went_to.filter(|_| targets_all_devices(send, ledger, context)) else { return latest() };
    let bound_device =
        registered_devices(send, context).into_iter().find(|(token, _)| AddressHash::new(token) == bound_hash);
    bound_device.or_else(|| latest().filter(|_| !ledger.sibling_sends(send).any(|other| other.may_arrive())))
}

/// Returns whether the send is bound to a device that was removed, and cannot fall back to another.
pub(crate) fn has_lost_device(send: &OutboundMessage, ledger: &SendLedger, context: &PolicyContext<'_>) -> bool {
    send.went_to.is_some()
        && targets_all_devices(send, ledger, context)
        && target_device(send, ledger, context).is_none()
}

/// Returns the address hash that the send records for its next attempt, or `None` if it simply goes to the customer's
/// current address.
pub(crate) fn destination_hash(
    send: &OutboundMessage,
    ledger: &SendLedger,
    context: &PolicyContext<'_>,
) -> Option<AddressHash> {
    let channel = context.taxonomy.channels.get(&send.kind.channel)?;
    let provenance = context.provenance_for(send, ledger);
    if provenance.overrides_address(channel, context.profile) {
        return provenance.event_address(channel).as_deref().map(AddressHash::new);
    }
    let (token, _) = target_device(send, ledger, context)?;
    let is_older = context.profile.newest_device().is_some_and(|(latest, _)| latest != token);
    (is_older || targets_all_devices(send, ledger, context)).then(|| AddressHash::new(token))
}

/// For a message with `devices: all`, binds `send` to the latest device and returns a new send for each other device.
pub(crate) fn fan_out(
    send: &mut OutboundMessage,
    ledger: &SendLedger,
    context: &PolicyContext<'_>,
) -> Vec<OutboundMessage> {
    if send.went_to.is_some() || !targets_all_devices(send, ledger, context) {
        return Vec::new();
    }
    let mut tokens = reachable_devices(send, context).into_iter().map(|(token, _)| token);
    send.went_to = tokens.next().map(AddressHash::new);
    tokens
        .map(|token| OutboundMessage {
            id: send.id.for_device(token),
            went_to: Some(AddressHash::new(token)),
            ..send.clone()
        })
        .collect()
}

/// Returns whether the send is part of a push message to all devices. An operator's retries and resends go only to the
/// latest device.
fn targets_all_devices(send: &OutboundMessage, ledger: &SendLedger, context: &PolicyContext<'_>) -> bool {
    is_push(send, context)
        && !ledger.is_resend_or_retry(send.id)
        && context.message(send).is_some_and(|message| message.devices == Devices::All)
}

fn is_push(send: &OutboundMessage, context: &PolicyContext<'_>) -> bool {
    !context.profile.devices.is_empty()
        && context.taxonomy.channels.get(&send.kind.channel).is_some_and(|channel| channel.kind == ChannelKind::Push)
}

/// Returns the devices that one of the message's providers can reach, latest first. If there are none, returns the
/// latest device alone, so that the message fails with an error that names the missing platform.
fn reachable_devices<'w>(send: &OutboundMessage, context: &PolicyContext<'w>) -> Vec<(&'w str, &'w Device)> {
    let mut devices = registered_devices(send, context);
    let Some(channel) = context.taxonomy.channels.get(&send.kind.channel).filter(|_| devices.len() > 1) else {
        return devices;
    };
    let step_providers = context.message(send).map_or_default(|message| message.providers);
    let providers = context.capabilities.providers_of(step_providers, channel);
    let is_reached = |(_, device): &(&str, &Device)| {
        providers.is_empty() || providers.iter().any(|name| context.capabilities.reaches(name, &device.kind))
    };
    if devices.iter().any(is_reached) {
        devices.retain(is_reached);
    } else {
        devices.truncate(1);
    }
    devices
}

/// Returns the customer's tokens and devices, latest first, except those blocked on this channel, for example by a
/// complaint.
fn registered_devices<'w>(send: &OutboundMessage, context: &PolicyContext<'w>) -> Vec<(&'w str, &'w Device)> {
    if !is_push(send, context) {
        return Vec::new();
    }
    let is_blocked = |token: &str| {
        let mut on_channel = context.profile.barred.iter().filter(|barred| barred.channel == send.kind.channel);
        on_channel.any(|barred| barred.address == AddressHash::new(token))
    };
    let devices = context.profile.devices.iter().map(|(token, device)| (token.as_str(), device));
    let mut devices: Vec<_> = devices.filter(|(token, _)| !is_blocked(token)).collect();
    devices.sort_by_key(|(token, device)| Reverse((device.seen_at, *token)));
    devices
}

impl SendLedger {
    /// Returns the sends of the same message to the customer's other devices.
    pub(crate) fn sibling_sends<'l>(&'l self, send: &'l OutboundMessage) -> impl Iterator<Item = OutboundMessage> + 'l {
        let is_bound = send.went_to.is_some() && !self.is_resend_or_retry(send.id);
        let visit_sends = is_bound.then(|| self.visit_sends(send.enrolment, &send.kind.step, send.visit));
        visit_sends.into_iter().flatten().filter(|other| other.id != send.id && other.kind.channel == send.kind.channel)
    }

    /// Returns whether the send skips caps, gaps and send-time optimisation, because it is a resend or the message has
    /// already passed them for another device.
    pub(crate) fn is_exempt(&self, send: &OutboundMessage) -> bool {
        self.is_resend(send.id)
            || self.sibling_sends(send).any(|other| other.has_cap_reservation() || other.counted_at().is_some())
    }

    /// Returns whether frequency caps may count the send. They ignore resends, and count a message to several devices
    /// by the send that has progressed furthest.
    pub(crate) fn counts_for_caps(&self, send: &OutboundMessage) -> bool {
        let progress = |send: &OutboundMessage| {
            let is_attempting = matches!(send.state, SendState::Attempting { .. });
            (send.counted_at(), is_attempting, send.has_cap_reservation(), !send.is_final(), send.id)
        };
        !self.is_resend(send.id) && self.sibling_sends(send).all(|other| progress(&other) < progress(send))
    }
}
