//! Performs a world's operations as services, recipients, providers and operators would.

use anyhow::{Context as _, bail, ensure};
use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::events::{identify, track};
use tests::waiting::eventually_within;

use super::World;
use crate::documents::cart_id;
use crate::model::SentEvent;
use crate::node::{Node, PUBLIC_URL, ROUND, WAIT_MAX};
use crate::operation::{Addresses, Event, Mailbox, Operation, Order};
use crate::outbox::Message;

impl World {
    pub(super) async fn perform(&self, node: &Node, operation: Operation) -> anyhow::Result<()> {
        let unique = format!("{}-{}", self.number, self.step());
        let channel = if self.script.addresses == Addresses::Phones { "sms" } else { "email" };
        let entry = |mailbox, cause| {
            let address = self.address(mailbox);
            json!({"address": address, "channel_type": channel, "cause": cause, "time": node.now})
        };
        let reply = |mailbox, stopped: bool| {
            let opt_out = json!({"stopped": stopped, "by": "model"});
            json!({"channel_type": channel, "phone": self.address(mailbox), "opt_out": opt_out})
        };
        let import =
            |contact: Value| json!({"contacts": [contact], "topics": ["offers"], "name": unique, "by": "model"});
        let proof =
            if self.script.addresses == Addresses::Proven { json!({"email_verified": true}) } else { json!({}) };
        let (method, request) = match operation {
            Operation::Send { .. } | Operation::Repeat(_) => {
                return self.send(node, self.model.event_of(operation).unwrap()).await;
            }
            Operation::Click(mailbox) => return self.post_link(node, mailbox, "List-Unsubscribe=One-Click").await,
            Operation::LeaveAll(mailbox) => return self.post_link(node, mailbox, "wish=all").await,
            Operation::Desk(mailbox) => return node.post_to_desk(&json!({"email": self.address(mailbox)})).await,
            Operation::SignUp(mailbox) => return self.sign_up(node, mailbox).await,
            Operation::Report(mailbox) => ("MessageService/ReportOutcome", self.outcome(mailbox, "UNSUBSCRIBED")),
            Operation::Complain(mailbox) => ("MessageService/ReportOutcome", self.outcome(mailbox, "COMPLAINED")),
            Operation::Bounce(mailbox) => ("MessageService/ReportOutcome", self.outcome(mailbox, "BOUNCED")),
            Operation::Stop(mailbox) => ("MessageService/SetOptOut", reply(mailbox, true)),
            Operation::Start(mailbox) => ("MessageService/SetOptOut", reply(mailbox, false)),
            Operation::Support(id) => (
                "CustomerService/UpdateContact",
                by_staff(json!({"customer_id": self.customer_id(id), "unsubscribe": "offers", "request_id": unique})),
            ),
            Operation::Suppress(mailbox) => {
                ("SuppressionService/Add", json!({"suppression": entry(mailbox, "manual"), "by": "model"}))
            }
            Operation::Lift(mailbox) => (
                "SuppressionService/Lift",
                by_staff(json!({"address": self.address(mailbox), "channel_type": channel})),
            ),
            Operation::ImportList(mailbox) => (
                "SuppressionService/Import",
                json!({"suppressions": [entry(mailbox, "unsubscribe")], "name": unique, "by": "model"}),
            ),
            Operation::ImportUnsubscribed(mailbox) => (
                "ContactService/Import",
                import(json!({"email": self.address(mailbox), "opt_outs": ["unsubscribe"], "opt_out_time": node.now})),
            ),
            Operation::Import(mailbox) => {
                ("ContactService/Import", import(json!({"email": self.address(mailbox), "subscribed": true})))
            }
            Operation::ImportAs(id, mailbox) => (
                "ContactService/Import",
                import(json!({"customer_id": self.customer_id(id), "email": self.address(mailbox), "subscribed": true,
                        "traits_json": proof.to_string()})),
            ),
            Operation::Merge(secondary, primary) => (
                "CustomerService/Merge",
                by_staff(
                    json!({"from_customer_id": self.customer_id(secondary), "customer_id": self.customer_id(primary)}),
                ),
            ),
            Operation::Erase(id) => ("CustomerService/Erase", by_staff(json!({"customer_id": self.customer_id(id)}))),
            Operation::Allow(id) => {
                ("CustomerService/Allow", json!({"customer_id": self.customer_id(id), "by": "model"}))
            }
            // The node performs it once for all worlds.
            Operation::Cluster(_) => return Ok(()),
        };
        let response = node.call(method, request).await?;
        ensure!(response["state"] != "refused", "{method} was refused: {}", response["message"]);
        Ok(())
    }

    async fn send(&self, node: &Node, sent: SentEvent) -> anyhow::Result<()> {
        // Late events that are before the same step are in the order in which they were first sent.
        let timestamp =
            |step: usize| self.times[step] - ROUND / 2 + SignedDuration::from_secs(sent.step.try_into().unwrap());
        let complete = |(index, event): (usize, pb::Event)| pb::Event {
            customer_id: self.customer_id(sent.id),
            message_id: format!("{}-{index}", sent.step),
            timestamp: sent.before_step.map_or_default(|step| timestamp(step).to_string()),
            historical: sent.event == Event::HistoricalOptIn,
            ..event
        };
        let events = self.contents(sent.event).into_iter().enumerate().map(complete).collect();
        for answer in node.client().ingest(events).await {
            match answer {
                Answer::Accepted(_) | Answer::Duplicate => {}
                Answer::Rejected(rejection) if rejection.reason == "erased" => {}
                other => bail!("an event was not accepted: {other:?}"),
            }
        }
        Ok(())
    }

    /// The events of the API, without their ids and times.
    fn contents(&self, event: Event) -> Vec<pb::Event> {
        let named = |name: &str, properties: Value| track("", "", name, &properties);
        let consent = |status| named("Consent Changed", json!({"purpose": "ads", "status": status}));
        let subscription = |topic, status| named("Subscription Changed", json!({"topic": topic, "status": status}));
        let address = |mailbox| {
            let address = self.address(mailbox);
            // Imports and the form have it in lower case, and Baton must recognise it.
            let traits = match self.script.addresses {
                Addresses::Proven => json!({"email": address.to_uppercase(), "email_verified": true}),
                Addresses::Unproven => json!({"email": address.to_uppercase()}),
                Addresses::Phones => json!({"phone": address}),
            };
            identify("", "", &traits)
        };
        let payment = |name, order: Order, cents: i32| {
            let currency = if order.is_in_dollars() { "USD" } else { "EUR" };
            named(name, json!({"order": format!("{order:?}"), "total": f64::from(cents) / 100.0, "currency": currency}))
        };
        match event {
            Event::Address(mailbox) => vec![address(mailbox)],
            Event::Join(mailbox) => vec![address(mailbox), consent("granted")],
            Event::Consent => vec![consent("granted")],
            Event::Subscribe => vec![subscription("offers", "subscribed")],
            Event::OptIn | Event::HistoricalOptIn => vec![consent("granted"), subscription("offers", "subscribed")],
            Event::Withdraw => vec![consent("denied")],
            Event::Unsubscribe => vec![subscription("offers", "unsubscribed")],
            Event::UnsubscribeAll => vec![subscription("*", "unsubscribed")],
            Event::Pause => vec![named("Paused", json!({}))],
            Event::Welcome => vec![named("Welcomed", json!({}))],
            Event::Ship => vec![named("Shipped", json!({}))],
            Event::Cart => vec![named(&cart_id(self.number), json!({}))],
            Event::Order(order) => vec![payment("Ordered", order, order.price_and_refund().0)],
            Event::Refund(order) => vec![payment("Refunded", order, order.price_and_refund().1)],
        }
    }

    async fn post_link(&self, node: &Node, mailbox: Mailbox, form: &str) -> anyhow::Result<()> {
        node.visit(&self.newsletter(mailbox).link, &["--data", form]).await.map(drop)
    }

    async fn sign_up(&self, node: &Node, mailbox: Mailbox) -> anyhow::Result<()> {
        let address = self.address(mailbox);
        // The form limits the sign-ups from one IP address.
        let visitor = format!("x-forwarded-for: 2001:db8:{:x}::1", self.number);
        let form = format!("email={address}");
        node.visit(&format!("{PUBLIC_URL}/sign-up/offers"), &["--header", &visitor, "--data", &form]).await?;
        let is_request = |message: &&Message| message.label == "confirm" && message.to == address;
        let has_arrived = async || node.outbox.lock().unwrap().messages().find(is_request).cloned();
        let request = eventually_within(WAIT_MAX, &format!("the request to confirm {address}"), has_arrived).await;
        let page = node.visit(&request.link, &[]).await?;
        let agreed = page.split(r#"name="agreed" value=""#).nth(1).and_then(|rest| rest.split('"').next());
        let form = format!("agreed={}", agreed.context("the confirmation page has no form")?);
        node.visit(&request.link, &["--data", &form]).await.map(drop)
    }

    fn outcome(&self, mailbox: Mailbox, outcome: &str) -> Value {
        let Message { id, customer, to, .. } = self.newsletter(mailbox);
        let outcome = format!("MESSAGE_OUTCOME_{outcome}");
        json!({"customer_id": customer, "message_id": id, "outcome": outcome, "recipients": [to]})
    }

    fn newsletter(&self, mailbox: Mailbox) -> &Message {
        let newsletter = self.model.newsletter(mailbox);
        &self.newsletters[&(newsletter.step, newsletter.customer)]
    }
}

fn by_staff(mut request: Value) -> Value {
    request["by"] = "model".into();
    request["reason"] = "asked".into();
    request
}
