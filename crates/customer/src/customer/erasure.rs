//! Erases a customer, and answers for them until they return.
//!
//! An erasure evaluates no rule and runs no step, so it also works for a parked customer. Its decision removes the rows that follow from
//! the state: timers, the outbox and indexes. The shard removes the history afterwards.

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

use super::{Customer, nothing};
use crate::{
    AddressChange, Answer, Claim, Command, Decision, Enrolment, Enrolments, Environment, Identity, IngestAnswer,
    Membership, MergeStep, PermitAnswer, Rejection, Request, Task, TimerChange, profile,
};

/// Why a customer has no state.
#[derive(Debug, Clone)]
pub(crate) enum Absence {
    /// Once the tombstone allows it, the next event brings the customer back.
    Erased(Box<Tombstone>),
    /// In a replay: the next input brings the customer back.
    Returning(RetainedState),
}

impl Absence {
    pub(super) fn kept(&self) -> &RetainedState {
        match self {
            Self::Erased(tombstone) => &tombstone.kept,
            Self::Returning(kept) => kept,
        }
    }
}

/// The opt-outs among events that were stored with those times but not decided, such as those of a parked customer.
pub fn opt_outs_in<'e>(events: impl IntoIterator<Item = (&'e Event, Timestamp)>) -> RetainedState {
    let mut stated = Profile::default();
    for (event, received_at) in events {
        // An invalid event states nothing.
        if let Ok(Some(statement)) = profile::statement(event, event.timestamp.unwrap_or(received_at).min(received_at))
        {
            stated.record(statement);
        }
    }
    opt_outs(&stated)
}

impl Customer {
    /// A customer who has that tombstone and no rows.
    pub fn erased(id: CustomerId, tombstone: Tombstone) -> Self {
        Self { absence: Some(Box::new(Absence::Erased(Box::new(tombstone)))), ..Self::new(id) }
    }

    /// The opt-outs in the profile, or in the one that an alias has handed over.
    pub fn opt_outs(&self) -> RetainedState {
        opt_outs(self.state.identity.handover().map_or(&self.state.profile, |state| &state.profile))
    }

    /// Whether the customer was erased and has not returned.
    pub fn is_erased(&self) -> bool {
        self.absence.is_some()
    }

    /// Whether retention must leave the customer alone for now, however long they have been silent.
    pub fn is_exempt_from_expiry(&self, version: DefinitionsVersion, at: Timestamp) -> bool {
        let is_paused = self.state.profile.pause.as_ref().is_some_and(|pause| pause.until.is_none_or(|end| at < end));
        is_paused || !self.state.identity.claims.is_empty() || self.parked(version).is_some()
    }

    /// In a replay: the next input is the first one after an erasure.
    pub(crate) fn allow_with(&mut self, kept: RetainedState) {
        self.absence = Some(Box::new(Absence::Returning(kept)));
    }

    /// The decision, unless the command is to be decided as usual.
    pub(super) fn decide_erasure(&mut self, command: &Command, environment: &Environment<'_>) -> Option<Decision> {
        let tombstone = match (command, self.absence.as_deref()) {
            (Command::Erase(tombstone), _) => {
                let is_active = tombstone.expiry.is_some_and(|expiry| expiry.cutoff <= self.state.head.last_active());
                let declined = is_active.then(|| nothing(environment.at, Answer::Done, 0));
                return declined.or_else(|| Some(self.erase(Tombstone::clone(tombstone), environment)));
            }
            // An id that has expired is treated like a new one.
            (_, Some(Absence::Erased(tombstone))) if tombstone.expiry.is_some() && creates_customer(command) => {
                return None;
            }
            (_, Some(Absence::Erased(tombstone))) => &**tombstone,
            (Command::Allow { .. }, _) => return Some(nothing(environment.at, Answer::Unknown, 0)),
            _ => return None,
        };
        let is_allowed = tombstone.allowed.is_some();
        let answer = match command {
            Command::Allow { at, by } if !is_allowed => {
                let allowed = Tombstone { allowed: Some((*at, by.clone())), ..tombstone.clone() };
                return Some(self.erase(allowed, environment));
            }
            Command::Ingest(event) | Command::Screen(event) | Command::CatchUp { next: Some(event) } => {
                // After a restore, services and sources send the events from before the erasure again.
                if is_allowed && (event.historical || event.timestamp.is_none_or(|at| at >= tombstone.erased_at)) {
                    return None;
                }
                let mut kept = opt_outs_in([(&**event, environment.at)]);
                kept.add(&tombstone.kept);
                if kept != tombstone.kept {
                    return Some(self.erase(Tombstone { kept, ..tombstone.clone() }, environment));
                }
                Answer::Ingest(IngestAnswer::Rejected(Rejection::after(tombstone)))
            }
            Command::SetAside { .. } if is_allowed => return None,
            Command::Merge(step) => match &**step {
                MergeStep::Seal { claim, .. } if tombstone.allowed.as_ref().is_some_and(|(at, _)| *at <= claim.at) => {
                    return None;
                }
                MergeStep::Seal { .. } => Answer::NotMerged(ReasonCode::Erased),
                _ => Answer::Unknown,
            },
            Command::Permit { .. } => Answer::Permit(PermitAnswer::Gone),
            _ => Answer::Unknown,
        };
        Some(nothing(environment.at, answer, 0))
    }

    fn erase(&mut self, mut tombstone: Tombstone, environment: &Environment<'_>) -> Decision {
        let state = std::mem::take(&mut self.state);
        // The id of a pending sign-up is never used again, so its expiry needs no tombstone.
        if !self.id.is_sign_up() {
            tombstone
                .kept
                .add(&RetainedState { runs_floor: state.enrolments.highest_run(), ..opt_outs(&state.profile) });
        }
        if let Some(handover) = state.identity.handover() {
            tombstone.kept.add(&opt_outs(&handover.profile));
        }
        if let Some(absence) = &self.absence {
            tombstone.kept.add(absence.kept());
        }
        // Without its first input a customer does not exist. One who was already erased has no rows to remove.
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
        let memberships =
            state.segments.members.keys().map(|segment| Membership { segment: segment.clone(), entered: false });
        Decision {
            history_removed,
            requests: forget_aliases(&self.id, &state.identity, &tombstone),
            records: state.enrolments.live.values().map(exited).collect(),
            memberships: memberships.collect(),
            approvals: Enrolments::default().approvals_since(&state.enrolments),
            queue: Enrolments::default().queue_change_since(&state.enrolments),
            addresses: AddressChange::between(&state.profile, &Profile::default()),
            timers: state
                .timers
                .armed
                .iter()
                .map(|(timer, due)| TimerChange::Disarm { due: *due, timer: *timer })
                .collect(),
            outbox: state.ledger.pending().map(|send| OutboxChange::Withdraw(send.id)).collect(),
            ..nothing(environment.at, Answer::Erased(Box::new(tombstone)), 0)
        }
    }
}

impl Rejection {
    /// That of an event which a tombstone rejects.
    pub fn after(tombstone: &Tombstone) -> Self {
        let detail = if tombstone.allowed.is_some() {
            "the event is from before the customer was erased: mark it as historical to import it"
        } else {
            "the customer was erased: stop sending their events, or run `baton customer allow`"
        };
        Self { reason: ReasonCode::Erased, field: "customer_id".to_owned(), detail: detail.to_owned() }
    }
}

fn creates_customer(command: &Command) -> bool {
    match command {
        Command::Merge(step) => matches!(**step, MergeStep::Seal { .. }),
        _ => matches!(command, Command::Ingest(_) | Command::Screen(_) | Command::CatchUp { next: Some(_) }),
    }
}

/// The requests that erase the other ids of the person.
fn forget_aliases(customer: &CustomerId, identity: &Identity, tombstone: &Tombstone) -> Vec<Request> {
    let tombstone = Arc::new(Tombstone { addresses: Vec::new(), tokens: Vec::new(), ..tombstone.clone() });
    // The primary of a sealed customer may have been erased before it got these.
    let handed_over = identity.handover().into_iter().flat_map(|handover| &handover.aliases);
    let complete = identity.aliases.iter().chain(handed_over).map(|alias| (alias, false));
    let request = |(merge, is_open): (&Claim, bool)| Request {
        customer: customer.clone(),
        other: merge.secondary.clone(),
        task: Task::Forget { tombstone: Arc::clone(&tombstone), is_open },
    };
    complete.chain(identity.claims.iter().map(|claim| (claim, true))).map(request).collect()
}

fn opt_outs(profile: &Profile) -> RetainedState {
    let denied = profile.consents.iter().filter(|(_, stated)| stated.value == Consent::Denied);
    let unsubscribed = profile.subscriptions.iter().filter(|(_, stated)| stated.value == Subscription::Unsubscribed);
    RetainedState {
        denied: denied.map(|(purpose, stated)| (purpose.clone(), stated.at)).collect(),
        unsubscribed: unsubscribed.map(|(topic, stated)| (topic.clone(), stated.at)).collect(),
        ..RetainedState::default()
    }
}
