//! The figures of journeys. The facts of a batch's decisions are one more row of it, so they are applied exactly when the decisions are.
//!
//! Counting begins with a row that says so. Who was there before, or came from a backup, is then counted in one walk; the next leader walks
//! again if that has not ended.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_model::format::DataFormat;
use baton_ports::record_store::Records;
use baton_ports::replica::{ReadFailed, read_rows, walk_rows};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::{Calendar, Fact, JournalEntry};
use baton_storage::records::{self, Counting, Fold, JournalPlace, ReadError, Recount};
use jiff::civil::Date;
use tokio::sync::oneshot;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// So many entries are folded together. Every reader adds up those that are not.
const FOLD_AT: u64 = 64;

/// Rows of the index of attention that go into one batch.
const ROWS_AT_ONCE: usize = 2_048;

/// The wait while leadership is transferred, and after customers could not be read.
const GO_ON_AFTER: Duration = Duration::from_millis(200);
const WALK_AGAIN_AFTER: Duration = Duration::from_mins(10);

/// The journal, in one epoch.
#[derive(Default)]
pub(super) struct Journal {
    written: u64,
    /// The entry with which the next fold begins; `None` while one is on its way.
    fold_with: Option<u64>,
    /// Goes into the next entry.
    correction: Option<JournalEntry>,
    /// The day on which no page was found that is too old.
    tidy_on: Option<Date>,
}

impl Journal {
    /// The row of the next batch, if it counts anything.
    pub(super) fn entry(&mut self, facts: impl Iterator<Item = Fact>) -> Option<RowWrite> {
        let mut entry = self.correction.take().unwrap_or_default();
        entry.extend(facts);
        let entry = entry.settled()?;
        self.written += 1;
        Some(records::journal_write(self.written, &entry))
    }
}

impl ShardActor {
    /// Goes on from what the rows say when an epoch begins.
    pub(super) fn open_figures(
        &mut self,
        context: &Rc<ShardContext>,
        (counting, place): (Option<Counting>, JournalPlace),
        ctx: &mut Context<Self>,
    ) {
        self.journal =
            Journal { written: place.written, fold_with: Some(place.folded + FOLD_AT), ..Journal::default() };
        context.counts.set(counting.is_some());
        match counting {
            None => self.begin_counting(context, ctx),
            Some(Counting::Begun) => self.recount(context, ctx),
            Some(Counting::Everybody) => {}
        }
    }

    /// Begins to count if the shard does not, and every node that may lead it next would go on.
    pub(super) fn begin_counting(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if context.counts.get() || context.format() < DataFormat::STATISTICS {
            return;
        }
        // What was decided without being counted goes first, and so is in the rows that are walked.
        self.propose_batches(context, ctx);
        context.counts.set(true);
        let begun_in = Rc::clone(context);
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            if matches!(fate, Fate::Applied(..)) && actor.leads_with(&begun_in) {
                actor.recount(&begun_in, ctx);
            }
        });
        self.push_rows(vec![records::counting_write(Some(Counting::Begun))], reply);
        self.propose_batches(context, ctx);
    }

    fn recount(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        let library = Arc::clone(&self.ports.library);
        let walk = walk_rows(Arc::clone(&self.ports.replica), move |rows| {
            // No older than any of these rows.
            let library = Arc::clone(&library.read().unwrap_or_else(std::sync::PoisonError::into_inner));
            records::recount(rows, |customer| customer.gauges(&library))
        });
        ctx.spawn(walk.into_actor(self).map(move |found, actor, ctx| match flat(found) {
            _ if !actor.leads_with(&context) => {}
            Ok(found) => actor.correct(&context, found, ctx),
            Err(error) => {
                tracing::warn!(shard = %actor.shard, error, "statistics are incomplete: customers could not be read");
                let context = Rc::downgrade(&context);
                ctx.run_later(WALK_AGAIN_AFTER, move |actor, ctx| {
                    if let Some(context) = context.upgrade().filter(|context| actor.leads_with(context)) {
                        actor.recount(&context, ctx);
                    }
                });
            }
        }));
    }

    fn correct(&mut self, context: &Rc<ShardContext>, found: Recount, ctx: &mut Context<Self>) {
        if !self.leads_with(context) {
            return;
        }
        if self.transfers.is_in_progress() {
            let context = Rc::clone(context);
            ctx.run_later(GO_ON_AFTER, move |actor, ctx| actor.correct(&context, found, ctx));
            return;
        }
        self.journal.correction = found.lacking;
        for customers in found.needing_attention.chunks(ROWS_AT_ONCE) {
            self.push_rows(
                customers.iter().map(|customer| records::attention_write(customer, true)).collect(),
                Box::new(|_, _, _| {}),
            );
        }
        self.write_row(context, records::counting_write(Some(Counting::Everybody)), ctx);
    }

    /// Folds the journal if it is long enough. Once a day that also removes old pages.
    pub(super) fn fold_journal(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let written = self.journal.written;
        if self.journal.fold_with.take_if(|due| written >= *due).is_none() {
            return;
        }
        let (context, calendar) = (Rc::clone(context), context.calendar());
        let today = calendar.day(calendar.now);
        let is_tidy = self.journal.tidy_on == Some(today);
        let read = read_rows(Arc::clone(&self.ports.replica), move |rows| fold(rows, &calendar, is_tidy));
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| match flat(read) {
            _ if !actor.leads_with(&context) => {}
            Ok((fold, is_tidy)) if !actor.transfers.is_in_progress() => {
                actor.journal.tidy_on = is_tidy.then_some(today);
                actor.write_fold(&context, fold, ctx);
            }
            unwritten => {
                if let Err(error) = unwritten {
                    tracing::warn!(shard = %actor.shard, error, "statistics could not be aggregated");
                }
                actor.journal.fold_with = Some(written + FOLD_AT);
            }
        }));
    }

    fn write_fold(&mut self, context: &Rc<ShardContext>, Fold { writes, folded }: Fold, ctx: &mut Context<Self>) {
        let written_in = Rc::clone(context);
        let reply: Reply = Box::new(move |actor, _, fate| {
            if matches!(fate, Fate::Applied(..)) && actor.leads_with(&written_in) {
                actor.journal.fold_with = Some(folded + FOLD_AT);
            }
        });
        self.push_rows(writes, reply);
        self.propose_batches(context, ctx);
    }
}

/// Removes erased customers as examples from some statistics, and answers whether that was all. If the shard cannot do it right now, the
/// answer is `false` or `done` is dropped.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct ForgetExamples {
    pub(crate) done: oneshot::Sender<Result<bool, String>>,
}

impl Handler<ForgetExamples> for ShardActor {
    type Result = ();

    fn handle(&mut self, ForgetExamples { done }: ForgetExamples, ctx: &mut Context<Self>) {
        let Some(context) = self.deciding() else { return };
        // A fold changes the same rows, so none may run meanwhile.
        let Some(fold_with) = self.journal.fold_with.take() else { return };
        let walk = walk_rows(Arc::clone(&self.ports.replica), records::forget_examples);
        ctx.spawn(walk.into_actor(self).map(move |found, actor, ctx| match flat(found) {
            _ if !actor.leads_with(&context) => {}
            Ok((rows, is_all)) if !rows.is_empty() && !actor.transfers.is_in_progress() => {
                let written_in = Rc::clone(&context);
                let reply: Reply = Box::new(move |actor, _, fate| {
                    if matches!(fate, Fate::Applied(..)) && actor.leads_with(&written_in) {
                        actor.journal.fold_with = Some(fold_with);
                        let _ = done.send(Ok(is_all));
                    }
                });
                actor.push_rows(rows, reply);
                actor.propose_batches(&context, ctx);
            }
            unwritten => {
                actor.journal.fold_with = Some(fold_with);
                let _ = done.send(unwritten.map(|(rows, _)| rows.is_empty()));
            }
        }));
    }
}

/// With whether no old page is left.
fn fold(rows: &dyn Records, calendar: &Calendar, is_tidy: bool) -> Result<(Fold, bool), ReadError> {
    let mut fold = records::fold(rows, calendar)?;
    let old = if is_tidy { Vec::new() } else { records::old_pages(rows, calendar)? };
    let is_tidy = old.is_empty();
    fold.writes.extend(old);
    Ok((fold, is_tidy))
}

fn flat<T>(read: Result<Result<T, ReadError>, ReadFailed>) -> Result<T, String> {
    read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
