//! Converts errors of the object store into errors for the user.
//!
//! Only the code and message of a server's response are shown. The rest may echo request headers, including a session
//! token.

use std::error::Error as _;

use object_store::Error;

use crate::{BackupError, BackupErrorKind};

const CREDENTIALS_ADVICE: &str =
    "check which credentials are in use (`AWS_PROFILE`, `AWS_ACCESS_KEY_ID`) and their permissions on the bucket";

const CHECKSUM_ADVICE: &str =
    "set `AWS_CHECKSUM_ALGORITHM=sha256`: a bucket with Object Lock requires a checksum on uploads";

/// Converts an error that occurred at the given location.
pub(crate) fn to_backup_error(location: &str, error: &Error) -> BackupError {
    // The library does not report every refusal with a specific error kind.
    let is_refused = error.to_string().contains("403 Forbidden") || matches!(error, Error::Unauthenticated { .. });
    let (kind, advice) = match error {
        Error::NotFound { .. } => (BackupErrorKind::NotFound, "check the address"),
        _ if safe_message(error).to_ascii_lowercase().contains("content-md5") => {
            (BackupErrorKind::Failed, CHECKSUM_ADVICE)
        }
        _ if is_refused => (BackupErrorKind::Failed, CREDENTIALS_ADVICE),
        _ if safe_message(error).contains("certificate") => {
            (BackupErrorKind::Failed, "set `AWS_CA_BUNDLE` to the server's CA certificate")
        }
        _ => (BackupErrorKind::Failed, "check the address and its permissions"),
    };
    BackupError::new(kind, format!("{location}: {}", safe_message(error)), advice)
}

/// Whether the server lacks a feature that the request needs, or the feature is turned off in the environment.
pub(crate) fn is_not_implemented(error: &Error) -> bool {
    let text = error.to_string();
    matches!(error, Error::NotImplemented { .. })
        || text.contains("501 Not Implemented")
        || element(&text, "Code") == Some("NotImplemented")
}

fn safe_message(error: &Error) -> String {
    let text = error.to_string();
    if let Some(code) = element(&text, "Code") {
        return [Some(code), element(&text, "Message")].into_iter().flatten().collect::<Vec<_>>().join(": ");
    }
    let mut cause = error.source();
    while let Some(deeper) = cause.and_then(std::error::Error::source) {
        cause = Some(deeper);
    }
    let text = cause.map_or(text, ToString::to_string);
    text.split('<').next().unwrap_or_default().trim_end_matches([' ', ':']).to_owned()
}

/// Returns the content of the first XML element with this name.
fn element<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    Some(rest.split_once("</")?.0.trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(response: &str, expected: &str) {
        let source = format!("Server returned non-2xx status code: 403 Forbidden: {response}").into();
        let failure = to_backup_error("s3://shop", &Error::PermissionDenied { path: String::new(), source });
        assert_eq!((failure.kind, failure.message.as_str()), (BackupErrorKind::Failed, expected));
    }

    #[test]
    fn a_server_that_repeats_a_token_is_not_quoted() {
        check(
            "<?xml version=\"1.0\"?><Error><Code>SignatureDoesNotMatch</Code><Message>It does not match.</Message>\
             <CanonicalRequest>x-amz-security-token:SECRET</CanonicalRequest></Error>",
            "s3://shop: SignatureDoesNotMatch: It does not match",
        );
        check(
            "<html>x-amz-security-token:SECRET</html>",
            "s3://shop: Server returned non-2xx status code: 403 Forbidden",
        );
    }
}
