//! Maintains the statistics of journeys.
//!
//! Each batch has one *journal* entry with the counts that its decisions add, so they are applied exactly when the
//! decisions are. Entries are periodically *folded* into pages of totals.
//!
//! A row records that counting has begun. One scan then counts the customers who existed before, or came from a backup.
//! The next leader repeats an unfinished scan.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_ports::record_store::Records;
use baton_ports::replica::{read_rows, scan_rows};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::{CounterDelta, StatsCalendar, StatsJournalEntry};
use baton_storage::records::{self, GaugeCoverage, GaugeRecount, JournalBounds, JournalFold, ReadRowError};
use jiff::civil::Date;
use tokio::sync::oneshot;

use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::{ShardActor, ShardReadError, flatten_read};

/// The number of journal entries that triggers a fold. Every reader has to add up the unfolded entries.
const FOLD_AT: u64 = 64;

/// The most rows per write for the index of customers who need an operator's attention.
const ROWS_AT_ONCE: usize = 2_048;

/// The wait during a leadership transfer.
const TRANSFER_PAUSE: Duration = Duration::from_millis(200);
/// The wait after a scan has failed.
const RESCAN_AFTER: Duration = Duration::from_mins(10);

/// The leader's state of the statistics journal.
#[derive(Default)]
pub(super) struct StatsJournal {
    /// The number of the last entry.
    written: u64,
    /// The entry number at which the next fold starts; `None` while one is in progress.
    next_fold_at: Option<u64>,
    /// Counts that the scan found missing. They go into the next entry.
    correction: Option<StatsJournalEntry>,
    /// The day on which a fold found no expired page left.
    pruned_on: Option<Date>,
}

impl StatsJournal {
    /// Returns the journal row for the next batch, or `None` if the batch changes no count.
    pub(super) fn next_entry(&mut self, facts: impl Iterator<Item = CounterDelta>) -> Option<RowWrite> {
        let mut entry = self.correction.take().unwrap_or_default();
        entry.extend(facts);
        let entry = entry.without_zeros()?;
        self.written += 1;
        Some(records::journal_write(self.written, &entry))
    }
}

impl ShardActor {
    /// Resumes from the stored state when this node activates the shard. `coverage` is whether existing customers have
    /// been counted, or `None` if counting has not begun.
    pub(super) fn open_stats(
        &mut self,
        context: &Rc<ShardContext>,
        coverage: Option<GaugeCoverage>,
        bounds: JournalBounds,
        ctx: &mut Context<Self>,
    ) {
        self.journal = StatsJournal {
            written: bounds.written,
            next_fold_at: Some(bounds.folded + FOLD_AT),
            ..StatsJournal::default()
        };
        match coverage {
            None => self.begin_counting(context, ctx),
            Some(GaugeCoverage::Partial) => self.recount(context, ctx),
            Some(GaugeCoverage::Complete) => {}
        }
    }

    /// Records that decisions are counted from now on, and then counts the existing customers.
    fn begin_counting(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let begun_in = Rc::clone(context);
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            if matches!(outcome, CommandOutcome::Applied(..)) && actor.is_current_epoch(&begun_in) {
                actor.recount(&begun_in, ctx);
            }
        });
        self.push_rows(vec![records::gauge_coverage_write(Some(GaugeCoverage::Partial))], reply);
        self.propose_batches(context, ctx);
    }

    fn recount(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        let library = Arc::clone(&self.ports.library);
        let scan = scan_rows(Arc::clone(&self.ports.replica), move |rows| {
            // Read the documents inside the scan, so that they are at least as new as its rows.
            let library = Arc::clone(&library.read().unwrap_or_else(std::sync::PoisonError::into_inner));
            records::recount(rows, |customer| customer.gauges(&library))
        });
        ctx.spawn(scan.into_actor(self).map(move |scanned, actor, ctx| match flatten_read(scanned) {
            _ if !actor.is_current_epoch(&context) => {}
            Ok(scanned) => actor.apply_recount(&context, scanned, ctx),
            Err(error) => {
                tracing::warn!(

                    shard = %actor.shard,
                    %error,
                    "statistics are incomplete: customers could not be read"
                );
                let context = Rc::downgrade(&context);
                ctx.run_later(RESCAN_AFTER, move |actor, ctx| {
                    if let Some(context) = context.upgrade().filter(|context| actor.is_current_epoch(context)) {
                        actor.recount(&context, ctx);
                    }
                });
            }
        }));
    }

    fn apply_recount(&mut self, context: &Rc<ShardContext>, scanned: GaugeRecount, ctx: &mut Context<Self>) {
        if !self.is_current_epoch(context) {
            return;
        }
        if self.transfers.is_in_progress() {
            let context = Rc::clone(context);
            ctx.run_later(TRANSFER_PAUSE, move |actor, ctx| actor.apply_recount(&context, scanned, ctx));
            return;
        }
        self.journal.correction = scanned.correction;
        for customers in scanned.needing_attention.chunks(ROWS_AT_ONCE) {
            self.push_rows(
                customers.iter().map(|customer| records::attention_write(customer, true)).collect(),
                Box::new(|_, _, _| {}),
            );
        }
        self.write_row(context, records::gauge_coverage_write(Some(GaugeCoverage::Complete)), ctx);
    }

    /// Folds the journal if it is long enough. Once a day, that also deletes expired pages.
    pub(super) fn fold_journal(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let written = self.journal.written;
        if self.journal.next_fold_at.take_if(|due| written >= *due).is_none() {
            return;
        }
        let context = Rc::clone(context);
        let calendar = context.calendar();
        let today = calendar.day(calendar.now);
        let is_pruned = self.journal.pruned_on == Some(today);
        let read = read_rows(Arc::clone(&self.ports.replica), move |rows| fold_and_prune(rows, &calendar, is_pruned));
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| match flatten_read(read) {
            _ if !actor.is_current_epoch(&context) => {}
            Ok((fold, is_pruned)) if !actor.transfers.is_in_progress() => {
                actor.journal.pruned_on = is_pruned.then_some(today);
                actor.write_fold(&context, fold, ctx);
            }
            unwritten => {
                if let Err(error) = unwritten {
                    tracing::warn!(

                        shard = %actor.shard,
                        %error,
                        "statistics could not be aggregated"
                    );
                }
                actor.journal.next_fold_at = Some(written + FOLD_AT);
            }
        }));
    }

    fn write_fold(
        &mut self,
        context: &Rc<ShardContext>,
        JournalFold { writes, folded }: JournalFold,
        ctx: &mut Context<Self>,
    ) {
        let written_in = Rc::clone(context);
        let reply: ReplyFn = Box::new(move |actor, _, outcome| {
            if matches!(outcome, CommandOutcome::Applied(..)) && actor.is_current_epoch(&written_in) {
                actor.journal.next_fold_at = Some(folded + FOLD_AT);
            }
        });
        self.push_rows(writes, reply);
        self.propose_batches(context, ctx);
    }
}

/// Removes erased customers from the example customers that statistics list, a part at a time. `done` receives whether
/// none remain. If the shard cannot do it now, `done` receives `false` or is dropped.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct ForgetExamples {
    pub(crate) done: oneshot::Sender<Result<bool, ShardReadError>>,
}

impl Handler<ForgetExamples> for ShardActor {
    type Result = ();

    fn handle(&mut self, ForgetExamples { done }: ForgetExamples, ctx: &mut Context<Self>) {
        let Some(context) = self.deciding_context() else { return };
        // A fold changes the same rows, so none may run meanwhile.
        let Some(next_fold_at) = self.journal.next_fold_at.take() else { return };
        let scan = scan_rows(Arc::clone(&self.ports.replica), records::remove_erased_examples);
        ctx.spawn(scan.into_actor(self).map(move |scanned, actor, ctx| match flatten_read(scanned) {
            _ if !actor.is_current_epoch(&context) => {}
            Ok((rows, is_complete)) if !rows.is_empty() && !actor.transfers.is_in_progress() => {
                let written_in = Rc::clone(&context);
                let reply: ReplyFn = Box::new(move |actor, _, outcome| {
                    if matches!(outcome, CommandOutcome::Applied(..)) && actor.is_current_epoch(&written_in) {
                        actor.journal.next_fold_at = Some(next_fold_at);
                        let _ = done.send(Ok(is_complete));
                    }
                });
                actor.push_rows(rows, reply);
                actor.propose_batches(&context, ctx);
            }
            unwritten => {
                actor.journal.next_fold_at = Some(next_fold_at);
                let _ = done.send(unwritten.map(|(rows, _)| rows.is_empty()));
            }
        }));
    }
}

/// Returns the writes that fold the journal and, unless `is_pruned`, delete expired pages. The flag is true if no
/// expired page was found.
fn fold_and_prune(
    rows: &dyn Records,
    calendar: &StatsCalendar,
    is_pruned: bool,
) -> Result<(JournalFold, bool), ReadRowError> {
    let mut fold = records::fold_journal(rows, calendar)?;
    let old = if is_pruned { Vec::new() } else { records::expired_page_deletions(rows, calendar)? };
    let is_pruned = old.is_empty();
    fold.writes.splice(0..0, old);
    Ok((fold, is_pruned))
}
