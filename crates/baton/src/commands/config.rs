//! `baton config`

use std::path::PathBuf;

use baton_config::LoadedConfig;
use baton_ctl::{Answer, Exit, Failure, table};
use baton_node::RunningNode;
use baton_telemetry::log;
use serde_json::json;

/// Check or print the configuration of a node.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ConfigVerb {
    /// Check that a node can start with this configuration
    Check(ConfigFile),
    /// Print the effective configuration and the source of each value
    Dump(ConfigFile),
}

/// Where the configuration is.
#[derive(Debug, clap::Args)]
pub(crate) struct ConfigFile {
    /// Path to the TOML configuration file; `BATON__SECTION__KEY` environment variables override it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl ConfigVerb {
    pub(crate) fn run(self) -> Result<Answer, Failure> {
        let (Self::Check(file) | Self::Dump(file)) = &self;
        let loaded = LoadedConfig::load(file.config.as_deref(), &[]).map_err(|error| refused(&error));
        if matches!(self, Self::Check(_)) {
            // The usual advice is to run this very command.
            let checked = loaded.and_then(|loaded| check(&loaded));
            return checked.map_err(|failure| Failure { advice: FIX_AFTER_CHECK.to_owned(), ..failure });
        }
        let rows = loaded?.rows();
        let value = json!({"values": rows});
        let text = table(["KEY", "VALUE", "SOURCE"], rows.into_iter().map(|row| [row.key, row.value, row.source]));
        Ok(Answer::new(value, text))
    }
}

/// Does all that `baton serve` does before it opens a folder or a port.
fn check(loaded: &LoadedConfig) -> Result<Answer, Failure> {
    log::check(&super::logs(&loaded.config.telemetry)).map_err(|error| refused(&error))?;
    super::start_traces(&loaded.config)?;
    RunningNode::check(&loaded.config).map_err(|error| refused(&error))?;
    let warnings = loaded.warnings();
    let lines = ["the configuration is valid".to_owned()].into_iter();
    let lines = lines.chain(warnings.iter().map(|warning| format!("warning: {warning}")));
    let text = lines.collect::<Vec<_>>().join("\n");
    Ok(Answer::new(json!({"valid": true, "warnings": warnings}), text))
}

/// What to try when a configuration is refused, which says itself what to write.
pub(super) const MEND: &str = "fix the configuration, then verify it with `baton config check`";

/// The same for `baton config check` itself.
const FIX_AFTER_CHECK: &str = "fix the problem above, in the configuration file or the environment";

/// The configuration cannot be used.
pub(super) fn refused(error: &dyn std::error::Error) -> Failure {
    Failure::new(Exit::Refused, super::chain(error), MEND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_check_does_not_advise_itself() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("baton.toml");
        std::fs::write(&path, "[node]\nzone = eu\n").unwrap();
        let failure = |verb: fn(ConfigFile) -> ConfigVerb| {
            verb(ConfigFile { config: Some(path.clone()) }).run().unwrap_err().to_string()
        };
        assert!(!failure(ConfigVerb::Check).contains("config check"));
        assert!(failure(ConfigVerb::Dump).contains("config check"));
    }
}
