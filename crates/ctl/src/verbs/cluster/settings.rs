//! `baton cluster settings`

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::verbs::by::by;
use crate::verbs::duration::{days, hours};
use crate::{CliError, ClusterConnection, CommandOutput, table};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Show or change the cluster-wide settings.
#[derive(Debug, clap::Args)]
pub struct ClusterSettingsArgs {
    /// Time zone for customers whose time zone is unknown, such as `Europe/Berlin`
    #[arg(long = "fallback-time-zone", value_name = "TIME_ZONE")]
    fallback_zone: Option<String>,
    /// Age in hours after which an event no longer triggers anything
    #[arg(long, value_name = "HOURS", value_parser = hours)]
    trigger_max_age_hours: Option<u32>,
    /// Number of days for which an event with a known `message_id` counts as a duplicate
    #[arg(long, value_name = "DAYS", value_parser = days)]
    dedup_days: Option<u32>,
    /// Number of days to keep events; raising it does not bring back deleted events
    #[arg(long, value_name = "DAYS", value_parser = days)]
    history_days: Option<u32>,
    /// Number of days to keep the records that explain decisions
    #[arg(long, value_name = "DAYS", value_parser = days)]
    records_days: Option<u32>,
    /// Number of days within which the data of an erased customer is removed from all disks
    #[arg(long, value_name = "DAYS", value_parser = days)]
    erase_days: Option<u32>,
    /// Permanently erase visitors after this many days without activity, or `off`
    #[arg(long, value_name = "DAYS", value_parser = days_or_off)]
    visitor_days: Option<u32>,
    /// Permanently erase any customer after this many days without activity, or `off`
    #[arg(long, value_name = "DAYS", value_parser = days_or_off)]
    silent_days: Option<u32>,
    /// Whether events merge visitors and subscribers into known customers
    #[arg(long, value_name = "MODE", value_parser = ["on", "paused"])]
    merge: Option<String>,
    /// Comma-separated IDs that are never merged, such as those of test accounts; replaces the current list
    #[arg(long, value_name = "IDS")]
    merge_blocked_ids: Option<String>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterSettingsArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self {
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
            by,
        } = self;
        let change = admin::SetSettingsRequest {
            by: String::new(),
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
        };
        let client = connection.client();
        let settings = if change == admin::SetSettingsRequest::default() {
            client
                .ask(admin::GetSettingsRequest {}, async |node, request| node.cluster().get_settings(request).await)
                .await
        } else {
            let change = admin::SetSettingsRequest { by, ..change };
            client.ask(change, async |node, request| node.cluster().set_settings(request).await).await
        };
        let settings = settings?;
        Ok(CommandOutput::new(json::from_pb(&settings), text(&settings)))
    }
}

fn days_or_off(text: &str) -> Result<u32, String> {
    if text.eq_ignore_ascii_case("off") { Ok(0) } else { days(text).map_err(|expected| expected + ", or `off`") }
}

/// Uses the names and units of the flags and the configuration, which differ from those of the API.
fn text(settings: &admin::Settings) -> String {
    let days_or_off = |ms: i64| if ms == 0 { "off".to_owned() } else { (ms / DAY_MS).to_string() };
    let rows = [
        ("dedup_days", (settings.dedup_retention_ms / DAY_MS).to_string()),
        ("erase_days", (settings.erase_deadline_ms / DAY_MS).to_string()),
        ("fallback_time_zone", settings.fallback_zone.clone()),
        ("history_days", (settings.history_retention_ms / DAY_MS).to_string()),
        ("merge", settings.merge.clone()),
        ("merge_blocked_ids", settings.merge_blocked_ids.join(",")),
        ("records_days", (settings.records_retention_ms / DAY_MS).to_string()),
        ("shard_count", settings.shard_count.to_string()),
        ("silent_days", days_or_off(settings.silent_retention_ms)),
        ("test_clock", settings.test_clock.to_string()),
        ("trigger_max_age_hours", (settings.trigger_max_age_ms / HOUR_MS).to_string()),
        ("visitor_days", days_or_off(settings.visitor_retention_ms)),
    ];
    table(["SETTING", "VALUE"], rows.map(|(name, value)| [name.to_owned(), value]))
}
