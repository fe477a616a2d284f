//! `Ticket Opened {ticket_id, severity}`, `Ticket Resolved {ticket_id}`, `Ticket Reopened {ticket_id, severity}`.

use baton_model::profile::{Profile, Ticket};
use baton_model::text_id::TicketId;
use baton_model::value::Packed;
use jiff::Timestamp;

use super::invalid;
use crate::Rejection;

/// A ticket was opened.
pub(crate) const OPENED: &str = "Ticket Opened";
/// A ticket was closed.
pub(crate) const RESOLVED: &str = "Ticket Resolved";
/// A closed ticket was opened again.
pub(crate) const REOPENED: &str = "Ticket Reopened";

/// Opens the ticket.
pub(super) fn open(profile: &mut Profile, properties: &Packed, opened_at: Timestamp) -> Result<(), Rejection> {
    let id = id(properties)?;
    if !profile.ticket_changed_after(&id, opened_at) {
        profile.note_closed(&id, None);
        let severity = properties.text("severity").unwrap_or("").to_owned();
        profile.tickets.insert(id, Ticket { severity, opened_at });
    }
    Ok(())
}

/// Closes the ticket. One that is not known is closed as well: that it was opened may come later.
pub(super) fn resolve(profile: &mut Profile, properties: &Packed, closed_at: Timestamp) -> Result<(), Rejection> {
    let id = id(properties)?;
    if !profile.ticket_changed_after(&id, closed_at) {
        profile.tickets.remove(&id);
        profile.note_closed(&id, Some(closed_at));
    }
    Ok(())
}

fn id(properties: &Packed) -> Result<TicketId, Rejection> {
    let id = super::id(properties, "ticket_id", "a ticket id")?;
    TicketId::new(&id).map_err(|error| invalid("ticket_id", error.to_string()))
}
