//! Converts customers in the background to data format 9, which stores their state as a *base row* and a delta row.
//!
//! Any decision converts its customer in one batch, so this module only sends [`CustomerCommand::Load`] to the
//! remaining ones. Progress is not stored: a new leader starts again, and finds fewer. The shard is marked as converted
//! after a whole pass has found none.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::CustomerCommand;
use baton_model::text_id::CustomerId;
use baton_ports::replica::read_rows_ahead;
use baton_storage::records;
use futures::future::join_all;
use tokio::sync::oneshot;

use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::{ShardActor, flatten_read};

/// The number of ids in one read, and so the most customers that are converted at once.
const PAGE_SIZE: usize = 64;

/// The pause after each page, as a multiple of its duration, if the node received events meanwhile.
const PAUSE_FACTOR: u32 = 4;

/// The pause while leadership is transferred.
const TRANSFER_PAUSE: Duration = Duration::from_millis(200);

/// The pause after a pass that converted no customer, for example because the remaining ones are corrupt.
const RETRY_AFTER: Duration = Duration::from_mins(10);

/// One pass over the ids of the shard.
#[derive(Default)]
struct Pass {
    after: Option<CustomerId>,
    found: usize,
    converted: usize,
}

impl ShardActor {
    /// Starts the conversion once a version of the documents is published: a restore writes those last, and until then
    /// customers may be incomplete.
    pub(super) fn begin_conversion(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if context.version().0 > 0 && self.deciding_context().is_some() && context.needs_conversion.take() {
            self.find_unconverted(Rc::clone(context), Pass::default(), ctx);
        }
    }

    fn find_unconverted(&mut self, context: Rc<ShardContext>, mut pass: Pass, ctx: &mut Context<Self>) {
        let after = pass.after.clone();
        let read = read_rows_ahead(Arc::clone(&self.ports.replica), move |rows| {
            records::unconverted_customers(rows, after.as_ref(), PAGE_SIZE)
        });
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| match flatten_read(read) {
            _ if !actor.is_current_epoch(&context) => {}
            _ if actor.transfers.is_in_progress() => Self::convert_later(&context, pass, TRANSFER_PAUSE, ctx),
            Ok((customers, None)) if customers.is_empty() && pass.found == 0 => {
                tracing::info!(shard = %actor.shard, "all customers of the shard are in format 9 or later");
                actor.write_row(&context, records::converted_write(), ctx);
            }
            Ok((customers, after)) => {
                pass.after = after;
                pass.found += customers.len();
                actor.convert(context, pass, &customers, ctx);
            }
            Err(error) => {
                tracing::warn!(
                    shard = %actor.shard,
                    %error,
                    "customers could not be read for their conversion; will retry"
                );
                Self::convert_later(&context, pass, RETRY_AFTER, ctx);
            }
        }));
    }

    fn convert(
        &mut self,
        context: Rc<ShardContext>,
        mut pass: Pass,
        customers: &[CustomerId],
        ctx: &mut Context<Self>,
    ) {
        let started = context.machine_now();
        let results = join_all(customers.iter().map(|customer| {
            let (done, result) = oneshot::channel();
            let reply: ReplyFn =
                Box::new(|_, _, outcome| done.send(matches!(outcome, CommandOutcome::Applied(..))).unwrap_or_default());
            self.send_command(&context, customer, CustomerCommand::Load, reply, ctx);
            result
        }));
        ctx.spawn(results.into_actor(self).map(move |results, actor, ctx| {
            pass.converted += results.into_iter().filter(|result| *result == Ok(true)).count();
            let now = context.machine_now();
            let took = now.since(started);
            let mut pause = if actor.ports.traffic.had_call(took, now) { took * PAUSE_FACTOR } else { Duration::ZERO };
            if pass.after.is_none() {
                let Pass { found, converted, .. } = std::mem::take(&mut pass);
                tracing::info!(
                    shard = %actor.shard,
                    converted,
                    remaining = found - converted,
                    "converted customers to format 9"
                );
                if converted == 0 {
                    pause = RETRY_AFTER;
                }
            }
            Self::convert_later(&context, pass, pause, ctx);
        }));
    }

    fn convert_later(context: &Rc<ShardContext>, pass: Pass, pause: Duration, ctx: &mut Context<Self>) {
        let context = Rc::downgrade(context);
        ctx.run_later(pause, move |actor, ctx| {
            if let Some(context) = context.upgrade() {
                actor.find_unconverted(context, pass, ctx);
            }
        });
    }
}
