//! Opt-outs from addresses that no customer has yet. They go to the suppression list, and apply once somebody has the
//! address.

use baton_control::suppression::{SuppressionList, new_statement_id};
use baton_model::address::AddressKind;
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_source::{DraftEvent, Source};
use jiff::Timestamp;

/// Returns the statements that list a draft's opt-out for its addresses. There are none if the event is invalid.
pub(super) fn statements(list: &SuppressionList, source: &Source, draft: &DraftEvent) -> Vec<SuppressionStatement> {
    let Ok(Some(stated)) = baton_customer::statement_of(&draft.event, Timestamp::MIN) else { return Vec::new() };
    let scope = SuppressionScope::of_preference(&stated.value);
    if matches!(scope, SuppressionScope::Purpose(_)) && !list.has_authors() {
        return Vec::new();
    }
    let mut destinations = Vec::new();
    for address in draft.addresses() {
        let kinds: &[ChannelKind] = match address.kind() {
            AddressKind::Email => &[ChannelKind::Email],
            AddressKind::Phone => &[ChannelKind::Sms, ChannelKind::Whatsapp],
        };
        destinations.extend(kinds.iter().filter_map(|kind| list.destination(*kind, address.as_str(), &Fields::new())));
    }
    let statements = destinations.into_iter().map(|destination| SuppressionStatement {
        address: destination.address,
        action: SuppressionAction::Suppress(SuppressionCause::Unsubscribe, scope.clone()),
        at: draft.event.timestamp,
        // Without an id, a second opt-out cannot be told from a retry, and must not be dropped.
        id: if draft.has_id { draft.event.message_id.to_string() } else { new_statement_id() },
        by: format!("source {}", source.id),
        detail: String::new(),
    });
    statements.collect()
}
