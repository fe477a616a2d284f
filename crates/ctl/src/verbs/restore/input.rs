//! Opens the base of a restore, and describes its input to the cluster.

use baton_backup::archive::ClusterArchive;
use baton_backup::restore::{DataCopy, RestoreInput, RestoreOptions};
use baton_backup::{Inventory, S3Config, StoreDirectory};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;

use super::RestoreArgs;
use super::choice::{self, RestoreChoice};
use crate::verbs::backup::archive;
use crate::{CliError, CliExit, ClusterConnection};

impl RestoreArgs {
    pub(super) async fn open(
        &self,
        connection: &ClusterConnection,
        server: &S3Config,
        target: &admin::Cluster,
        settings: &admin::Settings,
    ) -> Result<RestoreInput, CliError> {
        let identity = &self.identity.file();
        let inventory = Inventory::read(StoreDirectory::open(&self.place, server).await?).await?;
        let base = match choice::choose(&inventory, &target.id)? {
            RestoreChoice::Backup(backup) => DataCopy::from_backup(*backup, identity).await?,
            RestoreChoice::Archive(archive) => self.open_archive(archive, target).await?,
        };
        if !self.keys.only_keys {
            super::check_compatible(base.manifest(), target, settings)?;
            choice::refuse_backup_of_target(&base.backup, connection, &target.id).await?;
        }
        let skips_unreadable = self.skip_unreadable_erasures;
        let options = RestoreOptions { target, further: &self.further, skips_unreadable, identity, server };
        Ok(Box::pin(RestoreInput::gather(base, &options)).await?)
    }

    async fn open_archive(&self, archive: ClusterArchive, target: &admin::Cluster) -> Result<DataCopy, CliError> {
        let address = archive.location.address().clone().absolute().to_string();
        // An interrupted restore continues with the same state, even if the archive has grown.
        let begun = target.restore_source.as_ref().filter(|source| source.archive == address && !self.keys.only_keys);
        let inspection = archive::inspect(&archive, begun.map(|source| source.round)).await?;
        let details = archive::findings(&inspection);
        let advice = if inspection.plan.is_some() {
            "put the original files back, or add --skip-damaged to restore that moment"
        } else {
            "use another archive, or a backup"
        };
        let Some(plan) = inspection.plan.filter(|_| inspection.damage.is_empty() || self.skip_damaged) else {
            return Err(CliError {
                details,
                ..CliError::new(CliExit::Refused, format!("{address} is incomplete"), advice)
            });
        };
        Ok(DataCopy::from_archive(archive, plan, &self.identity.file()).await?)
    }

    pub(super) fn source(&self, RestoreInput { base, archives, .. }: &RestoreInput) -> admin::RestoreSource {
        admin::RestoreSource {
            archive: base.address(),
            round: base.last_round().unwrap_or(0),
            unadopted_version: base.unadopted_version(),
            rehearsal: self.rehearsal,
            restored_time: base.manifest().time.map(instant::to_pb),
            replaced_archives: archives.clone().into_iter().collect(),
            behind_archive: false,
        }
    }
}
