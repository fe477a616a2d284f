//! How far consumers are behind, for their list, health and metrics.

use std::time::Duration;

use baton_ports::errors::ClusterError;
use baton_rpc::status::RpcError;
use baton_storage::records::feed::consumers::{ConsumerRecord, ConsumerSettings};
use baton_wire::pb::peer::v1::FeedMode;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use jiff::SignedDuration;
use tokio::time::sleep;

use super::consumers::EXPORT;
use super::failures::WebhookState;
use super::partition::query;
use super::{ChangeFeed, FeedLeaderState};
use crate::lock;

const INTERRUPTED: &str = "interrupted";
const FAILING: &str = "failing";

const MEASURE_EVERY: Duration = Duration::from_secs(2);

/// From this lag on, a consumer is `behind`. An idle stream acknowledges only every few seconds.
const BEHIND_SECONDS: u64 = 15;

impl ChangeFeed {
    /// The status of every consumer.
    pub async fn statuses(&self) -> Result<Vec<pb::Consumer>, ClusterError> {
        Ok(join_all(self.consumers().await?.into_iter().map(|record| self.status(record))).await)
    }

    pub(super) async fn status(&self, record: ConsumerRecord) -> pb::Consumer {
        let measured = self.measure(&record).await;
        let ConsumerSettings { name, provider, types, retention_seconds, key } = record.settings;
        let webhook = self.webhook_state(&name);
        let failure = webhook.error(&name);
        let lag_seconds = measured.as_ref().map_or(0, |(lag, _)| *lag);
        let (state, error) = match measured {
            _ if name == EXPORT => ("untracked", None),
            Err(RpcError::Feed(interruption)) => (INTERRUPTED, Some(interruption.to_string())),
            Err(error) => (FAILING, Some(error.to_string())),
            Ok(_) if failure.is_some() => (FAILING, failure),
            Ok(_) if lag_seconds >= BEHIND_SECONDS => ("behind", None),
            Ok((_, is_in_snapshot)) => (if is_in_snapshot { "snapshot" } else { "current" }, None),
        };
        pb::Consumer {
            name,
            provider: provider.unwrap_or_default(),
            types,
            retention_seconds,
            state: state.to_owned(),
            lag_seconds,
            error: error.unwrap_or_default(),
            key: key.unwrap_or_default(),
            failing_change_ids: webhook.failing_ids(),
        }
    }

    pub(super) async fn keep_measuring(self) {
        let published = StatusPublisher(&self);
        loop {
            if let Ok(statuses) = self.statuses().await {
                published.replace(statuses);
            }
            sleep(MEASURE_EVERY).await;
        }
    }

    /// The lag in seconds, and whether the snapshot is unfinished.
    async fn measure(&self, record: &ConsumerRecord) -> Result<(u64, bool), RpcError> {
        let mut cursor = self.cursor_of(record).await?;
        let query = query(cursor.origin, FeedMode::Lag);
        let (pages, _) = self.read_all(&mut cursor, &query).await?;
        let oldest = pages.iter().filter_map(|page| page.oldest_unix_ms).min();
        let lag_ms = oldest.map_or(0, |oldest| self.customers.clock.wall_now().as_millisecond() - oldest);
        Ok((
            (lag_ms / 1_000).try_into().unwrap_or(0),
            cursor.partitions.iter().any(|partition| partition.snapshot_after.is_some()),
        ))
    }
}

impl FeedLeaderState {
    /// The consumers that have lost changes, are halfway to that, or are held up by a change that they refuse.
    pub fn problems(&self) -> Vec<String> {
        lock(&self.statuses).iter().filter(|status| self.is_at_risk(status)).map(describe_problem).collect()
    }

    /// The other consumers that are slow or failing.
    pub fn warnings(&self) -> Vec<String> {
        lock(&self.statuses)
            .iter()
            .filter(|status| !self.is_at_risk(status) && ["behind", FAILING].contains(&status.state.as_str()))
            .map(describe_problem)
            .collect()
    }

    fn is_at_risk(&self, status: &pb::Consumer) -> bool {
        status.state == INTERRUPTED
            || status.lag_seconds > u64::from(status.retention_seconds / 2)
            || (status.state == FAILING
                && lock(&self.webhooks).get(&status.name).is_some_and(WebhookState::has_refusal))
    }
}

fn describe_problem(pb::Consumer { name, state, lag_seconds, error, .. }: &pb::Consumer) -> String {
    if !error.is_empty() {
        return format!("feed consumer {name} is {state}: {error}");
    }
    format!(
        "feed consumer {name} is {:#} behind: check that it runs, or run `baton feed delete {name}`",
        SignedDuration::from_secs(lag_seconds.cast_signed())
    )
}

/// Publishes the consumers' statuses. Dropping it withdraws them, which happens when the node no longer leads.
struct StatusPublisher<'a>(&'a ChangeFeed);

impl StatusPublisher<'_> {
    fn replace(&self, statuses: Vec<pb::Consumer>) {
        // An interrupted consumer has no position to measure from, and an alert must not end.
        let lag = |status: &pb::Consumer| {
            if status.state == INTERRUPTED { status.retention_seconds.into() } else { status.lag_seconds }
        };
        let metrics = &self.0.metrics.syncs;
        let mut known = lock(&self.0.progress.statuses);
        for deleted in known.iter().filter(|old| statuses.iter().all(|new| new.name != old.name)) {
            metrics.set_consumer_lag(&deleted.name, None);
        }
        for status in statuses.iter().filter(|status| status.name != EXPORT) {
            metrics.set_consumer_lag(&status.name, Some(lag(status)));
        }
        *known = statuses;
    }
}

impl Drop for StatusPublisher<'_> {
    fn drop(&mut self) {
        self.replace(Vec::new());
    }
}
