//! `baton cluster catch-up`

use baton_model::plural::{agreeing, counted};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::{instant, json};
use jiff::Timestamp;

use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Preview what a restored cluster would send if its catch-up finished now.
#[derive(Debug, clap::Args)]
pub struct CatchUpArgs {
    /// Cut-off time (RFC 3339); messages that were due earlier are counted as dropped
    #[arg(long, value_name = "TIME")]
    drop_before: Option<Timestamp>,
}

impl CatchUpArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let option = self.drop_before.map_or_default(|time| format!(" --drop-before {time}"));
        let cluster = super::fetch_cluster(connection).await?;
        let command = if cluster.catch_up.is_some() {
            "release --failed-at TIME".to_owned()
        } else {
            format!("release SHARD{option}")
        };
        let output = build_output(&preview(connection, self.drop_before, Vec::new()).await?);
        Ok(CommandOutput { text: format!("{}\nTo finish: baton cluster {command}", output.text), ..output })
    }
}

pub(super) async fn preview(
    connection: &ClusterConnection,
    drop_before: Option<Timestamp>,
    continued_journeys: Vec<String>,
) -> Result<admin::CatchUpPreview, CliError> {
    let request = admin::PreviewCatchUpRequest { drop_before: drop_before.map(instant::to_pb), continued_journeys };
    let call = async |node: baton_client::Node, request| node.cluster().preview_catch_up(request).await;
    Ok(connection.client().ask_for_long(request, call).await?)
}

pub(super) fn build_output(preview: &admin::CatchUpPreview) -> CommandOutput {
    let admin::CatchUpPreview { events, undated_events, skipped_customers, messages, api_keys } = preview;
    let rows = messages.iter().map(|of| {
        let [send, drop, defer] = [of.send, of.drop, of.defer].map(|count| count.to_string());
        let due = format_time(of.first_due_time);
        let customers = of.customer_ids.join(" ");
        [of.journey.clone(), of.step.clone(), of.channel.clone(), send, drop, defer, due, customers]
    });
    let head = ["JOURNEY", "STEP", "CHANNEL", "SEND", "DROP", "DEFER", "FIRST DUE", "EXAMPLE RECIPIENTS"];
    let (send, drop) = messages.iter().fold((0, 0), |(send, drop), of| (send + of.send, drop + of.drop));
    let are = |count: &u64| agreeing(count, "is", "are");
    let stored = counted(events, "event");
    let send = counted(send, "message");
    let lines = [
        (!messages.is_empty()).then(|| format!("{}\n", table(head, rows))),
        Some(format!("{stored} {} stored. Finishing now would send {send} and drop {drop}.", are(events))),
        (*undated_events > 0).then(|| {
            let undated = counted(undated_events, "event");
            let have = agreeing(undated_events, "has", "have");
            format!("{undated} {have} no timestamp, so the time of arrival is used.")
        }),
        (*skipped_customers > 0).then(|| {
            let skipped = counted(skipped_customers, "customer");
            format!("{skipped} {} parked or failing, and not counted.", are(skipped_customers))
        }),
        (!api_keys.is_empty()).then(|| {
            format!("These API keys work: {}. Revoke any that the old cluster no longer accepted.", api_keys.join(", "))
        }),
    ];
    CommandOutput::new(json::from_pb(preview), lines.into_iter().flatten().collect::<Vec<_>>().join("\n"))
}
