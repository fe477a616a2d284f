//! Tracks open support tickets from the events `Ticket Opened {ticket_id, severity}`, `Ticket Resolved {ticket_id}` and
//! `Ticket Reopened {ticket_id, severity}`.

use baton_model::profile::{Profile, SupportTicket};
use baton_model::text_id::TicketId;
use baton_model::value::EncodedFields;
use jiff::Timestamp;

use super::invalid_property;
use crate::EventRejection;

/// A ticket was opened.
pub(crate) const OPENED: &str = "Ticket Opened";
/// A ticket was closed.
pub(crate) const RESOLVED: &str = "Ticket Resolved";
/// A closed ticket was opened again.
pub(crate) const REOPENED: &str = "Ticket Reopened";

/// Opens the ticket.
pub(super) fn open(
    profile: &mut Profile,
    properties: &EncodedFields,
    opened_at: Timestamp,
) -> Result<(), EventRejection> {
    let id = id(properties)?;
    if !profile.ticket_changed_after(&id, opened_at) {
        profile.set_ticket_closed_at(&id, None);
        let severity = properties.text("severity").unwrap_or("").to_owned();
        profile.tickets.insert(id, SupportTicket { severity, opened_at });
    }
    Ok(())
}

/// Closes the ticket. An unknown ticket is recorded as closed too, because its `Ticket Opened` may arrive later.
pub(super) fn resolve(
    profile: &mut Profile,
    properties: &EncodedFields,
    closed_at: Timestamp,
) -> Result<(), EventRejection> {
    let id = id(properties)?;
    if !profile.ticket_changed_after(&id, closed_at) {
        profile.tickets.remove(&id);
        profile.set_ticket_closed_at(&id, Some(closed_at));
    }
    Ok(())
}

fn id(properties: &EncodedFields) -> Result<TicketId, EventRejection> {
    let id = super::id(properties, "ticket_id", "a ticket id")?;
    TicketId::new(&id).map_err(|error| invalid_property("ticket_id", error.to_string()))
}
