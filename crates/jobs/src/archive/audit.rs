//! The controller checks that the files which a restore needs exist, and has a new base written if one does not.

use std::sync::Arc;
use std::time::Duration;

use baton_backup::archive::{ArchiveAudit, ArchiveRound};
use tokio::time::sleep;

use super::{Archiver, BASE_REQUEST, Result};
use crate::lock;

const AUDIT_EVERY: Duration = Duration::from_hours(1);

impl Archiver {
    pub(super) async fn audit(self: Arc<Self>) -> Result<()> {
        let system = &self.customers.system;
        let mut audit = ArchiveAudit::default();
        loop {
            let round = self.wait_for_round(|_| true).await?;
            // If the whole archive is gone, the rounds report that. In a bucket, it then only looks empty.
            let damage = match self.find(&round.archive).await? {
                Some(archive) if archive.newest_number().await? > 0 => audit.find_damage(&archive, &round).await?,
                _ => None,
            };
            lock(&self.damage).clone_from(&damage);
            let Some(damage) = damage else {
                sleep(AUDIT_EVERY).await;
                continue;
            };
            tracing::warn!(archive = round.archive, "writing a new base: {damage}");
            system.record_job_run(BASE_REQUEST.0, BASE_REQUEST.1, "").await?;
            self.wait_for_round(|next| next.archive != round.archive || next.first_needed() > round.number).await?;
        }
    }

    /// Waits for a committed round that has a complete base and is wanted.
    async fn wait_for_round(&self, is_wanted: impl Fn(&ArchiveRound) -> bool) -> Result<ArchiveRound> {
        loop {
            let round = self.stored_round().await?.filter(|round| round.restorable_time.is_some() && is_wanted(round));
            if let Some(round) = round.filter(|_| self.customers.system.may_archive()) {
                return Ok(round);
            }
            sleep(self.interval()).await;
        }
    }
}
