//! How a shard comes to decide, and how it stops: the world around its course (`baton_shard_protocol::course`).
//!
//! The course says when an `Activate` is proposed, an epoch opened, or tried again; here that is done.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, StreamHandler, WrapFuture};
use baton_journey::library::Library;
use baton_model::ids::Epoch;
use baton_ports::events::RetryReason;
use baton_ports::record_store::Records;
use baton_ports::replica::{Leadership, read_rows};
use baton_shard_protocol::course::{Course, Next, Round};
use baton_shard_protocol::entry::{Activate, Entry};
use baton_shard_protocol::outcome::Outcome;
use baton_storage::records::{self, Adoption, Indexed, ReadError};

use crate::shard::ShardActor;
use crate::shard::backlog::Backlogs;
use crate::shard::catch_up::CatchingUp;
use crate::shard::context::ShardContext;
use crate::shard::conversion::Conversion;
use crate::shard::counts::Counts;
use crate::shard::decided::Fate;
use crate::shard::erasures::Erasures;
use crate::shard::unheld::Unheld;
use crate::shard::writer::outcome;

/// The wait before an epoch is opened again after one could not be opened or has ended. A leader that was just elected takes
/// entries only once its first one is committed, which is a matter of milliseconds.
const RETRY_AFTER_MIN: Duration = Duration::from_millis(1);

/// The wait grows by half each time, up to this within a term, so that a shard which cannot write does not spin.
const RETRY_AFTER_MAX: Duration = Duration::from_millis(100);

/// How often some of the actors of an epoch that is over end, so that the thread has time for other shards.
const ACTORS_END_EVERY: Duration = Duration::from_millis(1);

/// Whether a shard decides here, and when it is tried again to open an epoch.
pub(super) struct Activation {
    /// Has the context of the epoch.
    pub(super) course: Course<Rc<ShardContext>>,
    retry_after: Duration,
}

impl Default for Activation {
    fn default() -> Self {
        Self { course: Course::default(), retry_after: RETRY_AFTER_MIN }
    }
}

/// What a shard knows of itself when an epoch begins.
struct Known {
    counts: Counts,
    adoption: Adoption,
    backlogs: Backlogs,
    erasures: Erasures,
    requests: Vec<baton_customer::CrossCustomerRequest>,
    caught_up_at: Option<jiff::Timestamp>,
    indexed: Option<Indexed>,
    is_converted: bool,
    writes_feed: bool,
    figures: (Option<records::Counting>, records::JournalPlace),
}

impl Known {
    fn read(rows: &dyn Records) -> Result<Self, ReadError> {
        let erasures = Erasures::of(records::erasures::pending(rows)?);
        let mut backlogs = records::backlogs(rows)?;
        backlogs.retain(|customer, _| !erasures.is_pending(customer));
        Ok(Self {
            counts: Counts::read(rows)?,
            adoption: records::adoption(rows)?,
            backlogs: Backlogs::of(backlogs),
            erasures,
            requests: records::merges::requests(rows)?,
            caught_up_at: records::caught_up_at(rows)?,
            is_converted: records::is_converted(rows)?,
            indexed: records::indexed(rows)?,
            writes_feed: records::feed::state(rows)?.is_on,
            figures: (records::counting(rows)?, records::journal_place(rows)?),
        })
    }
}

/// Tells the shard to listen to who leads.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct FollowLeadership;

impl Handler<FollowLeadership> for ShardActor {
    type Result = ();

    fn handle(&mut self, _: FollowLeadership, ctx: &mut Context<Self>) {
        ctx.add_stream(self.ports.replica.leadership());
    }
}

impl StreamHandler<Leadership> for ShardActor {
    fn handle(&mut self, leadership: Leadership, ctx: &mut Context<Self>) {
        match leadership {
            Leadership::Leading { term } => {
                tracing::info!(shard = %self.shard, term, "this node leads the shard");
                self.leave_epoch("a new term began", ctx);
                self.activation.retry_after = RETRY_AFTER_MIN;
                self.activate(ctx);
            }
            Leadership::Following { leader } => {
                tracing::info!(shard = %self.shard, ?leader, "this node does not lead the shard");
                self.leave_epoch("leadership was lost", ctx);
                self.activation.course.follow();
                self.customers.standby().housekeeping_tick(&self.ports, false, &self.config);
            }
        }
        self.publish_status();
    }

    fn finished(&mut self, ctx: &mut Self::Context) {
        // The replica has stopped. Its node decides what becomes of this actor.
        self.leave_epoch("the replica stopped", ctx);
        self.activation.course.follow();
    }
}

impl ShardActor {
    /// Ends the epoch because something failed; a new one is opened after a moment.
    pub(super) fn end_epoch(&mut self, reason: &str, ctx: &mut Context<Self>) {
        let Some(context) = self.leading() else { return };
        tracing::warn!(shard = %self.shard, epoch = %context.epoch, reason, "the epoch ended");
        self.stop_deciding(ctx);
    }

    /// Ends the epoch because somebody asked for it, or another one begins.
    pub(super) fn leave_epoch(&mut self, reason: &str, ctx: &mut Context<Self>) {
        let Some(context) = self.leading() else { return };
        tracing::info!(shard = %self.shard, epoch = %context.epoch, reason, "the epoch ended");
        self.stop_deciding(ctx);
    }

    /// Stops deciding. What was not proposed is certainly not applied; what is in flight is answered when its fate is
    /// known. Opens a new epoch after a moment, unless leadership is lost by then.
    fn stop_deciding(&mut self, ctx: &mut Context<Self>) {
        let Some(context) = self.activation.course.stop() else { return };
        context.permit_none_ahead();
        context.admissions.close();
        for (send, _) in context.take_queue().into_iter().flat_map(|decided| decided.permits) {
            context.give_up_attempt(send);
        }
        self.end_inheritance();
        self.end_chain(&context, ctx);
        self.end_walk(false);
        if !self.ports.replica.is_in_succession() {
            self.customers.cancel_hand_off();
        }
        self.customers.clear();
        self.end_customer_actors(ctx);
        self.timers.clear();
        self.deliveries.outbox.clear();
        self.adoption.stop();
        self.unheld = Unheld::default();
        self.backlogs = Backlogs::default();
        self.erasures = Erasures::default();
        self.requests = super::requests::Requests::default();
        // Also those that wait in a customer's mailbox: whatever it still decides, nobody writes.
        for number in self.in_flight.not_proposed() {
            self.answer(number, Fate::Retry(RetryReason::NoLeader), ctx);
        }
        self.refuse_waiting_calls();
        self.activate_again_later(ctx);
        self.publish_status();
    }

    fn end_customer_actors(&mut self, ctx: &mut Context<Self>) {
        if self.customers.end_some() {
            ctx.run_later(ACTORS_END_EVERY, Self::end_customer_actors);
        }
    }

    fn activate_again_later(&mut self, ctx: &mut Context<Self>) {
        let round = self.activation.course.round();
        ctx.run_later(self.next_reactivation(), move |actor, ctx| {
            if actor.activation.course.again(round) {
                actor.activate(ctx);
            }
        });
    }

    fn next_reactivation(&mut self) -> Duration {
        let next = (self.activation.retry_after * 3 / 2).min(RETRY_AFTER_MAX);
        std::mem::replace(&mut self.activation.retry_after, next)
    }

    fn activate(&mut self, ctx: &mut Context<Self>) {
        let round = self.activation.course.activate();
        let activate = Activate { node: self.ports.node, at: self.ports.clock.now(), above: Epoch(0) };
        let applied = self.ports.replica.propose(Entry::Activate(activate)).into_actor(self);
        ctx.spawn(applied.map(move |result, actor, ctx| actor.activated(round, &outcome(result), ctx)));
    }

    fn activated(&mut self, round: Round, outcome: &Outcome, ctx: &mut Context<Self>) {
        match self.activation.course.activated(round, outcome) {
            Next::Nothing => {}
            Next::Open(epoch) => self.open_when_documents_are_here(round, epoch, ctx),
            Next::Wait => {
                tracing::debug!(shard = %self.shard, ?outcome, "the shard could not be activated yet");
                self.activate_again_later(ctx);
            }
        }
    }

    /// A leader whose documents are older than the shard's waits for its system replica.
    fn open_when_documents_are_here(&mut self, round: Round, epoch: Epoch, ctx: &mut Context<Self>) {
        let gate = self.ports.replica.gate();
        let library = self.ports.library.read().map(|library| Arc::clone(&library)).ok();
        let library = library.filter(|newest| self.activation.course.may_open(round, &gate, newest.current().version));
        let Some(library) = library else {
            ctx.run_later(self.next_reactivation(), move |actor, ctx| {
                if actor.activation.course.again(round) {
                    actor.open_when_documents_are_here(round, epoch, ctx);
                }
            });
            return;
        };
        if gate.epoch != epoch {
            // Rows were restored meanwhile, under epochs of their own.
            self.activate(ctx);
            return;
        }
        let read = read_rows(Arc::clone(&self.ports.replica), |rows| Known::read(rows)).into_actor(self);
        ctx.spawn(read.map(move |known, actor, ctx| {
            if !actor.activation.course.again(round) {
                return;
            }
            match known.map_err(|error| error.to_string()).and_then(|known| known.map_err(|error| error.to_string())) {
                Ok(known) => actor.open(epoch, library, known, ctx),
                Err(error) => {
                    tracing::warn!(shard = %actor.shard, error, "the shard's metadata could not be read");
                    actor.activate_again_later(ctx);
                }
            }
        }));
    }

    fn open(&mut self, epoch: Epoch, library: Arc<Library>, known: Known, ctx: &mut Context<Self>) {
        let Known {
            counts,
            adoption,
            backlogs,
            erasures,
            requests,
            caught_up_at,
            indexed,
            is_converted,
            writes_feed,
            figures,
        } = known;
        let at = self.ports.replica.gate().at;
        let ports = self.ports.clone();
        let attempts = Rc::clone(&self.deliveries.attempts);
        let context = ShardContext::new(self.shard, epoch, ports, library, at, attempts, ctx.address());
        self.activation.course.open(Rc::clone(&context));
        self.writer.open(epoch, &self.config, counts);
        self.adoption.open(adoption);
        self.backlogs = backlogs;
        self.erasures = erasures;
        self.catching_up = CatchingUp::new(caught_up_at);
        tracing::info!(shard = %self.shard, %epoch, "the shard is active on this node");
        // Before anything is decided.
        context.writes_feed.set(writes_feed);
        if is_converted {
            context.conversion.set(Conversion::Done);
        }
        self.open_figures(&context, figures, ctx);
        self.open_requests(&context, requests, ctx);
        self.refill_timers(&context, ctx);
        // What was released before this epoch is on the disk.
        self.deliveries.outbox.mark_unread();
        self.inherit_attempts(&context, ctx);
        self.let_everybody_look(&context, ctx);
        self.open_index(&context, indexed, ctx);
        self.begin_conversion(&context, ctx);
        self.remove_old_rows(&context, ctx);
        self.start_erasures(&context, ctx);
        self.customers.standby().housekeeping_tick(&self.ports, true, &self.config);
        self.publish_status();
    }
}
