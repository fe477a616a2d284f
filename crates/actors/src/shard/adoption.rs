//! Adoption: applying newly published documents (the *definitions* of journeys, segments and so on) to idle customers.
//!
//! A customer normally adopts new documents with their next event or timer. If the documents could enrol or move a
//! customer, or change their segments, the shard also sends [`CustomerCommand::Adopt`] to every customer. If they only
//! schedule journeys for segments, it visits only the members of those segments.
//!
//! The scan runs in id order, one page at a time, and pauses between pages while the node has traffic. Its progress is
//! stored, so the next leader continues it.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::CustomerCommand;
use baton_journey::affected_customers::AffectedCustomers;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{CustomerId, SegmentId};
use baton_ports::clock::MachineTime;
use baton_ports::events::RetryReason;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, OutdatedCustomers, ReadRowError};

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};

/// The number of customers read and visited at once. Twice as many would delay the other work of the shard.
const PAGE_SIZE: usize = 32;

/// The page size on a node that has received no events for [`IDLE_AFTER`].
const IDLE_PAGE_SIZE: usize = 256;
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// How often a page with busy or unreadable customers is retried. After that, they adopt the documents with their next
/// event or timer.
const TRIES_MAX: u32 = 50;

/// The pause after a page, as a multiple of its duration, if the node received events meanwhile.
const PAUSE_FACTOR: u32 = 4;

/// The wait before retrying a page with busy customers, or during a leadership transfer.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// After this many publishes that affect no idle customer, the newest is recorded as adopted, so that the older ones
/// need not be loaded again.
const UNRECORDED_VERSIONS_MAX: u64 = 8;

/// The state of a shard's adoption scan.
#[derive(Default)]
pub(super) struct AdoptionScan {
    progress: records::AdoptionProgress,
    /// The version that is being adopted; `None` if no scan is running.
    in_progress: Option<DefinitionsVersion>,
    /// The segments whose members are visited; `None` if all customers are.
    segments: Option<BTreeSet<SegmentId>>,
    /// How often the current page has been retried.
    tries: u32,
}

impl AdoptionScan {
    /// Resumes from the stored progress when this node activates the shard.
    pub(super) fn open(&mut self, progress: records::AdoptionProgress) {
        *self = Self { progress, ..Self::default() };
    }

    /// Abandons the scan when this node stops deciding.
    pub(super) fn stop(&mut self) {
        self.in_progress = None;
    }

    /// Returns whether a scan is running.
    pub(super) fn is_in_progress(&self) -> bool {
        self.in_progress.is_some()
    }
}

/// A page of customers whose commands are in flight.
struct PendingPage {
    version: DefinitionsVersion,
    /// The page starts after this customer; `None` on the first page.
    after: Option<CustomerId>,
    /// The next page starts after this customer; `None` on the last page.
    last: Option<CustomerId>,
    started_at: MachineTime,
    remaining: Cell<usize>,
    /// Whether a customer was too busy, so that the page must be repeated.
    needs_retry: Cell<bool>,
}

impl ShardActor {
    /// Starts a scan if the current documents affect idle customers who have not adopted them.
    pub(super) fn begin_adoption(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let library = Arc::clone(&context.library.borrow());
        let version = library.current().version;
        let progress = &self.adoption.progress;
        if progress.adopted_by_all >= version || self.adoption.in_progress == Some(version) || self.is_catching_up() {
            return;
        }
        let affected = library.affected_since(progress.adopted_by_all);
        if affected == AffectedCustomers::None {
            if version.0 - progress.adopted_by_all.0 >= UNRECORDED_VERSIONS_MAX {
                self.record_adoption(
                    context,
                    |progress| *progress = records::AdoptionProgress { adopted_by_all: version, ..Default::default() },
                    ctx,
                );
            }
            return;
        }
        let reached = progress.reached.as_ref().filter(|(reached, _)| *reached == version);
        let after = reached.map(|(_, customer)| customer.clone());
        self.adoption.segments = match affected {
            AffectedCustomers::Members(segments) => Some(segments),
            _ => None,
        };
        self.adoption.in_progress = Some(version);
        let segments = self.adoption.segments.as_ref().map(tracing::field::debug);
        tracing::info!(shard = %self.shard, %version, segments, "applying the published documents to customers");
        self.read_adoption_page(context, version, after, ctx);
    }

    /// Reads and visits the next page of customers who have not adopted `version`.
    fn read_adoption_page(
        &mut self,
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        after: Option<CustomerId>,
        ctx: &mut Context<Self>,
    ) {
        if !self.is_current_epoch(context) || self.adoption.in_progress != Some(version) {
            return;
        }
        if self.transfers.is_in_progress() {
            return Self::continue_adoption_later(context, version, after, RETRY_AFTER, ctx);
        }
        let replica = Arc::clone(&self.ports.replica);
        let cursor = after.clone();
        let segments = self.adoption.segments.clone();
        let page_size =
            if self.ports.traffic.had_call(IDLE_AFTER, context.machine_now()) { PAGE_SIZE } else { IDLE_PAGE_SIZE };
        let read = read_rows(replica, move |rows| match segments {
            Some(segments) => next_members(rows, &segments, cursor.as_ref(), page_size),
            None => records::outdated_customers(rows, version, cursor.as_ref(), page_size),
        });
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |page, actor, ctx| {
            if !actor.is_current_epoch(&context) {
                return;
            }
            match page {
                Ok(Ok(OutdatedCustomers { customers, last: None })) if customers.is_empty() => {
                    actor.finish_adoption(&context, version, ctx);
                }
                Ok(Ok(OutdatedCustomers { customers, last })) if customers.is_empty() => {
                    actor.read_adoption_page(&context, version, last, ctx);
                }
                Ok(Ok(page)) => actor.adopt_page(&context, version, after, page, ctx),
                Ok(Err(error)) => actor.abort_epoch(&format!("customers could not be read: {error}"), ctx),
                Err(error) => actor.abort_epoch(&format!("customers could not be read: {error}"), ctx),
            }
        }));
    }

    fn adopt_page(
        &mut self,
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        after: Option<CustomerId>,
        page: OutdatedCustomers,
        ctx: &mut Context<Self>,
    ) {
        let OutdatedCustomers { customers, last } = page;
        let remaining = Cell::new(customers.len());
        let started_at = context.machine_now();
        let pending =
            Rc::new(PendingPage { version, after, last, started_at, remaining, needs_retry: Cell::new(false) });
        for customer in &customers {
            let pending = Rc::clone(&pending);
            let sent_in = Rc::clone(context);
            let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
                // A parked customer (suspended after failed decisions) adopts the documents when they are resumed.
                let busy = matches!(outcome, CommandOutcome::Retry(RetryReason::CustomerBusy | RetryReason::ShardBusy));
                pending.needs_retry.set(pending.needs_retry.get() || busy);
                pending.remaining.set(pending.remaining.get() - 1);
                if pending.remaining.get() == 0 && actor.is_current_epoch(&sent_in) {
                    actor.finish_adoption_page(&sent_in, &pending, ctx);
                }
            });
            self.send_command(context, customer, CustomerCommand::Adopt, reply, ctx);
        }
    }

    fn finish_adoption_page(&mut self, context: &Rc<ShardContext>, pending: &PendingPage, ctx: &mut Context<Self>) {
        let PendingPage { version, after, last, started_at, needs_retry, .. } = pending;
        if needs_retry.get() && self.adoption.tries < TRIES_MAX {
            self.adoption.tries += 1;
            return Self::continue_adoption_later(context, *version, after.clone(), RETRY_AFTER, ctx);
        }
        self.adoption.tries = 0;
        let Some(last) = last else { return self.finish_adoption(context, *version, ctx) };
        self.record_adoption(context, |progress| progress.reached = Some((*version, last.clone())), ctx);
        let now = context.machine_now();
        let took = now.since(*started_at);
        let pause = if self.clock_step.is_none() && self.ports.traffic.had_call(took, now) {
            took * PAUSE_FACTOR
        } else {
            Duration::ZERO
        };
        Self::continue_adoption_later(context, *version, Some(last.clone()), pause, ctx);
    }

    fn finish_adoption(&mut self, context: &Rc<ShardContext>, version: DefinitionsVersion, ctx: &mut Context<Self>) {
        if self.adoption.in_progress != Some(version) {
            return;
        }
        self.adoption.in_progress = None;
        self.record_adoption(
            context,
            |progress| *progress = records::AdoptionProgress { adopted_by_all: version, reached: None },
            ctx,
        );
        tracing::info!(shard = %self.shard, %version, "the published documents have been applied to all customers");
        self.publish_status();
        self.continue_clock_step(ctx);
    }

    fn record_adoption(
        &mut self,
        context: &Rc<ShardContext>,
        change: impl FnOnce(&mut records::AdoptionProgress),
        ctx: &mut Context<Self>,
    ) {
        change(&mut self.adoption.progress);
        self.write_row(context, records::adoption_write(&self.adoption.progress), ctx);
    }

    fn continue_adoption_later(
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        after: Option<CustomerId>,
        pause: Duration,
        ctx: &mut Context<Self>,
    ) {
        let context = Rc::clone(context);
        ctx.run_later(pause, move |actor, ctx| actor.read_adoption_page(&context, version, after, ctx));
    }
}

/// Returns the next page of members of any of the segments, in id order. A customer who joins later adopts the
/// documents in that decision.
fn next_members(
    rows: &dyn Records,
    segments: &BTreeSet<SegmentId>,
    after: Option<&CustomerId>,
    page_size: usize,
) -> Result<OutdatedCustomers, ReadRowError> {
    let mut members = BTreeSet::new();
    for segment in segments {
        members.extend(records::members(rows, segment, after, page_size)?);
    }
    let customers: Vec<_> = members.into_iter().take(page_size).collect();
    Ok(OutdatedCustomers { last: customers.last().cloned(), customers })
}
