//! Each opt-out route, followed by one change, on the channels that `tests/model` does not have. Every combination has
//! its own customer on one node.

mod mailboxes;

use baton_wire::pb::v1 as pb;
use futures::{StreamExt, stream};
use serde_json::json;

use super::fixture::{RecipientFixture, consent, event, recipients, subscription, traits, unique};

/// Customers enter this before they opt out.
const WELCOME: &str = "---
{kind: Journey, id: welcome, category: service, entry: {event: Signed Up}, steps: [
  {id: wait, wait_for: {event: Shipped}}, {id: allow, consent: {add: ads}}, {id: subscribe, subscription: {add: offers}}]}
";

const CONCURRENCY: usize = 24;

#[derive(Debug, Clone, Copy, PartialEq)]
enum OptOutRoute {
    None,
    TopicEvent,
    AllTopicsEvent,
    ConsentEvent,
    Support,
    Link,
    ImportedList,
    Complaint,
    Bounce,
    Stop,
}

const ROUTES: [OptOutRoute; 10] = [
    OptOutRoute::None,
    OptOutRoute::TopicEvent,
    OptOutRoute::AllTopicsEvent,
    OptOutRoute::ConsentEvent,
    OptOutRoute::Support,
    OptOutRoute::Link,
    OptOutRoute::ImportedList,
    OptOutRoute::Complaint,
    OptOutRoute::Bounce,
    OptOutRoute::Stop,
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Change {
    None,
    Merge,
    NewAddress,
    UndatedImport,
    Step,
    ErasureAndReturn,
    OptIn,
}

/// What may be sent: an offer, and a receipt. This model shares no code with Baton.
fn permitted(route: OptOutRoute, change: Change) -> [bool; 2] {
    let is_address_banned = matches!(route, OptOutRoute::Complaint | OptOutRoute::Bounce | OptOutRoute::Stop)
        && !matches!(change, Change::Merge | Change::NewAddress | Change::ErasureAndReturn);
    // An imported opt-out is not the customer's own, and they have not proven their address.
    let is_reversed = change == Change::OptIn && route != OptOutRoute::ImportedList;
    let has_opted_out = !matches!(route, OptOutRoute::None | OptOutRoute::Bounce) && !is_reversed;
    [!has_opted_out && !is_address_banned, !is_address_banned]
}

#[derive(Debug)]
struct Case {
    channel: &'static str,
    route: OptOutRoute,
    change: Change,
    id: String,
    address: String,
}

#[tokio::test(flavor = "multi_thread")]
async fn no_forbidden_message_arrives_and_every_permitted_one_does() {
    let settings = "delivery.bounces_percent_max = 100\ndelivery.complaints_percent_max = 100";
    let shop = RecipientFixture::with_settings(settings, WELCOME).await;
    let mut cases = cases();
    let run = async |case: &mut Case| {
        shop.ingest([case.new_address(), consent(&case.id, "granted"), event(&case.id, "Signed Up", &json!({}))]).await;
        case.opt_out(&shop).await;
        case.apply_change(&shop).await;
        case.faults(&shop).await
    };
    let faults = stream::iter(&mut cases).map(|case| Box::pin(run(case))).buffered(CONCURRENCY).concat().await;
    assert!(faults.is_empty(), "{} faults in {} combinations:\n{}", faults.len(), cases.len(), faults.join("\n"));
}

fn cases() -> Vec<Case> {
    let changes = [
        Change::None,
        Change::Merge,
        Change::NewAddress,
        Change::UndatedImport,
        Change::Step,
        Change::ErasureAndReturn,
        Change::OptIn,
    ];
    let mut cases = Vec::new();
    for route in ROUTES {
        let channels: &[_] = match route {
            OptOutRoute::Stop => &["whatsapp"],
            OptOutRoute::ImportedList | OptOutRoute::Complaint | OptOutRoute::Bounce => &["whatsapp", "chat"],
            _ => &["whatsapp", "chat", "push"],
        };
        for &channel in channels {
            cases.extend(changes.map(|change| Case { channel, route, change, id: unique(), address: String::new() }));
        }
    }
    cases
}

impl Case {
    /// The event that gives the customer an address that was never used.
    fn new_address(&mut self) -> pb::Event {
        let (name, address) = match self.channel {
            "whatsapp" => ("phone", format!("+1415{}", unique())),
            _ => ("chat_id", unique()),
        };
        self.address = address;
        if self.channel == "push" {
            let context_json = json!({"device": {"token": self.address, "type": "ios"}}).to_string();
            return pb::Event { context_json, ..event(&self.id, "Opened", &json!({})) };
        }
        traits(&self.id, &json!({name: self.address}))
    }

    fn opt_in(&self, historical: bool) -> [pb::Event; 2] {
        [consent(&self.id, "granted"), subscription(&self.id, "offers", "subscribed")]
            .map(|event| pb::Event { historical, ..event })
    }

    async fn opt_out(&self, shop: &RecipientFixture) {
        let Self { id, channel, address, .. } = self;
        let offer = async || shop.trigger(id, &format!("offer-{channel}")).await.remove(0);
        let (method, request) = match self.route {
            OptOutRoute::None => return,
            OptOutRoute::TopicEvent => return drop(shop.ingest([subscription(id, "offers", "unsubscribed")]).await),
            OptOutRoute::AllTopicsEvent => return drop(shop.ingest([subscription(id, "*", "unsubscribed")]).await),
            OptOutRoute::ConsentEvent => return drop(shop.ingest([consent(id, "denied")]).await),
            OptOutRoute::Link => return drop(shop.follow(&offer().await, Some("List-Unsubscribe=One-Click")).await),
            OptOutRoute::Support => (
                "Customer/UpdateContact",
                json!({"customer_id": id, "unsubscribe": "offers", "by": "sam", "reason": "asked", "request_id": id}),
            ),
            OptOutRoute::ImportedList => {
                let row = json!({"address": address, "channel_type": channel, "cause": "unsubscribe"});
                ("Suppression/Import", json!({"suppressions": [row], "by": "sam", "name": "list.csv"}))
            }
            OptOutRoute::Complaint | OptOutRoute::Bounce => {
                let outcome = if self.route == OptOutRoute::Bounce {
                    "MESSAGE_OUTCOME_BOUNCED"
                } else {
                    "MESSAGE_OUTCOME_COMPLAINED"
                };
                (
                    "Message/ReportOutcome",
                    json!({"customer_id": id, "message_id": offer().await.id, "outcome": outcome}),
                )
            }
            OptOutRoute::Stop => (
                "Message/SetOptOut",
                json!({"channel_type": channel, "phone": address, "opt_out": {"stopped": true, "by": "sam"}}),
            ),
        };
        shop.call(method, &request).await;
    }

    async fn apply_change(&mut self, shop: &RecipientFixture) {
        match self.change {
            Change::None => {}
            Change::NewAddress => drop(shop.ingest([self.new_address()]).await),
            Change::UndatedImport => drop(shop.ingest(self.opt_in(true)).await),
            Change::OptIn => drop(shop.ingest(self.opt_in(false)).await),
            Change::Step => drop(shop.ingest([event(&self.id, "Shipped", &json!({}))]).await),
            Change::Merge => {
                let old = std::mem::replace(&mut self.id, unique());
                shop.ingest([self.new_address()]).await;
                shop.call(
                    "Customer/Merge",
                    &json!({"from_customer_id": old, "customer_id": self.id, "by": "sam", "reason": "twice"}),
                )
                .await;
                shop.until_merged(&old, &self.id).await;
            }
            Change::ErasureAndReturn => {
                shop.erase(&self.id).await;
                shop.call("Customer/Allow", &json!({"customer_id": self.id, "by": "sam"})).await;
                shop.ingest([self.new_address()]).await;
                shop.ingest(self.opt_in(true)).await;
            }
        }
    }

    async fn faults(&self, shop: &RecipientFixture) -> Vec<String> {
        let mut faults = Vec::new();
        for (kind, is_permitted) in ["offer", "receipt"].into_iter().zip(permitted(self.route, self.change)) {
            let received = shop.trigger(&self.id, &format!("{kind}-{}", self.channel)).await;
            if recipients(&received) != Vec::from_iter(is_permitted.then_some(&self.address)) {
                faults.push(format!("{self:?}: the {kind} went to {:?}", recipients(&received)));
            }
        }
        faults
    }
}
