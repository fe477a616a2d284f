//! `baton conversation`

use baton_model::conversation::AgentAction;
use baton_model::printable::one_line;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use tonic::{Code, Status};

use super::by::by;
use super::paging::{Pages, next_page_size};
use crate::display::format_time;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, table};

/// Read and answer conversations.
#[derive(Debug, clap::Subcommand)]
pub enum ConversationVerb {
    /// List conversations, hand-overs first and then by the longest wait
    List {
        /// Whether they wait for an agent, wait for the customer, or are closed
        #[arg(long, default_value = "open", value_parser = ["open", "waiting", "closed"])]
        state: String,
        /// Only those that are handed over to this team
        #[arg(long)]
        team: Option<String>,
        /// Maximum number of conversations to show; 0 shows all
        #[arg(long, default_value = "100")]
        limit: usize,
    },
    /// Show a customer's conversation, with its revision and its latest 50 entries
    Show {
        /// ID of the customer
        customer_id: String,
    },
    /// Take a conversation, even from a colleague
    Take(ConversationTarget),
    /// Release a conversation that you have taken
    Release(ConversationTarget),
    /// Send the customer a reply, and take the conversation
    Reply {
        #[command(flatten)]
        target: ConversationTarget,
        /// The reply, as plain text
        text: String,
        /// Channel to reply on, instead of the one on which the customer last wrote
        #[arg(long, value_name = "ID")]
        channel: Option<String>,
        /// Address of an unverified message to reply to, instead of the customer's
        #[arg(long, value_name = "ADDRESS")]
        to: Option<String>,
    },
    /// Add a note that the customer does not see
    Note {
        #[command(flatten)]
        target: ConversationTarget,
        /// The note
        text: String,
    },
    /// Close a conversation, which ends its hand-over and its pause
    Close {
        #[command(flatten)]
        target: ConversationTarget,
        /// Cancel the waiting messages, except transactional ones
        #[arg(long)]
        cancel_waiting: bool,
    },
}

/// The conversation to act in.
#[derive(Debug, clap::Args)]
pub struct ConversationTarget {
    /// ID of the customer
    customer_id: String,
    /// Revision that you have read, from `baton conversation show`
    #[arg(long, value_name = "NUMBER")]
    revision: u64,
    /// Your name
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ConversationVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let base = |ConversationTarget { customer_id, revision, by }| pb::ConversationAction {
            customer_id,
            revision,
            by,
            ..Default::default()
        };
        let (action, request) = match self {
            Self::List { state, team, limit } => return list(connection, state, team.unwrap_or_default(), limit).await,
            Self::Show { customer_id } => {
                let request = pb::GetConversationRequest { customer_id, ..Default::default() };
                let thread = client
                    .ask(request, async |node, request| node.conversations().get(request).await)
                    .await
                    .map_err(with_advice)?;
                return Ok(CommandOutput::new(json::from_pb(&thread), format_thread(thread)));
            }
            Self::Take(target) => (AgentAction::Take, base(target)),
            Self::Release(target) => (AgentAction::Release, base(target)),
            Self::Reply { target, text, channel, to } => (
                AgentAction::Reply,
                pb::ConversationAction {
                    text,
                    channel: channel.unwrap_or_default(),
                    to: to.unwrap_or_default(),
                    ..base(target)
                },
            ),
            Self::Note { target, text } => (AgentAction::Note, pb::ConversationAction { text, ..base(target) }),
            Self::Close { target, cancel_waiting } => {
                (AgentAction::Close, pb::ConversationAction { cancel_waiting, ..base(target) })
            }
        };
        let call = async move |node: baton_client::Node, request| match action {
            AgentAction::Take => node.conversations().take(request).await,
            AgentAction::Release => node.conversations().release(request).await,
            AgentAction::Reply => node.conversations().reply(request).await,
            AgentAction::Note => node.conversations().add_note(request).await,
            AgentAction::Close => node.conversations().close(request).await,
        };
        let done = client.ask(request, call).await.map_err(with_advice)?;
        let sent = done
            .message
            .as_ref()
            .map(|message| format!("\nthe reply is message {} on channel {}", message.id, message.channel));
        Ok(CommandOutput::new(json::from_pb(&done), format_list(done.conversation) + &sent.unwrap_or_default()))
    }
}

fn with_advice(status: Status) -> CliError {
    match status.code() {
        Code::Aborted => {
            CliError { exit: CliExit::Refused, advice: "see `baton conversation show`".to_owned(), ..status.into() }
        }
        Code::NotFound => CliError { advice: "see `baton conversation list`".to_owned(), ..status.into() },
        _ => status.into(),
    }
}

async fn list(
    connection: &ClusterConnection,
    state: String,
    team: String,
    limit: usize,
) -> Result<CommandOutput, CliError> {
    let page_size = next_page_size(limit, 0).unwrap_or_default();
    let mut pages =
        Pages::new(connection, pb::ListConversationsRequest { state, team, page_size, ..Default::default() });
    // Only the first page's `count` covers the whole queue.
    let mut all = pages.try_next().await?.unwrap_or_default();
    while let Some(page_size) = next_page_size(limit, all.conversations.len()) {
        pages.request.page_size = page_size;
        let Some(page) = pages.try_next().await? else { break };
        all.conversations.extend(page.conversations);
        all.next_page_token = page.next_page_token;
    }
    let more = if all.next_page_token.is_empty() { "" } else { "\nthere are more: raise `--limit`" };
    Ok(CommandOutput::new(json::from_pb(&all), format_list(all.conversations) + more))
}

fn format_list(conversations: impl IntoIterator<Item = pb::Conversation>) -> String {
    let row = |one: pb::Conversation| {
        [
            one.customer_id,
            one.state,
            format_time(one.state_time),
            one.revision.to_string(),
            one.team,
            one.owner,
            one.labels.join(","),
            one.excerpt,
        ]
    };
    table(
        ["CUSTOMER", "STATE", "SINCE", "REVISION", "TEAM", "OWNER", "LABELS", "LATEST MESSAGE"],
        conversations.into_iter().map(row),
    )
}

/// A provider may report a failure after it has accepted the message.
fn message_state(message: pb::Message) -> String {
    match (message.bounce_time, message.undeliver_time) {
        (Some(_), _) => "bounced".to_owned(),
        (None, Some(_)) => "undelivered".to_owned(),
        (None, None) => message.state,
    }
}

fn format_thread(thread: pb::Thread) -> String {
    let mut parts = vec![format_list(thread.conversation)];
    for entry in thread.entries {
        let facts = [
            format_time(entry.time),
            entry.r#type,
            entry.author,
            entry.channel_type,
            if entry.unverified_address.is_empty() {
                String::new()
            } else {
                format!("unverified: {}", entry.unverified_address)
            },
            entry.message.map_or_default(message_state),
            if entry.full_text.is_empty() { "" } else { "(`-o json` also has its quoted text)" }.to_owned(),
        ];
        let heading = facts.into_iter().filter(|fact| !fact.is_empty()).collect::<Vec<_>>().join("  ");
        let files: Vec<_> = entry.attachments.iter().map(|name| format!("attachment: {name}")).collect();
        let lines = [&heading, &entry.subject, &entry.text].into_iter().chain(&files).flat_map(|text| text.lines());
        parts.push(lines.map(|line| one_line(line, line.len())).collect::<Vec<_>>().join("\n  "));
    }
    let unverified = thread.unverified_routes.into_iter();
    let routes =
        thread
            .routes
            .into_iter()
            .chain(unverified.map(|route| pb::ReplyRoute {
                address: format!("{} (unverified: needs `--to`)", route.address),
                ..route
            }))
            .map(|route| [route.channel, route.address, format_time(route.window_end_time), route.refusal]);
    parts.push(table(["REPLY ON", "ADDRESS", "UNTIL", "NOT POSSIBLE BECAUSE"], routes));
    parts.join("\n\n")
}
