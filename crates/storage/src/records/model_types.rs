//! The binary layouts of the basic `baton-model` types that many kinds of rows contain.

use baton_model::address::AddressHash;
use baton_model::encoding::put_text;
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Epoch, Run, SendId, Visit};
use baton_model::profile::SendingPause;
use baton_model::reason::{ParseReasonCodeError, Reason, ReasonCode};
use baton_model::send::{Category, MessageStatus};
use baton_model::value::{EncodedFields, Value};

use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_newtypes, layout_struct};

layout_newtypes!(AddressHash, DefinitionsVersion, EnrolmentId, Epoch, InputNumber, Run, SendId, Visit);

layout_enum!(Category { 1 => Marketing, 2 => Service, 3 => Transactional });

layout_enum!(MessageStatus {
    1 => Decided, 2 => Accepted, 3 => Delivered, 4 => Opened, 5 => Clicked, 6 => Replied, 7 => Bounced, 8 => Complained,
    9 => Failed, 10 => NotSent, 11 => Undelivered, 12 => Unsubscribed,
});

layout_struct!(SendingPause { by, reason, since, until });

/// A reason with a cause has empty text in place of its code, which is then `suppression_list`, followed by the cause.
impl Layout for Reason {
    fn put(&self, out: &mut Vec<u8>) {
        match self.cause {
            Some(cause) => {
                put_text("", out);
                cause.put(out);
            }
            None => self.code.put(out),
        }
        self.detail.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(match input.text()? {
            "" => Self::suppressed(Layout::take(input)?, String::take(input)?),
            code => Self::new(parse_code(code)?, String::take(input)?),
        })
    }
}

impl Layout for ReasonCode {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self.as_str(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        parse_code(input.text()?)
    }
}

fn parse_code(text: &str) -> Result<ReasonCode, MalformedDataError> {
    text.parse().map_err(|error: ParseReasonCodeError| MalformedDataError::InvalidText { reason: error.to_string() })
}

/// Implements `Layout` for types that have their own encoding methods in `baton-model`.
macro_rules! delegate_layout {
    ($($name:ident),* $(,)?) => {
        $(impl Layout for $name {
            fn put(&self, out: &mut Vec<u8>) {
                Self::put(self, out);
            }

            fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
                Self::take(input)
            }
        })*
    };
}

delegate_layout!(EncodedFields, Value);
