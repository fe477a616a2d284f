//! Text: its length in bytes, then UTF-8. A textual identifier is checked again when it is read.

use baton_model::encoding::put_text;
use baton_model::text_id::{
    ChannelId, CorrelationKey, CustomerId, EventName, JourneyId, KeyName, MeasureId, MessageId, Owner, PolicyId,
    PurposeId, SegmentId, SourceId, StepId, TemplateId, TextIdError, TicketId, TopicId,
};

use super::latest::Latest;
use super::{Input, Layout, Malformed};

impl Layout for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }

    fn take(input: &mut Input<'_>) -> Result<Self, Malformed> {
        input.text().map(str::to_owned)
    }
}

/// Gives textual identifiers their layout. Those of documents are few and stand with every customer, so whoever reads many customers
/// has each text once.
macro_rules! text_ids {
    ($read:ident: $($name:ident),* $(,)?) => {
        $(impl Layout for $name {
            fn put(&self, out: &mut Vec<u8>) {
                put_text(self.as_str(), out);
            }

            fn take(input: &mut Input<'_>) -> Result<Self, Malformed> {
                text_ids!($read $name, input.text()?)
            }
        }

        #[cfg(test)]
        impl crate::records::tests::made_up::MadeUp for $name {
            fn make_up(choices: &mut crate::records::tests::made_up::Choices<'_>) -> Self {
                Self::new(&choices.name()).unwrap()
            }
        })*
    };
    (new $name:ident, $text:expr) => {
        $name::new($text).map_err(|error| invalid(&error))
    };
    (shared $name:ident, $text:expr) => {{
        thread_local!(static LATEST: Latest<$name> = const { Latest::new() });
        let text = $text;
        if let Some(known) = LATEST.with(|latest| latest.find(&[text], |known| known.as_str() == text)) {
            return Ok(known);
        }
        let id = $name::new(text).map_err(|error| invalid(&error))?;
        LATEST.with(|latest| latest.keep(&[text], &id));
        Ok(id)
    }};
}

text_ids!(new: CorrelationKey, CustomerId, KeyName, MessageId, Owner, SourceId, TicketId);
text_ids!(shared: ChannelId, EventName, JourneyId, MeasureId, PolicyId, PurposeId, SegmentId, StepId, TemplateId, TopicId);

fn invalid(error: &TextIdError) -> Malformed {
    Malformed::InvalidText { reason: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_stands_with_many_is_there_once() {
        let mut bytes = Vec::new();
        put_text("welcome", &mut bytes);
        let read = || JourneyId::take(&mut Input::new(&bytes)).unwrap();
        assert!(std::ptr::eq(read().as_str(), read().as_str()));
        for other in 0..10_000 {
            let other = format!("j{other}");
            let mut bytes = Vec::new();
            put_text(&other, &mut bytes);
            assert_eq!(JourneyId::take(&mut Input::new(&bytes)).unwrap().as_str(), other);
        }
    }
}
