//! `baton completions`

use std::io::{self, Write};

use baton_ctl::{Exit, Failure};
use clap::CommandFactory;
use clap_complete::Shell;

use crate::program::Program;

/// Generate a shell completion script.
#[derive(Debug, clap::Args)]
pub(crate) struct Completions {
    /// Shell to generate the script for
    shell: Shell,
}

impl Completions {
    pub(crate) fn run(self) -> Result<Exit, Failure> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Program::command(), "baton", &mut script);
        match io::stdout().lock().write_all(&script) {
            // A reader that has gone away, such as `head`, has seen enough.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(Failure::new(Exit::Failed, format!("cannot print the script: {error}"), ""))
            }
            _ => Ok(Exit::Done),
        }
    }
}
