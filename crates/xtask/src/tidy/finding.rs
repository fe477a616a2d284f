//! A violation of a project rule, and how to fix it.

use std::fmt;

/// One violation. Findings sort by path and line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TidyFinding {
    /// The path from the root of the checkout, with `/` as the separator.
    pub path: String,
    /// Counted from 1.
    pub line: usize,
    /// What is wrong.
    pub problem: String,
    /// What to write instead.
    pub remedy: String,
    /// The name of the check in `checks::ALL`. The runner of the checks fills it in.
    pub check: &'static str,
}

impl TidyFinding {
    pub fn new(path: &str, line: usize, problem: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { path: path.to_owned(), line, problem: problem.into(), remedy: remedy.into(), check: "" }
    }
}

impl fmt::Display for TidyFinding {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}: {}; {}", self.path, self.line, self.problem, self.remedy)
    }
}
