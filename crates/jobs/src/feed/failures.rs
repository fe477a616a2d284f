//! The changes that a consumer's webhook does not accept, and how an operator skips them.
//!
//! Both are only in the memory of the suppression list's leader. A skip becomes durable when the cursor has passed its
//! change. If the leader changes before that, the change is named again.

use std::collections::BTreeMap;

use baton_control::system::audit::AuditedCall;
use baton_model::redaction::redacted;
use baton_ports::channel::ProviderOutcome;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;

use super::ChangeFeed;
use crate::lock;

/// What holds up one consumer's webhook.
#[derive(Clone, Default)]
pub(super) struct WebhookState {
    /// The last request of each partition that is failing.
    failures: BTreeMap<usize, WebhookFailure>,
    /// The changes that an operator has skipped, each with the id under which it was named.
    pub skipped: BTreeMap<ChangeIdentity, String>,
}

/// A request that was not accepted.
#[derive(Clone)]
pub(super) struct WebhookFailure {
    pub outcome: ProviderOutcome,
    /// Its change, if it had only one.
    pub change: Option<Box<FailingChange>>,
}

/// A change that has failed in a request of its own.
#[derive(Clone)]
pub(super) struct FailingChange {
    identity: ChangeIdentity,
    id: String,
}

/// Identifies a change in every read of its page.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ChangeIdentity {
    Id(String),
    /// The id of a change in the snapshot has the position at which it was read, so it is not stable.
    Snapshot {
        key: String,
        kind: String,
        subject: Option<String>,
    },
}

impl ChangeFeed {
    /// Gives up on a change that a consumer's webhook does not accept. Repeating the call changes nothing.
    pub async fn skip(&self, name: &str, id: String, by: &AuditActor) -> Result<(), RpcError> {
        self.consumer(name).await?;
        let state = self.webhook_state(name);
        if state.skipped.values().any(|skipped| *skipped == id) {
            return Ok(());
        }
        let Some(change) = state.failing_changes().find(|change| change.id == id) else {
            let reason = format!("only a change that is failing can be skipped, and `{id}` is not one of `{name}`");
            return Err(ClusterError::refused(reason).into());
        };
        let call = AuditedCall::new("feed skip", by);
        self.customers.system.record_audit(call, format!("consumer {name}"), format!("skipped change {id}")).await?;
        lock(&self.progress.webhooks).entry(name.to_owned()).or_default().skip(change.clone());
        Ok(())
    }

    pub(super) fn webhook_state(&self, name: &str) -> WebhookState {
        lock(&self.progress.webhooks).get(name).cloned().unwrap_or_default()
    }
}

impl WebhookState {
    pub(super) fn record_failure(&mut self, partition: usize, mut failure: WebhookFailure) {
        let named = self.failures.get(&partition).and_then(|earlier| earlier.change.as_ref());
        match (named, &mut failure.change) {
            // An open circuit breaker must not hide the change that has opened it.
            (Some(_), None) if matches!(failure.outcome, ProviderOutcome::NotAttempted { .. }) => return,
            // The operator skipped it while the request was in flight.
            (_, Some(change)) if self.skipped.contains_key(&change.identity) => return,
            // The id that an operator has read stays valid.
            (Some(named), Some(change)) if named.identity == change.identity => change.id.clone_from(&named.id),
            _ => {}
        }
        self.failures.insert(partition, failure);
    }

    /// Forgets a partition's failure after a page was delivered, unless that page did not reach the failing change.
    pub(super) fn clear_failure(&mut self, partition: usize, is_snapshot_pending: bool) {
        let change = self.failures.get(&partition).and_then(|failure| failure.change.as_ref());
        let is_in_snapshot = change.is_some_and(|change| matches!(change.identity, ChangeIdentity::Snapshot { .. }));
        if !(is_snapshot_pending && is_in_snapshot) {
            self.failures.remove(&partition);
        }
    }

    pub(super) fn is_failing(&self, partition: usize) -> bool {
        self.failures.contains_key(&partition)
    }

    pub(super) fn failing_ids(&self) -> Vec<String> {
        self.failing_changes().map(|change| change.id.clone()).collect()
    }

    /// Whether the receiver has rejected the content of a change, so that retries are unlikely to help.
    pub(super) fn has_refusal(&self) -> bool {
        self.failures.values().any(WebhookFailure::is_refusal)
    }

    /// Describes one failure, preferring a refusal.
    pub(super) fn error(&self, consumer: &str) -> Option<String> {
        let failure = self.failures.values().min_by_key(|failure| !failure.is_refusal())?;
        let reason = redacted(failure.outcome.reason());
        let Some(FailingChange { id, .. }) = failure.change.as_deref() else { return Some(reason) };
        Some(format!(
            "{reason}. Later changes wait: fix the receiver, or give up on this change with \
             `baton feed skip {consumer} {id}`"
        ))
    }

    fn skip(&mut self, FailingChange { identity, id }: FailingChange) {
        self.failures.retain(|_, failure| failure.change.as_ref().is_none_or(|change| change.identity != identity));
        self.skipped.insert(identity, id);
    }

    fn failing_changes(&self) -> impl Iterator<Item = &FailingChange> {
        self.failures.values().filter_map(|failure| failure.change.as_deref())
    }
}

impl WebhookFailure {
    fn is_refusal(&self) -> bool {
        matches!(self.outcome, ProviderOutcome::FailedPermanently { .. })
    }
}

impl FailingChange {
    pub(super) fn new(change: &pb::Change) -> Self {
        Self { identity: ChangeIdentity::of(change), id: change.id.clone() }
    }
}

impl ChangeIdentity {
    pub(super) fn of(change: &pb::Change) -> Self {
        if !change.snapshot {
            return Self::Id(change.id.clone());
        }
        let subjects = [
            change.message.as_ref().map(|message| &message.id),
            change.segment.as_ref(),
            change.journey.as_ref().map(|journey| &journey.enrolment),
            change.merge.as_ref().map(|merge| &merge.alias),
        ];
        let subject = subjects.into_iter().flatten().next().cloned();
        Self::Snapshot { key: change.key.clone(), kind: change.r#type.clone(), subject }
    }
}
