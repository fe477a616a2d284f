//! `baton fan-out`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::Value;

use super::event::{object, pair};
use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Start, show and cancel fan-outs.
#[derive(Debug, clap::Subcommand)]
pub enum FanOutVerb {
    /// Send an event to every member of a list or a group
    Start(StartFanOutArgs),
    /// List the running and recent fan-outs with their progress
    List {
        /// Show only this fan-out
        id: Option<String>,
    },
    /// Stop a fan-out; the journeys that it has started continue
    Cancel {
        /// ID of the fan-out
        id: String,
    },
}

/// The members and the event of a new fan-out.
#[derive(Debug, clap::Args)]
pub struct StartFanOutArgs {
    /// Event name, such as `Flight Delayed`; omit it to send a group event with --trait
    #[arg(required_unless_present = "traits")]
    name: Option<String>,
    /// Name of the list
    #[arg(long, value_name = "NAME", required_unless_present = "group", conflicts_with = "group")]
    list: Option<String>,
    /// ID of the group
    #[arg(long, value_name = "ID")]
    group: Option<String>,
    /// Event property, such as `minutes=40`; a value that is not valid JSON is sent as a string
    #[arg(short, long = "property", value_name = "NAME=VALUE", value_parser = pair)]
    properties: Vec<(String, Value)>,
    /// Trait of the group, such as `plan=pro`
    #[arg(short, long = "trait", value_name = "NAME=VALUE", value_parser = pair, conflicts_with_all = ["name", "list"])]
    traits: Vec<(String, Value)>,
    /// Unique ID of the event, used to detect duplicates [default: a random ID]
    #[arg(long, value_name = "ID")]
    message_id: Option<String>,
}

impl FanOutVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let fan_out = match self {
            Self::Start(args) => {
                client.ask(args.request(), async |node, request| node.fan_outs().start(request).await).await?
            }
            Self::List { id: None } => {
                let list = client
                    .ask(pb::ListFanOutsRequest {}, async |node, request| node.fan_outs().list(request).await)
                    .await?;
                return Ok(CommandOutput::new(json::from_pb(&list), text(&list.fan_outs)));
            }
            Self::List { id: Some(id) } => {
                client.ask(pb::FanOutRequest { id }, async |node, request| node.fan_outs().get(request).await).await?
            }
            Self::Cancel { id } => {
                client
                    .ask(pb::FanOutRequest { id }, async |node, request| node.fan_outs().cancel(request).await)
                    .await?
            }
        };
        Ok(CommandOutput::new(json::from_pb(&fan_out), text(&[fan_out])))
    }
}

impl StartFanOutArgs {
    fn request(self) -> pb::StartFanOutRequest {
        let kind = if self.name.is_some() { pb::EventType::Track } else { pb::EventType::Group };
        let (properties, properties_json) = object(self.properties);
        let (traits, traits_json) = object(self.traits);
        let event = pb::Event {
            message_id: self.message_id.unwrap_or_else(|| uuid::Uuid::new_v4().to_string()),
            r#type: kind.into(),
            name: self.name.unwrap_or_default(),
            properties,
            traits,
            properties_json,
            traits_json,
            ..Default::default()
        };
        pb::StartFanOutRequest {
            list: self.list.unwrap_or_default(),
            group_id: self.group.unwrap_or_default(),
            event: Some(event),
        }
    }
}

fn text(fan_outs: &[pb::FanOut]) -> String {
    let row = |fan_out: &pb::FanOut| {
        let pb::FanOut { id, list, group_id, name, state, members, start_time, .. } = fan_out.clone();
        let to = if list.is_empty() { format!("group {group_id}") } else { format!("list {list}") };
        [id, name, to, state, members.to_string(), format_time(start_time)]
    };
    let mut lines = vec![table(["FAN-OUT", "EVENT", "TO", "STATE", "MEMBERS", "STARTED"], fan_outs.iter().map(row))];
    for pb::FanOut { id, obstacle, warnings, .. } in fan_outs {
        lines.extend((!obstacle.is_empty()).then(|| format!("warning: {id} is waiting: {obstacle}")));
        for pb::FanOutWarning { warning, members } in warnings {
            lines.extend(
                warning.iter().map(|it| format!("warning: {id}, {}: {}", counted(*members, "member"), it.message)),
            );
        }
    }
    lines.join("\n")
}
