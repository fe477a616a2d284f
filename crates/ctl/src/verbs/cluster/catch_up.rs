//! `baton cluster catch-up`

use baton_wire::pb::admin::v1 as admin;
use baton_wire::{instant, json};
use jiff::Timestamp;

use crate::reading::when;
use crate::{Answer, Connection, Failure, table};

/// Preview what a restored cluster would send if its catch-up were finished now.
#[derive(Debug, clap::Args)]
pub struct CatchUp {
    /// Count the messages that were due before this time (RFC 3339) as dropped
    #[arg(long, value_name = "TIME")]
    drop_before: Option<Timestamp>,
}

impl CatchUp {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let request = admin::PreviewCatchUpRequest { drop_before: self.drop_before.map(instant::to_pb) };
        let call = async |node: baton_client::Node, request| node.cluster().preview_catch_up(request).await;
        let preview = connection.client().ask_for_long(request, call).await?;
        let admin::CatchUpPreview { events, undated_events, skipped_customers, messages } = &preview;
        let rows = messages.iter().map(|of| {
            let [send, drop, defer] = [of.send, of.drop, of.defer].map(|count| count.to_string());
            let (due, customers) = (when(of.first_due_time), of.customer_ids.join(" "));
            [of.journey.clone(), of.step.clone(), of.channel.clone(), send, drop, defer, due, customers]
        });
        let head = ["JOURNEY", "STEP", "CHANNEL", "SEND", "DROP", "DEFER", "FIRST DUE", "SOME RECIPIENTS"];
        let (send, drop) = messages.iter().fold((0, 0), |(send, drop), of| (send + of.send, drop + of.drop));
        let option = self.drop_before.map(|time| format!(" --drop-before {time}")).unwrap_or_default();
        let lines = [
            (!messages.is_empty()).then(|| format!("{}\n", table(head, rows))),
            Some(format!("{events} events are stored. Finishing now would send {send} messages and drop {drop}.")),
            (*undated_events > 0).then(|| {
                format!("{undated_events} events have no timestamp, and count as having happened when they arrived.")
            }),
            (*skipped_customers > 0)
                .then(|| format!("{skipped_customers} customers are parked or failing, and are not counted.")),
            Some(format!("To finish: baton cluster kill-switch --everything --off{option}")),
        ];
        Ok(Answer::new(json::from_pb(&preview), lines.into_iter().flatten().collect::<Vec<_>>().join("\n")))
    }
}
