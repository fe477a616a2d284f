//! `--wait`: a command that returns once what it asked for has happened.

use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use jiff::SignedDuration;
use tokio::time::{Instant, sleep};

use super::view;
use crate::verbs::length::length;
use crate::{Answer, Connection, Exit, Failure};

/// How often the cluster is looked at.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(300);

/// Whether to wait, and for how long.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(super) struct Wait {
    /// Wait until the change is complete, for at most ten minutes or a duration such as `--wait=30s`
    ///
    /// Exits with code 6 on a timeout.
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10m",
        value_parser = length
    )]
    wait: Option<SignedDuration>,
}

impl Wait {
    /// For how long, if at all.
    pub(super) fn max(self) -> Option<Duration> {
        self.wait.map(SignedDuration::unsigned_abs)
    }

    /// Gives the answer at once, or when no shard is left to change hands. If some are after that time, the answer says so.
    pub(super) async fn until(
        self,
        connection: &Connection,
        answer: Answer,
        is_left: impl Fn(&admin::Shard) -> bool,
    ) -> Result<Answer, Failure> {
        let Some(max) = self.max() else { return Ok(answer) };
        let until = Instant::now() + max;
        loop {
            let cluster = view(connection).await?;
            let left: Vec<&admin::Shard> = cluster.shards.iter().filter(|shard| is_left(shard)).collect();
            if left.is_empty() {
                let text = format!("{}\ndone", answer.text);
                return Ok(Answer { text, ..answer });
            }
            if Instant::now() >= until {
                let led = |shard: &&admin::Shard| match shard.leader {
                    0 => format!("shard {} has no leader", shard.id),
                    leader => format!("node {leader} leads shard {}", shard.id),
                };
                let left: Vec<String> = left.iter().map(led).collect();
                let text = format!("{}\nnot done after {max:?}: {}", answer.text, left.join(", "));
                return Ok(Answer { exit: Exit::Incomplete, text, ..answer });
            }
            sleep(LOOK_EVERY).await;
        }
    }
}
