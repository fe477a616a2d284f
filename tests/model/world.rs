//! One person on the shared node. A world follows its script, and compares what Baton does with its model.

mod actions;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};
use jiff::Timestamp;
use serde_json::Value;

use crate::documents::{broadcast_id, cart_id};
use crate::model::{MessageKind, Model, Truth};
use crate::node::Node;
use crate::operation::{Addresses, Id, Mailbox, Operation};
use crate::outbox::Message;
use crate::script::Script;

pub(crate) struct World {
    number: usize,
    script: Script,
    /// The model after the steps that have been checked.
    model: Model,
    /// When each step began, including one that is not checked yet.
    times: Vec<Timestamp>,
    /// The newsletters by their step and customer.
    newsletters: BTreeMap<(usize, Id), Message>,
    pub failure: Option<Failure>,
}

/// A difference between Baton and the model.
pub(crate) struct Failure {
    /// The script, up to the step after which they differ.
    pub script: Script,
    pub difference: String,
}

/// What Baton has sent and counted in one round.
pub(crate) struct RoundResult {
    pub round: usize,
    pub messages: Vec<Message>,
    /// The customers whose newsletter was refused only because another customer has their address.
    pub further_copies: BTreeSet<String>,
    /// For each report, the revenue by journey.
    pub revenue: [(&'static str, BTreeMap<String, f64>); 2],
}

impl World {
    pub fn new(number: usize, script: Script) -> Self {
        let model = Model::new(script.addresses);
        Self { number, script, model, times: Vec::new(), newsletters: BTreeMap::new(), failure: None }
    }

    /// The operation of the next step, unless the script has ended or failed.
    pub fn next_operation(&self) -> Option<Operation> {
        self.script.operations.get(self.times.len()).copied().filter(|_| self.failure.is_none())
    }

    pub async fn begin_step(&mut self, node: &Node) {
        self.times.push(node.now);
        let result = self.perform(node, self.script.operations[self.step()]).await;
        self.note(result);
    }

    pub fn end_step(&mut self, result: &RoundResult) {
        self.model = self.model.after(self.script.operations[self.step()]).expect("the model accepts the script");
        let result = self.check_messages(result).and_then(|()| self.check_revenue(result));
        self.note(result);
    }

    pub fn check_export(&mut self, events: &[Value], contributions: &[Value]) {
        let ids = Id::ALL.map(|id| self.customer_id(id));
        let amount = |event: &Value| {
            let total = event["properties"].as_str()?.parse::<Value>().ok()?["total"].as_f64()?;
            Some(if event["name"] == "Refunded" { -total } else { total })
        };
        let own = events.iter().filter(|event| ids.iter().any(|id| event["customer_id"] == *id));
        let result = compare("the export", own.filter_map(amount).sum(), self.model.figures().turnover);
        self.note(result);
        let own =
            contributions.iter().filter(|row| row["kind"] == "goal" && ids.iter().any(|id| row["customer_id"] == *id));
        let value = own.filter_map(|row| row["value"].as_f64()).sum();
        self.note(compare("the exported contributions", value, self.model.figures().contributed));
    }

    fn check_messages(&mut self, result: &RoundResult) -> anyhow::Result<()> {
        let ids = Id::ALL.map(|id| self.customer_id(id));
        let is_own = |message: &&Message| ids.contains(&message.customer) && message.label != "reminder";
        let mut messages: Vec<_> = result.messages.iter().filter(is_own).collect();
        for verdict in &self.model.verdicts {
            let label = broadcast_id(verdict.kind, result.round);
            let customer = self.customer_id(verdict.customer);
            let to = self.address(verdict.mailbox);
            let found = messages.iter().position(|it| it.label == label && it.customer == customer && it.to == to);
            if verdict.kind == MessageKind::Newsletter {
                let copies = result.messages.iter().filter(|it| it.label == label && it.to == to).count();
                ensure!(copies <= 1, "{copies} newsletters arrived at mailbox {:?}", verdict.mailbox);
                if result.further_copies.contains(&customer) {
                    ensure!(verdict.arrives.is_possible(), "{verdict}, but it was refused only as a further copy");
                    ensure!(found.is_none() && copies == 1, "{verdict}, but it was taken for a further copy");
                    continue;
                }
            }
            match (verdict.arrives, found.map(|index| messages.remove(index))) {
                (Truth::Yes, None) => bail!("{verdict}, but it did not"),
                (Truth::No, Some(_)) => bail!("{verdict}, but it did"),
                (_, Some(message)) if verdict.kind == MessageKind::Newsletter => {
                    self.newsletters.insert((self.step(), verdict.customer), message.clone());
                }
                _ => {}
            }
        }
        if let Some(Message { label, customer, to, .. }) = messages.first() {
            bail!("the model expects no further message, but {label} of {customer} arrived at {to}");
        }
        Ok(())
    }

    fn check_revenue(&self, result: &RoundResult) -> anyhow::Result<()> {
        result.revenue.iter().try_for_each(|(report, by_journey)| {
            let amount = by_journey.get(&cart_id(self.number)).copied().unwrap_or_default();
            compare(report, amount, self.model.figures().revenue)
        })
    }

    /// Keeps the first failure.
    fn note(&mut self, result: anyhow::Result<()>) {
        if let (Err(error), None) = (result, &self.failure) {
            let operations = self.script.operations[..self.times.len()].to_vec();
            self.failure =
                Some(Failure { script: Script { operations, ..self.script }, difference: error.to_string() });
        }
    }

    /// The index of the step that began last.
    fn step(&self) -> usize {
        self.times.len() - 1
    }

    fn customer_id(&self, id: Id) -> String {
        match id {
            Id::A => format!("a.{}", self.number),
            Id::B => format!("b.{}", self.number),
            Id::X => self.address(Mailbox::X),
            Id::Y => self.address(Mailbox::Y),
        }
    }

    fn address(&self, mailbox: Mailbox) -> String {
        if self.script.addresses == Addresses::Phones {
            format!("+14152{:05}{}", self.number, mailbox as usize)
        } else {
            format!("{mailbox:?}.{}@example.org", self.number).to_lowercase()
        }
    }
}

fn compare(report: &str, amount: f64, cents: i32) -> anyhow::Result<()> {
    let expected = f64::from(cents) / 100.0;
    ensure!((amount - expected).abs() < 0.005, "the ledger has {expected:.2}, but {amount:.2} is in {report}");
    Ok(())
}
