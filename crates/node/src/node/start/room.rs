//! A start needs room on the disk: a store that finds none breaks off in the middle of what it begins with, and the node would end and be
//! started again and again. It waits instead, alive and not ready, and says why.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baton_config::StorageConfig;
use baton_ports::readiness::ReadinessBlocker;
use baton_storage::log::disk_guard::{DiskGuard, DiskSpace};

use super::disk::{blocking, disk_guard};
use super::web::Web;
use crate::start_error::StartError;

/// What must be free, with the reserve given back: a segment of the log.
const FREE_MIN_BYTES: u64 = 64 << 20;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Returns once there is room.
pub(super) async fn wait(config: &StorageConfig, web: &Web) -> Result<(), StartError> {
    let failed = |source| StartError::Folder { folder: config.dir.clone(), source };
    let guard = Arc::new(disk_guard(config).map_err(failed)?);
    let mut has_waited = false;
    while let Some(free_bytes) = lacking(&guard, &config.dir).await? {
        if !has_waited {
            tracing::error!(free_bytes, "the disk is full: this node will start once {FREE_MIN_BYTES} bytes are free");
        }
        has_waited = true;
        let detail =
            format!("the disk has {free_bytes} bytes free: this node will start once {FREE_MIN_BYTES} are free");
        web.waits_for(Some(ReadinessBlocker { reason: "disk_full", detail }));
        tokio::time::sleep(LOOK_EVERY).await;
    }
    if has_waited {
        tracing::info!("the disk has enough free space again: starting");
        web.waits_for(None);
    }
    Ok(())
}

/// The free bytes, if they are too few.
async fn lacking(guard: &Arc<DiskGuard>, folder: &Path) -> Result<Option<u64>, StartError> {
    let guard = Arc::clone(guard);
    let folder = folder.to_path_buf();
    let look = move || guard.check().map_err(|source| StartError::Folder { folder, source });
    Ok(match blocking(look).await? {
        DiskSpace::Low { free_bytes, .. } if free_bytes < FREE_MIN_BYTES => Some(free_bytes),
        DiskSpace::Low { .. } | DiskSpace::Enough { .. } => None,
    })
}
