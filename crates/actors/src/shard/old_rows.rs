//! Removes the rows of a shard that expire and belong to no customer: the ids that providers gave to sends, and the leftovers of sources.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_model::time::saturating_add;
use baton_ports::replica::read_rows_ahead;
use baton_storage::records;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// Rows of one kind that are removed in one batch. A row of leftovers has up to 24 KB, and may be written again.
const PROVIDER_IDS_AT_ONCE: usize = 2_048;
const LEFTOVERS_AT_ONCE: usize = 32;

/// The wait before the next batch, and before the next look once nothing is left.
const GO_ON_AFTER: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_hours(1);

impl ShardActor {
    /// Removes the rows that are too old, for as long as the epoch lasts.
    pub(super) fn remove_old_rows(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let (context, now) = (Rc::clone(context), context.now());
        let history = context.decide(None, |environment| environment.settings.history_retention);
        let leftovers_since = saturating_add(self.ports.clock.wall_now(), -history);
        let read = read_rows_ahead(Arc::clone(&self.ports.replica), move |rows| {
            let mut old = records::old_provider_ids(rows, now, PROVIDER_IDS_AT_ONCE)?;
            old.extend(records::old_leftovers(rows, leftovers_since, LEFTOVERS_AT_ONCE)?);
            Ok::<_, records::ReadError>(old)
        });
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| {
            // What cannot be read now is looked for again.
            let old = read.ok().and_then(Result::ok).unwrap_or_default();
            let wait = if old.is_empty() { LOOK_EVERY } else { GO_ON_AFTER };
            if !old.is_empty() && actor.leads_with(&context) && !actor.transfers.is_in_progress() {
                actor.push_rows(old, Box::new(|_, _, _| {}));
                actor.propose_batches(&context, ctx);
            }
            // An epoch that is over is not kept in memory for this.
            let context = Rc::downgrade(&context);
            ctx.run_later(wait, move |actor, ctx| {
                if let Some(context) = context.upgrade().filter(|context| actor.leads_with(context)) {
                    actor.remove_old_rows(&context, ctx);
                }
            });
        }));
    }
}
