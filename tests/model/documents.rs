//! The documents that depend on a world, a round or a publish. The others are in `shop.yaml`.

use crate::model::{MessageKind, RATES};

const SEPARATOR: &str = "\n---\n";

/// A broadcast for the nodes that must not send. Its channel reaches every customer.
pub(crate) const STRAY_BROADCAST: &str = "{kind: Journey, id: stray, category: service, entry: {schedule: {at: now}},
    steps: [{id: send, message: {channel: app, template: notice, vars: {journey: \"'stray'\"}}}]}";

/// All documents that a node begins with.
pub(crate) fn initial(worlds: usize) -> String {
    let mut documents = vec![include_str!("shop.yaml").to_owned(), changing(0)];
    documents.extend((0..worlds).map(cart_journey));
    documents.join(SEPARATOR)
}

/// The documents that the operation `publish` changes, as they are after so many publishes.
pub(crate) fn changing(publishes: usize) -> String {
    let rate = f64::from(RATES[publishes % RATES.len()]) / 100.0;
    format!(
        "{{kind: Topic, id: offers, name: Offers {publishes}, default: subscribed}}{SEPARATOR}\
         {{kind: Revenue, id: default, event: Ordered, value: event.properties.total, key: event.properties.order,
           currency: EUR, rates: {{USD: {rate}}}, refund: {{event: Refunded, value: event.properties.total}}}}"
    )
}

/// The two broadcasts to all customers that end a round.
pub(crate) fn broadcasts(round: usize) -> String {
    let broadcast = |kind, template, category| {
        let id = broadcast_id(kind, round);
        format!(
            "{{kind: Journey, id: {id}, category: {category}, entry: {{schedule: {{at: now}}}}, steps: [{{id: send,
              message: {{channels: [email, sms], strategy: first_reachable, template: {template},
                vars: {{journey: \"'{id}'\"}}}}}}]}}"
        )
    };
    let newsletter = broadcast(MessageKind::Newsletter, "newsletter", "marketing, topic: offers, purpose: ads");
    [newsletter, broadcast(MessageKind::Notice, "notice", "service")].join(SEPARATOR)
}

pub(crate) fn broadcast_id(kind: MessageKind, round: usize) -> String {
    format!("{kind:?}-{round}").to_lowercase()
}

/// The id of a world's own journey, and the name of the event that starts it.
pub(crate) fn cart_id(world: usize) -> String {
    format!("cart-{world}")
}

/// Baton reports revenue by journey, so each world has one.
fn cart_journey(world: usize) -> String {
    let id = cart_id(world);
    format!(
        "{{kind: Journey, id: {id}, category: service, entry: {{event: {id}}}, goal: {{revenue: true, within: 14d}},
          steps: [{{id: remind, message: {{channel: app, template: reminder}}}}, {{id: wait, delay: {{for: 14d}}}}]}}"
    )
}
