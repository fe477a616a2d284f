//! Opt-outs in requests that have no id.
//!
//! Such a request is known by its hash, so a second unsubscribe looks like a retry of the first, although the customer
//! may have subscribed in between. Applying a retry again is harmless; dropping an opt-out is not. Opt-ins stay
//! duplicates, so that a late retry never undoes an opt-out.

use std::collections::BTreeSet;

use baton_model::event::Event;
use baton_model::text_id::{CustomerId, MessageId};

/// For each event that can be an opt-out: its name, the property with its subject, and the `status` that opts out.
const OPT_OUTS: [(&str, &str, &str); 2] =
    [("Subscription Changed", "topic", "unsubscribed"), ("Consent Changed", "purpose", "denied")];

/// Makes the opt-outs among the events of one request new events, by adding `nonce` to their message ids. Each event
/// comes with its customer and [`DraftEvent::has_id`](crate::DraftEvent::has_id).
///
/// An opt-out that a later event of the request overrides is left alone: in a retry that later event is a duplicate.
/// Any later subscription overrides a part of the topic `*`.
pub fn renew_opt_outs<'a>(events: impl DoubleEndedIterator<Item = (&'a CustomerId, &'a mut Event, bool)>, nonce: u64) {
    let mut stated_later = BTreeSet::new();
    let mut opted_in_later = BTreeSet::new();
    for (customer, event, has_id) in events.rev() {
        let Some((name, subject, _)) = OPT_OUTS.into_iter().find(|(name, ..)| event.name.as_str() == *name) else {
            continue;
        };
        if !stated_later.insert((customer, name, event.properties.get(subject).map(|id| id.to_string()))) {
            continue;
        }
        let is_of_all = event.properties.text(subject).is_some_and(|id| id.trim() == "*");
        let is_overridden = is_of_all && opted_in_later.contains(&(customer, name));
        if !is_opt_out(event) {
            opted_in_later.insert((customer, name));
        } else if !has_id && !is_overridden {
            let renewed = MessageId::new(&format!("{}+{nonce:016x}", event.message_id));
            event.message_id = renewed.expect("the generated message id is valid");
        }
    }
}

pub(crate) fn is_opt_out(event: &Event) -> bool {
    let has_status =
        |out| event.properties.text("status").is_some_and(|status| status.trim().eq_ignore_ascii_case(out));
    OPT_OUTS.into_iter().any(|(name, _, out)| event.name.as_str() == name && has_status(out))
}
