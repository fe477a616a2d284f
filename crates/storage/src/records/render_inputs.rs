//! The values from which the template of a message (send) was rendered. The customer's decisions do not depend on these
//! rows.
//!
//! Key: kind 0x12, the customer, 0x00 and the send (u128, big endian). Value: layout version 1. The row is replaced
//! whenever a delivery attempt is permitted, and the customer's retention removes it.

use baton_customer::{HttpCall, RenderInputs};
use baton_model::ids::SendId;
use baton_model::language::Language;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadRowError;
use super::key::{self, RowKind};
use super::layout::{ByteReader, Layout, MalformedDataError, decode_row, encode_row, layout_struct};

/// The layout version that this release writes.
const VERSION: u8 = 1;

layout_struct!(RenderInputs {
    at,
    channel_kind,
    address,
    providers,
    language,
    traits,
    event,
    captured,
    vars,
    lacks_items,
    call,
});
layout_struct!(HttpCall { method, url, headers, body });

impl Layout for Language {
    fn put(&self, out: &mut Vec<u8>) {
        self.to_string().put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let tag = input.text()?;
        let language = Self::new(tag).filter(|language| language.to_string() == tag);
        language.ok_or_else(|| MalformedDataError::InvalidText { reason: "it is not a language tag".to_owned() })
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for Language {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        Self::new(if bool::generate(choices) { "de" } else { "zh-Hant-TW" }).unwrap()
    }
}

/// Returns the write that stores a send's render inputs, or deletes them if `inputs` is `None`.
pub fn render_inputs_write(customer: &CustomerId, send: SendId, inputs: Option<&RenderInputs>) -> RowWrite {
    RowWrite { key: key_of(customer, send), value: inputs.map(|inputs| encode_row(VERSION, inputs)) }
}

/// Reads a send's render inputs. Returns `None` if they have expired, or if the send got no permit at data format 8 or
/// later.
pub fn render_inputs(
    records: &dyn Records,
    customer: &CustomerId,
    send: SendId,
) -> Result<Option<RenderInputs>, ReadRowError> {
    let key = key_of(customer, send);
    let read =
        |value: Bytes| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("render inputs", &key, cause));
    records.get(&key)?.map(read).transpose()
}

fn key_of(customer: &CustomerId, send: SendId) -> Bytes {
    let mut key = key::customer_prefix(RowKind::RenderInputs, customer);
    key.extend_from_slice(&send.0.to_be_bytes());
    key.into()
}
