//! Selects the changes of one sync pass. A *key*, such as an email address, identifies a member of the external list,
//! and its *holders* are the customers who have it. The plan compares the holders with what was sent for each key.
//!
//! A plan covers all keys of a list, or only those that are *open*: all except accepted members who need no further
//! request.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::erasure::ErasureId;
use baton_model::sync::{ExternalList, KeyHolder, MemberRequest, MemberResponse, MemberState};
use baton_model::text_id::CustomerId;
use baton_storage::records::ReadRowError;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

/// Every node stores each member, and a full pass holds a whole list in memory. Further members are not added, and the
/// sync fails.
pub(super) const MEMBERS_MAX: u64 = 1_000_000;

/// The most changes of one queue that a pass holds in memory. The rest waits for the next pass, which follows at once.
pub(super) const QUEUE_MAX: usize = 200_000;

const EXAMPLES_MAX: usize = 10;

/// What is known of the keys that a plan covers.
#[derive(Default)]
pub(super) struct SyncPlanner {
    keys: BTreeMap<String, KeyState>,
    is_partial: bool,
    is_full: bool,
}

#[derive(Default)]
struct KeyState {
    sent: Option<MemberRequest>,
    /// Of customers who share the key, the one with the lowest id provides the fields. This is their id and hash.
    holder: Option<(CustomerId, u64)>,
    former_holders: Vec<ErasureId>,
    is_urgent: bool,
}

/// The work of one pass.
#[derive(Default)]
pub(super) struct SyncPlan {
    pub(super) queues: BTreeMap<ChangeQueue, Vec<MemberChange>>,
    /// The keys of members whose rows can be deleted.
    pub(super) finished: Vec<String>,
    /// The former keys that each holder no longer needs.
    pub(super) released: BTreeMap<ErasureId, Vec<String>>,
    /// The keys that the next plan must cover, up to [`QUEUE_MAX`].
    pub(super) open: BTreeSet<String>,
    /// The number of members whose keys are not open.
    pub(super) closed: u64,
    pub(super) counts: SyncCounts,
    pub(super) preview: SyncPreview,
    /// The list has reached [`MEMBERS_MAX`].
    pub(super) is_full: bool,
}

/// Identifies a queue of changes. Queues are sent in sort order, so changes that have failed before come last and delay
/// no others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ChangeQueue {
    pub(super) attempt: AttemptKind,
    pub(super) action: ListAction,
    /// One request has keys of one field.
    pub(super) is_second_key: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AttemptKind {
    First,
    AfterFailure,
    AfterRefusal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ListAction {
    /// A removal that nothing holds back: of a person who may have opted out or been erased, or one that has already
    /// begun.
    UrgentRemoval,
    Removal,
    Addition,
}

/// A member that needs a request.
pub(super) struct MemberChange {
    pub(super) key: String,
    /// The customer whose fields are sent; `None` for a removal.
    pub(super) customer: Option<CustomerId>,
    pub(super) former_holders: Vec<ErasureId>,
    pub(super) wanted: MemberState,
    pub(super) sent: Option<MemberRequest>,
}

/// The counts of `baton.v1.SyncStatus`, and those of the brake.
#[derive(Clone, Copy, Default)]
pub(super) struct SyncCounts {
    pub(super) size: u64,
    pub(super) pending: u64,
    pub(super) refused_additions: u64,
    pub(super) refused_removals: u64,
    pub(super) without_consent: u64,
    pub(super) invalid: u64,
    /// The members that the provider had when the plan was made.
    pub(super) at_provider: u64,
    /// The removals that are not urgent.
    pub(super) optional_removals: u64,
    removed: u64,
}

#[derive(Clone, Default)]
pub(super) struct SyncPreview {
    pub(super) additions: pb::PlannedChanges,
    pub(super) updates: pb::PlannedChanges,
    pub(super) removals: pb::PlannedChanges,
}

impl SyncPlanner {
    /// Creates a planner for all keys, starting with those that were sent.
    pub(super) fn for_all_keys(
        sent: impl Iterator<Item = Result<(String, MemberRequest), ReadRowError>>,
    ) -> Result<Self, ReadRowError> {
        let keys = sent.map(|row| row.map(|(key, sent)| (key, KeyState { sent: Some(sent), ..KeyState::default() })));
        Ok(Self { keys: keys.collect::<Result<_, _>>()?, ..Self::default() })
    }

    /// Creates a planner for only these keys.
    pub(super) fn for_keys(sent: Vec<(String, Option<MemberRequest>)>) -> Self {
        let keys = sent.into_iter().map(|(key, sent)| (key, KeyState { sent, ..KeyState::default() })).collect();
        Self { keys, is_partial: true, is_full: false }
    }

    /// Adds a customer who belongs on the list.
    pub(super) fn add_member(&mut self, key: &str, customer: &CustomerId, digest: u64) {
        if let Some(state) = self.state_of(key)
            && state.holder.as_ref().is_none_or(|(known, _)| customer < known)
        {
            state.holder = Some((customer.clone(), digest));
        }
    }

    /// Adds a stored holder. Adding one twice is harmless.
    pub(super) fn add_holder(&mut self, id: ErasureId, holder: &KeyHolder) {
        for (key, customer) in holder.keys.iter().zip(holder.customer.iter().cycle()) {
            self.add_member(key, customer, holder.digest);
        }
        for former in &holder.former_keys {
            if let Some(state) = self.state_of(&former.key) {
                state.former_holders.push(id);
                state.is_urgent |= former.is_urgent;
            }
        }
    }

    fn state_of(&mut self, key: &str) -> Option<&mut KeyState> {
        if !self.is_partial && !self.keys.contains_key(key) {
            self.is_full |= self.keys.len() as u64 >= MEMBERS_MAX;
            self.keys.extend((!self.is_full).then(|| (key.to_owned(), KeyState::default())));
        }
        self.keys.get_mut(key)
    }

    /// Builds the plan. `closed` is the number of accepted members that it does not cover.
    pub(super) fn finish(self, target: &ExternalList, closed: u64, generation: u64, now: Timestamp) -> SyncPlan {
        let mut plan = SyncPlan {
            closed,
            is_full: self.is_full,
            counts: SyncCounts { size: closed, at_provider: closed, ..SyncCounts::default() },
            ..SyncPlan::default()
        };
        for (key, KeyState { sent, holder, former_holders, is_urgent }) in self.keys {
            let (customer, wanted) = holder.map(|(customer, digest)| (customer, digest ^ generation)).unzip();
            let is_second_key = target.field_of(&key) != target.key;
            plan.consider(MemberChange { key, customer, former_holders, wanted, sent }, is_urgent, is_second_key, now);
        }
        // Retries that have waited longest come first. The rest is shuffled, so that a run of similar bad keys does not
        // look like a provider that refuses everybody.
        for (queue, changes) in &mut plan.queues {
            changes.sort_by_cached_key(|change| {
                (
                    change.sent.filter(|_| queue.attempt != AttemptKind::First).map(|sent| sent.settles_at),
                    xxhash_rust::xxh3::xxh3_64(change.key.as_bytes()),
                )
            });
        }
        plan
    }
}

impl SyncPlan {
    fn consider(&mut self, change: MemberChange, is_urgent: bool, is_second_key: bool, now: Timestamp) {
        let MemberChange { key, wanted, sent, former_holders, .. } = &change;
        let response = sent.filter(|sent| sent.state == *wanted).map(|sent| sent.response);
        let is_gone = wanted.is_none() && sent.is_none_or(|sent| sent.is_finished(now));
        let is_listed = wanted.is_some() && response == Some(MemberResponse::Accepted);
        for holder in former_holders.iter().filter(|_| is_gone || is_listed) {
            self.released.entry(*holder).or_default().push(key.clone());
        }
        if is_gone {
            return self.finished.extend(sent.map(|_| key.clone()));
        }
        if is_listed && sent.is_some_and(|sent| sent.repeat_at.is_none()) {
            self.closed += 1;
        } else if self.open.len() < QUEUE_MAX {
            self.open.insert(key.clone());
        }
        let is_at_provider = sent.is_some_and(|sent| sent.state.is_some() && !sent.was_never_added);
        let action = match wanted {
            Some(_) => ListAction::Addition,
            None if is_at_provider && !is_urgent && !former_holders.is_empty() => ListAction::Removal,
            None => ListAction::UrgentRemoval,
        };
        *self.counts.counter_for(&change) += 1;
        self.counts.at_provider += u64::from(is_at_provider);
        self.counts.optional_removals += u64::from(action == ListAction::Removal);
        if response != Some(MemberResponse::Accepted) {
            self.preview.add(&change, is_at_provider);
        }
        if sent.is_none_or(|sent| sent.is_due(*wanted, now)) {
            let attempt = match response {
                None | Some(MemberResponse::Accepted) => AttemptKind::First,
                Some(MemberResponse::Unknown) => AttemptKind::AfterFailure,
                Some(MemberResponse::Refused) => AttemptKind::AfterRefusal,
            };
            let queue = self.queues.entry(ChangeQueue { attempt, action, is_second_key }).or_default();
            queue.extend((queue.len() < QUEUE_MAX).then_some(change));
        }
    }
}

impl SyncPreview {
    fn add(&mut self, change: &MemberChange, is_at_provider: bool) {
        let planned = match change.wanted {
            Some(_) if is_at_provider => &mut self.updates,
            Some(_) => &mut self.additions,
            None => &mut self.removals,
        };
        planned.count += 1;
        planned.examples.extend((planned.examples.len() < EXAMPLES_MAX).then(|| change.key.clone()));
    }
}

impl SyncCounts {
    /// Returns the counter that this member belongs in.
    pub(super) fn counter_for(&mut self, change: &MemberChange) -> &mut u64 {
        match (change.sent.filter(|sent| sent.state == change.wanted).map(|sent| sent.response), change.wanted) {
            (None | Some(MemberResponse::Unknown), _) => &mut self.pending,
            (Some(MemberResponse::Accepted), Some(_)) => &mut self.size,
            (Some(MemberResponse::Accepted), None) => &mut self.removed,
            (Some(MemberResponse::Refused), Some(_)) => &mut self.refused_additions,
            (Some(MemberResponse::Refused), None) => &mut self.refused_removals,
        }
    }

    pub(super) fn refused(&self) -> u64 {
        self.refused_additions + self.refused_removals
    }

    /// Refused additions do not count, because a provider may never take some addresses.
    pub(super) fn is_behind(&self) -> bool {
        self.pending + self.refused_removals > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_takes_no_new_member_but_still_removes() {
        let now = Timestamp::UNIX_EPOCH;
        let sent = MemberRequest { response: MemberResponse::Accepted, ..MemberRequest::new(None, Some(0), now, now) };
        let mut planner =
            SyncPlanner::for_all_keys((0..MEMBERS_MAX).map(|number| Ok((format!("{number:07}"), sent)))).unwrap();
        for key in ["new", "0000007"] {
            planner.add_member(key, &key.parse().unwrap(), 0);
        }
        let target = ExternalList { provider: "crm".to_owned(), list: "fans".to_owned(), key: "id".to_owned() };
        let plan = planner.finish(&target, 0, 0, now);
        let queues: Vec<_> = plan.queues.iter().map(|(queue, changes)| (queue.action, changes.len())).collect();
        assert_eq!(queues, [(ListAction::UrgentRemoval, QUEUE_MAX)]);
        assert_eq!((plan.is_full, plan.counts.size, plan.counts.pending), (true, 1, 999_999));
    }
}
