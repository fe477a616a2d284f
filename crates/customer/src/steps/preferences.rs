//! The `consent`, `subscription` and `list` steps, which change the customer's preferences.
//!
//! An opt-out is dated to when the step was due. An opt-in is dated to the recipient's action that led to it, so it
//! reverses no later opt-out.

use baton_governance::{EventTrust, Provenance};
use baton_journey::step::add_or_remove::{ListStep, PreferenceStep};
use baton_model::customer_set::CustomerSet;
use baton_model::permission::{Preference, StatementBasis};
use baton_model::profile::{Consent, Profile, StatedFact, Subscription};
use baton_model::text_id::{PurposeId, TopicId};
use jiff::Timestamp;

use super::update_profile::store_profile;
use super::{StepOutcome, StepVisit, evaluate_to_string};
use crate::phases::transitions::Transition;
use crate::profile::lists::ListChange;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolment, profile};

/// Grants or denies a consent.
pub(super) fn consent(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, step: &PreferenceStep<PurposeId>) -> StepOutcome {
    let (value, edge) = if step.is_granted { (Consent::Granted, "granted") } else { (Consent::Denied, "denied") };
    set_preference(turn, step_visit, edge, &Preference::Consent(step.subject.clone(), value), &step.source)
}

/// Subscribes or unsubscribes the customer.
pub(super) fn subscription(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    step: &PreferenceStep<TopicId>,
) -> StepOutcome {
    let (value, edge) = if step.is_granted {
        (Subscription::Subscribed, "subscribed")
    } else {
        (Subscription::Unsubscribed, "unsubscribed")
    };
    set_preference(turn, step_visit, edge, &Preference::Subscription(step.subject.clone(), value), &step.source)
}

/// Adds a list to the trait `lists`, or removes it. It is idempotent.
pub(super) fn list(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, change: &ListStep) -> StepOutcome {
    let name = match &change.key {
        None => Some(change.list.clone()),
        Some(key) => evaluate_to_string(turn, step_visit, key)
            .map(|key| format!("{}:{key}", change.list))
            .filter(|name| CustomerSet::is_valid_name(name)),
    };
    let Some(list) = name else {
        return StepOutcome::Error("`key` must evaluate to a number, or to a short string on one line".to_owned());
    };
    let change_of_list =
        ListChange { list, is_added: change.add, at: turn.due, stated_at: stated_time(turn, step_visit) };
    let mut profile = Profile::clone(&turn.state.profile);
    let result = change_of_list
        .apply(&mut profile, turn.environment.settings.format)
        .map_err(|error| error.to_string())
        .and_then(|()| if profile == *turn.state.profile { Ok(()) } else { store_profile(turn, profile) });
    match result {
        Ok(()) => {
            let edge = if change.add { "added" } else { "removed" };
            StepOutcome::Advance(Transition::to(step_visit.step.next, edge, step_visit.position.base))
        }
        Err(why) => StepOutcome::Error(why),
    }
}

/// The timestamp of the entry event, if its sender stated one and the step follows it without a wait.
fn stated_time(turn: &Turn<'_>, step_visit: StepVisit<'_>) -> Option<Timestamp> {
    let Enrolment { event, entered_at, .. } = turn.enrolment(step_visit.id)?;
    let is_stated = event.client_timestamp.is_some() && *entered_at == step_visit.position.entered_at;
    is_stated.then_some(event.occurred_at)
}

/// Records a consent or subscription. Whether an opt-in can reverse an opt-out depends on how far the enrolment's entry
/// event is trusted.
pub(super) fn record(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    value: Preference,
    source: String,
) -> Result<(), String> {
    let acted_at = turn.enrolment(step_visit.id).map_or(Provenance::NEVER, Enrolment::acted_at);
    let own = StatementBasis::Step(step_visit.id);
    let mut statement = StatedFact { value, at: turn.due, source, authority: own, confirmed_on: None };
    if !statement.value.is_opt_out() {
        match turn.provenance(step_visit.id).trust {
            EventTrust::Guest(_) => return Ok(()),
            EventTrust::Browser => statement.authority = StatementBasis::Visitor,
            EventTrust::Customer
                if acted_at == Provenance::NEVER
                    && turn.state.profile.statements().all(|known| known.authority != own) =>
            {
                statement.authority = StatementBasis::Undated;
            }
            EventTrust::Customer => statement.at = acted_at,
        }
    }
    if profile::record(turn, statement) {
        Ok(())
    } else {
        Err(format!("the profile would exceed {} bytes", Profile::WEIGHT_MAX))
    }
}

fn set_preference(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    edge: &str,
    preference: &Preference,
    source: &str,
) -> StepOutcome {
    if let Err(why) = record(turn, step_visit, preference.clone(), source.to_owned()) {
        return StepOutcome::Error(why);
    }
    let transition = Transition::to(step_visit.step.next, edge, step_visit.position.base);
    if !preference.is_opt_out() && turn.state.profile.has_opted_out(preference) {
        return StepOutcome::Advance(transition.with_check(check(
            "opt_out",
            false,
            "the customer's opt-out stays, because they have not acted since",
        )));
    }
    StepOutcome::Advance(transition)
}
