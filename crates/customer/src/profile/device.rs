//! `context.device {token, type}`: a device that push messages reach. The token of a browser is its subscription as
//! JSON, with its keys.
//!
//! Any trusted event with a token registers the device. `Device Removed` removes it.

use std::borrow::Cow;

use baton_model::address::AddressHash;
use baton_model::event::{Event, EventKind};
use baton_model::identity::{is_from_visitor, merged_from};
use baton_model::profile::{BlockedAddress, Device, Profile, StatedFact};
use baton_model::text_id::ChannelId;
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use super::addresses::{UNREGISTERED, bar};
use crate::unsigned::is_unsigned;

/// The event that removes a device.
pub const DEVICE_REMOVED: &str = "Device Removed";

/// The same event under the name that Customer.io gives it.
pub(crate) const DEVICE_DELETED: &str = "Device Deleted";

/// The field of an event's context.
pub(crate) const FIELD: &str = "device";

/// The most devices per customer: more than a person owns, and few enough to scan for every message. The least recently
/// seen one is evicted.
const DEVICES_MAX: usize = 20;

/// The push token that an event registers for its customer. `None` for an event that removes a device, and for an
/// unsigned event (one from a browser that anyone could have sent).
pub fn registered_device(event: &Event) -> Option<String> {
    registration(event).map(|(token, _)| token)
}

/// The push token that the context of an event names, whether or not the event registers it.
pub fn token_in(context: &EncodedFields) -> Option<String> {
    Some(token(&context.get(FIELD)?)?.0.into_owned())
}

/// Whether the event is one that removes a device.
pub(crate) fn is_removal(event: &Event) -> bool {
    event.kind == EventKind::Track && [DEVICE_REMOVED, DEVICE_DELETED].contains(&event.name.as_str())
}

/// The token that a removal names. Properties come first, because client libraries add the sending device to the
/// context of every call.
pub(crate) fn removed_token(event: &Event) -> Option<String> {
    let properties = Value::Map(event.properties.to_fields());
    let candidates = [event.properties.get(FIELD), Some(properties), event.context.get(FIELD)];
    candidates.iter().flatten().find_map(|device| Some(token(device)?.0.into_owned()))
}

/// Removes the token or subscription from a context, and keeps the description of the device. Returns the removed
/// fields.
pub(crate) fn remove_token(context: &mut EncodedFields) -> Vec<String> {
    let Some(Value::Map(mut device)) = context.get(FIELD) else { return Vec::new() };
    let removed = ["token", "endpoint", "keys"].into_iter().filter(|name| device.remove(*name).is_some());
    let removed: Vec<String> = removed.map(|name| format!("context.{FIELD}.{name}")).collect();
    if !removed.is_empty() {
        let mut fields = context.to_fields();
        fields.insert(FIELD.to_owned(), Value::Map(device));
        *context = fields.into();
    }
    removed
}

/// Registers or removes the device that an event names.
pub(super) fn apply(profile: &mut Profile, event: &Event, at: Timestamp) {
    if let Some((token, kind)) = registration(event) {
        register(profile, &token, kind, at);
    } else if is_removal(event)
        && !is_unsigned(event)
        && let Some(token) = removed_token(event)
        // When a customer registers a token, a removal with the same time goes to its previous owner. If that owner was
        // merged into this customer, the removal arrives here, and must not undo the registration.
        && (merged_from(&event.context).is_none()
            || profile.devices.get(token.as_str()).is_none_or(|it| it.seen_at != at))
    {
        remove(profile, &token, at);
    }
}

/// The token and the type of the device that an event registers.
fn registration(event: &Event) -> Option<(String, String)> {
    let is_trusted = || !is_unsigned(event) && !is_from_visitor(&event.context);
    let device = event.context.get(FIELD).filter(|_| !is_removal(event) && is_trusted())?;
    let (token, platform) = token(&device)?;
    Some((token.into_owned(), device.at(["type"]).and_then(Value::as_str).unwrap_or(platform).to_owned()))
}

/// Removes a device, unless it was registered later. The token is barred, so that an older registration cannot bring it
/// back.
fn remove(profile: &mut Profile, token: &str, at: Timestamp) {
    if profile.devices.get(token).is_some_and(|device| device.seen_at > at) {
        return;
    }
    profile.devices.remove(token);
    // The channel id is a placeholder: registrations look for a barred token under any channel.
    let channel = ChannelId::new(FIELD).expect("`device` is a valid channel id");
    let stated = StatedFact::new(UNREGISTERED.to_owned(), at, DEVICE_REMOVED);
    bar(profile, BlockedAddress { channel, address: AddressHash::new(token), stated });
}

/// Adds a device, unless it was removed later.
pub(crate) fn register(profile: &mut Profile, token: &str, kind: String, seen_at: Timestamp) {
    let hash = AddressHash::new(token);
    let is_unregistered = |barred: &BlockedAddress| barred.address == hash && barred.stated.value == UNREGISTERED;
    // Events of one instant, such as a logout and a login in one batch, count in the order in which they arrive.
    let is_newer =
        |ended: &StatedFact<String>| seen_at < ended.at || (seen_at == ended.at && ended.source != DEVICE_REMOVED);
    if profile.barred.iter().any(|barred| is_unregistered(barred) && is_newer(&barred.stated)) {
        return;
    }
    // A later registration makes the token valid again.
    profile.barred.retain(|barred| !is_unregistered(barred));
    let known = profile.devices.get(token);
    if known.is_none_or(|known| known.seen_at < seen_at) {
        profile.devices.insert(token.to_owned(), Device { kind, seen_at });
    }
    if profile.devices.len() > DEVICES_MAX {
        let oldest = profile.devices.iter().min_by_key(|(_, device)| device.seen_at).map(|(token, _)| token.clone());
        oldest.and_then(|token| profile.devices.remove(&token));
    }
}

/// Returns a device's token, and its default platform: `web` for a browser subscription, and otherwise empty.
fn token(device: &Value) -> Option<(Cow<'_, str>, &'static str)> {
    let token = device.at(["token"]);
    let Some(text) = token.and_then(Value::as_str) else { return subscription(token.unwrap_or(device)) };
    // A subscription that is sent as a JSON string must give the same token.
    let parsed: Option<Value> = text.trim_start().starts_with('{').then(|| serde_json::from_str(text).ok()).flatten();
    parsed.as_ref().and_then(subscription).or_else(|| (!text.trim().is_empty()).then_some((text.into(), "")))
}

/// Returns a browser's push subscription as canonical JSON, and the platform `web`.
fn subscription(subscription: &Value) -> Option<(Cow<'static, str>, &'static str)> {
    let field = |path: &[&str]| {
        let text = subscription.at(path.iter().copied())?.as_str()?;
        Some(((*path.last()?).to_owned(), Value::from(text)))
    };
    let keys = Value::Map(Fields::from_iter([field(&["keys", "auth"])?, field(&["keys", "p256dh"])?]));
    let subscription = Value::Map(Fields::from_iter([field(&["endpoint"])?, ("keys".to_owned(), keys)]));
    Some((subscription.to_string().into(), "web"))
}
