//! A consent, subscription or list step: the profile says from now on what the customer wants, and where that comes from.
//!
//! A no counts from when the step was due. A yes counts from the recipient's act that led to it, so it reverses no later opt-out.

use baton_governance::{Provenance, Trust};
use baton_journey::step::statement::{LISTS, ListChange, Statement};
use baton_model::permission::{Preference, StatementBasis};
use baton_model::profile::{Consent, Profile, StatedFact, Subscription};
use baton_model::text_id::{PurposeId, TopicId};
use baton_model::value::Value;

use super::update_profile::keep;
use super::{Outcome, Visiting};
use crate::phases::depart::Transition;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolment, profile};

/// States a consent.
pub(super) fn consent(turn: &mut Turn<'_>, visiting: Visiting<'_>, step: &Statement<PurposeId>) -> Outcome {
    let (value, by) = if step.yes { (Consent::Granted, "granted") } else { (Consent::Denied, "denied") };
    state(turn, visiting, by, &Preference::Consent(step.about.clone(), value), &step.source)
}

/// States a subscription.
pub(super) fn subscription(turn: &mut Turn<'_>, visiting: Visiting<'_>, step: &Statement<TopicId>) -> Outcome {
    let (value, by) =
        if step.yes { (Subscription::Subscribed, "subscribed") } else { (Subscription::Unsubscribed, "unsubscribed") };
    state(turn, visiting, by, &Preference::Subscription(step.about.clone(), value), &step.source)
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
        profile.touch_traits([&LISTS.to_owned()], turn.due);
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

/// Records a statement on the authority of an enrolment.
pub(super) fn record(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    value: Preference,
    source: String,
) -> Result<(), String> {
    let acted_at = turn.enrolment(visiting.id).map_or(Provenance::NEVER, Enrolment::acted_at);
    let own = StatementBasis::Step(visiting.id);
    let mut statement = StatedFact { value, at: turn.due, source, authority: own };
    if !statement.value.is_opt_out() {
        match turn.provenance(visiting.id).trust {
            Trust::Guest(_) => return Ok(()),
            Trust::Browser => statement.authority = StatementBasis::Visitor,
            Trust::Customer
                if acted_at == Provenance::NEVER
                    && turn.state.profile.statements().all(|known| known.authority != own) =>
            {
                statement.authority = StatementBasis::Undated;
            }
            Trust::Customer => statement.at = acted_at,
        }
    }
    if profile::record(turn, statement) {
        Ok(())
    } else {
        Err(format!("the profile would exceed {} bytes", Profile::WEIGHT_MAX))
    }
}

fn state(turn: &mut Turn<'_>, visiting: Visiting<'_>, by: &str, preference: &Preference, source: &str) -> Outcome {
    if let Err(why) = record(turn, visiting, preference.clone(), source.to_owned()) {
        return Outcome::Error(why);
    }
    let transition = Transition::to(visiting.step.next, by, visiting.position.base);
    if !preference.is_opt_out() && turn.state.profile.has_opted_out(preference) {
        return Outcome::Go(transition.because(check(
            "opt_out",
            false,
            "the customer's opt-out stays, because they have not acted since",
        )));
    }
    Outcome::Go(transition)
}
