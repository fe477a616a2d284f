//! Reads the origin of an event that has none, from the markers in its id, its properties and its context. Exports have
//! no origins, and neither have the rows from before data format 11.

use super::{EventOrigin, UNSIGNED_ID_PREFIX};
use crate::confirmation::{CONFIRMATION_ID_PREFIX, SIGN_UP_ID_PREFIX};
use crate::event::{Event, FAN_OUT, IMPORTED, MESSAGE_RECEIVED, SUPPORT};
use crate::history::StoredEvent;
use crate::identity::{BROWSER_KEY, MATCHED_BY};
use crate::suppression::{BY_LINK, BY_OTHER_ID, BY_PAGE};
use crate::survey::ANSWER_ID_PREFIX;
use crate::taxonomy::ChannelKind;
use crate::value::EncodedFields;

/// Returns the type of channel of a double opt-in, given the source of a statement that is stored without its proof.
pub fn confirmed_on(source: &str) -> Option<ChannelKind> {
    let rest = source.strip_prefix(CONFIRMATION_ID_PREFIX)?;
    [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().find(|kind| rest.starts_with(kind.name()))
}

pub(super) fn of_event(event: &Event) -> EventOrigin {
    let Event { message_id, name, historical, properties, context, .. } = event;
    read(message_id.as_str(), name.as_str(), *historical, properties, context)
}

pub(super) fn of_stored_event(event: &StoredEvent) -> EventOrigin {
    let StoredEvent { message_id, name, historical, properties, context, .. } = event;
    read(message_id.as_str(), name.as_str(), *historical, properties, context)
}

fn read(id: &str, name: &str, is_historical: bool, properties: &EncodedFields, context: &EncodedFields) -> EventOrigin {
    let is_statement = ["Consent Changed", "Subscription Changed"].contains(&name);
    let source = is_statement.then(|| properties.text("source")).flatten().unwrap_or_default();
    match (confirmed_on(source), context.text(MATCHED_BY)) {
        _ if is_historical && id.starts_with(UNSIGNED_ID_PREFIX) => EventOrigin::UnsignedBrowser,
        // Nothing tells the two kinds of confirmation by email apart, and this one proves less.
        (Some(ChannelKind::Email), _) => EventOrigin::SignUpConfirmation,
        (Some(kind), _) => EventOrigin::Confirmation(kind),
        (_, Some(_)) if name == MESSAGE_RECEIVED => EventOrigin::FirstMessage,
        _ if [BY_LINK, BY_PAGE].contains(&source) => EventOrigin::Recipient,
        _ if source.starts_with(BY_OTHER_ID) => EventOrigin::Baton,
        _ if id.starts_with(ANSWER_ID_PREFIX) => EventOrigin::SurveyAnswer,
        _ if context.contains(SUPPORT) => EventOrigin::Support,
        _ if context.contains(FAN_OUT) => EventOrigin::FanOut,
        _ if name == "Journey Started" && id.starts_with("send:") => EventOrigin::Send,
        _ if context.contains(BROWSER_KEY) => EventOrigin::SignedBrowser,
        _ if id.starts_with(SIGN_UP_ID_PREFIX) => EventOrigin::SignUpForm,
        _ if !context.contains(IMPORTED) => EventOrigin::Service,
        (_, Some("id")) => EventOrigin::ContactById,
        (_, Some(_)) => EventOrigin::ContactByAddress,
        (_, None) => EventOrigin::Import,
    }
}
