//! How a restored cluster replaces the one that wrote an archive.
//!
//! The release marks the archive with its successor, and a cluster that finds such a mark stops sending. The marks stay
//! when the data expires, so that the old cluster still stops, and a restore of an old backup finds the later copies.

use std::time::Duration;

use baton_model::time::CLOCK_SKEW_MAX;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::ClusterArchive;
use crate::BackupError;

const HEARTBEAT: &str = "heartbeat.json";
const EXPIRED: &str = "expired";

/// A running cluster renews its heartbeat within this many intervals, plus [`HEARTBEAT_SLACK`].
const HEARTBEAT_INTERVALS: u32 = 2;
const HEARTBEAT_SLACK: Duration = Duration::from_millis(500);

const POLL_EVERY: Duration = Duration::from_millis(250);

/// A cluster that has replaced the one of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Successor {
    /// Its id.
    pub cluster: String,
    /// When its restore ended.
    pub restored_at: Timestamp,
    /// The address of its archive, or of the location if that was not begun yet.
    pub archive: Option<String>,
}

/// Shows that a cluster is running. An idle one writes too few rounds for that.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Heartbeat {
    time: Timestamp,
    interval_seconds: u32,
}

impl ClusterArchive {
    /// The clusters that have replaced this archive's, in the order of their epochs.
    pub async fn successors(&self) -> Result<Vec<Successor>, BackupError> {
        let mut successors = Vec::new();
        loop {
            let name = mark_name(successors.len() + 1);
            let Some(mark) = self.location.get(&name).await? else { return Ok(successors) };
            let damaged = |error: serde_json::Error| self.location.damage_error(&name, &error.to_string());
            successors.push(serde_json::from_slice(&mark).map_err(damaged)?);
        }
    }

    /// Marks the archive with a successor under the next epoch, unless it has that mark.
    pub async fn supersede(&self, successor: &Successor) -> Result<(), BackupError> {
        self.location.check_exists()?;
        let mark = serde_json::to_vec_pretty(successor).expect("it has no map");
        loop {
            let known = self.successors().await?;
            if known.contains(successor) || self.location.create(&mark_name(known.len() + 1), mark.clone()).await? {
                return Ok(());
            }
        }
    }

    /// Whether a successor has begun to delete the data.
    pub async fn is_expired(&self) -> Result<bool, BackupError> {
        Ok(self.location.size(EXPIRED).await?.is_some())
    }

    /// Deletes everything except the marks.
    pub async fn delete_data(&self) -> Result<(), BackupError> {
        // This comes first, so that no restore takes the remains for a damaged archive.
        self.location.create(EXPIRED, Vec::new()).await?;
        for name in self.location.subdirectories().await? {
            self.location.subdirectory(&name).delete().await?;
        }
        self.location.remove(HEARTBEAT).await
    }

    /// Shows that the cluster is running, and will do so again after `interval_seconds`.
    pub async fn write_heartbeat(&self, time: Timestamp, interval_seconds: u32) -> Result<(), BackupError> {
        self.location.check_exists()?;
        let heartbeat = serde_json::to_vec(&Heartbeat { time, interval_seconds }).expect("it has no map");
        self.location.replace(HEARTBEAT, heartbeat).await
    }

    /// Whether a cluster renews the heartbeat. Takes two of its intervals if the cluster has stopped only just now.
    pub async fn is_being_written(&self, now: Timestamp) -> Result<bool, BackupError> {
        let Some(first) = self.heartbeat().await? else { return Ok(false) };
        let patience = Duration::from_secs(first.interval_seconds.into()) * HEARTBEAT_INTERVALS + HEARTBEAT_SLACK;
        // The time is by another machine's clock.
        let age = Duration::try_from(now.duration_since(first.time) - CLOCK_SKEW_MAX).unwrap_or_default();
        let deadline = Instant::now() + patience.saturating_sub(age);
        while Instant::now() < deadline {
            sleep(POLL_EVERY).await;
            if self.heartbeat().await?.is_some_and(|heartbeat| heartbeat != first) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn heartbeat(&self) -> Result<Option<Heartbeat>, BackupError> {
        let damaged = |error: serde_json::Error| self.location.damage_error(HEARTBEAT, &error.to_string());
        self.location.get(HEARTBEAT).await?.map(|text| serde_json::from_slice(&text).map_err(damaged)).transpose()
    }
}

fn mark_name(epoch: usize) -> String {
    format!("successor-{epoch}.json")
}
