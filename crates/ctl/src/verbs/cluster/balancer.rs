//! `baton cluster pause-balancer`, `resume-balancer` and `throttle`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use jiff::SignedDuration;

use crate::display::format_time;
use crate::verbs::by::by;
use crate::verbs::duration::parse_duration;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Pause automatic replica moves.
#[derive(Debug, clap::Args)]
pub struct PauseBalancerArgs {
    /// Reason for the pause
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Duration of the pause, such as `30m` or `12h`, after which the balancer resumes automatically
    #[arg(long = "for", value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    duration: SignedDuration,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl PauseBalancerArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let duration_ms = i64::try_from(self.duration.as_millis()).unwrap_or(i64::MAX);
        let request = admin::PauseBalancerRequest { by: self.by, reason: self.reason, duration_ms };
        let call = async |node: baton_client::Node, request| node.cluster().pause_balancer(request).await;
        Ok(build_output(&connection.client().ask(request, call).await?))
    }
}

/// Resume automatic replica moves.
#[derive(Debug, clap::Args)]
pub struct ResumeBalancerArgs {
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ResumeBalancerArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let call = async |node: baton_client::Node, request| node.cluster().resume_balancer(request).await;
        Ok(build_output(&connection.client().ask(admin::ResumeBalancerRequest { by: self.by }, call).await?))
    }
}

/// Change how fast replicas move. Omitted options keep their values.
#[derive(Debug, clap::Args)]
pub struct ClusterThrottleArgs {
    /// Maximum number of shards whose replicas move at the same time, not counting repairs
    #[arg(long = "max-concurrent-moves", value_name = "COUNT")]
    moves_at_once: Option<u32>,
    /// Maximum number of replicas that one node sends or receives at the same time
    #[arg(long, value_name = "COUNT")]
    moves_per_node: Option<u32>,
    /// Bandwidth limit for each snapshot transfer; 0 uses each node's configured limit
    #[arg(long, value_name = "MIB")]
    snapshot_mib_per_second: Option<u32>,
    /// Time for which a node may be unreachable, or the cluster unbalanced, before replicas move, such as `10m`
    #[arg(long = "down-after", value_name = "DURATION", value_parser = parse_duration)]
    down_after: Option<SignedDuration>,
    /// Time for which a lost node may be unreachable before it is removed from the cluster, such as `6h`
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    remove_after: Option<SignedDuration>,
    /// Size above which a shard is split
    #[arg(long, value_name = "MIB")]
    split_above_mib: Option<u32>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterThrottleArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self {
            moves_at_once,
            moves_per_node,
            snapshot_mib_per_second,
            down_after,
            remove_after,
            split_above_mib,
            by,
        } = self;
        let millis = |duration: SignedDuration| u32::try_from(duration.as_millis()).unwrap_or(u32::MAX);
        let patience_ms = down_after.map(millis);
        let removal_grace_ms = remove_after.map(millis);
        let request = admin::SetThrottlesRequest {
            by,
            patience_ms,
            moves_at_once,
            moves_per_node,
            snapshot_mib_per_second,
            removal_grace_ms,
            split_above_mib,
        };
        let call = async |node: baton_client::Node, request| node.cluster().set_throttles(request).await;
        Ok(build_output(&connection.client().ask(request, call).await?))
    }
}

fn build_output(balancer: &admin::Balancer) -> CommandOutput {
    CommandOutput::new(json::from_pb(balancer), text(balancer))
}

/// Describes the balancer's settings.
fn text(balancer: &admin::Balancer) -> String {
    let admin::Balancer {
        paused,
        patience_ms,
        moves_at_once,
        moves_per_node,
        snapshot_mib_per_second,
        removal_grace_ms,
        split_above_mib,
    } = balancer;
    let down_after = SignedDuration::from_millis(i64::from(*patience_ms));
    let begins = paused.as_ref().map_or_else(
        || format!("replicas move automatically after {down_after:#} of node downtime or imbalance"),
        format_pause,
    );
    let rate = match snapshot_mib_per_second {
        0 => "at each node's configured rate".to_owned(),
        rate => format!("at {rate} MiB/s each"),
    };
    let moves = counted(moves_at_once, "move");
    let limits =
        format!("at most {moves} at a time besides repairs, and {moves_per_node} per node; snapshots are sent {rate}");
    let remove_after = SignedDuration::from_millis(i64::from(*removal_grace_ms));
    format!(
        "{begins}\n{limits}\na lost node is removed after {remove_after:#}, and a shard is split above {split_above_mib} MiB"
    )
}

/// Describes who paused the balancer, until when and why.
pub(super) fn format_pause(pause: &admin::BalancerPause) -> String {
    let admin::BalancerPause { by, reason, until } = pause;
    format!("the balancer is paused by {by} until {}: {reason}", format_time(*until))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_says_who_and_why_and_until_when() {
        let until = Some(baton_wire::instant::to_pb("2026-12-17T12:00:00Z".parse().unwrap()));
        let pause = admin::BalancerPause { by: "ada".to_owned(), reason: "new disks".to_owned(), until };
        let balancer = admin::Balancer {
            paused: Some(pause),
            patience_ms: 300_000,
            moves_at_once: 2,
            moves_per_node: 1,
            removal_grace_ms: 86_400_000,
            split_above_mib: 100,
            ..Default::default()
        };
        let expected = "the balancer is paused by ada until 2026-12-17T12:00:00Z: new disks\n\
                        at most 2 moves at a time besides repairs, and 1 per node; snapshots are sent \
                        at each node's configured rate\n\
                        a lost node is removed after 24h, and a shard is split above 100 MiB";
        assert_eq!(text(&balancer), expected);
        let working = text(&admin::Balancer { paused: None, snapshot_mib_per_second: 10, ..balancer });
        assert!(working.contains("after 5m") && working.contains("at 10 MiB/s each"), "{working}");
    }
}
