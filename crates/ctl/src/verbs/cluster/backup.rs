//! `baton cluster backup`, which writes directly into the given directory, for compatibility with the first release.

use crate::backup::S3Args;
use crate::verbs::backup::backup_output;
use crate::verbs::backup::download::DownloadArgs;
use crate::{CliError, ClusterConnection, CommandOutput, ProcessEnv};
use baton_backup::{StoreAddress, StoreDirectory};

/// Back up the cluster directly into a directory.
#[derive(Debug, clap::Args)]
pub struct ClusterBackupArgs {
    /// Directory for the backup, which must be new or empty
    #[arg(value_name = "DIR")]
    folder: StoreAddress,
    #[command(flatten)]
    reading: DownloadArgs,
    #[command(flatten)]
    server: S3Args,
}

impl ClusterBackupArgs {
    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        self.reading.cluster(connection).await?;
        let to = StoreDirectory::open_or_create(&self.folder, &self.server.to_config(process_env)).await?;
        let taken = self.reading.run(connection, &to, None, process_env.now).await?;
        Ok(backup_output(&to, &taken, &[]))
    }
}
