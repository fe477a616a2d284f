//! Splits the JSON that an analytics library posts into *calls* (events). It is one call, a list, or an envelope around
//! a list.

use serde_json::{Map, Value};

use super::CallError;

/// The fields that calls inherit from their envelope.
pub(super) const INHERITED: [&str; 2] = ["context", "sentAt"];

/// Returns the posted calls as objects for [`event`](super::event). A call inherits the envelope's `context` and
/// `sentAt` unless it sets them itself.
pub fn calls(posted: Value) -> Result<Vec<Map<String, Value>>, CallError> {
    match posted {
        Value::Array(items) => {
            let calls = items.into_iter().map(calls).collect::<Result<Vec<_>, _>>()?;
            Ok(calls.into_iter().flatten().collect())
        }
        Value::Object(mut envelope) => {
            let listed = ["batch", "events"].into_iter().find(|name| envelope.get(*name).is_some_and(Value::is_array));
            let Some(items) = listed.and_then(|name| envelope.remove(name)) else {
                return Ok(vec![envelope]);
            };
            let mut calls = calls(items)?;
            envelope.retain(|name, _| INHERITED.contains(&name.as_str()));
            for call in &mut calls {
                inherit(call, envelope.clone());
            }
            Ok(calls)
        }
        other => Err(CallError::NotAnEvent(other)),
    }
}

/// Adds the `context` of the envelope, and when it was sent. Its other fields are about the request, such as its own
/// `timestamp`.
pub(super) fn inherit(call: &mut Map<String, Value>, mut envelope: Map<String, Value>) {
    for name in INHERITED {
        match (call.get_mut(name), envelope.remove(name)) {
            (Some(Value::Object(own)), Some(Value::Object(shared))) => {
                for (name, value) in shared {
                    own.entry(name).or_insert(value);
                }
            }
            (Some(Value::Null) | None, Some(shared)) => {
                call.insert(name.to_owned(), shared);
            }
            _ => {}
        }
    }
}
