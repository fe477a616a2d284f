//! Keeps a list's stored [holders](KeyHolder), which record each customer's keys, up to date: from the whole segment at
//! first, and from the change feed after that.
//!
//! The cursor is only in memory. A new leader, an edit and a resync read the whole segment again, which also repairs
//! any drift.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::{ListHasher, SuppressionList};
use baton_model::erasure::ErasureId;
use baton_model::feed::FeedCursor;
use baton_model::sync::{KeyHolder, SyncEligibility};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::ReadRowError;
use baton_storage::records::syncs::{self as rows, holders};
use baton_wire::pb::peer::v1::{self as peer, SyncMember, SyncQuery};
use jiff::Timestamp;
use tokio::time::Instant;

use super::members::{PAGE_MAX, addresses_of, key_tag, keys_of};
use super::pass::SyncPass;
use super::plan::{MEMBERS_MAX, QUEUE_MAX, SyncPlan, SyncPlanner};
use super::{SyncedList, error_text};
use crate::feed::ChangedSubjects;

/// For how long a pass reads the feed, so that a large import does not keep it from sending.
const READING_MAX: Duration = Duration::from_secs(10);

/// What the passes over one list remember of its holders.
#[derive(Default)]
pub(super) struct HolderTracker {
    /// `None` if the next pass must read the whole segment.
    cursor: Option<FeedCursor>,
    /// The revision of the sync and the generation of the list for which the cursor is valid.
    version: (u64, u64),
    /// The feed had more than the last pass has read.
    pub(super) is_behind: bool,
    /// Some customer has changed since the last plan.
    pub(super) has_changes: bool,
    /// The open keys of the last plan, and the number of its other members. `None` if the next plan must cover all
    /// keys.
    pub(super) planned: Option<(BTreeSet<String>, u64)>,
    /// The keys that have changed since then.
    touched: BTreeSet<String>,
    members: u64,
    invalid: u64,
    suppressed: u64,
    segment_size: u64,
}

/// A holder's id, and its record before and after a change. A default record means that there is none.
type HolderChange = (ErasureId, KeyHolder, KeyHolder);

impl HolderTracker {
    pub(super) fn is_incremental(&self) -> bool {
        self.cursor.is_some() && self.members.max(self.invalid).max(self.suppressed) <= MEMBERS_MAX
    }

    pub(super) fn touch(&mut self, keys: impl IntoIterator<Item = String>) {
        self.has_changes = true;
        self.planned.take_if(|_| self.touched.len() >= QUEUE_MAX);
        if self.planned.is_some() {
            self.touched.extend(keys);
        }
    }

    /// Adjusts the count of holders with this eligibility, and returns whether it is within the limit for storing them.
    /// Beyond the limit they are only counted, and every pass reads the whole segment.
    fn count(&mut self, eligibility: SyncEligibility, change: i64) -> bool {
        let count = match eligibility {
            SyncEligibility::Member => &mut self.members,
            SyncEligibility::Invalid => &mut self.invalid,
            SyncEligibility::Suppressed => &mut self.suppressed,
            SyncEligibility::Outside => return true,
        };
        *count = count.saturating_add_signed(change);
        *count <= MEMBERS_MAX
    }
}

impl SyncPass<'_> {
    /// Brings the holders up to date.
    pub(super) async fn track(&mut self) -> Result<(), String> {
        let version = (self.list.revision, self.generation);
        let tracker = &mut self.memory.tracker;
        if tracker.version != version || !tracker.is_incremental() {
            tracker.cursor = None;
        }
        let deadline = Instant::now() + READING_MAX;
        while let Some(mut cursor) = self.memory.tracker.cursor.clone() {
            let subjects = match self.service.feed.subjects(&mut cursor, peer::FeedMode::SyncSubjects).await {
                Err(RpcError::Feed(_)) => break,
                read => read.map_err(|error| format!("cannot read the segment: {error}"))?,
            };
            self.memory.tracker.is_behind = !subjects.is_at_end;
            self.track_subjects(subjects).await?;
            self.memory.tracker.cursor = Some(cursor);
            if !self.memory.tracker.is_behind || Instant::now() >= deadline {
                return Ok(());
            }
        }
        let _turn = self.service.progress.planning.acquire().await;
        self.memory.tracker = HolderTracker { version, has_changes: true, ..HolderTracker::default() };
        let cursor =
            self.service.feed.open(false).await.map_err(|error| format!("cannot read the segment: {error}"))?;
        self.track_all().await?;
        self.memory.tracker.cursor = Some(cursor);
        Ok(())
    }

    /// Reads the size of the segment, and returns whether it is still being built.
    pub(super) async fn measure_segment(&mut self) -> Result<bool, String> {
        let mut size = 0;
        let mut is_building = false;
        for shard in self.shards() {
            let found =
                self.service.query(&self.list, SyncQuery { shard, only_size: true, ..Default::default() }).await?;
            size += found.segment_size;
            is_building |= found.is_building;
        }
        self.memory.tracker.segment_size = size;
        Ok(is_building)
    }

    /// Plans the keys that are open or have changed, or all of them if those are too many.
    pub(super) async fn plan_from_holders(&mut self, now: Timestamp) -> Result<SyncPlan, String> {
        if self.memory.tracker.has_changes {
            self.measure_segment().await?;
        }
        let target = self.target().clone();
        let generation = self.generation;
        let tracker = &mut self.memory.tracker;
        let touched = std::mem::take(&mut tracker.touched);
        let planned = tracker.planned.take().filter(|(open, closed)| {
            open.len() < QUEUE_MAX && closed + open.union(&touched).count() as u64 <= MEMBERS_MAX
        });
        let _turn = if planned.is_none() { Some(self.service.progress.planning.acquire().await) } else { None };
        let read = self.service.store.read(move |records, hasher| {
            let Some((open, mut closed)) = planned else {
                let mut planner = SyncPlanner::for_all_keys(rows::members(records, &target))?;
                for row in holders::all(records, &target) {
                    let (id, holder) = row?;
                    planner.add_holder(id, &holder);
                }
                return Ok(planner.finish(&target, 0, generation, now));
            };
            let mut keys = Vec::new();
            for key in open.union(&touched) {
                let sent = rows::member(records, &target, key)?;
                closed = closed.saturating_sub((sent.is_some() && !open.contains(key)).into());
                keys.push((key.clone(), sent));
            }
            let mut planner = SyncPlanner::for_keys(keys);
            for key in open.union(&touched) {
                for (id, holder) in holders::with_tag(records, &target, key_tag(hasher, &target, key))? {
                    planner.add_holder(id, &holder);
                }
            }
            Ok(planner.finish(&target, closed, generation, now))
        });
        let mut plan = read.await.map_err(error_text)?;
        tracker.has_changes = false;
        plan.is_full |= tracker.members > MEMBERS_MAX;
        plan.counts.invalid = tracker.invalid;
        plan.counts.without_consent = tracker.segment_size.saturating_sub(tracker.members + tracker.invalid);
        Ok(plan)
    }

    /// Removes former keys from their holders.
    pub(super) async fn release(&mut self, released: BTreeMap<ErasureId, Vec<String>>) -> Result<(), String> {
        for some in Vec::from_iter(released).chunks(PAGE_MAX) {
            let some = some.to_vec();
            let replacements = self
                .read(move |records, _, target| {
                    some.into_iter()
                        .map(|(id, keys)| {
                            let old = holders::holder(records, target, id)?.unwrap_or_default();
                            let mut new = old.clone();
                            new.former_keys.retain(|former| !keys.contains(&former.key));
                            Ok((id, old, new))
                        })
                        .collect()
                })
                .await?;
            self.store(replacements).await?;
        }
        Ok(())
    }

    /// Deletes all holders of the list.
    pub(super) async fn delete_holders(&mut self) -> Result<(), String> {
        loop {
            let deletions: Vec<_> = self
                .read(|records, _, target| {
                    holders::all(records, target)
                        .take(PAGE_MAX)
                        .map(|row| row.map(|(id, old)| (id, old, KeyHolder::default())))
                        .collect()
                })
                .await?;
            if deletions.is_empty() {
                return Ok(());
            }
            self.store(deletions).await?;
        }
    }

    async fn track_all(&mut self) -> Result<(), String> {
        let stored: Vec<_> = self
            .read(|records, _, target| {
                holders::all(records, target)
                    .map(|row| row.map(|(_, holder)| (holder.customer, holder.eligibility)))
                    .collect()
            })
            .await?;
        let mut unseen = BTreeSet::new();
        for (customer, eligibility) in stored {
            self.memory.tracker.count(eligibility, 1);
            unseen.extend(customer);
        }
        for shard in self.shards() {
            let mut next = Some(String::new());
            while let Some(after) = next {
                let page = self
                    .service
                    .query(&self.list, SyncQuery { shard, after, with_excluded: true, ..Default::default() })
                    .await?;
                next = Some(page.next).filter(|next| !next.is_empty());
                for member in &page.members {
                    unseen.remove(member.customer.as_str());
                }
                self.observe(page.members).await?;
            }
        }
        self.track_customers(unseen).await
    }

    async fn track_subjects(
        &mut self,
        ChangedSubjects { customers, erasures, address_tags, .. }: ChangedSubjects,
    ) -> Result<(), String> {
        let customers = self
            .read(move |records, _, target| {
                let mut customers: BTreeSet<CustomerId> = customers.iter().filter_map(|id| id.parse().ok()).collect();
                for id in erasures {
                    customers.extend(holders::holder(records, target, id)?.and_then(|holder| holder.customer));
                }
                for tag in address_tags {
                    customers.extend(
                        holders::with_tag(records, target, tag)?.into_iter().filter_map(|(_, holder)| holder.customer),
                    );
                }
                Ok(customers)
            })
            .await?;
        self.track_customers(customers).await
    }

    async fn track_customers(&mut self, customers: BTreeSet<CustomerId>) -> Result<(), String> {
        for query in self.service.queries_for(customers) {
            self.memory.tracker.has_changes = true;
            let found = if self.list.rules().is_some() {
                self.service
                    .query(&self.list, SyncQuery { with_excluded: true, without_fields: true, ..query })
                    .await?
                    .members
            } else {
                // A deleted sync removes everybody, and needs no customer's id for that.
                query
                    .customers
                    .into_iter()
                    .map(|customer| SyncMember {
                        customer,
                        eligibility: peer::Eligibility::Erased.into(),
                        ..Default::default()
                    })
                    .collect()
            };
            self.observe(found).await?;
        }
        Ok(())
    }

    /// Stores what a shard has reported about some customers.
    async fn observe(&mut self, members: Vec<SyncMember>) -> Result<(), String> {
        let update = HolderUpdate {
            list: self.list.clone(),
            store: Arc::clone(&self.service.store),
            now: self.service.customers.clock.now(),
        };
        let mut replacements: Vec<HolderChange> = self
            .read(move |records, hasher, _| {
                members.into_iter().filter_map(|member| update.apply(records, hasher, member).transpose()).collect()
            })
            .await?;
        let tracker = &mut self.memory.tracker;
        replacements.retain(|(_, old, new)| {
            tracker.touch(old.all_keys().chain(&new.keys).cloned());
            tracker.count(old.eligibility, -1);
            tracker.count(new.eligibility, 1) || old.is_needed()
        });
        // After a failed write the counts are ahead of the rows, so the next pass must read the whole segment.
        self.store(replacements).await.inspect_err(|_| self.memory.tracker.cursor = None)
    }

    async fn store(&self, replacements: Vec<HolderChange>) -> Result<(), String> {
        let forgets = |(_, old, new): &&HolderChange| !new.is_needed() || new.former_keys.len() < old.former_keys.len();
        self.service
            .requeue(replacements.iter().filter(forgets).map(|(id, old, _)| (*id, old.since)).collect())
            .await?;
        self.write(
            replacements
                .iter()
                .flat_map(|(id, old, new)| holders::writes(self.target(), *id, old, new))
                .collect::<Vec<_>>(),
        )
        .await
    }
}

struct HolderUpdate {
    list: SyncedList,
    store: Arc<SuppressionList>,
    now: Timestamp,
}

impl HolderUpdate {
    /// `None` if nothing is to be stored.
    fn apply(
        &self,
        records: &dyn Records,
        hasher: &ListHasher,
        member: SyncMember,
    ) -> Result<Option<HolderChange>, ReadRowError> {
        let target = &self.list.record.target;
        let Ok(customer) = CustomerId::new(&member.customer) else { return Ok(None) };
        let id = hasher.erasure_id(&customer);
        let old = holders::holder(records, target, id)?
            .unwrap_or_else(|| KeyHolder { since: self.now, ..KeyHolder::default() });
        let seen = member.eligibility();
        let eligibility = match seen {
            _ if self.list.sync.is_none() => SyncEligibility::Outside,
            peer::Eligibility::Member => SyncEligibility::Member,
            peer::Eligibility::Invalid => SyncEligibility::Invalid,
            peer::Eligibility::Suppressed => SyncEligibility::Suppressed,
            _ => SyncEligibility::Outside,
        };
        let mut new = KeyHolder {
            customer: (seen != peer::Eligibility::Erased).then_some(customer),
            eligibility,
            digest: member.digest,
            merged_into: member.merged_into.parse().ok().map(|primary| hasher.erasure_id(&primary)),
            ..old.clone()
        };
        new.set_keys(if eligibility == SyncEligibility::Member { keys_of(&member) } else { Vec::new() });
        let mut tags: BTreeSet<_> =
            new.all_keys().map(|key| key_tag(hasher, target, key)).chain(member.address_tags).collect();
        for former in &mut new.former_keys {
            let addresses = addresses_of(&self.store, target.field_of(&former.key), &former.key);
            let listed = hasher.listed(records, &addresses)?;
            tags.extend(hasher.tags(records, &addresses)?);
            former.is_urgent |= matches!(
                seen,
                peer::Eligibility::Suppressed | peer::Eligibility::Withdrawn | peer::Eligibility::Erased
            ) || self.list.rules().is_none_or(|sync| !sync.may_share(None, listed));
        }
        new.tags = tags.into_iter().collect();
        new.filled_fields.extend(member.filled_fields.into_iter().filter(|field| !old.filled_fields.contains(field)));
        Ok((new != old && (old.is_needed() || new.is_needed())).then_some((id, old, new)))
    }
}
