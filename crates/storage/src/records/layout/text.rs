//! The layout of strings: the length in bytes, then UTF-8. String identifiers are validated again when they are
//! decoded.

use baton_model::encoding::put_text;
use baton_model::text_id::{
    ChannelId, CorrelationKey, CustomerId, EventName, JourneyId, KeyName, MeasureId, MessageId, Owner, PolicyId,
    PoolId, PurposeId, SegmentId, SourceId, StepId, SyncId, TemplateId, TextIdError, TicketId, TopicId,
};
use smol_str::SmolStr;

use super::{ByteReader, Layout, MalformedDataError};

impl Layout for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.text().map(str::to_owned)
    }
}

impl Layout for SmolStr {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.text().map(Self::new)
    }
}

/// Implements `Layout` for string identifiers.
macro_rules! text_ids {
    ($($name:ident),* $(,)?) => {
        $(impl Layout for $name {
            fn put(&self, out: &mut Vec<u8>) {
                put_text(self.as_str(), out);
            }

            fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
                Self::new(input.text()?).map_err(|error| invalid(&error))
            }
        }

        #[cfg(test)]
        impl crate::records::tests::generator::Generate for $name {
            fn generate(choices: &mut crate::records::tests::generator::Choices<'_>) -> Self {
                Self::new(&choices.name()).unwrap()
            }
        })*
    };
}

text_ids!(CorrelationKey, CustomerId, KeyName, MessageId, Owner, PoolId, SourceId, SyncId, TicketId);
text_ids!(ChannelId, EventName, JourneyId, MeasureId, PolicyId, PurposeId, SegmentId, StepId, TemplateId, TopicId);

fn invalid(error: &TextIdError) -> MalformedDataError {
    MalformedDataError::InvalidText { reason: error.to_string() }
}
