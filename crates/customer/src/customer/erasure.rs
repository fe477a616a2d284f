//! Erases a customer, and handles their commands until they return. A *tombstone* replaces the state, and keeps the
//! opt-outs.
//!
//! An erasure evaluates no rule and runs no step, so it also works for a customer whose decisions are suspended. Its
//! decision removes the rows that follow from the state: timers, the outbox and indexes. The shard removes the history
//! afterwards.

use baton_governance::OutboxChange;
use std::sync::Arc;

use baton_model::decision::{DecisionCause, DecisionOutcome, DecisionRecord};
use baton_model::erasure::{RetainedState, Tombstone};
use baton_model::event::Event;
use baton_model::ids::DefinitionsVersion;
use baton_model::profile::{Consent, Profile, Subscription};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use super::{Customer, empty_decision};
use crate::{
    AddressChange, CommandResponse, CrossCustomerRequest, CrossCustomerTask, CustomerCommand, CustomerIdentity,
    Decision, DecisionEnvironment, Enrolment, Enrolments, EventRejection, IngestVerdict, MergeClaim, MergeStep,
    PermitResponse, SegmentMemberChange, SetChange, TimerChange, invariants, profile,
};

/// Why a customer has no state.
#[derive(Debug, Clone)]
pub(crate) enum ErasureState {
    /// Once the tombstone allows it, the next event brings the customer back.
    Erased(Box<Tombstone>),
    /// In a replay: the next input brings the customer back.
    Returning(RetainedState),
}

impl ErasureState {
    pub(super) fn retained(&self) -> &RetainedState {
        match self {
            Self::Erased(tombstone) => &tombstone.kept,
            Self::Returning(kept) => kept,
        }
    }
}

/// Returns the opt-outs in events that were stored but not yet decided. Each event comes with its receive time.
pub fn opt_outs_in<'e>(events: impl IntoIterator<Item = (&'e Event, Timestamp)>) -> RetainedState {
    let mut stated = Profile::default();
    for (event, received_at) in events {
        // An invalid event states nothing.
        if let Ok(Some(statement)) =
            profile::statement_of(event, event.timestamp.unwrap_or(received_at).min(received_at))
        {
            stated.record(statement);
        }
    }
    opt_outs(&stated)
}

impl Customer {
    /// Creates an erased customer, who has only a tombstone.
    pub fn erased(id: CustomerId, tombstone: Tombstone) -> Self {
        Self { erasure_state: Some(Box::new(ErasureState::Erased(Box::new(tombstone)))), ..Self::new(id) }
    }

    /// The opt-outs in the profile, or in the one that an alias has handed over.
    pub fn opt_outs(&self) -> RetainedState {
        opt_outs(self.state.identity.handover().map_or(&self.state.profile, |state| &state.profile))
    }

    /// Whether the customer was erased and has not returned.
    pub fn is_erased(&self) -> bool {
        self.erasure_state.is_some()
    }

    /// Whether retention must leave the customer alone for now, however long they have been inactive.
    pub fn is_exempt_from_expiry(&self, version: DefinitionsVersion, at: Timestamp) -> bool {
        let is_paused = self.state.profile.pause.as_ref().is_some_and(|pause| pause.until.is_none_or(|end| at < end));
        is_paused || !self.state.identity.claims.is_empty() || self.parked(version).is_some()
    }

    /// Makes a replay treat the next input as the first one after an erasure.
    pub(crate) fn prepare_return(&mut self, kept: RetainedState) {
        self.erasure_state = Some(Box::new(ErasureState::Returning(kept)));
    }

    /// Decides an erasure, or a command for an erased customer. Returns `None` if the command needs a normal decision.
    pub(super) fn decide_erasure(
        &mut self,
        command: &CustomerCommand,
        environment: &DecisionEnvironment<'_>,
    ) -> Option<Decision> {
        let tombstone = match (command, self.erasure_state.as_deref()) {
            (CustomerCommand::Erase(tombstone), _) => {
                // An erasure for inactivity is declined if the customer has been active since its cut-off.
                let is_active = tombstone.expiry.is_some_and(|expiry| expiry.cutoff <= self.state.head.last_active());
                let declined = is_active.then(|| empty_decision(environment.at, CommandResponse::Done, 0));
                return declined.or_else(|| Some(self.erase(Tombstone::clone(tombstone), environment)));
            }
            // An id that retention has erased for inactivity is treated like a new one.
            (_, Some(ErasureState::Erased(tombstone))) if tombstone.expiry.is_some() && creates_customer(command) => {
                return None;
            }
            (_, Some(ErasureState::Erased(tombstone))) => &**tombstone,
            (CustomerCommand::Allow { .. }, _) => {
                return Some(empty_decision(environment.at, CommandResponse::Unknown, 0));
            }
            _ => return None,
        };
        let is_allowed = tombstone.allowed.is_some();
        let response = match command {
            CustomerCommand::Allow { at, by } if !is_allowed => {
                let allowed = Tombstone { allowed: Some((*at, by.clone())), ..tombstone.clone() };
                return Some(self.erase(allowed, environment));
            }
            CustomerCommand::Ingest(event)
            | CustomerCommand::Screen(event)
            | CustomerCommand::CatchUp { next: Some(event) } => {
                // After a restore, services and sources send the events from before the erasure again.
                if is_allowed && (event.historical || event.timestamp.is_none_or(|at| at >= tombstone.erased_at)) {
                    return None;
                }
                let mut kept = opt_outs_in([(&**event, environment.at)]);
                kept.add(&tombstone.kept);
                if kept != tombstone.kept {
                    return Some(self.erase(Tombstone { kept, ..tombstone.clone() }, environment));
                }
                CommandResponse::Ingest(IngestVerdict::Rejected(EventRejection::from_tombstone(tombstone)))
            }
            CustomerCommand::SetAside { .. } if is_allowed => return None,
            CustomerCommand::Merge(step) => match &**step {
                MergeStep::Seal { claim, .. } if tombstone.allowed.as_ref().is_some_and(|(at, _)| *at <= claim.at) => {
                    return None;
                }
                // A restore repeats the merge into a customer who has returned after its backup.
                MergeStep::Claim { .. } if is_allowed => return None,
                MergeStep::Seal { .. } => CommandResponse::NotMerged(ReasonCode::Erased),
                _ => CommandResponse::Unknown,
            },
            CustomerCommand::Permit { .. } => CommandResponse::Permit(PermitResponse::Gone),
            _ => CommandResponse::Unknown,
        };
        Some(empty_decision(environment.at, response, 0))
    }

    fn erase(&mut self, mut tombstone: Tombstone, environment: &DecisionEnvironment<'_>) -> Decision {
        let state = std::mem::take(&mut self.state);
        let runs = RetainedState { runs_floor: state.enrolments.highest_run(), ..RetainedState::default() };
        if !self.id.is_sign_up() {
            tombstone.kept.add(&runs);
            tombstone.kept.add(&opt_outs(&state.profile));
        } else if tombstone.is_requested() {
            // The confirmation of a further sign-up on that day needs a new id, or it would be taken for a duplicate.
            tombstone.kept.add(&runs);
        }
        if let Some(handover) = state.identity.handover() {
            tombstone.kept.add(&opt_outs(&handover.profile));
        }
        if let Some(erasure_state) = &self.erasure_state {
            tombstone.kept.add(erasure_state.retained());
        }
        let own = (!self.id.is_sign_up()).then_some(&*state.profile);
        for profile in own.into_iter().chain(state.identity.handover().map(|handover| &handover.profile)) {
            invariants::erasure_keeps_opt_outs(profile, &tombstone.kept);
        }
        // Removing input 1 is enough to make the customer count as absent. A customer who was already erased has no
        // rows to remove.
        let history_removed = if self.is_erased() { 0..0 } else { 1..2 };
        *self = Self::erased(self.id.clone(), tombstone.clone());
        // These records are counted in the statistics, and not stored.
        let exited = |enrolment: &Enrolment| DecisionRecord {
            number: 0,
            at: environment.at,
            input: state.head.next_input,
            cause: DecisionCause::Operator(tombstone.by.to_string()),
            definitions_version: environment.library.current().version,
            tzdb_version: String::new(),
            verdict: DecisionOutcome::Exited {
                enrolled: enrolment.enrolled(),
                step: Some(enrolment.position.step.clone()),
                reason: ReasonCode::Erased.as_str().to_owned(),
                goal: false,
            },
            checks: Vec::new(),
            next: None,
        };
        let memberships = state
            .segments
            .members
            .keys()
            .map(|segment| SegmentMemberChange { segment: segment.clone(), entered: false });
        let decision = Decision {
            history_removed,
            requests: alias_erasure_requests(&self.id, &state.identity, &tombstone),
            records: state.enrolments.live.values().map(exited).collect(),
            memberships: memberships.collect(),
            approvals: Enrolments::default().approvals_since(&state.enrolments),
            queue: Enrolments::default().queue_change_since(&state.enrolments),
            sets: SetChange::between(&state.profile, &Profile::default()),
            addresses: AddressChange::between(&state.profile, &Profile::default()),
            timers: state
                .timers
                .armed
                .iter()
                .map(|(timer, due)| TimerChange::Disarm { due: *due, timer: *timer })
                .collect(),
            outbox: state.ledger.pending().map(|send| OutboxChange::Withdraw(send.id)).collect(),
            ..empty_decision(environment.at, CommandResponse::Erased(Box::new(tombstone)), 0)
        };
        invariants::erasure_leaves_nothing(self, &decision);
        decision
    }
}

impl EventRejection {
    /// Returns the rejection of an event for an erased customer.
    pub fn from_tombstone(tombstone: &Tombstone) -> Self {
        let detail = if tombstone.allowed.is_some() {
            "the event is from before the customer was erased: mark it as historical to import it"
        } else {
            "the customer was erased: stop sending their events, or run `baton customer allow`"
        };
        Self { reason: ReasonCode::Erased, field: "customer_id".to_owned(), detail: detail.to_owned() }
    }
}

fn creates_customer(command: &CustomerCommand) -> bool {
    match command {
        CustomerCommand::Merge(step) => matches!(**step, MergeStep::Seal { .. }),
        _ => matches!(
            command,
            CustomerCommand::Ingest(_) | CustomerCommand::Screen(_) | CustomerCommand::CatchUp { next: Some(_) }
        ),
    }
}

/// The requests that erase the other ids of the person.
fn alias_erasure_requests(
    customer: &CustomerId,
    identity: &CustomerIdentity,
    tombstone: &Tombstone,
) -> Vec<CrossCustomerRequest> {
    let addresses = tombstone.last_addresses().collect();
    let tombstone = Arc::new(Tombstone { addresses, tokens: Vec::new(), ..tombstone.clone() });
    // The customer that this one is being merged into may have been erased before it received these aliases.
    let handed_over = identity.handover().into_iter().flat_map(|handover| &handover.aliases);
    let complete = identity.aliases.iter().chain(handed_over).map(|alias| (alias, false));
    let request = |(merge, is_open): (&MergeClaim, bool)| CrossCustomerRequest {
        customer: customer.clone(),
        other: merge.secondary.clone(),
        task: CrossCustomerTask::Forget { tombstone: Arc::clone(&tombstone), is_open },
    };
    complete.chain(identity.claims.iter().map(|claim| (claim, true))).map(request).collect()
}

/// Returns the denied consents and the unsubscribed topics of a profile.
pub fn opt_outs(profile: &Profile) -> RetainedState {
    let denied = profile.consents.iter().filter(|(_, stated)| stated.value == Consent::Denied);
    let unsubscribed = profile.subscriptions.iter().filter(|(_, stated)| stated.value == Subscription::Unsubscribed);
    RetainedState {
        denied: denied.map(|(purpose, stated)| (purpose.clone(), stated.at)).collect(),
        unsubscribed: unsubscribed.map(|(topic, stated)| (topic.clone(), stated.at)).collect(),
        ..RetainedState::default()
    }
}
