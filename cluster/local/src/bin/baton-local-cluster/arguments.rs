//! The command line.

use std::fs;
use std::path::PathBuf;

use baton_local_cluster::{LocalClusterConfig, sibling_binary};
use clap::{Parser, ValueEnum};

/// Run a local Baton cluster whose nodes you can kill, pause and partition
#[derive(Debug, Parser)]
#[command(name = "baton-local-cluster", version, after_help = crate::command::HELP)]
pub(crate) struct LocalClusterArgs {
    /// Number of nodes
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Directory in which to keep the cluster's files (default: a temporary directory, deleted on exit)
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Path to the `baton` binary (default: the one next to this program)
    #[arg(long, value_name = "FILE")]
    baton: Option<PathBuf>,
    /// Number of shards
    #[arg(long, default_value_t = 12)]
    shards: u32,
    /// Cluster id, as 32 hexadecimal digits (default: random)
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// TOML file with extra configuration for every node, such as providers and channels
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = ClusterOutputFormat::Table)]
    pub(crate) output: ClusterOutputFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ClusterOutputFormat {
    /// Human-readable table
    Table,
    /// One JSON object per line
    Json,
}

impl LocalClusterArgs {
    pub(crate) fn config(&self) -> Result<LocalClusterConfig, Box<dyn std::error::Error>> {
        let binary = match &self.baton {
            Some(binary) => binary.canonicalize().map_err(|error| format!("{}: {error}", binary.display()))?,
            None => sibling_binary()?,
        };
        let mut config = LocalClusterConfig::temporary(binary, self.nodes);
        config.directory.clone_from(&self.keep);
        config.shard_count = self.shards;
        config.cluster_id.clone_from(&self.cluster_id);
        config.relays = self.nodes > 1;
        if let Some(path) = &self.settings {
            let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
            config.every_node.settings = text.parse().map_err(|error| format!("{}: {error}", path.display()))?;
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    #[test]
    fn the_manual_quotes_only_commands_that_exist() {
        xtask::assert_quoted_commands_exist(super::LocalClusterArgs::command());
    }
}
