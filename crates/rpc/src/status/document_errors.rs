//! Puts the validation errors of documents (journeys, segments and so on) into a gRPC status. As many as fit are
//! included, both as `BadRequest` violations and as a structured list.

use baton_ports::errors::DocumentDiagnostic;
use baton_wire::document_faults;
use baton_wire::pb::v1 as pb;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt};

/// The size budget for the errors in one status. Details travel Base64-encoded in a header, and clients accept 8 KiB of
/// headers by default. Further errors are omitted, but `total_count` includes them and the `Validate` method returns
/// them all.
const ERROR_BYTES_MAX: usize = 2_048;

/// The approximate encoded size of one error, excluding its strings.
const ERROR_OVERHEAD_BYTES: usize = 32;

/// Builds the status that rejects a set of invalid documents.
pub(super) fn status(code: Code, mut details: ErrorDetails, errors: &[DocumentDiagnostic]) -> Status {
    let mut bytes_left = ERROR_BYTES_MAX;
    let mut listed = Vec::new();
    for error in errors {
        let bytes = error.file.len() + error.path.len() + error.message.len() + ERROR_OVERHEAD_BYTES;
        let Some(left) = bytes_left.checked_sub(bytes) else { break };
        bytes_left = left;
        details.add_bad_request_violation(location(error), error.message.clone());
        listed.push(document_error_to_pb(error));
    }
    let message = message(errors, listed.len());
    let list = pb::InvalidDocuments { errors: listed, total_count: u32::try_from(errors.len()).unwrap_or(u32::MAX) };
    let status = Status::with_error_details(code, message.clone(), details);
    Status::with_details(code, message, document_faults::append(status.details(), &list))
}

/// Formats the location of an error, such as `welcome.yaml:12:5 steps[2].next`.
fn location(error: &DocumentDiagnostic) -> String {
    format!("{}:{}:{} {}", error.file, error.line, error.column, error.path)
}

fn message(errors: &[DocumentDiagnostic], listed: usize) -> String {
    let count = errors.len();
    let plural = if count == 1 { "error" } else { "errors" };
    let rest = if listed < count {
        format!(" (the details list the first {listed}; call Validate for all)")
    } else {
        String::new()
    };
    format!("nothing was published: the documents have {count} {plural}{rest}")
}

/// Converts a validation error to protobuf.
pub fn document_error_to_pb(error: &DocumentDiagnostic) -> pb::DocumentError {
    let DocumentDiagnostic { code, file, line, column, path, message } = error.clone();
    pb::DocumentError { code: code.as_str().to_owned(), file, line, column, path, message }
}
