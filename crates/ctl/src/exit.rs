//! The exit codes. Scripts rely on them: a code keeps its meaning for ever.

/// How a command ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// It is done.
    Done,
    /// It failed, by a fault of Baton or of the machine.
    Failed,
    /// The command line is wrong. `clap` ends with the same code.
    Usage,
    /// The request was refused: documents with errors, a field that is wrong, a state that does not allow it.
    Refused,
    /// What was asked for does not exist.
    NotFound,
    /// No node could answer. The same command may work in a moment.
    Unavailable,
    /// Some of it is done: events were rejected or stayed unanswered.
    Incomplete,
    /// A check found something wrong.
    Violations,
}

impl Exit {
    /// The number.
    pub fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Refused => 3,
            Self::NotFound => 4,
            Self::Unavailable => 5,
            Self::Incomplete => 6,
            Self::Violations => 7,
        }
    }

    /// For `--help`.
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
            (Exit::Done, 0),
            (Exit::Failed, 1),
            (Exit::Usage, 2),
            (Exit::Refused, 3),
            (Exit::NotFound, 4),
            (Exit::Unavailable, 5),
            (Exit::Incomplete, 6),
            (Exit::Violations, 7),
        ];
        for (exit, code) in all {
            assert_eq!(exit.code(), code);
            assert!(Exit::HELP.contains(&format!("\n  {code}  ")), "the help tells of {code}");
        }
    }
}
