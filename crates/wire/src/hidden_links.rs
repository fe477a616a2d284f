//! Disables signed links in a response. Every string of the message is searched, so no method or field can be
//! forgotten.

use baton_model::redaction::SignedLinks;
use bytes::Bytes;
use prost::Message;
use prost_reflect::{DynamicMessage, Value};
use tonic::Status;

use crate::json::DESCRIPTORS;

/// Disables the signed links in `message`. Unary responses do not need this call.
pub fn without_links<M: Message + prost::Name + Default>(links: &SignedLinks, message: M) -> Result<M, Status> {
    let encoded = message.encode_to_vec();
    if !links.may_be_in(&encoded) {
        return Ok(message);
    }
    M::decode(hide_links(links, &M::full_name(), encoded.into())?).map_err(|error| Status::internal(error.to_string()))
}

/// Disables the signed links in an encoded message of the type `message_name`.
pub(crate) fn hide_links(links: &SignedLinks, message_name: &str, encoded: Bytes) -> Result<Bytes, Status> {
    if !links.may_be_in(&encoded) {
        return Ok(encoded);
    }
    let descriptor = DESCRIPTORS.get_message_by_name(message_name).expect("the contract has all generated messages");
    let mut message =
        DynamicMessage::decode(descriptor, encoded).map_err(|error| Status::internal(error.to_string()))?;
    message.fields_mut().for_each(|(_, value)| hide(links, value));
    Ok(message.encode_to_vec().into())
}

fn hide(links: &SignedLinks, value: &mut Value) {
    match value {
        Value::String(text) => links.hide(text),
        Value::Message(message) => message.fields_mut().for_each(|(_, value)| hide(links, value)),
        Value::List(items) => items.iter_mut().for_each(|value| hide(links, value)),
        Value::Map(entries) => entries.values_mut().for_each(|value| hide(links, value)),
        _ => {}
    }
}
