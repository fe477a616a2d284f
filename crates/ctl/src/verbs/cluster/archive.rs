//! `baton cluster archive`

use baton_wire::pb::admin::v1 as admin;
use baton_wire::{health, json};

use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Show how far the cluster is archived.
#[derive(Debug, clap::Args)]
pub struct ClusterArchiveArgs {
    /// Write a new base now, after which a restore needs no older file
    #[arg(long)]
    new_base: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterArchiveArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let none = || {
            CliError::new(
                CliExit::NotFound,
                "the cluster has no archive",
                "set archive.location on every node, and publish documents",
            )
        };
        let archive = super::fetch_cluster(connection).await?.archive.ok_or_else(none)?;
        let mut text = health::of_archive(&archive);
        if self.new_base {
            let request = admin::RequestBaseRequest { by: self.by };
            connection.client().ask(request, async |node, request| node.backups().request_base(request).await).await?;
            text += "\na new base is requested: `baton cluster jobs` lists `archive-base` while it is written";
        }
        Ok(CommandOutput::new(json::from_pb(&archive), text))
    }
}
