//! `baton message opt-out`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::display::format_time;
use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Show or change whether a phone number has opted out.
#[derive(Debug, clap::Args)]
pub struct OptOutArgs {
    /// Phone number with its country code
    phone: String,
    /// Channel type
    #[arg(long = "type", value_name = "TYPE", default_value = "sms", value_parser = ["sms", "whatsapp"])]
    channel_type: String,
    /// Opt the number out, as if it had replied STOP
    #[arg(long, conflicts_with = "start")]
    stop: bool,
    /// Opt the number back in, as if it had replied START
    #[arg(long)]
    start: bool,
    /// Your name, stored with the opt-out
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl OptOutArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { phone, channel_type, stop, start, by } = self;
        let statement = if stop || start {
            let opt_out = Some(pb::OptOut { stopped: stop, time: None, by });
            let request = pb::SetOptOutRequest {
                workspace: 0,
                channel_type,
                phone,
                opt_out,
                id: uuid::Uuid::new_v4().simple().to_string(),
            };
            let set =
                connection.client().ask(request, async |node, request| node.messages().set_opt_out(request).await);
            set.await?.opt_out.unwrap_or_default()
        } else {
            let request = pb::GetOptOutRequest { workspace: 0, channel_type, phone };
            connection.client().ask(request, async |node, request| node.messages().get_opt_out(request).await).await?
        };
        let text = match statement.time {
            None => "this number has never opted out".to_owned(),
            time => format!(
                "{} since {}, by {}",
                if statement.stopped { "opted out" } else { "opted back in" },
                format_time(time),
                statement.by
            ),
        };
        Ok(CommandOutput::new(json::from_pb(&statement), text))
    }
}
