//! Validates and stores changes to cluster-wide settings.

use baton_config::ClusterConfig;
use baton_config::check::cluster as check;
use baton_model::erasure::CustomerRetention;
use baton_model::format::DataFormat;
use baton_model::span::CalendarSpan;
use baton_ports::errors::ClusterError;
use baton_storage::records::former_zones::former_zones_write;
use baton_storage::records::scrubs::scrubs_write;
use baton_storage::records::{cluster_write, expiry, merges};
use baton_wire::cause;
use jiff::Timestamp;

use super::requests::SettingsChange;
use super::{TopologyUpdate, refused};
use crate::definitions::LoadDefinitionsError;
use crate::settings::days;

const FORMER_ZONES_MAX: usize = 100;
const ERASE_DAYS_MAX: u32 = 90;
const RETENTION_DAYS_MAX: u32 = 3_660;

impl TopologyUpdate {
    /// Changes settings if they are in range. If the retention of events shrinks, `check_documents` must confirm that
    /// no published rule looks back further.
    pub fn set_settings(
        &mut self,
        change: SettingsChange,
        check_documents: impl FnOnce(CalendarSpan) -> Result<(), LoadDefinitionsError>,
    ) -> Result<(), ClusterError> {
        let Some(cluster) = &mut self.topology.cluster else {
            return Err(refused("the cluster is still being initialised".to_owned()));
        };
        let SettingsChange {
            fallback_zone,
            trigger_max_age_hours,
            dedup_days,
            history_days,
            records_days,
            erase_days,
            visitor_days,
            silent_days,
            merge,
            merge_blocked_ids,
        } = change;
        let settings = ClusterConfig {
            fallback_zone: fallback_zone.unwrap_or_else(|| cluster.fallback_zone.clone()),
            trigger_max_age_hours: trigger_max_age_hours.unwrap_or(cluster.trigger_max_age_hours),
            dedup_days: dedup_days.unwrap_or(cluster.dedup_days),
            history_days: history_days.unwrap_or(cluster.history_days),
            records_days: records_days.unwrap_or(cluster.records_days),
            ..ClusterConfig::default()
        };
        // Check the other settings first, so that a failure of the second check can only be due to `dedup_days`.
        check(&ClusterConfig { dedup_days: 1, ..settings.clone() }).map_err(|error| invalid(error.to_string()))?;
        check(&settings).map_err(|error| ClusterError::Setting {
            cause: cause::DEDUP_EXCEEDS_HISTORY,
            reason: error.to_string(),
        })?;
        if settings.history_days < cluster.history_days {
            check_documents(days(settings.history_days)).map_err(|error| ClusterError::Setting {
                cause: cause::WINDOW_EXCEEDS_HISTORY,
                reason: error.to_string(),
            })?;
        }
        if let Some(days) = erase_days {
            if !(1..=ERASE_DAYS_MAX).contains(&days) {
                return Err(invalid(format!("cluster.erase_days is {days}: expected 1 to {ERASE_DAYS_MAX}")));
            }
            self.topology.scrubs.erase_days = days;
            self.writes.push(scrubs_write(&self.topology.scrubs));
        }
        if visitor_days.is_some() || silent_days.is_some() {
            let current = self.topology.retention;
            self.topology.retention = CustomerRetention {
                visitor_days: retention_days("visitor_days", visitor_days.unwrap_or(current.visitor_days))?,
                silent_days: retention_days("silent_days", silent_days.unwrap_or(current.silent_days))?,
            };
            self.writes.push(expiry::settings_write(self.topology.retention));
        }
        if merge.is_some() || merge_blocked_ids.is_some() {
            let current = &mut self.topology.merge;
            current.mode = merge.unwrap_or(current.mode);
            current.blocked_ids = merge_blocked_ids.unwrap_or_else(|| current.blocked_ids.clone());
            self.writes.push(merges::settings_write(current));
        }
        cluster.fallback_zone = settings.fallback_zone;
        cluster.trigger_max_age_hours = settings.trigger_max_age_hours;
        cluster.dedup_days = settings.dedup_days;
        cluster.history_days = settings.history_days;
        cluster.records_days = settings.records_days;
        self.writes.push(cluster_write(cluster));
        Ok(())
    }

    /// Keeps the present time zone for the statistics until its next midnight. `now` is customer time. Call it before
    /// the zone is changed.
    pub fn keep_zone_until_midnight(&mut self, now: Timestamp) {
        let Some(cluster) = &self.topology.cluster else { return };
        let zone = baton_model::time::zone(&cluster.fallback_zone);
        let midnight =
            zone.and_then(|zone| now.to_zoned_datetime(zone).tomorrow().and_then(|day| day.start_of_day()).ok());
        let zones = &mut self.topology.former_zones;
        // If an earlier change is still waiting for midnight, the present zone has never applied.
        let has_applied = zones.last().is_none_or(|(_, until)| *until <= now);
        if let Some(midnight) =
            midnight.filter(|_| has_applied && DataFormat(cluster.format) >= DataFormat::FORMER_ZONES)
        {
            zones.push((cluster.fallback_zone.clone(), midnight.timestamp()));
            zones.drain(..zones.len().saturating_sub(FORMER_ZONES_MAX));
            self.writes.push(former_zones_write(zones));
        }
    }

    /// Starts a scrub (the removal of erased data from disk) ahead of schedule. `now` is customer time, in which
    /// erasure deadlines are measured.
    pub fn start_scrub(&mut self, now: Timestamp) {
        self.topology.scrubs.start(now, self.at);
        self.writes.push(scrubs_write(&self.topology.scrubs));
    }
}

fn retention_days(name: &str, days: u32) -> Result<u32, ClusterError> {
    if days > RETENTION_DAYS_MAX {
        return Err(invalid(format!("cluster.{name} is {days}: expected 1 to {RETENTION_DAYS_MAX}, or 0 for never")));
    }
    Ok(days)
}

fn invalid(reason: String) -> ClusterError {
    ClusterError::Setting { cause: cause::INVALID_SETTING, reason }
}
