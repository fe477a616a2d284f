//! Validation of fields that many requests share, and the errors of the RPC layer itself.

use std::fmt;

use baton_model::customer_set::CustomerSet;
use baton_model::text_id::{CustomerId, TextIdError};
use baton_wire::limits::NOTE_BYTES_MAX;
use baton_wire::pb::google;
use jiff::Timestamp;

/// Why the RPC layer refused or abandoned a request. Except after `DeadlineExceeded`, the request had no effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// A field is invalid.
    #[error("{field}: {message}")]
    InvalidField {
        /// The field's name.
        field: &'static str,
        /// What is wrong, and what was expected.
        message: String,
    },
    /// The deadline passed before the call completed. The request may still take effect.
    #[error("the deadline expired before the call completed; it is safe to retry")]
    DeadlineExceeded,
    /// The `grpc-timeout` header is malformed.
    #[error("invalid grpc-timeout header `{text}`: expected up to 8 digits followed by one of H, M, S, m, u or n")]
    InvalidTimeout {
        /// The header's value.
        text: String,
    },
    /// The server is shutting down.
    #[error("the server is shutting down: use another node, or retry when this one is back")]
    ShuttingDown,
    /// A stream exceeded one of its limits.
    #[error("{message}")]
    StreamLimit {
        /// Describes the limit and how to recover.
        message: String,
    },
}

/// Returns the error for an invalid field.
pub fn invalid_field(field: &'static str, message: impl fmt::Display) -> RequestError {
    RequestError::InvalidField { field, message: message.to_string() }
}

/// Checks that `workspace` is 0, the only workspace that a cluster has.
pub fn check_workspace(workspace: u32) -> Result<(), RequestError> {
    match workspace {
        0 => Ok(()),
        other => Err(invalid_field(
            "workspace",
            format!("{other} does not exist; this cluster has only workspace 0, so omit the field"),
        )),
    }
}

/// Parses the required `customer_id` field.
pub fn parse_customer_id(text: &str) -> Result<CustomerId, RequestError> {
    CustomerId::new(text).map_err(|error| invalid_field("customer_id", error))
}

/// Parses the fields `list` and `group_id`, of which exactly one must be set.
pub fn parse_customer_set(list: &str, group_id: &str) -> Result<CustomerSet, RequestError> {
    let check = |field, name: &str| {
        let expected = format!("expected one line of at most {} bytes", CustomerSet::NAME_BYTES_MAX);
        CustomerSet::is_valid_name(name).then(|| name.to_owned()).ok_or_else(|| invalid_field(field, expected))
    };
    match (list.trim(), group_id.trim()) {
        (name, "") if !name.is_empty() => check("list", name).map(CustomerSet::List),
        ("", id) if !id.is_empty() => check("group_id", id).map(CustomerSet::Group),
        _ => Err(invalid_field("list", "set exactly one of `list` and `group_id`")),
    }
}

/// Validates the required `reason` field, in which the caller explains a change for later readers.
pub fn validate_reason(text: String) -> Result<String, RequestError> {
    if text.trim().is_empty() {
        return Err(invalid_field("reason", "is required: explain why you are making this change"));
    }
    if text.len() > NOTE_BYTES_MAX {
        return Err(invalid_field(
            "reason",
            format!("is {} bytes long, but the limit is {NOTE_BYTES_MAX}", text.len()),
        ));
    }
    Ok(text)
}

/// Parses an optional id field. An empty string yields `None`.
pub fn parse_optional_id<T>(
    field: &'static str,
    text: &str,
    parse: impl Fn(&str) -> Result<T, TextIdError>,
) -> Result<Option<T>, RequestError> {
    if text.is_empty() {
        return Ok(None);
    }
    parse(text).map(Some).map_err(|error| invalid_field(field, error))
}

/// Parses an optional timestamp field.
pub fn parse_optional_timestamp(
    field: &'static str,
    message: Option<google::Timestamp>,
) -> Result<Option<Timestamp>, RequestError> {
    message.map(baton_wire::instant::from_pb).transpose().map_err(|error| invalid_field(field, error))
}
