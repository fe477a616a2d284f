//! Parses document kinds on the command line.

use crate::{CliError, CliExit};

/// The kinds, spelled as in documents.
const KINDS: [&str; 17] = [
    "Journey",
    "Segment",
    "Policy",
    "Template",
    "Topic",
    "Purpose",
    "Channel",
    "Source",
    "Catalog",
    "Measure",
    "Score",
    "Classifier",
    "Recommender",
    "Brand",
    "Sync",
    "Revenue",
    "Fit",
];

/// Parses a kind in any letter case, singular or plural. An unknown kind is passed on, because the node may know it.
#[expect(clippy::unnecessary_wraps, reason = "clap requires a parser to return a `Result`")]
pub(super) fn kind(text: &str) -> Result<String, String> {
    let typed = text.trim().to_lowercase();
    let plural = |kind: &str| kind.strip_suffix('y').map_or_else(|| format!("{kind}s"), |stem| format!("{stem}ies"));
    let is_meant = |kind: &&&str| {
        let kind = kind.to_lowercase();
        typed == kind || typed == format!("{kind}s") || typed == plural(&kind)
    };
    Ok(KINDS.iter().find(is_meant).map_or_else(|| text.to_owned(), |kind| (*kind).to_owned()))
}

/// Adds the list of kinds to an error that an unknown kind caused.
pub(super) fn advise(kind: &str, mut failure: CliError) -> CliError {
    if failure.exit == CliExit::NotFound && !kind.is_empty() && !KINDS.contains(&kind) {
        failure.advice = format!("use one of these document kinds: {}", KINDS.join(", "));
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
