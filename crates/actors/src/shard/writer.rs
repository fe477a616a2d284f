//! The writer of a shard: hands decisions to the chain of the epoch, proposes what it says, and acts on what was applied.
//!
//! The rules are those of `baton_shard_protocol::chain`; here are the effects: timers armed, sends released, callers answered, all of
//! it only once the batch is applied.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_customer::{CommandResponse, TimerChange};
use baton_model::feed::FeedPosition;
use baton_model::ids::{Epoch, Seq};
use baton_ports::clock::MachineTime;
use baton_ports::events::RetryReason;
use baton_ports::replica::ProposeError;
use baton_shard_protocol::chain::{Arrivals, Bounds, Chain, Next, Settled, Stamp};
use baton_shard_protocol::entry::{Applied, Batch, Entry, RowWrite};
use baton_shard_protocol::outcome::{Outcome, Told};
use baton_shard_protocol::past::Past;
use baton_stats::Fact;
use baton_storage::records::feed::customers::{self as feed, CustomerEntry};

use super::counts::Change;
use crate::config::ActorsConfig;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::counts::Counts;
use crate::shard::decided::{CommandNumber, Decided, Fate, QueueChange, Reply};
use crate::shard::delivery::WaitingSend;

/// A batch of fewer decisions lingers for more.
const LINGER_BELOW: usize = 64;

/// How long it lingers while others are being made, or while another batch is in flight: an entry of the log costs as much CPU as dozens
/// of decisions. A decision that comes alone is proposed at once.
const LINGER: Duration = Duration::from_millis(5);

/// How long the outcomes of attempts linger for anything else to write. After a crash their sends are attempted again under the same id.
const LINGER_UNAWAITED: Duration = Duration::from_millis(25);

/// Tells the shard that decisions wait.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Flush;

/// Decisions on their way.
#[derive(Default)]
pub(crate) struct Writer {
    /// That of the current epoch.
    chain: Option<Chain<Item>>,
    counts: Counts,
    /// Those of epochs that have ended here, until all is heard of them.
    past: BTreeMap<Epoch, Past<Item>>,
    /// When the batch that lingers is looked at again.
    lingers_until: Option<MachineTime>,
}

/// What a batch is waited for.
#[expect(clippy::large_enum_variant, reason = "nearly all are decisions")]
enum Item {
    /// A decision takes effect.
    Decision(Decided),
    /// Something of the shard itself has become part of its order, such as its documents.
    Own(CommandNumber),
}

impl Item {
    fn take_facts(&mut self) -> Vec<Fact> {
        match self {
            Self::Decision(decided) => std::mem::take(&mut decided.facts),
            Self::Own(_) => Vec::new(),
        }
    }

    fn take_feed(&mut self) -> Vec<CustomerEntry> {
        match self {
            Self::Decision(decided) => std::mem::take(&mut decided.feed),
            Self::Own(_) => Vec::new(),
        }
    }

    fn take_changes(&mut self) -> Vec<Change> {
        match self {
            Self::Decision(decided) => std::mem::take(&mut decided.changes),
            Self::Own(_) => Vec::new(),
        }
    }

    fn command(&self) -> CommandNumber {
        match self {
            Self::Decision(decided) => decided.command,
            Self::Own(command) => *command,
        }
    }
}

impl Writer {
    /// Begins the chain of an epoch.
    pub(super) fn open(&mut self, epoch: Epoch, config: &ActorsConfig, counts: Counts) {
        let bounds = Bounds {
            in_flight_max: config.proposals_in_flight_max,
            decisions_max: config.batch_decisions_max,
            bytes_max: config.batch_bytes_max,
            linger_below: LINGER_BELOW,
            linger: LINGER,
            linger_unawaited: LINGER_UNAWAITED,
        };
        self.chain = Some(Chain::new(epoch, bounds));
        self.counts = counts;
    }

    /// The last batch applied in this epoch.
    pub(crate) fn applied(&self) -> Seq {
        self.chain.as_ref().map_or(Seq(0), Chain::taken)
    }

    /// Whether nothing is on its way.
    pub(crate) fn is_quiet(&self) -> bool {
        self.chain.as_ref().is_none_or(Chain::is_quiet)
    }

    /// Gives what to do with all that waits.
    fn next(&mut self, context: &ShardContext, arrivals: Arrivals) -> Next<Item> {
        let Some(chain) = &mut self.chain else { return Next::Nothing };
        let definitions_version = context.version();
        let at = context.now();
        let since = context.machine_now().0;
        chain.next(Stamp { definitions_version, at, since }, arrivals)
    }
}

impl ShardActor {
    /// Writes a batch without rows, so that the shard's documents become part of its order.
    pub(super) fn write_alone(&mut self, context: &Rc<ShardContext>, number: CommandNumber, ctx: &mut Context<Self>) {
        if let Some(chain) = &mut self.writer.chain {
            chain.push_barrier(Item::Own(number));
        }
        self.propose_batches(context, ctx);
    }

    /// Writes a row that is no customer's.
    pub(super) fn write_row(&mut self, context: &Rc<ShardContext>, row: RowWrite, ctx: &mut Context<Self>) {
        self.push_rows(vec![row], Box::new(|_, _, _| {}));
        self.propose_batches(context, ctx);
    }

    /// Has rows that are no decision's go into the next batch. Only while the shard decides.
    pub(super) fn push_rows(&mut self, rows: Vec<RowWrite>, reply: Reply) {
        let number = self.in_flight.begin(reply, None);
        if let Some(chain) = &mut self.writer.chain {
            chain.push(rows, Item::Own(number));
        }
    }

    /// Takes what was decided, and proposes what waits, as far as the bounds allow.
    pub(super) fn propose_batches(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        while self.leads_with(context) {
            self.take_decided(context, ctx);
            match self.writer.next(context, self.arrivals()) {
                Next::Nothing => return,
                Next::Linger(time) => return self.propose_later(context, time, ctx),
                Next::Propose(batch) => self.propose(context, batch, ctx),
                Next::TakeEffect(items) => self.take_effect(context, self.writer.applied(), items, ctx),
            }
        }
    }

    pub(super) fn take_decided(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let Some(chain) = &mut self.writer.chain else { return };
        let mut spent = Vec::new();
        for mut decided in context.take_queue() {
            self.in_flight.decided(decided.command);

            // Nobody waits for an outcome, unless it holds a provider's slot.
            let holds_slot = decided.settles.filter(|send| context.admissions.is_spent(*send));
            let writes = std::mem::take(&mut decided.writes);
            let awaited = decided.settles.is_none() || holds_slot.is_some();
            let item = Item::Decision(decided);
            if awaited {
                chain.push(writes, item);
            } else {
                chain.push_unawaited(writes, item);
            }
            spent.extend(holds_slot);
        }
        for send in spent {
            self.pass_on_spent(context, send, ctx);
        }
    }

    /// Whether more decisions come while a batch lingers.
    fn arrivals(&self) -> Arrivals {
        if self.walk.is_some() || self.transfers.is_in_progress() {
            Arrivals::Blocked
        } else if self.in_flight.undecided() > 0 {
            Arrivals::Expected
        } else {
            Arrivals::Unknown
        }
    }

    fn propose_later(&mut self, context: &ShardContext, after: Duration, ctx: &mut Context<Self>) {
        let at = MachineTime(context.machine_now().0 + after);
        if self.writer.lingers_until.is_some_and(|sooner| sooner <= at) {
            return;
        }
        self.writer.lingers_until = Some(at);
        ctx.run_later(after, move |actor, ctx| {
            actor.writer.lingers_until.take_if(|known| *known == at);
            if let Some(context) = actor.leading() {
                actor.make_progress(&context, ctx);
            }
        });
    }

    fn propose(&mut self, context: &Rc<ShardContext>, mut batch: Batch, ctx: &mut Context<Self>) {
        let seq = batch.seq;
        let items = self.writer.chain.iter_mut().flat_map(|chain| chain.items_mut(seq));
        batch.writes.extend(self.journal.entry(items.flat_map(Item::take_facts)));
        let items = self.writer.chain.iter_mut().flat_map(|chain| chain.items_mut(seq));
        batch.writes.extend(self.writer.counts.add(items.flat_map(Item::take_changes), &context.library.borrow()));
        if context.writes_feed.get() {
            let items = self.writer.chain.iter_mut().flat_map(|chain| chain.items_mut(seq));
            let entries = items.flat_map(Item::take_feed).collect();
            batch.writes.extend(feed::batch_writes(
                FeedPosition::batch_start(batch.epoch, seq),
                self.ports.clock.wall_now(),
                entries,
            ));
        }
        let items = self.writer.chain.iter().flat_map(|chain| chain.items(seq));
        let mut decisions = 0;
        for item in items {
            self.in_flight.proposed(item.command());
            decisions += usize::from(matches!(item, Item::Decision(_)));
        }
        if decisions > 0 {
            self.ports.observer.proposed(decisions);
        }
        let applied = self.ports.replica.propose(Entry::Batch(batch)).into_actor(self);
        let batch_context = Rc::clone(context);
        ctx.spawn(applied.map(move |result, actor, ctx| actor.heard(&batch_context, seq, outcome(result), ctx)));
    }

    /// A batch was heard of.
    fn heard(&mut self, context: &Rc<ShardContext>, seq: Seq, outcome: Outcome, ctx: &mut Context<Self>) {
        if !self.leads_with(context) {
            self.heard_late(context, seq, &outcome, ctx);
            return;
        }
        if let Some(chain) = &mut self.writer.chain {
            chain.heard(seq, outcome);
        }
        while self.leads_with(context) {
            match self.writer.chain.as_mut().and_then(Chain::settle) {
                None => return,
                Some(Settled::Taken(seq, items)) => {
                    self.take_effect(context, seq, items, ctx);
                    self.fold_journal(context, ctx);
                    self.make_progress(context, ctx);
                }
                Some(Settled::Broken(seq, outcome)) => {
                    self.end_epoch(&format!("batch {seq} was not accepted: {outcome:?}"), ctx);
                }
            }
        }
    }

    /// Whether the epoch of that context is the one that this shard decides in.
    pub(super) fn leads_with(&self, context: &Rc<ShardContext>) -> bool {
        self.activation.course.leading().is_some_and(|leading| Rc::ptr_eq(leading, context))
    }

    /// Ends the chain with its epoch: tells whoever can be told, and keeps the rest until it is heard of.
    pub(super) fn end_chain(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.writer.lingers_until = None;
        let Some(chain) = self.writer.chain.take() else { return };
        let (told, past) = chain.end();
        if !past.is_over() {
            self.writer.past.insert(context.epoch, past);
        }
        self.tell(context, told, ctx);
    }

    fn heard_late(&mut self, context: &Rc<ShardContext>, seq: Seq, outcome: &Outcome, ctx: &mut Context<Self>) {
        let Some(past) = self.writer.past.get_mut(&context.epoch) else { return };
        let told = past.heard(seq, outcome);
        if past.is_over() {
            self.writer.past.remove(&context.epoch);
        }
        self.tell(context, told, ctx);
    }

    /// Answers and nothing else: timers and sends are read again with the next epoch.
    fn tell(&mut self, context: &Rc<ShardContext>, told: Vec<(Item, Told)>, ctx: &mut Context<Self>) {
        for (item, told) in told {
            let fate = |answer: CommandResponse| match told {
                Told::Applied(seq) => Fate::of(answer, self.position(context, seq)),
                Told::Retry => Fate::Retry(RetryReason::NoLeader),
                Told::Unknown => Fate::Unknown(answer),
            };
            match item {
                Item::Decision(Decided { command, customer, answer, permits, mut commit, .. }) => {
                    if !matches!(told, Told::Applied(_)) {
                        commit.fail("leadership_lost");
                    }
                    let fate_of_command = fate(answer);
                    let permits: Vec<_> = permits.into_iter().map(|(send, permit)| (send, fate(permit))).collect();
                    for (send, permit) in permits {
                        let waiting = WaitingSend::new(send, customer.clone(), context.machine_now());
                        self.permit_answered(context, waiting, permit, ctx);
                    }
                    self.answer(command, fate_of_command, ctx);
                }
                Item::Own(command) => self.answer(command, fate(CommandResponse::Done), ctx),
            }
        }
    }

    /// What waited for batch `seq` takes effect.
    fn take_effect(&mut self, context: &Rc<ShardContext>, seq: Seq, items: Vec<Item>, ctx: &mut Context<Self>) {
        let position = self.position(context, seq);
        for item in items {
            match item {
                Item::Decision(decided) => self.decision_applied(context, seq, decided, ctx),
                Item::Own(number) => self.answer(number, Fate::Applied(CommandResponse::Done, position), ctx),
            }
        }
    }

    /// A decision is durable: its timers are armed, its sends released, and whoever asked is told.
    fn decision_applied(&mut self, context: &Rc<ShardContext>, seq: Seq, decided: Decided, ctx: &mut Context<Self>) {
        let Decided { command, customer, timers, outbox, requests, answer, mut permits, commit, .. } = decided;
        self.requests.add(requests);
        let position = self.position(context, seq);
        for change in timers {
            match change {
                TimerChange::Arm { due, timer } => self.timers.near.arm((due, customer.clone(), timer)),
                TimerChange::Disarm { due, timer } => self.timers.disarm(&(due, customer.clone(), timer)),
            }
        }
        for change in outbox {
            match change {
                QueueChange::Release(send, queue) => {
                    let permit = permits.iter().position(|(permitted, _)| *permitted == send);
                    let permit = permit.map(|at| Fate::of(permits.swap_remove(at).1, position));
                    let mut waiting = WaitingSend::new(send, customer.clone(), context.machine_now());
                    waiting.trace = commit.trace();
                    self.released(context, waiting, queue, permit, ctx);
                }
                QueueChange::Withdraw(send) => self.deliveries.outbox.withdraw(send),
            }
        }
        self.answer(command, Fate::of(answer, position), ctx);
    }

    /// Ends the epoch if a proposal is in flight for too long.
    pub(super) fn end_if_overdue(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let now = context.machine_now().0;
        let longest = self.config.proposal_timeout;
        let overdue = self.writer.chain.as_ref().and_then(|chain| chain.overdue(now, longest));
        if let Some(seq) = overdue {
            self.end_epoch(&format!("batch {seq} was not applied within {longest:?}"), ctx);
        }
    }
}

/// What the port says of an entry, in the words of the chain.
pub(super) fn outcome(result: Result<Applied, ProposeError>) -> Outcome {
    match result {
        Ok(applied) => Outcome::Applied(applied),
        Err(error @ (ProposeError::NotLeading { .. } | ProposeError::Busy)) => {
            Outcome::NotAppended { reason: error.to_string() }
        }
        Err(error @ (ProposeError::Unknown { .. } | ProposeError::Stopped { .. })) => {
            Outcome::Unknown { reason: error.to_string() }
        }
    }
}

impl Handler<Flush> for ShardActor {
    type Result = ();

    fn handle(&mut self, _: Flush, ctx: &mut Context<Self>) {
        if let Some(context) = self.leading() {
            self.make_progress(&context, ctx);
        }
    }
}
