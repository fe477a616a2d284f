//! `baton completions`

use std::io::{self, Write};

use baton_ctl::{CliError, CliExit};
use clap::CommandFactory;
use clap_complete::Shell;

use crate::program::BatonCli;

/// Generate a shell completion script.
#[derive(Debug, clap::Args)]
pub(crate) struct CompletionsArgs {
    /// Shell to generate the script for
    shell: Shell,
}

impl CompletionsArgs {
    pub(crate) fn run(self) -> Result<CliExit, CliError> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut BatonCli::command(), "baton", &mut script);
        match io::stdout().lock().write_all(&script) {
            // A broken pipe, as after `| head`, is not an error.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(CliError::new(CliExit::Failed, format!("cannot print the script: {error}"), ""))
            }
            _ => Ok(CliExit::Success),
        }
    }
}
