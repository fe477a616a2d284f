//! Commands to customers in the simulated server. Each waits in its customer's mailbox, is decided, and is queued for a
//! batch.

use baton_customer::{CommandResponse, Customer, CustomerCommand, DecisionEnvironment};
use baton_model::event::Event;
use baton_model::ids::{ClusterId, Epoch};
use baton_model::text_id::{CustomerId, MessageId};
use baton_storage::records;

use super::{CommandPurpose, PendingCommand, PendingDecision, PendingRead, ServerContext, SimServer};
use crate::simulation::fault::ProtocolBug;
use crate::simulation::output::{NodeOutput, SimEventStatus};

/// The most customers that one task wakes.
const WAKES_MAX: usize = 4;

impl SimServer {
    /// Handles an event from a client.
    pub fn ingest(&mut self, call: u64, customer: &CustomerId, event: Event, context: &mut ServerContext<'_>) {
        let message = event.message_id.clone();
        if self.open_epoch.is_none() {
            let customer = customer.clone();
            let status = SimEventStatus::Retry;
            context.outputs.push(NodeOutput::EventResponse { call, customer, message, status });
            return;
        }
        self.send(customer, CommandPurpose::Event { call, message }, CustomerCommand::Ingest(Box::new(event)));
    }

    /// Handles a read, which waits until all previously committed entries are applied.
    pub fn read(&mut self, call: u64, customer: &CustomerId, context: &mut ServerContext<'_>) {
        let needs_lease = context.fault != Some(ProtocolBug::ReadsWithoutLease);
        match context.replica.raft.read_index(context.now, needs_lease) {
            Some(index) => self.reads.push(PendingRead { call, customer: customer.clone(), index }),
            None => context.outputs.push(NodeOutput::ReadRefused { call }),
        }
    }

    pub(super) fn serve_read(&mut self, index: usize, context: &mut ServerContext<'_>) {
        let PendingRead { call, customer, .. } = self.reads.remove(index);
        match stored_events(&context.replica.state.rows, &customer) {
            Ok(seen) => context.outputs.push(NodeOutput::Read { call, customer, seen }),
            Err(error) => context.outputs.push(NodeOutput::Violation(error)),
        }
    }

    pub(super) fn begin(&mut self, customer: &CustomerId, purpose: CommandPurpose) -> u64 {
        self.commands_begun += 1;
        let epoch = self.open_epoch.as_ref().map_or(Epoch(0), |open_epoch| open_epoch.chain.epoch());
        let command = PendingCommand { customer: customer.clone(), epoch, batch: None, purpose };
        self.commands.insert(self.commands_begun, command);
        self.commands_begun
    }

    pub(super) fn send(&mut self, customer: &CustomerId, purpose: CommandPurpose, command: CustomerCommand) {
        let number = self.begin(customer, purpose);
        if let Some(open_epoch) = &mut self.open_epoch {
            open_epoch.active_customers.entry(customer.clone()).or_default().mailbox.push_back((number, command));
        }
    }

    /// Loads a customer or, if they are in memory, decides their next command.
    pub(super) fn run_customer(&mut self, id: &CustomerId, context: &mut ServerContext<'_>) {
        let Some(open_epoch) = &mut self.open_epoch else { return };
        let Some(active) = open_epoch.active_customers.get_mut(id) else { return };
        let Some(customer) = &mut active.customer else {
            match records::load_customer_lazily(&context.replica.state.rows, id) {
                Ok(customer) => active.customer = Some(customer.unwrap_or_else(|| Customer::new(id.clone()))),
                Err(error) => context.outputs.push(NodeOutput::Violation(format!("{id} cannot be read: {error}"))),
            }
            return;
        };
        let Some((number, command)) = active.mailbox.pop_front() else { return };
        open_epoch.clock = open_epoch.clock.max(context.at);
        let environment = DecisionEnvironment {
            library: &open_epoch.library,
            cluster: ClusterId(1),
            settings: context.settings,
            epoch: open_epoch.chain.epoch(),
            at: open_epoch.clock,
        };
        let mut decision = customer.apply(command.clone(), &environment);
        if decision.response == CommandResponse::EventsNeeded {
            let events = records::load_events(&context.replica.state.rows, id, customer.events_on_disk());
            let taken = events.map_err(|error| error.to_string());
            if let Err(error) = taken.and_then(|events| customer.load_events(events).map_err(|error| error.to_string()))
            {
                context.outputs.push(NodeOutput::Violation(format!("the events of {id} cannot be read: {error}")));
            }
            decision = customer.apply(command, &environment);
        }
        for violation in &decision.wake_violations {
            context
                .outputs
                .push(NodeOutput::Violation(format!("nothing wakes {}: {}", violation.enrolment, violation.detail)));
        }
        let writes = records::decision_writes(customer, &decision);
        let timers = decision.timers;
        let outbox = decision.outbox;
        let response = decision.response;
        open_epoch
            .chain
            .push(writes, PendingDecision { command: number, customer: id.clone(), timers, outbox, response });
    }

    /// Wakes customers whose timers are due.
    pub(super) fn wake(&mut self, context: &mut ServerContext<'_>) {
        let Some(open_epoch) = &mut self.open_epoch else { return };
        let at = open_epoch.clock.max(context.at);
        let due =
            open_epoch.timers.iter().take_while(|(due, _, _)| *due <= at).map(|(_, customer, _)| customer.clone());
        let due: Vec<CustomerId> =
            due.filter(|customer| !open_epoch.waking.contains(customer)).take(WAKES_MAX).collect();
        for customer in due {
            let Some(open_epoch) = &mut self.open_epoch else { return };
            if open_epoch.waking.insert(customer.clone()) {
                self.send(&customer, CommandPurpose::Wake, CustomerCommand::Wake);
            }
        }
    }
}

/// Returns the ids of a customer's stored events, newest first.
pub(in crate::simulation) fn stored_events(
    rows: &crate::simulation::rows::SimRows,
    customer: &CustomerId,
) -> Result<Vec<MessageId>, String> {
    let inputs = records::inputs(rows, customer, u64::MAX, usize::MAX).map_err(|error| error.to_string())?;
    let message = |row: baton_customer::HistoryRow| match row.input {
        baton_customer::HistoryInput::Event { event, .. } => Some(event.message_id.clone()),
        _ => None,
    };
    Ok(inputs.into_iter().filter_map(message).collect())
}
