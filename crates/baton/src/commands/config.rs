//! `baton config`

use std::path::PathBuf;

use baton_config::LoadedConfig;
use baton_ctl::{CliError, CliExit, CommandOutput, table};
use baton_node::RunningNode;
use baton_telemetry::log;
use serde_json::json;

/// Check or print the configuration of a node.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ConfigVerb {
    /// Check that a node can start with this configuration
    Check(ConfigFileArgs),
    /// Print the effective configuration and the source of each value
    Dump(ConfigFileArgs),
}

/// Where the configuration is.
#[derive(Debug, clap::Args)]
pub(crate) struct ConfigFileArgs {
    /// Path to the TOML configuration file; `BATON__SECTION__KEY` environment variables override it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl ConfigVerb {
    pub(crate) fn run(self) -> Result<CommandOutput, CliError> {
        let (Self::Check(file) | Self::Dump(file)) = &self;
        let loaded = LoadedConfig::load(file.config.as_deref(), &[]).map_err(|error| refused(&error));
        if matches!(self, Self::Check(_)) {
            // The usual advice is to run this very command.
            let checked = loaded.and_then(|loaded| check(&loaded));
            return checked.map_err(|failure| CliError { advice: FIX_AFTER_CHECK.to_owned(), ..failure });
        }
        let rows = loaded?.rows();
        let value = json!({"values": rows});
        let text = table(["KEY", "VALUE", "SOURCE"], rows.into_iter().map(|row| [row.key, row.value, row.source]));
        Ok(CommandOutput::new(value, text))
    }
}

/// Runs all checks that `baton serve` runs before it opens a directory or a port.
fn check(loaded: &LoadedConfig) -> Result<CommandOutput, CliError> {
    log::check(&super::log_config(&loaded.config.telemetry)).map_err(|error| refused(&error))?;
    super::start_traces(&loaded.config)?;
    RunningNode::check(&loaded.config).map_err(|error| refused(&error))?;
    let warnings = loaded.warnings();
    let lines = ["the configuration is valid".to_owned()].into_iter();
    let lines = lines.chain(warnings.iter().map(|warning| format!("warning: {warning}")));
    let text = lines.collect::<Vec<_>>().join("\n");
    Ok(CommandOutput::new(json!({"valid": true, "warnings": warnings}), text))
}

/// The advice for an invalid configuration. The error itself says what to change.
pub(super) const FIX_ADVICE: &str = "fix the configuration, then verify it with `baton config check`";

/// The same for `baton config check` itself.
const FIX_AFTER_CHECK: &str = "fix the problem above, in the configuration file or the environment";

/// Creates the error for an invalid configuration.
pub(super) fn refused(error: &dyn std::error::Error) -> CliError {
    CliError::new(CliExit::Refused, super::error_chain(error), FIX_ADVICE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_check_does_not_advise_itself() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("baton.toml");
        std::fs::write(&path, "[node]\nzone = eu\n").unwrap();
        let failure = |verb: fn(ConfigFileArgs) -> ConfigVerb| {
            verb(ConfigFileArgs { config: Some(path.clone()) }).run().unwrap_err().to_string()
        };
        assert!(!failure(ConfigVerb::Check).contains("config check"));
        assert!(failure(ConfigVerb::Dump).contains("config check"));
    }
}
