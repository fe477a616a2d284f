//! Sends the changes of consumers that have a provider, on the leader of the suppression list.
//!
//! Each partition has one request in flight, which keeps a customer's changes in order. Only an operator skips a
//! change. After a failure the page is read again, so a retry does not send what has been erased meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use baton_delivery::providers::standalone_delivery;
use baton_model::feed::{FeedCursor, FeedCursorError};
use baton_model::ids::SendId;
use baton_ports::channel::{DeliveryAttempt, FeedNotice, ProviderOutcome, RenderedMessage};
use baton_rpc::status::RpcError;
use baton_storage::records::feed::consumers::{self as rows, ConsumerSettings};
use baton_wire::pb::peer::v1::{FeedMode, FeedQuery};
use baton_wire::pb::v1 as pb;
use baton_worker::job_runner::{Job, JobRunner, JobScope};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::ChangeFeed;
use super::failures::{ChangeIdentity, FailingChange, WebhookFailure, WebhookState};
use super::reading::READ_PAUSE;
use crate::lock;
use crate::sender::ChangeSender;

/// How often consumers are looked for, and cursors stored. A new leader repeats what was sent since then.
const SAVE_EVERY: Duration = Duration::from_millis(500);

/// A request has at most this many bytes of changes, or a single change. Many web frameworks refuse more than 100 kB.
const REQUEST_BYTES: usize = 64 << 10;

/// The pause after a failure doubles up to this.
const RETRY_MAX: Duration = Duration::from_secs(30);

/// A longer `Retry-After` is shortened, because opt-outs may be waiting.
const REQUESTED_PAUSE_MAX: Duration = Duration::from_mins(5);

impl ChangeFeed {
    /// Starts a job for each consumer that has a provider, and restarts it when the consumer is changed or reset.
    pub(super) async fn run_webhooks(self, runner: JobRunner) {
        let mut tasks = JoinSet::new();
        let mut running = BTreeMap::<ConsumerSettings, AbortHandle>::new();
        loop {
            while tasks.try_join_next().is_some() {}
            if let Ok(consumers) = self.list.read(|records, _| rows::consumers(records)).await {
                let wanted: BTreeSet<_> = consumers
                    .into_iter()
                    .map(|consumer| consumer.settings)
                    .filter(|settings| settings.provider.is_some())
                    .collect();
                for (_, task) in running.extract_if(.., |settings, _| !wanted.contains(settings)) {
                    task.abort();
                }
                for settings in wanted {
                    running.entry(settings).or_insert_with_key(|settings| {
                        let job =
                            Job::continuous("feed-webhook", &(self.clone(), settings.clone()), |(feed, settings)| {
                                WebhookSender { feed, settings }.run()
                            });
                        tasks.spawn(runner.supervise(job.instance(JobScope::ListLeader, settings.name.clone())))
                    });
                }
            }
            sleep(SAVE_EVERY).await;
        }
    }

    /// Checks that a provider can receive a feed. A provider that sends messages cannot, because the feed would share
    /// their limits and circuit breaker.
    pub(super) fn check_provider(&self, name: &str) -> Result<(), String> {
        let Some(provider) = self.providers.courier.provider(name) else {
            return Err(format!(
                "`{name}` is not configured: add a provider of the type `webhook` to `delivery.providers` on every node"
            ));
        };
        if !provider.changes_lists() || self.providers.accounts.contains_key(name) {
            return Err(format!(
                "`{name}` cannot deliver changes: expected a provider of the type `webhook` or `file`"
            ));
        }
        let library = self.customers.definitions.newest();
        let documents = library.current();
        let configured = self.customers.settings().capabilities.channels;
        let of_steps =
            documents.journeys.values().flat_map(|journey| journey.messages()).map(|(_, step)| &step.providers);
        let mut senders = configured
            .values()
            .chain(documents.taxonomy.channels.values().map(|channel| &channel.providers))
            .chain(of_steps)
            .flatten();
        if provider.is_remote() && senders.any(|sender| sender == name) {
            return Err(format!(
                "`{name}` also sends messages, which a slow consumer would delay: configure a second provider, which may have the same URL"
            ));
        }
        Ok(())
    }
}

struct WebhookSender {
    feed: ChangeFeed,
    settings: ConsumerSettings,
}

/// How far the changes of a page have been sent.
struct PageProgress {
    sender: ChangeSender,
    accepted: BTreeSet<ChangeIdentity>,
}

impl WebhookSender {
    async fn run(self) {
        let mut interruption_reported = false;
        let mut pause = SAVE_EVERY;
        loop {
            if let Err(RpcError::Feed(interruption @ (FeedCursorError::Expired | FeedCursorError::Restored))) =
                self.deliver(&mut interruption_reported).await
                && !interruption_reported
            {
                let reason = if interruption == FeedCursorError::Expired { "expired" } else { "restored" };
                let data =
                    json!({"consumer": self.settings.name, "reason": reason, "detail": interruption.to_string()});
                let sent = self.post(&self.sender(), "feed.interrupted", crate::random().into(), &data).await;
                interruption_reported = sent.is_ok();
                pause = if interruption_reported { SAVE_EVERY } else { RETRY_MAX.min(pause * 2) };
            } else {
                pause = SAVE_EVERY;
            }
            self.clear_errors();
            sleep(pause).await;
        }
    }

    /// Delivers from the stored cursor until a shard is split or the cursor becomes invalid. Clears
    /// `interruption_reported` once the cursor is known to be valid.
    async fn deliver(&self, interruption_reported: &mut bool) -> Result<(), RpcError> {
        let (start, query) = self
            .feed
            .start(&pb::ReadFeedRequest { consumer: self.settings.name.clone(), ..Default::default() })
            .await?;
        // Otherwise the partitions that have not expired would deliver again with each attempt.
        if *interruption_reported {
            self.feed.read_all(&mut start.clone(), &FeedQuery { mode: FeedMode::Lag.into(), ..query.clone() }).await?;
        }
        *interruption_reported = false;
        let count = start.partitions.len();
        let cursor = Mutex::new(start);
        let saving = async {
            loop {
                sleep(SAVE_EVERY).await;
                let mut reached = lock(&cursor).clone();
                reached.follow_splits(&self.feed.customers.system.topology().slots);
                self.feed.save(&self.settings.name, &reached, None).await?;
                if reached.partitions.len() != count {
                    return Ok(());
                }
            }
        };
        tokio::select! {
            saved = saving => saved,
            sent = try_join_all((0..count).map(|index| self.deliver_partition(index, &cursor, &query))) => {
                sent.map(drop)
            }
        }
    }

    async fn deliver_partition(
        &self,
        index: usize,
        cursor: &Mutex<FeedCursor>,
        query: &FeedQuery,
    ) -> Result<(), RpcError> {
        // A page has the new changes and then continues the snapshot. Both parts can grow between two reads.
        let mut live = self.progress();
        let mut snapshot = self.progress();
        let mut retry = READ_PAUSE;
        loop {
            let position = lock(cursor).partitions[index].clone();
            let snapshot_after = position.snapshot_after.clone();
            let (next, page) = match self.feed.read_partition(position, FeedQuery { wait: true, ..query.clone() }).await
            {
                Ok(read) => read,
                Err(error @ RpcError::Feed(_)) => return Err(error),
                Err(_) => {
                    sleep(READ_PAUSE).await;
                    continue;
                }
            };
            let (new, state) = page.changes.split_at(page.changes.partition_point(|change| !change.snapshot));
            let sent = async {
                self.send(&mut live, new).await?;
                self.send(&mut snapshot, state).await
            };
            if let Err(failure) = sent.await {
                retry = RETRY_MAX.min(retry * 2);
                self.wait_after(index, failure, retry).await;
                continue;
            }
            live = self.progress();
            // New changes can fill a page, which says nothing about a failure in the snapshot.
            let is_snapshot_pending = snapshot_after.is_some() && next.snapshot_after == snapshot_after;
            if !is_snapshot_pending {
                snapshot = self.progress();
            }
            self.state(|state| state.clear_failure(index, is_snapshot_pending));
            lock(cursor).partitions[index] = next;
            retry = READ_PAUSE;
            if page.is_at_end {
                sleep(READ_PAUSE).await;
            }
        }
    }

    /// Sends the changes that are neither skipped nor accepted.
    async fn send(&self, progress: &mut PageProgress, changes: &[pb::Change]) -> Result<(), WebhookFailure> {
        let PageProgress { sender, accepted } = progress;
        let skipped = self.state(|state| state.skipped.clone());
        let is_pending = |change: &&pb::Change| {
            let identity = ChangeIdentity::of(change);
            !accepted.contains(&identity) && !skipped.contains_key(&identity)
        };
        let pending: Vec<_> = changes.iter().filter(is_pending).collect();
        let changes: Vec<_> = pending.iter().map(|change| baton_wire::json::from_pb(*change)).collect();
        let mut start = 0;
        while start < changes.len() {
            let size = sender.next_size(fitting(&changes[start..]));
            let data = json!({"consumer": self.settings.name, "changes": changes[start..start + size]});
            let id = xxhash_rust::xxh3::xxh3_128(data.to_string().as_bytes());
            match self.post(sender, "feed.changes", id, &data).await {
                Ok(()) => {
                    sender.advance();
                    accepted.extend(pending[start..start + size].iter().map(|change| ChangeIdentity::of(change)));
                    start += size;
                }
                Err(ProviderOutcome::FailedPermanently { .. }) if sender.narrow(size) => {}
                Err(outcome @ ProviderOutcome::NotAttempted { .. }) => {
                    return Err(WebhookFailure { outcome, change: None });
                }
                // Many receivers respond with 500 to a change that they cannot store, so each retry is halved too.
                Err(outcome) => {
                    let change = (!sender.narrow(size)).then(|| Box::new(FailingChange::new(pending[start])));
                    return Err(WebhookFailure { outcome, change });
                }
            }
        }
        Ok(())
    }

    /// Shows a failure, and waits until the retry is due or the change is skipped.
    async fn wait_after(&self, partition: usize, failure: WebhookFailure, retry: Duration) {
        let requested = if let ProviderOutcome::RetryLater { after, .. } = failure.outcome { after } else { None };
        let due = Instant::now() + requested.unwrap_or(retry).clamp(retry, REQUESTED_PAUSE_MAX);
        self.state(|state| state.record_failure(partition, failure));
        while Instant::now() < due && self.state(|state| state.is_failing(partition)) {
            sleep(READ_PAUSE).await;
        }
    }

    async fn post(
        &self,
        sender: &ChangeSender,
        kind: &'static str,
        id: u128,
        data: &Value,
    ) -> Result<(), ProviderOutcome> {
        let not_asked = |reason| ProviderOutcome::NotAttempted { reason, after: None };
        self.feed.check_provider(self.provider()).map_err(|reason| not_asked(format!("provider {reason}")))?;
        let mut slot = sender.admit(RETRY_MAX).await.map_err(not_asked)?;
        let message = RenderedMessage::Feed(FeedNotice { kind, data_json: data.to_string() });
        let attempt = standalone_delivery(message, &*self.feed.providers.clock);
        match slot.deliver(DeliveryAttempt { send_id: SendId(id), ..attempt }).await.outcome {
            ProviderOutcome::Accepted { .. } => Ok(()),
            other => Err(other),
        }
    }

    fn provider(&self) -> &str {
        self.settings.provider.as_deref().unwrap_or_default()
    }

    fn sender(&self) -> ChangeSender {
        ChangeSender::new(&self.feed.providers.courier, self.provider().to_owned())
    }

    fn progress(&self) -> PageProgress {
        PageProgress { sender: self.sender(), accepted: BTreeSet::new() }
    }

    fn state<T>(&self, access: impl FnOnce(&mut WebhookState) -> T) -> T {
        access(lock(&self.feed.progress.webhooks).entry(self.settings.name.clone()).or_default())
    }

    fn clear_errors(&self) {
        lock(&self.feed.progress.webhooks).remove(&self.settings.name);
    }
}

impl Drop for WebhookSender {
    fn drop(&mut self) {
        self.clear_errors();
    }
}

/// How many of the first changes fit into a request, which is at least one.
fn fitting(changes: &[Value]) -> usize {
    let mut bytes = 0;
    let fits = |change: &&Value| {
        bytes += change.to_string().len();
        bytes <= REQUEST_BYTES
    };
    changes.iter().take_while(fits).count().max(1)
}
