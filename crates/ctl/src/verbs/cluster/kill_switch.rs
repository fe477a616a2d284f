//! `baton cluster kill-switch`

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::set_kill_switch_request::Scope;
use baton_wire::{catch_up, json, kill_switch};
use jiff::SignedDuration;

use super::fetch_cluster;
use crate::verbs::by::by;
use crate::verbs::duration::parse_duration;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Pause or resume sending, or list the active kill switches.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("scope").args(["journey", "channel", "everything"])))]
pub struct KillSwitchArgs {
    /// Journey whose messages and steps to pause
    #[arg(long, value_name = "ID")]
    journey: Option<String>,
    /// Channel whose messages to pause
    #[arg(long, value_name = "ID")]
    channel: Option<String>,
    /// Pause all messages
    #[arg(long)]
    everything: bool,
    /// Turn the kill switch off and release everything that is waiting
    #[arg(long, requires = "scope", conflicts_with_all = ["reason", "duration"])]
    off: bool,
    /// Reason for the pause
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    reason: String,
    /// End the pause by itself after this time, such as `2h` or `20d`; at most 30 days
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    duration: Option<SignedDuration>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl KillSwitchArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { journey, channel, everything, off, reason, duration, by } = self;
        let scope = journey.map(Scope::Journey).or(channel.map(Scope::Channel));
        let scope = scope.or(everything.then_some(Scope::Everything(true)));
        if scope.is_none() {
            let cluster = fetch_cluster(connection).await?;
            let catch_up = catch_up::finding(&cluster).map(|finding| finding.text);
            return Ok(build_output(&admin::KillSwitches { switches: cluster.kill_switches }, catch_up));
        }
        let duration_ms = duration.map_or(0, |duration| i64::try_from(duration.as_millis()).unwrap_or(i64::MAX).max(1));
        let request = admin::SetKillSwitchRequest { by, scope, off, reason, duration_ms };
        let call = async |node: baton_client::Node, request| node.cluster().set_kill_switch(request).await;
        let switches = match connection.client().ask(request.clone(), call).await {
            // An emergency stop must also work before the nodes are upgraded.
            Err(status) if status.code() == tonic::Code::InvalidArgument => {
                connection.client().ask(kill_switch::for_format_10(request), call).await?
            }
            result => result?,
        };
        // Turning a switch off does not end a catch-up.
        let cluster = if off { fetch_cluster(connection).await.ok() } else { None };
        Ok(build_output(&switches, cluster.as_ref().and_then(catch_up::finding).map(|finding| finding.text)))
    }
}

fn build_output(switches: &admin::KillSwitches, catch_up: Option<String>) -> CommandOutput {
    let lines: Vec<String> = switches.switches.iter().map(kill_switch::describe).chain(catch_up).collect();
    let text = if lines.is_empty() { "no kill switch is on".to_owned() } else { lines.join("\n") };
    CommandOutput::new(json::from_pb(switches), text)
}
