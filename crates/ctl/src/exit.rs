//! The exit codes. Scripts rely on them: a code keeps its meaning for ever.

/// How a command ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CliExit {
    /// The command succeeded.
    Success,
    /// The command failed because of a fault in Baton or the system.
    Failed,
    /// The command line is wrong. `clap` ends with the same code.
    Usage,
    /// The request was refused: documents with errors, a field that is wrong, a state that does not allow it.
    Refused,
    /// The requested object does not exist.
    NotFound,
    /// No node could serve the request. A retry may succeed.
    Unavailable,
    /// The command partly succeeded, for example because some events were rejected or got no response.
    Incomplete,
    /// A check found something wrong.
    Violations,
}

impl CliExit {
    /// Returns the process exit code.
    pub fn code(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Refused => 3,
            Self::NotFound => 4,
            Self::Unavailable => 5,
            Self::Incomplete => 6,
            Self::Violations => 7,
        }
    }

    /// The list of exit codes for `--help`.
    pub const HELP: &'static str = "\
Exit codes:
  0  Success
  1  Failure in Baton or the system
  2  Invalid command line
  3  Request rejected
  4  Not found
  5  Cluster unavailable; a retry may succeed
  6  Partial success
  7  A check found problems";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_keep_their_meaning() {
        let all = [
            (CliExit::Success, 0),
            (CliExit::Failed, 1),
            (CliExit::Usage, 2),
            (CliExit::Refused, 3),
            (CliExit::NotFound, 4),
            (CliExit::Unavailable, 5),
            (CliExit::Incomplete, 6),
            (CliExit::Violations, 7),
        ];
        for (exit, code) in all {
            assert_eq!(exit.code(), code);
            assert!(CliExit::HELP.contains(&format!("\n  {code}  ")), "the help tells of {code}");
        }
    }
}
