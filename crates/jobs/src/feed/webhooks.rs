//! Sends the changes of consumers that have a provider, on the leader of the suppression list.
//!
//! Each partition has one request in flight, which keeps a customer's changes in order. No change is skipped. After a
//! failure the page is read again, so a retry does not send what has been erased meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use baton_delivery::providers::standalone_delivery;
use baton_model::feed::{FeedCursor, FeedCursorError};
use baton_model::ids::SendId;
use baton_model::redaction::redacted;
use baton_ports::channel::{DeliveryAttempt, FeedNotice, ProviderOutcome, RenderedMessage};
use baton_rpc::status::RpcError;
use baton_storage::records::feed::consumers::{self as rows, ConsumerSettings};
use baton_wire::pb::peer::v1::{FeedMode, FeedQuery};
use baton_wire::pb::v1 as pb;
use baton_worker::job_runner::{Job, JobRunner, JobScope};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

use super::ChangeFeed;
use super::reading::READ_PAUSE;
use crate::lock;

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
                interruption_reported = self.post("feed.interrupted", crate::random().into(), &data).await.is_ok();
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
                self.feed.save(&self.settings.name, &reached).await?;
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
        let mut accepted = BTreeSet::new();
        let mut retry = READ_PAUSE;
        loop {
            let position = lock(cursor).partitions[index].clone();
            let (next, page) = match self.feed.read_partition(position, FeedQuery { wait: true, ..query.clone() }).await
            {
                Ok(read) => read,
                Err(error @ RpcError::Feed(_)) => return Err(error),
                Err(_) => {
                    sleep(READ_PAUSE).await;
                    continue;
                }
            };
            let sent = self.send(&page.changes, &mut accepted).await;
            self.set_error(index, sent.as_ref().err().map(|outcome| redacted(outcome.reason())));
            if let Err(outcome) = sent {
                retry = RETRY_MAX.min(retry * 2);
                let requested =
                    if let ProviderOutcome::RetryLater { after: Some(after), .. } = outcome { after } else { retry };
                sleep(requested.clamp(retry, REQUESTED_PAUSE_MAX)).await;
                continue;
            }
            lock(cursor).partitions[index] = next;
            accepted.clear();
            retry = READ_PAUSE;
            if page.is_at_end {
                sleep(READ_PAUSE).await;
            }
        }
    }

    /// Sends the changes whose ids are not among the `accepted` ones, and adds them there.
    async fn send(&self, changes: &[pb::Change], accepted: &mut BTreeSet<String>) -> Result<(), ProviderOutcome> {
        let mut requests: Vec<(Vec<String>, Vec<Value>)> = Vec::new();
        let mut room = 0;
        for change in changes.iter().filter(|change| !accepted.contains(&change.id)) {
            let json = baton_wire::json::from_pb(change);
            let bytes = json.to_string().len();
            if let Some((ids, all)) = requests.last_mut().filter(|_| bytes <= room) {
                ids.push(change.id.clone());
                all.push(json);
            } else {
                requests.push((vec![change.id.clone()], vec![json]));
                room = REQUEST_BYTES;
            }
            room = room.saturating_sub(bytes);
        }
        for (ids, changes) in requests {
            let data = json!({"consumer": self.settings.name, "changes": changes});
            self.post("feed.changes", xxhash_rust::xxh3::xxh3_128(data.to_string().as_bytes()), &data).await?;
            accepted.extend(ids);
        }
        Ok(())
    }

    async fn post(&self, kind: &'static str, id: u128, data: &Value) -> Result<(), ProviderOutcome> {
        let providers = &self.feed.providers;
        let provider = self.settings.provider.clone().unwrap_or_default();
        let not_asked = |reason| ProviderOutcome::NotAttempted { reason, after: None };
        self.feed.check_provider(&provider).map_err(|reason| not_asked(format!("provider {reason}")))?;
        let route = crate::background_route(provider);
        let mut slot = providers
            .courier
            .admit(&route, 1, RETRY_MAX)
            .await
            .pop()
            .ok_or_else(|| not_asked(providers.courier.admission_blocker(&route).reason))?;
        slot.pace(Duration::ZERO).await;
        let message = RenderedMessage::Feed(FeedNotice { kind, data_json: data.to_string() });
        match slot
            .deliver(DeliveryAttempt { send_id: SendId(id), ..standalone_delivery(message, &*providers.clock) })
            .await
            .outcome
        {
            ProviderOutcome::Accepted { .. } => Ok(()),
            other => Err(other),
        }
    }

    fn set_error(&self, partition: usize, error: Option<String>) {
        let mut all = lock(&self.feed.progress.errors);
        let errors = all.entry(self.settings.name.clone()).or_default();
        errors.remove(&partition);
        errors.extend(error.map(|error| (partition, error)));
    }

    fn clear_errors(&self) {
        lock(&self.feed.progress.errors).remove(&self.settings.name);
    }
}

impl Drop for WebhookSender {
    fn drop(&mut self) {
        self.clear_errors();
    }
}
