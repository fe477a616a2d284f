//! The `update_profile` step. Traits change within the decision, so all later rules see them.
//!
//! An *unsigned* value came from a browser event that anyone could have sent. A trait that is computed from one is
//! unsigned too, and the step fails if that would change an address.

use std::sync::Arc;

use baton_governance::{EventTrust, Provenance};
use baton_journey::binding::ValueBinding;
use baton_journey::step::update_profile::UpdateProfileStep;
use baton_model::profile::Profile;
use baton_model::send::Category;
use baton_model::value::{Value, decimal_sum};

use super::{StepOutcome, StepVisit};
use crate::phases::transitions::Transition;
use crate::profile::{self, note_zone_change};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::unsigned;

/// The most items of a list that `append` grows. The oldest are removed first.
const LIST_ITEMS_MAX: usize = 1_000;

/// Changes the traits, all or none.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, update: &UpdateProfileStep) -> StepOutcome {
    let updated = StepOutcome::Advance(Transition::to(step_visit.step.next, "updated", step_visit.position.base));
    // A guest is another person in the customer's browser, and must not change the customer's profile.
    if turn.provenance(step_visit.id).is_guest() {
        return updated;
    }
    let mut profile = Profile::clone(&turn.state.profile);
    if let Err(why) = apply_changes(turn, step_visit, update, &mut profile) {
        return StepOutcome::Error(why);
    }
    if let Err(why) = store_profile(turn, profile) {
        return StepOutcome::Error(why);
    }
    if step_visit.journey.category == Category::Transactional {
        // An address that the journey sets replaces the one that came with its event.
        let set = update
            .set
            .keys()
            .filter_map(|name| Some((name.clone(), turn.state.profile.traits.get(name)?.clone())))
            .collect();
        let addresses = crate::provenance::addresses(turn, &set);
        turn.amend_provenance(step_visit.id, |provenance| {
            provenance.traits.retain(|name, _| !update.set.contains_key(name) && !update.unset.contains(name));
            provenance.traits.extend(addresses);
        });
    }
    updated
}

/// Replaces the customer's profile, unless it would exceed its size limit.
pub(super) fn store_profile(turn: &mut Turn<'_>, mut profile: Profile) -> Result<(), String> {
    note_zone_change(&turn.state.profile, &mut profile, turn.at);
    if !profile::fits(&turn.state.profile, &profile) {
        return Err(format!("the profile would exceed {} bytes", Profile::WEIGHT_MAX));
    }
    if profile != *turn.state.profile {
        profile::replace(turn, profile);
    }
    Ok(())
}

fn apply_changes(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    update: &UpdateProfileStep,
    profile: &mut Profile,
) -> Result<(), String> {
    for name in &update.unset {
        profile.traits.remove(name);
    }
    for (name, binding) in &update.set {
        let value = value(turn, step_visit, name, binding)?;
        profile.traits.insert(name.clone(), value);
    }
    for (name, binding) in &update.increment {
        let by = value(turn, step_visit, name, binding)?;
        let sum = sum(profile.traits.get(name), &by)
            .ok_or_else(|| format!("trait `{name}` or its increment is not a number, or their sum is too large"))?;
        profile.traits.insert(name.clone(), sum);
    }
    for (name, binding) in &update.append {
        let item = value(turn, step_visit, name, binding)?;
        append(profile, name, item)?;
    }
    let changed = [&update.set, &update.increment, &update.append].into_iter().flatten().map(|(name, _)| name);
    profile.touch_traits(update.unset.iter().chain(changed), turn.due);
    let Provenance { trust, unsigned, .. } = turn.provenance(step_visit.id);
    if trust != EventTrust::Customer && !unsigned::same_addresses(&turn.state.profile, profile, &turn.current.taxonomy)
    {
        return Err(
            "a journey that was entered under an anonymous id cannot change a known customer's address".to_owned()
        );
    }
    if trust == EventTrust::Customer && unsigned.is_empty() && turn.state.profile.unsigned.is_empty() {
        Ok(())
    } else {
        check_unsigned(turn, step_visit, update, profile)
    }
}

/// Marks the changed traits that depend on unsigned values: those that would be different without them.
fn check_unsigned(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    update: &UpdateProfileStep,
    profile: &mut Profile,
) -> Result<(), String> {
    let before = Arc::clone(&turn.state.profile);
    let view = EvaluationView::for_enrolment(step_visit.journey, step_visit.id);
    let mut without = profile.clone();
    let mut names = Vec::new();
    for (name, binding) in [&update.set, &update.increment, &update.append].into_iter().flatten() {
        let was_unsigned = before.unsigned.traits.contains(name);
        if (was_unsigned && !update.set.contains_key(name))
            || turn.is_unsigned(view, |turn, view| turn.binding_value(binding, view))
        {
            without.traits.remove(name);
            without.traits.extend(before.trusted_trait(name).map(|value| (name.clone(), value.clone())));
            names.push(format!("`{name}`"));
        }
    }
    if unsigned::mark_and_compare(turn, &without, profile) {
        return Ok(());
    }
    Err(format!("a value from an unsigned browser event cannot change an address: {}", names.join(", ")))
}

fn value(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, name: &str, binding: &ValueBinding) -> Result<Value, String> {
    let value = turn.binding_value(binding, EvaluationView::for_enrolment(step_visit.journey, step_visit.id));
    let value = value.ok_or_else(|| format!("the expression for trait `{name}` has no value"))?;
    if value.is_deeper_than(Value::NESTING_MAX) {
        return Err(format!("trait `{name}` would be nested deeper than {} levels", Value::NESTING_MAX));
    }
    Ok(value)
}

/// Adds two numbers, exactly if both are integers. A missing trait counts as 0. Returns `None` on overflow or for other
/// types.
fn sum(number: Option<&Value>, by: &Value) -> Option<Value> {
    match (number.unwrap_or(&Value::Int(0)), by) {
        (Value::Int(number), Value::Int(by)) => number.checked_add(*by).map(Value::Int),
        (number, by) => Some(Value::Double(decimal_sum([number.as_number()?, by.as_number()?]))),
    }
}

fn append(profile: &mut Profile, name: &str, item: Value) -> Result<(), String> {
    let list = profile.traits.entry(name.to_owned()).or_insert_with(|| Value::List(Vec::new()));
    let Value::List(items) = list else {
        return Err(format!("trait `{name}` is not a list"));
    };
    items.push(item);
    if items.len() > LIST_ITEMS_MAX {
        items.remove(0);
    }
    Ok(())
}
