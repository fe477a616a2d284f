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
        for name in
            ["shard_count", "test_clock", "merge_subscribers", "merge_blocked_ids"].into_iter().chain(of_erasures)
        {
            all.remove(name);
        }
        Self(all)
    }

    /// The request that gives `target` these settings, or `None` if it has them. It has only those that differ.
    pub fn changes(mut self, target: &admin::Settings) -> Option<admin::SetSettingsRequest> {
        // Stored manifests can omit this setting if it is `off`.
        self.0.entry("merge").or_insert_with(|| "off".into());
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
            merge: text("merge"),
            merge_subscribers: text("merge_subscribers"),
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
            merge: "off".to_owned(),
            ..Default::default()
        };
        assert_eq!(StoredSettings::new(&old).changes(&admin::Settings { shard_count: 1, ..old.clone() }), None);

        let new =
            admin::Settings { merge: "on".to_owned(), merge_blocked_ids: vec!["a".to_owned()], ..Default::default() };
        let of_manifest =
            admin::SetSettingsRequest { history_days: Some(5), merge: Some("off".to_owned()), ..Default::default() };
        assert_eq!(StoredSettings::for_manifest(&old).changes(&new).as_ref(), Some(&of_manifest));
        let all =
            admin::SetSettingsRequest { silent_days: Some(700), merge_blocked_ids: Some(String::new()), ..of_manifest };
        assert_eq!(StoredSettings::new(&old).changes(&new), Some(all));
    }
}
