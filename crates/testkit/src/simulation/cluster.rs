//! The simulated cluster: nodes, clocks, the network, clients and a provider. It takes one small step at a time, chosen
//! by the seed, and checks the invariants after each.

mod calls;
mod disruptions;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use baton_customer::{AttemptOutcome, DecisionSettings};
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{CustomerId, MessageId};
use jiff::{SignedDuration, Timestamp};

use super::client::SimClient;
use super::documents::{START, customer, libraries, message, sign_up};
use super::edge_cases::LeaseTracker;
use super::fault::ProtocolBug;
use super::network::{SimMessage, SimNetwork};
use super::node::SimNode;
use super::oracle::ShardOracle;
use super::output::{NodeObservation, NodeOutput, SimAttempt};
use super::raft::VOTERS;
use super::server::{ServerContext, ServerTask};
use crate::seeded::SimRng;

/// The number of customers over all groups.
const CUSTOMERS: usize = 3;

const CLIENTS: usize = 4;
const EVENTS_PER_CLIENT: usize = 3;

/// The machine time at the start. It is above 0, so that 0 can mean "long ago".
const START_MS: u64 = 10_000;

/// How much faster customer time runs than machine time, so that journeys advance during an election.
const CUSTOMER_PACE: i64 = 10;

/// Longer than any journey takes.
const HORIZON: SignedDuration = SignedDuration::from_hours(24);

/// The whole state of one simulation run.
pub(super) struct SimCluster {
    pub rng: SimRng,
    pub now: u64,
    pub fault: Option<ProtocolBug>,
    pub nodes: Vec<SimNode>,
    pub network: SimNetwork,
    pub oracles: Vec<ShardOracle>,
    pub leases: LeaseTracker,
    pub customers: Vec<CustomerId>,
    /// The attempts that the provider accepted, in order.
    pub delivered: Vec<SimAttempt>,
    /// The attempts that are in flight or were accepted, as `(node, boot number, send)`.
    open_attempts: BTreeSet<(usize, u64, SendId)>,
    pub clients: Vec<SimClient>,
    libraries: Vec<Arc<DefinitionsLibrary>>,
    settings: DecisionSettings,
    start: Timestamp,
    calls: u64,
    pub steps: u64,
}

impl SimCluster {
    pub fn new(seed: u64, groups: usize, fault: Option<ProtocolBug>) -> Self {
        let mut rng = SimRng::new(seed);
        let customers: Vec<CustomerId> = (0..CUSTOMERS).map(customer).collect();
        let nodes = (0..VOTERS).map(|me| SimNode::new(me, groups, &mut rng)).collect();
        let settings = DecisionSettings::default();
        let script = |client: usize, rng: &mut SimRng| -> VecDeque<(CustomerId, MessageId)> {
            let whose = |rng: &mut SimRng| customers[rng.below(customers.len())].clone();
            (0..EVENTS_PER_CLIENT).map(|number| (whose(rng), message(client, number))).collect()
        };
        let clients = (0..CLIENTS).map(|client| SimClient::new(script(client, &mut rng))).collect();
        Self {
            rng,
            now: START_MS,
            fault,
            nodes,
            network: SimNetwork::faulty(),
            oracles: (0..groups).map(|_| ShardOracle::new(settings.clone())).collect(),
            leases: LeaseTracker::default(),
            customers,
            delivered: Vec::new(),
            open_attempts: BTreeSet::new(),
            clients,
            libraries: libraries(),
            settings,
            start: START.parse().expect("the timestamp is valid"),
            calls: 0,
            steps: 0,
        }
    }

    /// Takes one step with fault injection.
    pub fn stormy_step(&mut self) -> Result<(), String> {
        self.steps += 1;
        match self.rng.below(24) {
            0..=4 => self.now += self.rng.below(16) as u64,
            5 => self.inject_disruption(),
            _ => drop(self.run_random_action(true)?),
        }
        self.leases.observe(&self.nodes, self.now);
        Ok(())
    }

    /// Takes one step without faults. If nothing can run, advances the clock to the next due time.
    pub fn calm_step(&mut self) -> Result<(), String> {
        self.steps += 1;
        if !self.run_random_action(false)? {
            self.now = self.next_due().max(self.now + 1);
        }
        Ok(())
    }

    /// Whether all started work has finished, and all replicas have caught up.
    pub fn is_finished(&self) -> bool {
        let quiet = |node: &SimNode| node.groups.iter().all(|(_, server)| server.is_idle(self.end()));
        let led =
            (0..self.oracles.len()).all(|group| self.nodes.iter().any(|node| node.groups[group].1.has_open_epoch()));
        let same = |group: usize| {
            let applied = |node: &SimNode| node.groups[group].0.state.applied;
            self.nodes.iter().all(|node| applied(node) == applied(&self.nodes[0]))
        };
        led && self.clients.iter().all(SimClient::is_done)
            && self.nodes.iter().all(quiet)
            && (0..self.oracles.len()).all(same)
    }

    /// Returns a time by which every journey has ended. Later timers only do housekeeping.
    pub fn end(&self) -> Timestamp {
        self.start + HORIZON
    }

    /// Describes the clients and nodes for a failure message.
    pub fn describe(&self) -> String {
        let waiting = self.clients.iter().filter(|client| !client.is_done()).count();
        let mut text = format!("{waiting} clients wait; it is {} ms", self.now - START_MS);
        for (index, node) in self.nodes.iter().enumerate() {
            for (replica, server) in &node.groups {
                let leads = replica.raft.leader_term();
                let commit = replica.raft.commit;
                let applied = replica.state.applied;
                let term = replica.raft.term;
                let line = format!(
                    "\nnode {index} in term {term}, leads {leads:?}, {applied} of {commit} applied; {}",
                    server.describe()
                );
                text.push_str(&line);
            }
        }
        text
    }

    /// Repairs the network and all nodes.
    pub fn heal(&mut self) {
        self.network.faulty = false;
        for client in &mut self.clients {
            client.keeps_reading = false;
        }
        self.network.cut = Default::default();
        for node in &mut self.nodes {
            node.library_index = self.libraries.len() - 1;
            node.sleeps_until = 0;
            if !node.up {
                node.restart(self.now, self.fault, &mut self.rng);
            }
        }
    }

    /// Runs one random action that is possible. Returns whether there was one.
    fn run_random_action(&mut self, with_spurious: bool) -> Result<bool, String> {
        let first = self.rng.below(4);
        for offset in 0..4 {
            let done = match (first + offset) % 4 {
                0 => self.deliver()?,
                1 => self.tick(),
                2 => self.call(),
                _ => self.work(with_spurious)?,
            };
            if done {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn tick(&mut self) -> bool {
        let node = self.rng.below(VOTERS);
        let group = self.rng.below(self.oracles.len());
        let mut ticked = false;
        for turn in 0..VOTERS * self.oracles.len() {
            let node = (node + turn) % VOTERS;
            let group = (group + turn / VOTERS) % self.oracles.len();
            if self.nodes[node].is_inactive(self.now) || self.nodes[node].groups[group].0.raft.due() > self.now {
                continue;
            }
            let sent = self.nodes[node].groups[group].0.raft.tick(self.now, &mut self.rng);
            for (to, message) in sent {
                self.network.send(SimMessage::Raft { group, from: node, to, message }, &mut self.rng);
                ticked = true;
            }
            if ticked {
                break;
            }
        }
        ticked
    }

    /// Runs one task of a server, or applies one entry on its replica. Returns whether there was any.
    fn work(&mut self, with_spurious: bool) -> Result<bool, String> {
        let first_node = self.rng.below(VOTERS);
        let first_group = self.rng.below(self.oracles.len());
        for turn in 0..VOTERS * self.oracles.len() {
            let node = (first_node + turn) % VOTERS;
            let group = (first_group + turn / VOTERS) % self.oracles.len();
            if self.nodes[node].is_inactive(self.now) {
                continue;
            }
            let at = self.customer_time(node);
            let newest = &self.libraries[self.nodes[node].library_index];
            let (replica, server) = &mut self.nodes[node].groups[group];
            let with_spurious = with_spurious && self.rng.once_in(200);
            let tasks = server.tasks(replica, self.now, at, newest, with_spurious);
            let choices = tasks.len() + usize::from(replica.can_apply());
            if replica.has_orphaned_proposals() && self.rng.once_in(8) {
                replica.abandon_some_proposals(&mut self.rng);
            }
            if choices == 0 {
                continue;
            }
            let choice = self.rng.below(choices);
            match tasks.into_iter().nth(choice) {
                Some(task) => self.run(node, group, task)?,
                None => self.apply(node, group)?,
            }
            return Ok(true);
        }
        Ok(false)
    }

    fn apply(&mut self, node: usize, group: usize) -> Result<(), String> {
        let (replica, _) = &mut self.nodes[node].groups[group];
        let (index, applied) = replica.apply(self.fault);
        self.record_commits(node, group)?;
        let output = applied.map(|applied| NodeOutput::Applied { index, applied });
        self.process_outputs(node, group, output.into_iter().collect())
    }

    fn run(&mut self, node: usize, group: usize, task: ServerTask) -> Result<(), String> {
        self.with_server(node, group, |server, context| server.run(task, context))
    }

    /// Runs `act` on a server, and processes the server's outputs.
    fn with_server(
        &mut self,
        node: usize,
        group: usize,
        act: impl FnOnce(&mut super::server::SimServer, &mut ServerContext<'_>),
    ) -> Result<(), String> {
        let at = self.customer_time(node);
        let mut output = Vec::new();
        let newest = Arc::clone(&self.libraries[self.nodes[node].library_index]);
        let (replica, server) = &mut self.nodes[node].groups[group];
        let mut context = ServerContext {
            node,
            now: self.now,
            at,
            newest_library: &newest,
            settings: &self.settings,
            fault: self.fault,
            rng: &mut self.rng,
            replica,
            outputs: &mut output,
        };
        act(server, &mut context);
        self.record_commits(node, group)?;
        self.process_outputs(node, group, output)
    }

    fn deliver(&mut self) -> Result<bool, String> {
        let nodes = &self.nodes;
        let now = self.now;
        let Some(message) = self.network.take_random(&mut self.rng, |node| now < nodes[node].sleeps_until) else {
            return Ok(false);
        };
        match message {
            SimMessage::Raft { group, from, to, message } if self.nodes[to].up => {
                let raft = &mut self.nodes[to].groups[group].0.raft;
                let sent = raft.handle(from, message, self.now, &mut self.rng);
                for (back, message) in sent {
                    self.network.send(SimMessage::Raft { group, from: to, to: back, message }, &mut self.rng);
                }
                self.record_commits(to, group)?;
            }
            SimMessage::Event { call, group, node, customer, message } if self.nodes[node].up => {
                self.with_server(node, group, |server, context| {
                    server.ingest(call, &customer, sign_up(&message), context);
                })?;
            }
            SimMessage::Read { call, group, node, customer } if self.nodes[node].up => {
                self.with_server(node, group, |server, context| server.read(call, &customer, context))?;
            }
            SimMessage::EventResponse { call, status } => self.on_event_response(call, status),
            SimMessage::ReadResponse { call, seen } => self.on_read_response(call, seen)?,
            SimMessage::Attempt { group, node, boot, attempt } => self.attempt(group, node, boot, attempt)?,
            SimMessage::AttemptEnded { group, node, boot, attempt, outcome }
                if self.nodes[node].up && self.nodes[node].boot == boot =>
            {
                if outcome != AttemptOutcome::Accepted {
                    self.open_attempts.remove(&(node, boot, attempt.send));
                }
                self.with_server(node, group, |server, _| server.on_attempt_ended(&attempt, outcome))?;
            }
            _ => {}
        }
        Ok(true)
    }

    /// Simulates the provider, which accepts the message, fails, or leaves the outcome unknown. Returns an error if the
    /// same process already has an open or accepted attempt at this send.
    fn attempt(&mut self, group: usize, node: usize, boot: u64, attempt: SimAttempt) -> Result<(), String> {
        if !self.open_attempts.insert((node, boot, attempt.send)) {
            return Err(format!(
                "send {} is attempted again by a process whose attempt is open or accepted",
                attempt.send
            ));
        }
        let reason = || Reason::new(ReasonCode::Provider, "as the seed says");
        let trouble = if self.network.faulty { self.rng.below(6) } else { 6 };
        let outcome = match trouble {
            0 => AttemptOutcome::Failed(reason()),
            1 => AttemptOutcome::Unknown(reason()),
            _ => AttemptOutcome::Accepted,
        };
        if trouble > 1 || (trouble == 1 && self.rng.once_in(2)) {
            self.delivered.push(attempt.clone());
        }
        self.network.send(SimMessage::AttemptEnded { group, node, boot, attempt, outcome }, &mut self.rng);
        Ok(())
    }

    /// Passes newly committed entries to the oracle. This must happen before the node's outputs are checked.
    fn record_commits(&mut self, node: usize, group: usize) -> Result<(), String> {
        let newest = self.libraries.last().expect("something is published");
        self.oracles[group].record_commits(&self.nodes[node].groups[group].0.raft, &self.customers, newest)
    }

    fn process_outputs(&mut self, node: usize, group: usize, output: Vec<NodeOutput>) -> Result<(), String> {
        let boot = self.nodes[node].boot;
        for output in output {
            let observation = NodeObservation { node, boot, output };
            self.oracles[group].observe(&observation)?;
            let message = match observation.output {
                NodeOutput::EventResponse { call, status, .. } => SimMessage::EventResponse { call, status },
                NodeOutput::Read { call, seen, .. } => SimMessage::ReadResponse { call, seen: Some(seen) },
                NodeOutput::ReadRefused { call } => SimMessage::ReadResponse { call, seen: None },
                NodeOutput::Attempted(attempt) => SimMessage::Attempt { group, node, boot, attempt },
                _ => continue,
            };
            self.network.send(message, &mut self.rng);
        }
        Ok(())
    }

    fn customer_time(&self, node: usize) -> Timestamp {
        let passed = i64::try_from(self.now - START_MS).unwrap_or(i64::MAX);
        self.start + SignedDuration::from_millis(passed * CUSTOMER_PACE) + self.nodes[node].skew
    }

    /// Returns the next time at which a replica, server, timer or client is due.
    fn next_due(&self) -> u64 {
        let rafts = self.nodes.iter().flat_map(|node| &node.groups).map(|(replica, _)| replica.raft.due());
        let servers = self.nodes.iter().flat_map(|node| &node.groups).filter_map(|(_, server)| server.due());
        let timers = self.nodes.iter().enumerate().flat_map(|(index, node)| {
            let now = self.customer_time(index);
            let due = node.groups.iter().filter_map(|(_, server)| server.timer_due());
            due.map(move |due| {
                self.now
                    + u64::try_from(due.duration_since(now).as_millis() / i128::from(CUSTOMER_PACE)).unwrap_or(0)
                    + 1
            })
        });
        let clients = self.clients.iter().filter_map(SimClient::due);
        rafts.chain(servers).chain(timers).chain(clients).min().unwrap_or(self.now)
    }
}
