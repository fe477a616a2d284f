//! The error of a command, with the server's error details and advice for the user.

use std::fmt;

use baton_wire::{cause, document_faults};
use tonic::{Code, Status};
use tonic_types::StatusExt;

use crate::exit::CliExit;

/// A failed command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CliError {
    /// How the command ends.
    pub exit: CliExit,
    /// What is wrong, in one line.
    pub message: String,
    /// Further details, one line each.
    pub details: Vec<String>,
    /// What to try next; may be empty.
    pub advice: String,
}

impl CliError {
    /// Creates an error without details.
    pub fn new(exit: CliExit, message: impl Into<String>, advice: impl Into<String>) -> Self {
        Self { exit, message: message.into(), details: Vec::new(), advice: advice.into() }
    }

    /// Creates the error for an invalid command line.
    pub fn usage(message: impl Into<String>, advice: impl Into<String>) -> Self {
        Self::new(CliExit::Usage, message, advice)
    }

    /// Creates the error for a file that could not be read or written.
    pub fn file(path: &std::path::Path, error: &std::io::Error) -> Self {
        let message = format!("{}: {error}", path.display());
        match error.get_ref() {
            Some(cause) if cause.is::<baton_text::InvalidText>() => Self::new(CliExit::Refused, message, ""),
            _ => Self::new(CliExit::Failed, message, "check the path and its permissions"),
        }
    }
}

impl std::error::Error for CliError {}

impl fmt::Display for CliError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error: {}", self.message)?;
        for detail in &self.details {
            write!(f, "\n  {detail}")?;
        }
        if !self.advice.is_empty() {
            write!(f, "\ntry: {}", self.advice)?;
        }
        Ok(())
    }
}

impl CliError {
    /// Whether the node that responded no longer belongs to its cluster.
    pub(crate) fn is_from_removed_node(&self) -> bool {
        self.details.iter().any(|line| line == "reason: NODE_REMOVED")
    }
}

impl From<Status> for CliError {
    fn from(status: Status) -> Self {
        let (exit, advice) = exit_and_advice(status.code());
        let advice = match cause::of(&status).as_deref() {
            Some(cause::DELETED) => {
                "read an earlier version with `baton get --version`, and publish it again with `baton apply`"
            }
            Some(cause::INVALID_SETTING) => "pass a valid value",
            Some(cause::DEDUP_EXCEEDS_HISTORY) => {
                "keep `--dedup-days` between 1 and `--history-days`; you can change both in one command"
            }
            Some(cause::WINDOW_EXCEEDS_HISTORY) => {
                "publish that document with a shorter window first, or pass a larger `--history-days`"
            }
            _ if is_in_topology(&status) => "`baton cluster status` and `baton cluster operations` show what exists",
            _ => advice,
        };
        Self { exit, message: status.message().to_owned(), details: details(&status), advice: advice.to_owned() }
    }
}

/// Whether the error concerns a node, a shard or an operation.
fn is_in_topology(status: &Status) -> bool {
    let resource = status.get_details_resource_info();
    resource.is_some_and(|resource| matches!(&*resource.resource_type, "node" | "shard" | "operation"))
}

/// Maps a gRPC status code to an exit code and advice for the user.
fn exit_and_advice(code: Code) -> (CliExit, &'static str) {
    match code {
        Code::InvalidArgument | Code::OutOfRange => {
            (CliExit::Refused, "fix the problem above and run the command again")
        }
        Code::FailedPrecondition | Code::AlreadyExists => {
            (CliExit::Refused, "see `baton cluster status` and `baton cluster settings`")
        }
        Code::PermissionDenied | Code::Unauthenticated => (
            CliExit::Refused,
            "pass an API key with the required role, using `--key-file`, BATON_KEY or `baton context add`",
        ),
        Code::NotFound => (
            CliExit::NotFound,
            "check the spelling; `baton list`, `baton customer find` and `baton message list` show what exists",
        ),
        Code::Unavailable | Code::ResourceExhausted | Code::Aborted | Code::DeadlineExceeded | Code::Cancelled => (
            CliExit::Unavailable,
            "run the command again in a moment; `baton cluster status` shows what is unavailable",
        ),
        Code::Unimplemented => {
            (CliExit::Failed, "check that the endpoint is the gRPC port, and compare `baton --version` on both sides")
        }
        Code::Ok | Code::Unknown | Code::Internal | Code::DataLoss => (CliExit::Failed, "see the node's log"),
    }
}

/// Formats the `google.rpc` error details of a status as lines.
fn details(status: &Status) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(faults) = document_faults::find(status.details()) {
        lines.extend(faults.errors.iter().map(crate::display::document_error));
        let untold = usize::try_from(faults.total_count).unwrap_or(usize::MAX).saturating_sub(faults.errors.len());
        if untold > 0 {
            lines.push(format!("and {untold} more: run `baton validate` to see all errors"));
        }
        return lines;
    }
    let error_details = status.get_error_details();
    for violation in error_details.bad_request().into_iter().flat_map(|request| &request.field_violations) {
        lines.push(format!("{}: {}", violation.field, violation.description));
    }
    let unmet = error_details.precondition_failure().into_iter().flat_map(|failure| &failure.violations);
    // A message that already says the same needs no second line.
    for violation in unmet.filter(|violation| violation.description != status.message()) {
        lines.push(format!("{}: {}", violation.subject, violation.description));
    }
    if let Some(resource) = error_details.resource_info() {
        lines.push(format!("{} `{}`", resource.resource_type, resource.resource_name));
    }
    if let Some(info) = error_details.error_info() {
        lines.push(format!("reason: {}", info.reason));
    }
    if let Some(delay) = error_details.retry_info().and_then(|retry| retry.retry_delay) {
        lines.push(format!("retry after {delay:?}"));
    }
    lines.retain(|line| line != status.message());
    lines
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use baton_wire::pb::v1 as pb;
    use tonic_types::ErrorDetails;

    use super::*;

    fn check(status: Status, exit: CliExit, expected: &str) {
        let failure = CliError::from(status);
        assert_eq!((failure.exit, failure.to_string().as_str()), (exit, expected));
    }

    #[test]
    fn the_field_at_fault_is_named() {
        let details = ErrorDetails::with_bad_request_violation("page_size", "is 5000: write at most 1000");
        check(
            Status::with_error_details(Code::InvalidArgument, "the request is not valid", details),
            CliExit::Refused,
            "error: the request is not valid\n  page_size: is 5000: write at most 1000\n\
             try: fix the problem above and run the command again",
        );
    }

    #[test]
    fn retry_delay_from_the_server_is_shown() {
        let details = ErrorDetails::with_retry_info(Some(Duration::from_millis(250)));
        check(
            Status::with_error_details(Code::Unavailable, "shard 3 has no leader", details),
            CliExit::Unavailable,
            "error: shard 3 has no leader\n  retry after 250ms\n\
             try: run the command again in a moment; `baton cluster status` shows what is unavailable",
        );
    }

    #[test]
    fn document_errors_show_file_line_and_column() {
        let error = pb::DocumentError {
            code: "invalid_value".to_owned(),
            file: "a.yaml".to_owned(),
            line: 3,
            column: 7,
            path: "steps[0].next".to_owned(),
            message: "there is no step `x`".to_owned(),
        };
        let faults = pb::InvalidDocuments { errors: vec![error], total_count: 3 };
        let details = document_faults::append(&[], &faults);
        check(
            Status::with_details(Code::InvalidArgument, "3 errors", details),
            CliExit::Refused,
            "error: 3 errors\n  a.yaml:3:7 steps[0].next: there is no step `x`\n  \
             and 2 more: run `baton validate` to see all errors\n\
             try: fix the problem above and run the command again",
        );
    }
}
