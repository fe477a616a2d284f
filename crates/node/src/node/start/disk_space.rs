//! Waits for free disk space at startup. On a full disk a store would fail while opening, and the node would be
//! restarted in a loop. Instead the node stays alive but not ready, and reports why.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baton_config::StorageConfig;
use baton_ports::readiness::ReadinessBlocker;
use baton_storage::log::disk_guard::{DiskGuard, DiskSpace};

use super::disk::{blocking, disk_guard};
use super::operator_http::OperatorHttpServer;
use crate::start_error::StartError;

/// The space that must be free after the reserve has been released: one segment of the log.
const FREE_MIN_BYTES: u64 = 64 << 20;

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Returns once enough space is free.
pub(super) async fn wait(config: &StorageConfig, web: &OperatorHttpServer) -> Result<(), StartError> {
    let failed = |source| StartError::Directory { path: config.dir.clone(), source };
    let guard = Arc::new(disk_guard(config).map_err(failed)?);
    let mut has_waited = false;
    while let Some(free_bytes) = free_bytes_if_low(&guard, &config.dir).await? {
        if !has_waited {
            tracing::error!(free_bytes, "the disk is full: this node will start once {FREE_MIN_BYTES} bytes are free");
        }
        has_waited = true;
        let detail =
            format!("the disk has {free_bytes} bytes free: this node will start once {FREE_MIN_BYTES} are free");
        web.set_obstacle(Some(ReadinessBlocker { reason: "disk_full", detail }));
        tokio::time::sleep(CHECK_EVERY).await;
    }
    if has_waited {
        tracing::info!("the disk has enough free space again: starting");
        web.set_obstacle(None);
    }
    Ok(())
}

async fn free_bytes_if_low(guard: &Arc<DiskGuard>, directory: &Path) -> Result<Option<u64>, StartError> {
    let guard = Arc::clone(guard);
    let directory = directory.to_path_buf();
    let check = move || guard.check().map_err(|source| StartError::Directory { path: directory, source });
    Ok(match blocking(check).await? {
        DiskSpace::Low { free_bytes, .. } if free_bytes < FREE_MIN_BYTES => Some(free_bytes),
        DiskSpace::Low { .. } | DiskSpace::Enough { .. } => None,
    })
}
