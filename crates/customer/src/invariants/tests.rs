//! Tests that each assertion tells a broken state from the nearest correct one.

use std::panic::{AssertUnwindSafe, catch_unwind};

use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::permission::StatementBasis::{Dated, Imported, Live, Step, Undated, Visitor};
use baton_model::profile::Subscription::{Subscribed, Unsubscribed};
use baton_model::time::from_millis;

use super::*;

fn holds(check: impl FnOnce()) -> bool {
    catch_unwind(AssertUnwindSafe(check)).is_ok()
}

/// Returns a profile with these subscriptions: the topic, the value, the time in milliseconds and the basis.
fn profile(subscriptions: &[(&str, Subscription, i64, StatementBasis)]) -> Profile {
    let stated = |&(topic, value, at, authority): &(&str, _, _, _)| {
        (topic.parse().unwrap(), StatedFact { authority, ..StatedFact::new(value, from_millis(at), "") })
    };
    Profile { subscriptions: subscriptions.iter().map(stated).collect(), ..Profile::default() }
}

fn without_consent() -> Profile {
    let denied = ("ads".parse().unwrap(), StatedFact::new(Consent::Denied, from_millis(5), ""));
    Profile { consents: [denied].into_iter().collect(), ..Profile::default() }
}

#[test]
fn only_a_proven_opt_in_that_is_not_older_ends_an_opt_out() {
    let before = profile(&[("news", Unsubscribed, 5, Step(EnrolmentId(1)))]);
    for (value, at, basis, expected) in [
        (Unsubscribed, 6, Live, true),
        (Unsubscribed, 4, Live, false),
        (Subscribed, 5, Live, true),
        (Subscribed, 4, Dated, false),
        (Subscribed, 4, Step(EnrolmentId(1)), true),
        (Subscribed, 4, Step(EnrolmentId(2)), false),
        (Subscribed, 6, Undated, false),
        (Subscribed, 6, Visitor, false),
        (Subscribed, 6, Imported(1), false),
    ] {
        let after = profile(&[("news", value, at, basis)]);
        assert_eq!(holds(|| opt_outs_survive(&before, &after)), expected, "{value:?} at {at}, {basis:?}");
    }
    assert!(!holds(|| opt_outs_survive(&before, &Profile::default())));
    assert!(!holds(|| opt_outs_survive(&without_consent(), &Profile::default())));
}

#[test]
fn a_permit_against_an_opt_out_is_found() {
    let message = |category| SendAttributes {
        journey: "sale".parse().unwrap(),
        version: DefinitionsVersion(1),
        corrected_in: None,
        step: "tell".parse().unwrap(),
        channel: "email".parse().unwrap(),
        template: "offer".parse().unwrap(),
        category,
        priority: 50,
        topic: "news".parse().ok(),
        purpose: "ads".parse().ok(),
        role: None,
    };
    let from_all = (ALL_TOPICS, Unsubscribed, 5, Live);
    // The results are for a marketing, a service and a transactional message.
    for (profile, expected) in [
        (without_consent(), [false, true, true]),
        (profile(&[("news", Unsubscribed, 5, Live)]), [false, false, true]),
        (profile(&[("other", Unsubscribed, 5, Live)]), [true, true, true]),
        (profile(&[from_all, ("news", Subscribed, 4, Live)]), [false, false, true]),
        (profile(&[from_all, ("news", Subscribed, 6, Live)]), [true, true, true]),
    ] {
        let found = [Category::Marketing, Category::Service, Category::Transactional]
            .map(|category| holds(|| permit_respects_opt_outs(&message(category), &profile, &Taxonomy::default())));
        assert_eq!(found, expected, "{profile:?}");
    }
}

#[test]
fn an_erasure_must_keep_each_opt_out_with_its_time() {
    let kept =
        |at| RetainedState { denied: [("ads".parse().unwrap(), from_millis(at))].into(), ..RetainedState::default() };
    assert!(holds(|| erasure_keeps_opt_outs(&without_consent(), &kept(5))));
    assert!(!holds(|| erasure_keeps_opt_outs(&without_consent(), &kept(4))));
    assert!(!holds(|| erasure_keeps_opt_outs(&profile(&[("news", Unsubscribed, 5, Live)]), &kept(5))));
}

#[test]
fn refunds_add_up_to_at_most_their_order() {
    for (share, expected) in [(1.0, true), (0.1, true), (1.1, false), (-0.1, false), (f64::NAN, false)] {
        assert_eq!(holds(|| refunds_fit_order(share)), expected, "{share}");
    }
}
