//! Parses document kinds on the command line.

use baton_model::document_kind::DocumentKind;

use crate::{CliError, CliExit};

/// Parses a kind in any letter case, singular or plural. An unknown kind is passed on, because the node may know it.
#[expect(clippy::unnecessary_wraps, reason = "clap requires a parser to return a `Result`")]
pub(super) fn kind(text: &str) -> Result<String, String> {
    let typed = text.trim().to_lowercase();
    let plural = |kind: &str| kind.strip_suffix('y').map_or_else(|| format!("{kind}s"), |stem| format!("{stem}ies"));
    let is_meant = |kind: &&str| {
        let kind = kind.to_lowercase();
        typed == kind || typed == format!("{kind}s") || typed == plural(&kind)
    };
    Ok(DocumentKind::ALL.map(DocumentKind::name).into_iter().find(is_meant).unwrap_or(text).to_owned())
}

/// Adds the list of kinds to an error that an unknown kind caused.
pub(super) fn advise(kind: &str, mut failure: CliError) -> CliError {
    if failure.exit == CliExit::NotFound && !kind.is_empty() && DocumentKind::from_name(kind).is_none() {
        failure.advice =
            format!("use one of these document kinds: {}", DocumentKind::ALL.map(DocumentKind::name).join(", "));
    }
    failure
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_accept_any_letter_case_and_plurals() {
        let check = |kind_meant: &str, typed: &[&str]| {
            for text in typed {
                assert_eq!(kind(text).unwrap(), kind_meant);
            }
        };
        check("Journey", &["Journey", "journey", "JOURNEY", "journeys", "Journeys", " journey "]);
        check("Policy", &["policy", "policies", "policys", "POLICIES"]);
        check("Proposal", &["Proposal"]);
        let missing = || CliError::new(CliExit::NotFound, "", "look");
        assert!(advise("Proposal", missing()).advice.contains("Journey, Segment"));
        assert_eq!(advise("Journey", missing()), missing());
        check("", &[""]);
    }
}
