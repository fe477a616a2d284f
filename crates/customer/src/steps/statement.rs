//! A consent, subscription or list step: the profile says from now on what the customer wants, and where that comes from.
//!
//! It is stated when the step was due: whatever the customer says later counts, also if the step comes late.

use baton_journey::step::statement::{LISTS, ListChange, Statement};
use baton_model::profile::{Consent, Profile, Stated, Subscription};
use baton_model::text_id::{PurposeId, TopicId};
use baton_model::value::Value;

use super::update_profile::keep;
use super::{Outcome, Visiting};
use crate::phases::depart::Transition;
use crate::turn::Turn;

/// States a consent.
pub(super) fn consent(turn: &mut Turn<'_>, visiting: Visiting<'_>, step: &Statement<PurposeId>) -> Outcome {
    let (value, by) = if step.yes { (Consent::Granted, "granted") } else { (Consent::Denied, "denied") };
    let known = turn.state.profile.consents.get(&step.about).map(|known| known.at);
    let stated = Stated { value, at: turn.due.max(known.unwrap_or(turn.due)), source: step.source.clone() };
    state(turn, visiting, by, |profile| profile.consents.insert(step.about.clone(), stated))
}

/// States a subscription.
pub(super) fn subscription(turn: &mut Turn<'_>, visiting: Visiting<'_>, step: &Statement<TopicId>) -> Outcome {
    let (value, by) =
        if step.yes { (Subscription::Subscribed, "subscribed") } else { (Subscription::Unsubscribed, "unsubscribed") };
    let known = turn.state.profile.subscriptions.get(&step.about).map(|known| known.at);
    let stated = Stated { value, at: turn.due.max(known.unwrap_or(turn.due)), source: step.source.clone() };
    state(turn, visiting, by, |profile| profile.subscriptions.insert(step.about.clone(), stated))
}

/// Puts the customer on a list, or takes them off: the trait `lists` names those they are on. Whoever is as they should be stays so.
pub(super) fn list(turn: &mut Turn<'_>, visiting: Visiting<'_>, change: &ListChange) -> Outcome {
    let name = Value::from(change.list.as_str());
    let mut lists = match turn.state.profile.traits.get(LISTS) {
        None => Vec::new(),
        Some(Value::List(lists)) => lists.clone(),
        Some(_) => return Outcome::Error(format!("trait `{LISTS}` is not a list")),
    };
    let kept = if lists.contains(&name) == change.add {
        Ok(())
    } else {
        lists.retain(|known| *known != name);
        lists.extend(change.add.then_some(name));
        let mut profile = Profile::clone(&turn.state.profile);
        profile.traits.insert(LISTS.to_owned(), Value::List(lists));
        profile.note_stated([&LISTS.to_owned()], turn.due);
        keep(turn, profile)
    };
    match kept {
        Ok(()) => {
            let by = if change.add { "added" } else { "removed" };
            Outcome::Go(Transition::to(visiting.step.next, by, visiting.position.base))
        }
        Err(why) => Outcome::Error(why),
    }
}

fn state<T>(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    by: &str,
    insert: impl FnOnce(&mut Profile) -> Option<T>,
) -> Outcome {
    let mut profile = Profile::clone(&turn.state.profile);
    insert(&mut profile);
    match keep(turn, profile) {
        Ok(()) => Outcome::Go(Transition::to(visiting.step.next, by, visiting.position.base)),
        Err(why) => Outcome::Error(why),
    }
}
