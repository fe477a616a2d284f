//! The index of addresses. Decisions keep it from the batch on that says so; those who were there before are indexed some at a time, without
//! being asked. How far that is, is a row, so the next leader keeps the index whatever it knows of the cluster's format, and goes on from
//! there.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_model::format::DataFormat;
use baton_model::text_id::CustomerId;
use baton_ports::replica::read_rows_ahead;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{self, Indexed};

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// Customers that are indexed in one batch: at most half a megabyte of rows.
const AT_ONCE: usize = 512;

/// The wait while leadership is transferred.
const GO_ON_AFTER: Duration = Duration::from_millis(200);

impl ShardActor {
    /// Goes on from what the rows say when an epoch begins.
    pub(super) fn open_index(&mut self, context: &Rc<ShardContext>, indexed: Option<Indexed>, ctx: &mut Context<Self>) {
        context.keeps_index.set(indexed.is_some());
        match indexed {
            None => self.begin_index(context, ctx),
            Some(Indexed::UpTo(last)) => self.index_behind(context, last, ctx),
            Some(Indexed::Everybody) => {}
        }
    }

    /// Begins the index if there is none, and every node reads it.
    pub(super) fn begin_index(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if context.keeps_index.get() || context.format() < DataFormat::ADDRESS_INDEX {
            return;
        }
        // What was decided without the index goes first, and so is in the rows that are read.
        self.propose_batches(context, ctx);
        context.keeps_index.set(true);
        self.write_index(context, Vec::new(), Indexed::UpTo(None), ctx);
    }

    fn index_behind(&mut self, context: &Rc<ShardContext>, after: Option<CustomerId>, ctx: &mut Context<Self>) {
        let replica = Arc::clone(&self.ports.replica);
        let read = read_rows_ahead(replica, move |rows| records::index_some(rows, after, AT_ONCE));
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| {
            match read.map_err(|error| error.to_string()).and_then(|read| read.map_err(|error| error.to_string())) {
                _ if !actor.leads_with(&context) => {}
                Ok((rows, indexed)) => actor.write_index(&context, rows, indexed, ctx),
                Err(error) => actor.end_epoch(&format!("customers could not be read: {error}"), ctx),
            }
        }));
    }

    fn write_index(
        &mut self,
        context: &Rc<ShardContext>,
        mut rows: Vec<RowWrite>,
        indexed: Indexed,
        ctx: &mut Context<Self>,
    ) {
        if !self.leads_with(context) {
            return;
        }
        let written_in = Rc::clone(context);
        if self.transfers.is_in_progress() {
            ctx.run_later(GO_ON_AFTER, move |actor, ctx| actor.write_index(&written_in, rows, indexed, ctx));
            return;
        }
        rows.push(records::indexed_write(Some(&indexed)));
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            if let (Fate::Applied(..), Indexed::UpTo(last)) = (fate, indexed)
                && actor.leads_with(&written_in)
            {
                actor.index_behind(&written_in, last, ctx);
            }
        });
        self.push_rows(rows, reply);
        self.propose_batches(context, ctx);
    }
}
