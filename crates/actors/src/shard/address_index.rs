//! Builds the index from addresses, lists and groups to customers.
//!
//! Every decision maintains it. Customers who were stored before their shard had the index are backfilled page by page,
//! straight from storage. A row records the progress, so that the next leader continues the backfill.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_ports::replica::read_rows_ahead;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{self, AddressIndexProgress};

use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::{ShardActor, flatten_read};

/// The number of customers indexed in one batch: at most half a megabyte of rows.
const PAGE_SIZE: usize = 512;

/// The wait while leadership is transferred.
const TRANSFER_PAUSE: Duration = Duration::from_millis(200);

impl ShardActor {
    /// Resumes from the stored progress when this node activates the shard. `None` means that the index was never
    /// started.
    pub(super) fn open_address_index(
        &mut self,
        context: &Rc<ShardContext>,
        indexed: Option<AddressIndexProgress>,
        ctx: &mut Context<Self>,
    ) {
        match indexed {
            None => self.write_index_page(context, Vec::new(), AddressIndexProgress::UpTo(None), ctx),
            Some(progress) => self.index_next_page(context, progress, ctx),
        }
    }

    fn index_next_page(&mut self, context: &Rc<ShardContext>, progress: AddressIndexProgress, ctx: &mut Context<Self>) {
        if progress == AddressIndexProgress::Complete || !self.is_current_epoch(context) {
            return;
        }
        let context = Rc::clone(context);
        let replica = Arc::clone(&self.ports.replica);
        let read = read_rows_ahead(replica, move |rows| records::index_addresses(rows, progress, PAGE_SIZE));
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| match flatten_read(read) {
            _ if !actor.is_current_epoch(&context) => {}
            Ok((rows, indexed)) => actor.write_index_page(&context, rows, indexed, ctx),
            Err(error) => actor.abort_epoch(&format!("customers could not be read: {error}"), ctx),
        }));
    }

    fn write_index_page(
        &mut self,
        context: &Rc<ShardContext>,
        mut rows: Vec<RowWrite>,
        indexed: AddressIndexProgress,
        ctx: &mut Context<Self>,
    ) {
        if !self.is_current_epoch(context) {
            return;
        }
        let written_in = Rc::clone(context);
        if self.transfers.is_in_progress() {
            ctx.run_later(TRANSFER_PAUSE, move |actor, ctx| actor.write_index_page(&written_in, rows, indexed, ctx));
            return;
        }
        rows.push(records::address_index_progress_write(Some(&indexed)));
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            if let CommandOutcome::Applied(..) = outcome {
                actor.index_next_page(&written_in, indexed, ctx);
            }
        });
        self.push_rows(rows, reply);
        self.propose_batches(context, ctx);
    }
}
