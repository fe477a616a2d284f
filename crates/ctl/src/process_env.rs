//! The time and environment variables of a command. The binary passes them in, so that tests can substitute their own.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;

/// The time and the environment.
#[derive(Clone, Default)]
pub struct ProcessEnv {
    /// When the command began.
    pub now: Timestamp,
    /// The variables of the environment. Some are secrets.
    pub variables: BTreeMap<String, String>,
}

impl fmt::Debug for ProcessEnv {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.variables.keys().collect::<Vec<_>>();
        f.debug_struct("ProcessEnv").field("now", &self.now).field("variables", &names).finish()
    }
}
