//! `baton validate --offline`

use baton_control::definitions::check_offline;
use baton_ports::errors::DocumentDiagnostic;
use baton_wire::pb::v1 as pb;

/// Validates the files as a node without any published documents would.
pub(crate) fn offline(files: &[pb::DocumentFile]) -> pb::ValidateResponse {
    match check_offline(files) {
        Ok((documents, warnings)) => {
            let changed = documents.iter().map(|document| format!("{}/{}", document.kind, document.id)).collect();
            pb::ValidateResponse {
                changed,
                warnings: warnings.iter().map(ToString::to_string).collect(),
                warning_details: warnings.into_iter().map(to_pb).collect(),
                ..Default::default()
            }
        }
        Err(faults) => pb::ValidateResponse { errors: faults.into_iter().map(to_pb).collect(), ..Default::default() },
    }
}

pub(super) fn to_pb(
    DocumentDiagnostic { code, file, line, column, path, message }: DocumentDiagnostic,
) -> pb::DocumentError {
    pb::DocumentError { code: code.as_str().to_owned(), file, line, column, path, message }
}
