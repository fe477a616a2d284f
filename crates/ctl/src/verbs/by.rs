//! Parses `--by`, the name under which the audit log records a change.

/// The name used if the operating system has none for the user.
const UNKNOWN_USER: &str = "unknown";

/// Returns `name`, or the system's user name if it is blank. Containers often have no `$USER`.
#[expect(clippy::unnecessary_wraps, reason = "clap requires a parser to return a `Result`")]
pub(super) fn by(name: &str) -> Result<String, String> {
    if name.trim().is_empty() {
        Ok(whoami::username().unwrap_or_else(|_| UNKNOWN_USER.to_owned()))
    } else {
        Ok(name.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_name_gets_a_default() {
        assert_eq!(by("ada").unwrap(), "ada");
        assert!(!by("").unwrap().trim().is_empty() && by(" ") == by(""), "as in a container without $USER");
    }
}
