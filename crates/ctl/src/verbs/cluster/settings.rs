//! `baton cluster settings`

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use serde_json::Value;

use crate::verbs::by::by;
use crate::verbs::length::{days, hours};
use crate::{Answer, Connection, Failure, table};

/// Show or change the cluster-wide settings.
#[derive(Debug, clap::Args)]
pub struct Settings {
    /// Time zone for customers whose time zone is unknown, such as `Europe/Berlin`
    #[arg(long = "fallback-time-zone", alias = "fallback-zone", value_name = "TIME_ZONE")]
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
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl Settings {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { fallback_zone, trigger_max_age_hours, dedup_days, history_days, records_days, by } = self;
        let change = admin::SetSettingsRequest {
            by: String::new(),
            fallback_zone,
            trigger_max_age_hours,
            dedup_days,
            history_days,
            records_days,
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
        let value = json::from_pb(&settings?);
        let rows = value.as_object().into_iter().flatten().map(|(name, value)| [name.clone(), plain(value)]);
        let text = table(["SETTING", "VALUE"], rows);
        Ok(Answer::new(value.clone(), text))
    }
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
