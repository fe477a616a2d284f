//! Sends the changes of a pass in batches, one request at a time.
//!
//! A member's row is committed before the request that names it. The next leader therefore knows everybody who may be
//! on the list, and a node that no longer leads makes no further request.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_delivery::providers::standalone_delivery;
use baton_model::erasure::ErasureId;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::redaction::redacted;
use baton_model::sync::{ExternalList, MemberRequest, MemberResponse};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::channel::{ExternalListChange, ProviderOutcome, RenderedMessage};
use baton_storage::records::syncs::{self as rows, holders};
use tokio::time::{Instant, sleep};

use super::members::keys_of;
use super::pass::SyncPass;
use super::plan::{AttemptKind, ChangeQueue, ListAction, MemberChange, QUEUE_MAX};
use super::{SyncRunner, error_text};
use crate::sender::ChangeSender;

/// For how long a pass sends from one queue, so that a large upload does not delay new removals.
const SENDING_MAX: Duration = Duration::from_secs(30);

/// If planning is quick, a queue begins no further batch after this time.
const SENDING_MIN: Duration = Duration::from_secs(5);

/// The members of one request to a provider without a recipe.
const BATCH: usize = 100;

/// After so many failed requests in a row, the rest of a queue waits for the next pass.
const FAILURES_MAX: usize = 3;

/// After so many refused members in a row, the cause is probably not the member, and the queue waits. All of an
/// account's integrations share its quota. The wait doubles each time, except for people who have just opted out.
const REFUSALS_MAX: u32 = 10;
const REFUSALS_AFTER_SUCCESS_MAX: u32 = 100;
const BACK_OFF_FIRST: Duration = Duration::from_mins(1);
const BACK_OFF_MAX: Duration = Duration::from_hours(1);

/// The refusals of one queue since its last accepted request.
#[derive(Default)]
pub(super) struct QueueBackOff {
    refusals: u32,
    follows_success: bool,
    wait: Duration,
    until: Option<Instant>,
}

impl QueueBackOff {
    fn count_refusal(&mut self, queue: ChangeQueue) {
        self.refusals += 1;
        if self.refusals == if self.follows_success { REFUSALS_AFTER_SUCCESS_MAX } else { REFUSALS_MAX } {
            let is_urgent = queue.action == ListAction::UrgentRemoval && queue.attempt != AttemptKind::AfterRefusal;
            let wait = if is_urgent { BACK_OFF_FIRST } else { (self.wait * 2).clamp(BACK_OFF_FIRST, BACK_OFF_MAX) };
            *self = Self { refusals: 0, follows_success: false, wait, until: Some(Instant::now() + wait) };
        }
    }
}

impl SyncPass<'_> {
    /// Returns whether the provider has accepted anything.
    pub(super) async fn send_queues(
        &mut self,
        queues: BTreeMap<ChangeQueue, Vec<MemberChange>>,
    ) -> Result<bool, String> {
        let [add_batch, remove_batch] = self.batch_sizes()?;
        let mut has_accepted = false;
        let mut is_backing_off = false;
        for (queue, mut changes) in queues {
            has_accepted |= self
                .send_queue(
                    queue,
                    &mut changes,
                    if queue.action == ListAction::Addition { add_batch } else { remove_batch },
                )
                .await;
        }
        // Members who are refused again and again do not show that the provider refuses everybody.
        for queue in self.memory.back_offs.keys().filter(|queue| queue.attempt != AttemptKind::AfterRefusal) {
            is_backing_off |= self.counts.pending > 0 && self.is_backing_off(*queue);
        }
        self.service.progress.update(self.target(), |report| report.is_backing_off = is_backing_off);
        Ok(has_accepted)
    }

    /// How many members one request adds, and how many it removes. Fails if the provider cannot have this list.
    fn batch_sizes(&self) -> Result<[usize; 2], String> {
        let ExternalList { provider, key, .. } = self.target();
        let providers = &self.service.providers;
        let Some(configured) = providers.courier.provider(provider) else {
            return Err(format!(
                "provider `{provider}` is not configured: add it to `delivery.providers` on every node"
            ));
        };
        if !configured.changes_lists() {
            return Err(format!("provider `{provider}` only sends messages: use a recipe with `add` and `remove`"));
        }
        match providers.accounts.get(provider).and_then(|known| known.account.recipe.list.as_ref()) {
            Some(recipe) if !recipe.member_keys.is_empty() && !recipe.member_keys.contains(key) => {
                let expected = recipe.member_keys.join("` or `");
                Err(format!("provider `{provider}` cannot identify members by `{key}`: set `key` to `{expected}`"))
            }
            recipe => Ok(recipe.map_or([BATCH; 2], |recipe| [recipe.add_batch, recipe.remove_batch])),
        }
    }

    fn is_backing_off(&self, queue: ChangeQueue) -> bool {
        self.memory.back_offs.get(&queue).is_some_and(|back_off| back_off.until > Some(Instant::now()))
    }

    /// Returns whether the provider has accepted anything. Batches of retries double after a success and start again at
    /// one member after a failure, so that a member who always fails ends up alone.
    async fn send_queue(&mut self, queue: ChangeQueue, mut rest: &mut [MemberChange], batch_max: usize) -> bool {
        let batch_min = if queue.attempt == AttemptKind::First { batch_max } else { 1 };
        let end = Instant::now() + SENDING_MAX;
        let check_time = self.service.progress.update(self.target(), |report| report.check_time);
        let last_start = Instant::now() + (check_time * 10).clamp(SENDING_MIN, SENDING_MAX);
        let has_overflowed = rest.len() == QUEUE_MAX;
        let mut size = batch_min;
        let mut failures = 0;
        let mut has_accepted = false;
        while !rest.is_empty() && failures < FAILURES_MAX && Instant::now() < last_start && !self.is_backing_off(queue)
        {
            if queue.action != ListAction::UrgentRemoval && self.is_interrupted().await {
                break;
            }
            let batch;
            (batch, rest) = rest.split_at_mut(size.min(rest.len()));
            (size, failures) = match self.send_in_parts(queue, batch, end).await {
                Ok(true) => {
                    has_accepted = true;
                    (batch_max.min(size * 2), 0)
                }
                Ok(false) => (batch_min, 0),
                Err(error) => {
                    self.error.get_or_insert(error);
                    (batch_min, failures + 1)
                }
            };
        }
        self.is_unfinished |=
            (has_overflowed || !rest.is_empty() || Instant::now() >= end) && !self.is_backing_off(queue);
        has_accepted
    }

    /// Whether the sync was paused or edited since the plan was made.
    async fn is_interrupted(&self) -> bool {
        let lists = self.service.lists().await.unwrap_or_default();
        lists.get(self.target()).is_none_or(|list| list.is_paused || list.revision != self.list.revision)
    }

    /// Sends a batch, and the halves of each part that is refused, until `end`. Returns whether some part was accepted.
    async fn send_in_parts(
        &mut self,
        queue: ChangeQueue,
        mut pending: &mut [MemberChange],
        end: Instant,
    ) -> Result<bool, String> {
        let mut has_accepted = false;
        let mut sender = ChangeSender::new(&self.service.providers.courier, self.target().provider.clone());
        while !pending.is_empty() && Instant::now() < end && !self.is_backing_off(queue) {
            let size = sender.next_size(pending.len());
            match self.send(&sender, &mut pending[..size]).await? {
                None => {}
                Some(ProviderOutcome::Accepted { .. }) => {
                    has_accepted = true;
                    self.memory
                        .back_offs
                        .insert(queue, QueueBackOff { follows_success: true, ..QueueBackOff::default() });
                }
                Some(ProviderOutcome::Throttled { after, .. }) if Instant::now() + after < end => {
                    sleep(after).await;
                    continue;
                }
                Some(ProviderOutcome::FailedPermanently { reason }) => {
                    self.service.progress.update(self.target(), |report| report.refusal = Some(redacted(&reason)));
                    if sender.narrow(size) {
                        continue;
                    }
                    self.memory.back_offs.entry(queue).or_default().count_refusal(queue);
                }
                Some(outcome) => return Err(redacted(outcome.reason())),
            }
            sender.advance();
            pending = &mut pending[size..];
        }
        Ok(has_accepted)
    }

    /// Makes one request; `None` if none of these members needs it any more.
    async fn send(
        &mut self,
        sender: &ChangeSender,
        changes: &mut [MemberChange],
    ) -> Result<Option<ProviderOutcome>, String> {
        let SyncRunner { providers, system, .. } = self.service;
        let mut slot = sender.admit(SENDING_MAX).await.map_err(|blocker| self.unavailable_reason(blocker))?;
        let is_removal = changes.iter().all(|change| change.customer.is_none());
        let mut current = if is_removal { BTreeMap::new() } else { self.current_fields(changes).await? };
        let now = system.now();
        let mut members = BTreeMap::new();
        let mut included = Vec::new();
        for change in changes {
            let (state, fields) =
                change.customer.clone().and_then(|customer| current.remove(&(customer, change.key.clone()))).unzip();
            if is_removal || state.is_some() {
                members.insert(change.key.clone(), fields.unwrap_or_default());
                included.push((MemberRequest::new(change.sent, state, now, now + self.repeat_after()), change));
            } else {
                self.is_unfinished = true;
            }
        }
        let Some(key) = members.keys().next().map(|first| self.target().field_of(first).to_owned()) else {
            return Ok(None);
        };
        let announced: Vec<_> =
            included.iter().map(|(sent, change)| rows::member_write(self.target(), &change.key, Some(*sent))).collect();
        self.write(announced).await?;
        let request = RenderedMessage::List(ExternalListChange {
            list: self.target().list.clone(),
            key,
            is_removal,
            members: members.into_iter().collect(),
        });
        let outcome = slot.deliver(standalone_delivery(request, &*providers.clock)).await.outcome;
        drop(slot);
        if is_removal && matches!(outcome, ProviderOutcome::Accepted { .. }) {
            self.repeat_remaining_keys(included.iter().flat_map(|(_, change)| change.former_holders.clone()).collect())
                .await?;
        }
        self.record(&outcome, included).await?;
        Ok(Some(outcome))
    }

    async fn record(
        &mut self,
        outcome: &ProviderOutcome,
        included: Vec<(MemberRequest, &mut MemberChange)>,
    ) -> Result<(), String> {
        let is_alone = included.len() == 1;
        let reason = redacted(outcome.reason());
        let mut results = Vec::new();
        for (sent, change) in included {
            let may_have_refusal = change.sent.is_some_and(|earlier| earlier.response != MemberResponse::Accepted);
            *self.counts.counter_for(change) -= 1;
            change.wanted = sent.state;
            change.sent = record_after(outcome, change.sent, sent, is_alone);
            *self.counts.counter_for(change) += 1;
            let response = change.sent.map(|sent| sent.response);
            let is_refused = match outcome {
                ProviderOutcome::FailedPermanently { .. } => response == Some(MemberResponse::Refused),
                ProviderOutcome::Postponed { .. } => sent.state.is_none(),
                _ => false,
            };
            if is_refused || (may_have_refusal && response == Some(MemberResponse::Accepted)) {
                results.push(rows::refusal_write(self.target(), &change.key, is_refused.then_some(&reason)));
            }
            results.push(rows::member_write(self.target(), &change.key, change.sent));
        }
        self.write(results).await?;
        self.service.progress.update(self.target(), |report| report.counts = self.counts);
        Ok(())
    }

    /// A provider may know that two keys are one person, and remove both. So after a removal, the keys that its
    /// customers or their primaries still have count as not confirmed.
    async fn repeat_remaining_keys(&mut self, former_holders: Vec<ErasureId>) -> Result<(), String> {
        let repeated = self
            .read(move |records, _, target| {
                let mut repeated = BTreeMap::new();
                for id in former_holders {
                    let person =
                        holders::holder(records, target, id)?.and_then(|holder| holder.merged_into).unwrap_or(id);
                    for key in holders::holder(records, target, person)?.unwrap_or_default().keys {
                        if let Some(sent) = rows::member(records, target, &key)?
                            .filter(|sent| sent.state.is_some() && sent.response == MemberResponse::Accepted)
                        {
                            let write = rows::member_write(
                                target,
                                &key,
                                Some(MemberRequest { response: MemberResponse::Unknown, ..sent }),
                            );
                            repeated.insert(key, write);
                        }
                    }
                }
                Ok(repeated)
            })
            .await?;
        self.is_unfinished |= !repeated.is_empty();
        self.memory.tracker.touch(repeated.keys().cloned());
        self.write(repeated.into_values().collect::<Vec<_>>()).await
    }

    /// Reads the members again just before they are added, so that nobody is uploaded who has left since the pass
    /// began. Returns the hash and the fields by customer and key.
    async fn current_fields(
        &self,
        changes: &[MemberChange],
    ) -> Result<BTreeMap<(CustomerId, String), (u64, Fields)>, String> {
        let SyncRunner { system, providers, .. } = self.service;
        if system.kill_switches(providers.clock.now()).iter().any(|switch| switch.scope == KillSwitchScope::Everything)
        {
            return Err("the kill switch for everything is on, so members are only removed".to_owned());
        }
        let mut found = Vec::new();
        for query in
            self.service.queries_for(changes.iter().filter_map(|change| change.customer.clone()).collect::<Vec<_>>())
        {
            for member in self.service.query(&self.list, query).await?.members {
                let fields: Fields = serde_json::from_str(&member.fields_json).map_err(error_text)?;
                found.push((
                    CustomerId::new(&member.customer).map_err(error_text)?,
                    keys_of(&member),
                    member.digest ^ self.generation,
                    fields,
                ));
            }
        }
        let names: Vec<_> = self
            .list
            .sync
            .iter()
            .flat_map(|sync| sync.field_hashes())
            .map(|(name, hash)| (name.clone(), hash))
            .collect();
        self.read(move |records, hasher, target| {
            let mut current = BTreeMap::new();
            for (customer, keys, digest, mut fields) in found {
                if fields.len() < names.len()
                    && let Some(holder) = holders::holder(records, target, hasher.erasure_id(&customer))?
                {
                    for (name, _) in names.iter().filter(|(_, hash)| holder.filled_fields.contains(hash)) {
                        if !fields.contains_key(name) {
                            fields.insert(name.clone(), Value::Null);
                        }
                    }
                }
                current.extend(keys.into_iter().map(|key| ((customer.clone(), key), (digest, fields.clone()))));
            }
            Ok(current)
        })
        .await
    }

    /// Explains why the provider accepts no request. For a failing provider, its last response is more useful than the
    /// fact that it is paused.
    fn unavailable_reason(&self, blocker: String) -> String {
        let earlier = self.service.progress.update(self.target(), |report| report.error.clone());
        let courier = &self.service.providers.courier;
        let is_failing = courier.open_circuits().contains(&self.target().provider.as_str());
        earlier.filter(|_| is_failing).unwrap_or(blocker)
    }
}

/// Returns a member's record after a request. `sent` is the record that was stored before making the request.
fn record_after(
    outcome: &ProviderOutcome,
    previous: Option<MemberRequest>,
    sent: MemberRequest,
    is_alone: bool,
) -> Option<MemberRequest> {
    match outcome {
        ProviderOutcome::Accepted { .. } => Some(MemberRequest { response: MemberResponse::Accepted, ..sent }),
        ProviderOutcome::FailedPermanently { .. } => Some(sent.refused(previous, is_alone)),
        // Additions to a mistyped list must leave no members to remove. A removal is recorded, and so is retried
        // separately.
        ProviderOutcome::Postponed { .. } if sent.state.is_some() => previous,
        ProviderOutcome::Throttled { .. } | ProviderOutcome::AccountProblem { .. } => previous,
        _ => Some(sent),
    }
}
