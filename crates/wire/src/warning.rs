//! Warnings about events: [`EventWarning`] ↔ `baton.v1.EventWarning`.

use baton_model::event::EventWarning;

use crate::pb::v1 as pb;

/// Converts a warning to protobuf.
pub fn to_pb(warning: &EventWarning) -> pb::EventWarning {
    let EventWarning { reason, field, message } = warning.clone();
    pb::EventWarning { reason: reason.into_owned(), field, message }
}

/// Converts a warning that another node returned.
pub fn from_pb(warning: pb::EventWarning) -> EventWarning {
    let pb::EventWarning { reason, field, message } = warning;
    EventWarning { reason: reason.into(), field, message }
}
