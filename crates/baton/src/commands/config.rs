//! `baton config`

use std::path::PathBuf;

use baton_config::LoadedConfig;
use baton_ctl::{Answer, Exit, Failure, table};
use baton_node::Node;
use baton_telemetry::log;
use serde_json::json;

/// The configuration of a node.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ConfigVerb {
    /// Say whether a node would start with this configuration
    Check(ConfigFile),
    /// The effective values, and where each came from
    Dump(ConfigFile),
}

/// Where the configuration is.
#[derive(Debug, clap::Args)]
pub(crate) struct ConfigFile {
    /// A TOML file; `BATON__SECTION__KEY` in the environment wins over it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl ConfigVerb {
    pub(crate) fn run(self) -> Result<Answer, Failure> {
        let (Self::Check(file) | Self::Dump(file)) = &self;
        let loaded = LoadedConfig::load(file.config.as_deref(), &[]).map_err(|error| refused(&error))?;
        if matches!(self, Self::Check(_)) {
            return check(&loaded);
        }
        let rows = loaded.rows();
        let value = json!({"values": rows});
        let text = table(["KEY", "VALUE", "SOURCE"], rows.into_iter().map(|row| [row.key, row.value, row.source]));
        Ok(Answer::new(value, text))
    }
}

/// Does all that `baton serve` does before it opens a folder or a port.
fn check(loaded: &LoadedConfig) -> Result<Answer, Failure> {
    log::check(&super::logs(&loaded.config.telemetry)).map_err(|error| refused(&error))?;
    Node::check(&loaded.config).map_err(|error| refused(&error))?;
    let warnings = loaded.warnings();
    let lines = ["the configuration is valid".to_owned()].into_iter();
    let lines = lines.chain(warnings.iter().map(|warning| format!("warning: {warning}")));
    let text = lines.collect::<Vec<_>>().join("\n");
    Ok(Answer::new(json!({"valid": true, "warnings": warnings}), text))
}

/// What to try when a configuration is refused, which says itself what to write.
pub(super) const MEND: &str = "mend that; `baton config check` says whether it is right";

/// The configuration cannot be used.
pub(super) fn refused(error: &dyn std::error::Error) -> Failure {
    Failure::new(Exit::Refused, super::chain(error), MEND)
}
