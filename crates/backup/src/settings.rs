//! The cluster-wide settings of a backup or an archive, which a restore gives to the new cluster.

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

pub(crate) const HOUR_MS: i64 = 3_600_000;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;

/// Some or all settings, as `baton cluster settings` shows them in JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StoredSettings(Map<String, Value>);

impl StoredSettings {
    /// All settings of a cluster.
    pub fn new(settings: &admin::Settings) -> Self {
        let Value::Object(mut all) = json::from_pb(settings) else { return Self(Map::new()) };
        // JSON omits an empty list, but a missing setting means that it is not stored.
        all.entry("merge_blocked_ids").or_insert(Value::Array(Vec::new()));
        Self(all)
    }

    /// The settings that decisions depend on. A manifest has only these, because it is never encrypted.
    pub(crate) fn for_manifest(settings: &admin::Settings) -> Self {
        let Self(mut all) = Self::new(settings);
        let of_erasures = ["erase_deadline_ms", "visitor_retention_ms", "silent_retention_ms"];
        for name in ["shard_count", "test_clock", "merge_blocked_ids"].into_iter().chain(of_erasures) {
            all.remove(name);
        }
        Self(all)
    }

    /// The request that gives `target` these settings, or `None` if it has them. It has only those that differ.
    pub fn changes(self, target: &admin::Settings) -> Option<admin::SetSettingsRequest> {
        let Self(current) = Self::new(target);
        let changed = |name: &str| self.0.get(name).filter(|value| current.get(name) != Some(*value));
        let text = |name| changed(name)?.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
        let count = |name, unit: i64| u32::try_from(changed(name)?.as_i64()? / unit).ok();
        let list =
            |name| Some(changed(name)?.as_array()?.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(","));
        let request = admin::SetSettingsRequest {
            by: String::new(),
            fallback_zone: text("fallback_zone"),
            trigger_max_age_hours: count("trigger_max_age_ms", HOUR_MS),
            dedup_days: count("dedup_retention_ms", DAY_MS),
            history_days: count("history_retention_ms", DAY_MS),
            records_days: count("records_retention_ms", DAY_MS),
            erase_days: count("erase_deadline_ms", DAY_MS).filter(|days| *days > 0),
            // Only a backup from before data format 11 can have merging off.
            merge: text("merge").filter(|mode| mode != "off"),
            merge_blocked_ids: list("merge_blocked_ids"),
            visitor_days: count("visitor_retention_ms", DAY_MS),
            silent_days: count("silent_retention_ms", DAY_MS),
        };
        (request != admin::SetSettingsRequest::default()).then_some(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_are_stored_and_differ_are_changed() {
        let old = admin::Settings {
            shard_count: 4,
            history_retention_ms: 5 * DAY_MS,
            silent_retention_ms: 700 * DAY_MS,
            merge: "paused".to_owned(),
            ..Default::default()
        };
        assert_eq!(StoredSettings::new(&old).changes(&admin::Settings { shard_count: 1, ..old.clone() }), None);

        let new =
            admin::Settings { merge: "on".to_owned(), merge_blocked_ids: vec!["a".to_owned()], ..Default::default() };
        let of_manifest =
            admin::SetSettingsRequest { history_days: Some(5), merge: Some("paused".to_owned()), ..Default::default() };
        assert_eq!(StoredSettings::for_manifest(&old).changes(&new).as_ref(), Some(&of_manifest));
        let all =
            admin::SetSettingsRequest { silent_days: Some(700), merge_blocked_ids: Some(String::new()), ..of_manifest };
        assert_eq!(StoredSettings::new(&old).changes(&new), Some(all));
        let unmerged = admin::Settings { merge: "off".to_owned(), ..new.clone() };
        assert_eq!(StoredSettings::new(&unmerged).changes(&new), None);
    }
}
