//! Asserts the invariants of permission, erasures and refunds, in release builds too. A failed assertion is a
//! bug: it fails one decision, which leaves the customer's stored state as it was.
//!
//! Each check compares the states before and after a change, so no stored state is wrong by itself. It is written
//! independently of the code that it checks. Messages are literals, so that they cannot contain personal data.

use baton_model::erasure::RetainedState;
use baton_model::permission::StatementBasis;
use baton_model::profile::{ALL_TOPICS, Consent, Profile, StatedFact, Subscription};
use baton_model::send::{Category, SendAttributes};
use baton_model::small_map::SmallMap;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::TopicId;

use crate::{CommandResponse, Customer, Decision};

/// Every opt-out of `before` is still in `after`, and is no older, unless an opt-in overrides it.
pub(crate) fn opt_outs_survive(before: &Profile, after: &Profile) {
    fn survive<Id: Ord, T: PartialEq>(
        before: &SmallMap<Id, StatedFact<T>>,
        after: &SmallMap<Id, StatedFact<T>>,
        opt_out: &T,
    ) -> bool {
        before.iter().filter(|(_, old)| old.value == *opt_out).all(|(id, old)| {
            after.get(id).is_some_and(|new| if new.value == *opt_out { new.at >= old.at } else { overrides(new, old) })
        })
    }
    assert!(
        survive(&before.consents, &after.consents, &Consent::Denied)
            && survive(&before.subscriptions, &after.subscriptions, &Subscription::Unsubscribed),
        "broken invariant: an opt-out was lost, or gave way to an older or unproven statement"
    );
}

/// A message that gets a permit contradicts no opt-out in its recipient's profile.
pub(crate) fn permit_respects_opt_outs(message: &SendAttributes, profile: &Profile, taxonomy: &Taxonomy) {
    let is_marketing = message.category == Category::Marketing;
    let is_optional = is_marketing || (message.category == Category::Service && message.topic.is_some());
    if !is_optional || !message.is_to_customer() {
        return;
    }
    let consent = message.purpose.as_ref().filter(|_| is_marketing).and_then(|purpose| profile.consents.get(purpose));
    let opt_out = |id: &str| profile.subscriptions.get(id).filter(|it| it.value == Subscription::Unsubscribed);
    let has_left = |topic: &TopicId| {
        let on_channel = taxonomy.channels.get(&message.channel).and_then(|it| taxonomy.topic_on(topic, it.kind));
        opt_out(topic.as_str()).is_some() || on_channel.is_some_and(|id| opt_out(id.as_str()).is_some())
    };
    let own = message.topic.as_ref().and_then(|topic| profile.subscriptions.get(topic));
    assert!(
        consent.is_none_or(|consent| consent.value != Consent::Denied)
            && !message.topic.as_ref().is_some_and(has_left)
            && opt_out(ALL_TOPICS).is_none_or(|from_all| own.is_some_and(|own| overrides(own, from_all))),
        "broken invariant: a permit was granted against an opt-out"
    );
}

/// `kept`, which outlives an erasure, has every opt-out of `profile`.
pub(crate) fn erasure_keeps_opt_outs(profile: &Profile, kept: &RetainedState) {
    let mut denied = profile.consents.iter().filter(|(_, it)| it.value == Consent::Denied);
    let mut left = profile.subscriptions.iter().filter(|(_, it)| it.value == Subscription::Unsubscribed);
    assert!(
        denied.all(|(id, it)| kept.denied.get(id) >= Some(&it.at))
            && left.all(|(id, it)| kept.unsubscribed.get(id) >= Some(&it.at)),
        "broken invariant: an erasure lost an opt-out"
    );
}

/// An erasure leaves no profile, message or event in the customer, and writes neither a section nor an input.
pub(crate) fn erasure_leaves_nothing(customer: &Customer, decision: &Decision) {
    let sections = customer.sections();
    assert!(
        matches!(decision.response, CommandResponse::Erased(_))
            && decision.sections.is_empty()
            && decision.history.is_empty()
            && *sections.profile == Profile::default()
            && sections.identity.handover().is_none()
            && sections.enrolments.live.is_empty()
            && sections.ledger.sends().iter().next().is_none()
            && customer.event_entries(0..u64::MAX).next().is_none(),
        "broken invariant: an erasure left personal data"
    );
}

/// The refunds of an order take back a `share` of it that is at most the whole.
pub(crate) fn refunds_fit_order(share: f64) {
    assert!((0.0..=1.0).contains(&share), "broken invariant: refunds take back more than their order counted");
}

/// Only the recipient's own act overrides an opt-out, and only if it is not older. One run of a journey may also undo
/// its own opt-out.
fn overrides<T>(opt_in: &StatedFact<T>, opt_out: &StatedFact<T>) -> bool {
    match opt_in.authority {
        StatementBasis::Step(_) if opt_in.authority == opt_out.authority => true,
        StatementBasis::Live | StatementBasis::Dated | StatementBasis::Step(_) => opt_in.at >= opt_out.at,
        StatementBasis::Undated | StatementBasis::Visitor | StatementBasis::Imported(_) | StatementBasis::Unticked => {
            false
        }
    }
}

#[cfg(test)]
mod tests;
