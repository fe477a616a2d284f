//! `baton feed`

mod read;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;

use self::read::FeedReadArgs;
use super::by::by;
use super::duration::parse_duration;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, table};

/// Stream changes to other systems.
#[derive(Debug, clap::Subcommand)]
pub enum FeedVerb {
    /// Register a consumer, which gets the current state and then every change
    Create(FeedCreateArgs),
    /// Show the state and lag of each consumer
    List,
    /// Print a consumer's new changes as JSON Lines, and acknowledge them
    Read(FeedReadArgs),
    /// Skip a change that a consumer's webhook does not accept, so that the later ones are sent
    Skip {
        #[command(flatten)]
        target: FeedTarget,
        /// Id of the change, as `baton feed list` names it
        change: String,
    },
    /// Start a consumer again, after it has fallen behind the retention or the cluster was restored
    Reset {
        #[command(flatten)]
        target: FeedTarget,
        /// Leave out the snapshot of the current state
        #[arg(long)]
        no_snapshot: bool,
    },
    /// Change the API key that may acknowledge a consumer's changes
    HandOver {
        #[command(flatten)]
        target: FeedTarget,
        /// Name of the API key
        #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        for_key: String,
    },
    /// Delete a consumer
    Delete(FeedTarget),
}

/// The consumer to change.
#[derive(Debug, clap::Args)]
pub struct FeedTarget {
    /// Name of the consumer
    name: String,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// Register a consumer.
#[derive(Debug, clap::Args)]
pub struct FeedCreateArgs {
    #[command(flatten)]
    target: FeedTarget,
    /// Send the changes as signed webhooks through this provider
    #[arg(long, value_name = "PROVIDER")]
    to: Option<String>,
    /// Name of the only API key that may acknowledge the changes [default: the first one that does]
    #[arg(long, value_name = "NAME", conflicts_with = "to", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    for_key: Option<String>,
    /// Deliver only these types of changes, separated by commas
    #[arg(long, value_name = "TYPES", value_delimiter = ',', value_parser = baton_model::feed::CHANGE_TYPES)]
    types: Vec<String>,
    /// Keep changes for this long, up to 30 days
    #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = parse_duration)]
    retention: SignedDuration,
    /// Leave out the snapshot of the current state
    #[arg(long)]
    no_snapshot: bool,
    /// Replace all settings of an existing consumer, and keep its position; added types get a snapshot only after a
    /// reset
    #[arg(long)]
    replace: bool,
}

impl FeedVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        self.call(connection).await.map_err(|failure| match failure.exit {
            CliExit::NotFound | CliExit::Refused => CliError { advice: "see `baton feed list`".to_owned(), ..failure },
            _ => failure,
        })
    }

    async fn call(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let consumer = match self {
            Self::Read(read) => return read.run(connection).await,
            Self::List => {
                let found = list_consumers(connection).await?;
                return Ok(CommandOutput::new(json::from_pb(&found), format_list(found.consumers)));
            }
            Self::Delete(FeedTarget { name, by }) => {
                let done = client
                    .tell(pb::DeleteConsumerRequest { workspace: 0, name, by }, async |node, request| {
                        node.feed().delete_consumer(request).await
                    })
                    .await?;
                return Ok(CommandOutput::new(json::from_pb(&done), "deleted"));
            }
            Self::Skip { target: FeedTarget { name, by }, change } => {
                let request = pb::SkipChangeRequest { workspace: 0, name, change_id: change, by };
                let done = client.ask(request, async |node, request| node.feed().skip_change(request).await).await?;
                return Ok(CommandOutput::new(json::from_pb(&done), "skipped"));
            }
            Self::Reset { target: FeedTarget { name, by }, no_snapshot } => {
                client
                    .ask(
                        pb::ResetConsumerRequest { workspace: 0, name, skip_snapshot: no_snapshot, by },
                        async |node, request| node.feed().reset_consumer(request).await,
                    )
                    .await?
            }
            Self::HandOver { target: FeedTarget { name, by }, for_key } => {
                let known = list_consumers(connection).await?.consumers.into_iter().find(|it| it.name == name);
                let missing = || CliError::new(CliExit::NotFound, format!("there is no consumer `{name}`"), "");
                let pb::Consumer { provider, types, retention_seconds, .. } = known.ok_or_else(missing)?;
                let request = pb::CreateConsumerRequest {
                    name,
                    provider,
                    types,
                    retention_seconds,
                    replace: true,
                    by,
                    key: for_key,
                    ..Default::default()
                };
                client.ask(request, async |node, request| node.feed().create_consumer(request).await).await?
            }
            Self::Create(FeedCreateArgs {
                target: FeedTarget { name, by },
                to,
                for_key,
                types,
                retention,
                no_snapshot,
                replace,
            }) => {
                if retention.as_secs() == 0 {
                    return Err(CliError::usage("`--retention` is too short", "use a duration from `1s` to `30d`"));
                }
                let retention_seconds = retention.as_secs().try_into().unwrap_or(u32::MAX);
                let request = pb::CreateConsumerRequest {
                    workspace: 0,
                    name,
                    provider: to.unwrap_or_default(),
                    types,
                    retention_seconds,
                    skip_snapshot: no_snapshot,
                    replace,
                    by,
                    key: for_key.unwrap_or_default(),
                };
                client.ask(request, async |node, request| node.feed().create_consumer(request).await).await?
            }
        };
        Ok(CommandOutput::new(json::from_pb(&consumer), format_list(vec![consumer])))
    }
}

async fn list_consumers(connection: &ClusterConnection) -> Result<pb::ListConsumersResponse, CliError> {
    let call = async |node: baton_client::Node, request| node.feed().list_consumers(request).await;
    Ok(connection.client().ask(pb::ListConsumersRequest::default(), call).await?)
}

fn format_list(consumers: Vec<pb::Consumer>) -> String {
    let duration = |seconds: u64| match seconds {
        1.. if seconds.is_multiple_of(86_400) => format!("{}d", seconds / 86_400),
        _ => format!("{:#}", SignedDuration::from_secs(seconds.cast_signed())),
    };
    let row = |pb::Consumer { name, provider, types, retention_seconds, state, lag_seconds, error, key, .. }| {
        let types = if types.is_empty() { "all".to_owned() } else { types.join(",") };
        [name, provider, key, types, duration(retention_seconds.into()), state, duration(lag_seconds), error]
    };
    table(
        ["CONSUMER", "PROVIDER", "KEY", "TYPES", "RETENTION", "STATE", "LAG", "ERROR"],
        consumers.into_iter().map(row),
    )
}
