//! An erased customer returns: before their first event, they get back what survived the erasure.

use std::sync::Arc;

use baton_model::decision::Cause;
use baton_model::erasure::Kept;
use baton_model::profile::{Consent, Profile, Stated, Subscription};

use crate::turn::Turn;
use crate::{Input, profile};

/// The source of the restored opt-outs. They keep their times, so only a newer statement replaces them.
const SOURCE: &str = "before the erasure";

pub(super) fn run(turn: &mut Turn<'_>, kept: Kept) {
    let mut stated = Profile::default();
    for (purpose, at) in &kept.denied {
        stated.consents.insert(purpose.clone(), Stated { value: Consent::Denied, at: *at, source: SOURCE.to_owned() });
    }
    for (topic, at) in &kept.unsubscribed {
        let unsubscribed = Stated { value: Subscription::Unsubscribed, at: *at, source: SOURCE.to_owned() };
        stated.subscriptions.insert(topic.clone(), unsubscribed);
    }
    profile::take(turn, stated);
    Arc::make_mut(&mut turn.state.enrolments).runs_floor = kept.runs_floor;
    turn.open_input(Cause::Operator("erasure".to_owned()), |_| Input::Returned(kept));
}
