//! `baton sync`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;

use super::by::by;
use super::paging::{Pages, next_page_size};
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Inspect and repair the syncs that keep external lists equal to segments.
#[derive(Debug, clap::Subcommand)]
pub enum SyncVerb {
    /// Show the size, lag and errors of each sync
    List,
    /// Show the additions, updates and removals that wait to be sent
    ///
    /// To preview an edit, pause the sync, publish the edit, and resume it afterwards.
    Preview {
        /// ID of the sync
        sync: String,
    },
    /// List the members that the provider has refused, with its reasons
    Refused {
        /// ID of the sync
        sync: String,
        /// Maximum number of members to show; 0 shows all
        #[arg(long, default_value = "100")]
        limit: usize,
    },
    /// Stop sending changes, except the removal of people who opt out or are erased
    Pause {
        #[command(flatten)]
        target: SyncTarget,
        /// Pause a sync before it is published, so that you can preview its first upload
        #[arg(long)]
        unpublished: bool,
    },
    /// End a pause, or the wait after repeated refusals
    Resume(SyncTarget),
    /// Read the whole segment, and send every member again
    Resync(SyncTarget),
    /// Send the removals that the brake holds back after an edit
    Confirm(SyncTarget),
    /// Stop emptying the failing former lists of a sync, and leave their members at the provider
    ///
    /// Use this if a list or its account no longer exists.
    Abandon(SyncTarget),
}

/// The sync to change.
#[derive(Debug, clap::Args)]
pub struct SyncTarget {
    /// ID of the sync
    sync: String,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl SyncVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let request =
            |SyncTarget { sync, by }, unpublished| pb::ControlSyncRequest { workspace: 0, sync, by, unpublished };
        let text = match self {
            Self::List => return list(connection).await,
            Self::Preview { sync } => return preview(connection, sync).await,
            Self::Refused { sync, limit } => return refused(connection, sync, limit).await,
            Self::Pause { target, unpublished } => {
                client
                    .ask(request(target, unpublished), async |node, request| node.syncs().pause(request).await)
                    .await?;
                "paused; people who opt out or are erased are still removed"
            }
            Self::Resume(target) => {
                client.ask(request(target, false), async |node, request| node.syncs().resume(request).await).await?;
                "resumed"
            }
            Self::Resync(target) => {
                client.ask(request(target, false), async |node, request| node.syncs().resync(request).await).await?;
                "every member will be sent again; see `baton sync list`"
            }
            Self::Confirm(target) => {
                client.tell(request(target, false), async |node, request| node.syncs().confirm(request).await).await?;
                "confirmed; the removals will be sent"
            }
            Self::Abandon(SyncTarget { sync, by }) => {
                client
                    .tell(pb::AbandonListsRequest { workspace: 0, sync, by }, async |node, request| {
                        node.syncs().abandon(request).await
                    })
                    .await?;
                "abandoned; remaining members stay at the provider"
            }
        };
        Ok(CommandOutput::new(serde_json::json!({}), text))
    }
}

async fn list(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let found = connection
        .client()
        .ask(pb::ListSyncsRequest::default(), async |node, request| node.syncs().list(request).await)
        .await?;
    let heading = ["SYNC", "LIST", "STATE", "SIZE", "PENDING", "REFUSED", "NO CONSENT", "INVALID", "LAG", "ERROR"];
    Ok(CommandOutput::new(json::from_pb(&found), table(heading, found.syncs.iter().map(row))))
}

async fn preview(connection: &ClusterConnection, sync: String) -> Result<CommandOutput, CliError> {
    let found = connection
        .client()
        .ask(pb::PreviewSyncRequest { workspace: 0, sync }, async |node, request| node.syncs().preview(request).await)
        .await?;
    let lists = found.lists.iter().cloned().map(|pb::ListPreview { status, additions, updates, removals }| {
        let pb::SyncStatus { provider, list, state, size, without_consent, invalid, .. } = status.unwrap_or_default();
        let rows = [("add", additions), ("update", updates), ("remove", removals)].map(|(action, planned)| {
            let planned = planned.unwrap_or_default();
            [action.to_owned(), planned.count.to_string(), planned.examples.join(", ")]
        });
        format!(
            "{provider}/{list} is {state}: {size} unchanged, {without_consent} without consent, {invalid} invalid\n{}",
            table(["ACTION", "MEMBERS", "EXAMPLES"], rows)
        )
    });
    Ok(CommandOutput::new(json::from_pb(&found), lists.collect::<Vec<_>>().join("\n\n")))
}

async fn refused(connection: &ClusterConnection, sync: String, limit: usize) -> Result<CommandOutput, CliError> {
    let mut all = pb::ListRefusedResponse::default();
    let mut pages = Pages::new(connection, pb::ListRefusedRequest { sync, ..Default::default() });
    while let Some(page_size) = next_page_size(limit, all.members.len()) {
        pages.request.page_size = page_size;
        let Some(page) = pages.try_next().await? else { break };
        all.members.extend(page.members);
        all.next_page_token = page.next_page_token;
    }
    let rows = all
        .members
        .iter()
        .cloned()
        .map(|member| [member.list, member.key, member.customer_id, member.action, member.reason]);
    let more = if all.next_page_token.is_empty() { "" } else { "\nthere may be more: raise `--limit`" };
    Ok(CommandOutput::new(json::from_pb(&all), table(["LIST", "KEY", "CUSTOMER", "ACTION", "REASON"], rows) + more))
}

fn row(sync: &pb::SyncStatus) -> [String; 10] {
    [
        sync.id.clone(),
        format!("{}/{}{}", sync.provider, sync.list, if sync.segment.is_empty() { " (former)" } else { "" }),
        sync.state.clone(),
        sync.size.to_string(),
        sync.pending.to_string(),
        sync.refused.to_string(),
        sync.without_consent.to_string(),
        sync.invalid.to_string(),
        format!("{:#}", SignedDuration::from_secs(sync.lag_seconds.cast_signed())),
        sync.error.clone(),
    ]
}
