//! Opens and ends a shard's epochs. An epoch is one activation of the shard by a leader: it begins with an `Activate`
//! log entry, which fences earlier leaders.
//!
//! The pure [`LeadershipState`] determines when to propose that entry, open the epoch or retry. This module does the
//! I/O.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, StreamHandler, WrapFuture};
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::Epoch;
use baton_ports::events::RetryReason;
use baton_ports::record_store::Records;
use baton_ports::replica::{ReplicaLeadership, read_rows};
use baton_shard_protocol::entry::{Activate, GroupEntry};
use baton_shard_protocol::leadership::{ActivationStep, LeadershipState, PhaseGeneration};
use baton_shard_protocol::outcome::ProposalOutcome;
use baton_storage::records::{self, AddressIndexProgress, AdoptionProgress, ReadRowError};

use crate::shard::backlog::Backlogs;
use crate::shard::catch_up::CatchUpProgress;
use crate::shard::context::ShardContext;
use crate::shard::counts::ShardCounts;
use crate::shard::erasures::PendingErasures;
use crate::shard::in_flight::CommandOutcome;
use crate::shard::kill_switches::LiftedSwitchScan;
use crate::shard::writer::proposal_outcome;
use crate::shard::{ShardActor, flatten_read};

/// The first wait before activating again, after an activation failed or an epoch ended. A newly elected leader accepts
/// proposals only once its first entry is committed, which takes milliseconds.
const RETRY_AFTER_MIN: Duration = Duration::from_millis(1);

/// Within a Raft term the wait grows by half each time up to this limit, so that a shard which cannot write does not
/// spin.
const RETRY_AFTER_MAX: Duration = Duration::from_millis(100);

/// The customers of an ended epoch are dropped a few at a time, at this interval, so that other shards can use the
/// thread.
const DROP_CUSTOMERS_EVERY: Duration = Duration::from_millis(1);

/// The shard's leadership state, and the back-off of its next activation.
pub(super) struct Activation {
    /// Contains the context of the epoch while one is open.
    pub(super) leadership: LeadershipState<Rc<ShardContext>>,
    retry_after: Duration,
}

impl Default for Activation {
    fn default() -> Self {
        Self { leadership: LeadershipState::default(), retry_after: RETRY_AFTER_MIN }
    }
}

/// The shard-wide state that a leader reads from storage to open an epoch.
struct ShardMetadata {
    counts: ShardCounts,
    adoption: AdoptionProgress,
    backlogs: Backlogs,
    erasures: PendingErasures,
    requests: Vec<baton_customer::CrossCustomerRequest>,
    caught_up_at: Option<jiff::Timestamp>,
    indexed: Option<AddressIndexProgress>,
    is_converted: bool,
    writes_feed: bool,
    gauge_coverage: Option<records::GaugeCoverage>,
    journal_bounds: records::JournalBounds,
}

impl ShardMetadata {
    fn read(rows: &dyn Records) -> Result<Self, ReadRowError> {
        let erasures = PendingErasures::from_stored(records::erasures::pending(rows)?);
        let mut backlogs = records::backlogs(rows)?;
        backlogs.retain(|customer, _| !erasures.is_pending(customer));
        Ok(Self {
            counts: ShardCounts::read(rows)?,
            adoption: records::adoption(rows)?,
            backlogs: Backlogs::from_stored(backlogs),
            erasures,
            requests: records::merges::requests(rows)?,
            caught_up_at: records::caught_up_at(rows)?,
            is_converted: records::is_converted(rows)?,
            indexed: records::address_index_progress(rows)?,
            writes_feed: records::feed::state(rows)?.is_on,
            gauge_coverage: records::gauge_coverage(rows)?,
            journal_bounds: records::journal_bounds(rows)?,
        })
    }
}

/// Subscribes the actor to the leadership changes of its replica.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct FollowLeadership;

impl Handler<FollowLeadership> for ShardActor {
    type Result = ();

    fn handle(&mut self, _: FollowLeadership, ctx: &mut Context<Self>) {
        ctx.add_stream(self.ports.replica.leadership());
    }
}

impl StreamHandler<ReplicaLeadership> for ShardActor {
    fn handle(&mut self, leadership: ReplicaLeadership, ctx: &mut Context<Self>) {
        match leadership {
            ReplicaLeadership::Leading { term } => {
                tracing::info!(shard = %self.shard, term, "this node leads the shard");
                self.leave_epoch("a new term began", ctx);
                self.activation.retry_after = RETRY_AFTER_MIN;
                self.activate(ctx);
            }
            ReplicaLeadership::Following { leader } => {
                tracing::info!(shard = %self.shard, ?leader, "this node does not lead the shard");
                self.leave_epoch("leadership was lost", ctx);
                self.activation.leadership.follow();
                self.customers.standby().housekeeping_tick(&self.ports, false, &self.config);
            }
        }
        self.publish_status();
    }

    fn finished(&mut self, ctx: &mut Self::Context) {
        // The replica has stopped. Stopping this actor is left to the node.
        self.leave_epoch("the replica stopped", ctx);
        self.activation.leadership.follow();
    }
}

impl ShardActor {
    /// Ends the epoch after a failure, with a warning. A new one is opened shortly.
    pub(super) fn abort_epoch(&mut self, reason: &str, ctx: &mut Context<Self>) {
        let Some(context) = self.leading_context() else { return };
        tracing::warn!(shard = %self.shard, epoch = %context.epoch, reason, "the epoch ended");
        self.stop_deciding(ctx);
    }

    /// Ends the epoch for an expected reason, such as a shutdown or a change of leadership.
    pub(super) fn leave_epoch(&mut self, reason: &str, ctx: &mut Context<Self>) {
        let Some(context) = self.leading_context() else { return };
        tracing::info!(shard = %self.shard, epoch = %context.epoch, reason, "the epoch ended");
        self.stop_deciding(ctx);
    }

    /// Discards the epoch's state. Commands that were not proposed get `retry`, and proposed ones get their response
    /// once the outcome is known. Opens a new epoch shortly, unless leadership is lost by then.
    fn stop_deciding(&mut self, ctx: &mut Context<Self>) {
        let Some(context) = self.activation.leadership.stop() else { return };
        context.forbid_early_permits();
        context.admissions.close();
        for (send, _) in context.take_queue().into_iter().flat_map(|decided| decided.permits) {
            context.cancel_early_attempt(send);
        }
        self.clear_inherited_attempts();
        self.end_chain(&context, ctx);
        self.end_clock_step(false);
        if !self.ports.replica.is_in_succession() {
            self.customers.cancel_hand_off();
        }
        self.customers.clear();
        self.drop_retired_customers(ctx);
        self.timers.clear();
        self.deliveries.outbox.clear();
        self.adoption.stop();
        self.lifted_switches = LiftedSwitchScan::default();
        self.backlogs = Backlogs::default();
        self.erasures = PendingErasures::default();
        self.requests = super::requests::PendingRequests::default();
        // This includes commands in a customer's mailbox: they may still be decided, but are never written.
        for number in self.in_flight.not_proposed() {
            self.finish_command(number, CommandOutcome::Retry(RetryReason::NoLeader), ctx);
        }
        self.refuse_waiting_calls();
        self.activate_again_later(ctx);
        self.publish_status();
    }

    fn drop_retired_customers(&mut self, ctx: &mut Context<Self>) {
        if self.customers.drop_some_retired() {
            ctx.run_later(DROP_CUSTOMERS_EVERY, Self::drop_retired_customers);
        }
    }

    fn activate_again_later(&mut self, ctx: &mut Context<Self>) {
        let generation = self.activation.leadership.generation();
        ctx.run_later(self.next_retry_wait(), move |actor, ctx| {
            if actor.activation.leadership.is_still_activating(generation) {
                actor.activate(ctx);
            }
        });
    }

    fn next_retry_wait(&mut self) -> Duration {
        let next = (self.activation.retry_after * 3 / 2).min(RETRY_AFTER_MAX);
        std::mem::replace(&mut self.activation.retry_after, next)
    }

    fn activate(&mut self, ctx: &mut Context<Self>) {
        let generation = self.activation.leadership.activate();
        let activate = Activate { node: self.ports.node, at: self.ports.clock.now(), above: Epoch(0) };
        let applied = self.ports.replica.propose(GroupEntry::Activate(activate)).into_actor(self);
        ctx.spawn(
            applied
                .map(move |result, actor, ctx| actor.on_activate_outcome(generation, &proposal_outcome(result), ctx)),
        );
    }

    fn on_activate_outcome(&mut self, generation: PhaseGeneration, outcome: &ProposalOutcome, ctx: &mut Context<Self>) {
        match self.activation.leadership.on_activate_outcome(generation, outcome) {
            ActivationStep::Nothing => {}
            ActivationStep::Open(epoch) => self.open_when_documents_are_current(generation, epoch, ctx),
            ActivationStep::Wait => {
                tracing::debug!(shard = %self.shard, ?outcome, "the shard could not be activated yet");
                self.activate_again_later(ctx);
            }
        }
    }

    /// Opens the epoch once this node has published documents (the `definitions` of journeys and segments) at least as
    /// new as those of the shard's last batch. They are replicated separately, by the Raft group that stores the
    /// cluster's metadata.
    fn open_when_documents_are_current(&mut self, generation: PhaseGeneration, epoch: Epoch, ctx: &mut Context<Self>) {
        let gate = self.ports.replica.gate();
        let library = self.ports.library.read().map(|library| Arc::clone(&library)).ok();
        let library =
            library.filter(|newest| self.activation.leadership.may_open(generation, &gate, newest.current().version));
        // Overdue timers would fire as of now, and a catch-up could then not tell that their messages were sent before.
        let awaits_archive = self.ports.settings.read().is_ok_and(|settings| settings.awaits_archive);
        let Some(library) = library.filter(|_| !awaits_archive) else {
            ctx.run_later(self.next_retry_wait(), move |actor, ctx| {
                if actor.activation.leadership.is_still_activating(generation) {
                    actor.open_when_documents_are_current(generation, epoch, ctx);
                }
            });
            return;
        };
        if gate.epoch != epoch {
            // A restore has opened a later epoch meanwhile.
            self.activate(ctx);
            return;
        }
        let read = read_rows(Arc::clone(&self.ports.replica), |rows| ShardMetadata::read(rows)).into_actor(self);
        ctx.spawn(read.map(move |metadata, actor, ctx| {
            if !actor.activation.leadership.is_still_activating(generation) {
                return;
            }
            match flatten_read(metadata) {
                Ok(metadata) => actor.open_epoch(epoch, library, metadata, ctx),
                Err(error) => {
                    tracing::warn!(shard = %actor.shard, %error, "the shard's metadata could not be read");
                    actor.activate_again_later(ctx);
                }
            }
        }));
    }

    fn open_epoch(
        &mut self,
        epoch: Epoch,
        library: Arc<DefinitionsLibrary>,
        metadata: ShardMetadata,
        ctx: &mut Context<Self>,
    ) {
        let ShardMetadata {
            counts,
            adoption,
            backlogs,
            erasures,
            requests,
            caught_up_at,
            indexed,
            is_converted,
            writes_feed,
            gauge_coverage,
            journal_bounds,
        } = metadata;
        let at = self.ports.replica.gate().at;
        let ports = self.ports.clone();
        let attempts = Rc::clone(&self.deliveries.attempts);
        let context = ShardContext::new(self.shard, epoch, ports, library, at, attempts, ctx.address());
        self.activation.leadership.open(Rc::clone(&context));
        self.writer.open(epoch, &self.config, counts);
        self.adoption.open(adoption);
        self.backlogs = backlogs;
        self.erasures = erasures;
        self.catch_up_progress = CatchUpProgress::new(caught_up_at);
        tracing::info!(shard = %self.shard, %epoch, "the shard is active on this node");
        // This flag must be set before the first decision.
        context.writes_feed.set(writes_feed);
        context.needs_conversion.set(!is_converted);
        self.open_stats(&context, gauge_coverage, journal_bounds, ctx);
        self.open_requests(&context, requests, ctx);
        self.refill_timers(&context, ctx);
        // Messages that earlier epochs released are only on disk.
        self.deliveries.outbox.mark_unread();
        self.inherit_attempts(&context, ctx);
        self.begin_adoption(&context, ctx);
        self.open_address_index(&context, indexed, ctx);
        self.begin_conversion(&context, ctx);
        self.remove_old_rows(&context, ctx);
        self.start_erasures(&context, ctx);
        self.customers.standby().housekeeping_tick(&self.ports, true, &self.config);
        self.publish_status();
    }
}
