//! The calls of simulated clients, from the choice of a node to the response.

use baton_model::text_id::{CustomerId, MessageId};

use super::{CLIENTS, SimCluster};
use crate::simulation::client::{SimCall, SimCallKind};
use crate::simulation::network::SimMessage;
use crate::simulation::oracle::ShardOracle;
use crate::simulation::output::SimEventStatus;
use crate::simulation::raft::VOTERS;

impl SimCluster {
    /// Lets a random due client start a call or time out. Returns whether any client was due.
    pub(super) fn call(&mut self) -> bool {
        let index = self.rng.below(CLIENTS);
        let Some(at) = (0..CLIENTS)
            .map(|turn| (index + turn) % CLIENTS)
            .find(|at| self.clients[*at].due() <= Some(self.now) && self.clients[*at].due().is_some())
        else {
            return false;
        };
        self.calls += 1;
        // The call number encodes the client's index.
        let number = self.calls * CLIENTS as u64 + at as u64;
        let leader = self.leader_hint();
        let oracles = &self.oracles;
        let known = |customer: &CustomerId| -> Vec<MessageId> {
            let acknowledged = |oracle: &ShardOracle| oracle.acknowledged.get(customer).cloned();
            oracles.iter().filter_map(acknowledged).flatten().collect()
        };
        let Some(call) = self.clients[at].step(self.now, number, leader, &mut self.rng, known) else { return true };
        let SimCall { number: call, node, customer, kind, .. } = call;
        let call = *call;
        let node = *node;
        let customer = customer.clone();
        let group = group_of(&self.customers, &customer, oracles.len());
        let message = match kind {
            SimCallKind::Event(message) => SimMessage::Event { call, group, node, customer, message: message.clone() },
            SimCallKind::Read(_) => SimMessage::Read { call, group, node, customer },
        };
        self.network.send(message, &mut self.rng);
        true
    }

    pub(super) fn on_event_response(&mut self, number: u64, status: SimEventStatus) {
        let done = matches!(status, SimEventStatus::Accepted | SimEventStatus::Duplicate);
        let leader = self.leader_hint();
        let client = &mut self.clients[client_of(number)];
        let Some(call) = client.on_response(number, done, self.now, leader, &mut self.rng) else { return };
        if let (true, SimCallKind::Event(message)) = (done, call.kind) {
            let group = group_of(&self.customers, &call.customer, self.oracles.len());
            self.oracles[group].acknowledged.entry(call.customer).or_default().insert(message);
        }
    }

    pub(super) fn on_read_response(&mut self, number: u64, seen: Option<Vec<MessageId>>) -> Result<(), String> {
        let leader = self.leader_hint();
        let client = &mut self.clients[client_of(number)];
        let Some(call) = client.on_response(number, seen.is_some(), self.now, leader, &mut self.rng) else {
            return Ok(());
        };
        let (Some(seen), SimCallKind::Read(expected)) = (seen, call.kind) else { return Ok(()) };
        match expected.iter().find(|message| !seen.contains(message)) {
            Some(missed) => Err(format!("a read at node {} was stale: {missed} was acknowledged before", call.node)),
            None => Ok(()),
        }
    }

    /// Returns a node that believes that it leads a group. The hint is sometimes missing or wrong.
    fn leader_hint(&mut self) -> Option<usize> {
        let group = self.rng.below(self.oracles.len());
        let first = self.rng.below(VOTERS);
        let leads = |index: &usize| self.nodes[*index].groups[group].0.raft.leader_term().is_some();
        let leader = (0..VOTERS).map(|turn| (first + turn) % VOTERS).find(leads);
        leader.filter(|_| !self.rng.once_in(4))
    }
}

/// Returns the index of the client that made call `number`.
fn client_of(number: u64) -> usize {
    usize::try_from(number % CLIENTS as u64).unwrap_or(0)
}

/// Which group holds a customer.
fn group_of(customers: &[CustomerId], customer: &CustomerId, groups: usize) -> usize {
    customers.iter().position(|other| other == customer).unwrap_or(0) % groups
}
