//! `baton customer timeline`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::staleness::{self, StaleArgs};
use crate::verbs::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::{CliError, ClusterConnection, CommandOutput, display};

/// Show a customer's timeline.
#[derive(Debug, clap::Args)]
pub struct CustomerTimelineArgs {
    /// ID of the customer
    customer_id: String,
    /// For an ID that was merged into another customer, show its own timeline from before the merge
    #[arg(long)]
    before_merge: bool,
    #[command(flatten)]
    limit: LimitArgs,
    #[command(flatten)]
    staleness: StaleArgs,
}

impl CustomerTimelineArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::TimelineRequest {
            customer_id: self.customer_id.clone(),
            page_size: PAGE_SIZE,
            before_merge: self.before_merge,
            stale: self.staleness.stale,
            ..pb::TimelineRequest::default()
        };
        let mut age = None;
        let listed = Pages::for_customer(connection, &self.customer_id, request).collect(&self.limit, |page| {
            age = staleness::older(age.take(), page.staleness);
            page.entries
        });
        let (entries, is_truncated) = listed.await?;
        let text = display::timeline(&entries) + &self.limit.note(is_truncated, "entries (newest first)");
        let mut value = list("entries", entries.iter().map(json::from_pb), is_truncated);
        if let Some(age) = &age {
            value["staleness"] = json::from_pb(age);
        }
        Ok(CommandOutput::new(value, text + &staleness::note(age.as_ref())))
    }
}
