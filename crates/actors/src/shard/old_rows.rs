//! Deletes a shard's expired rows that belong to no customer: the ids that providers gave to messages, and *skipped
//! records*, which event sources could not ingest.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_model::time::saturating_add;
use baton_ports::replica::read_rows_ahead;
use baton_storage::records;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// The most provider ids that one batch deletes.
const PROVIDER_IDS_AT_ONCE: usize = 2_048;
/// The most rows of skipped records per batch. Each has up to 24 KB, and may be rewritten instead of deleted.
const SKIPPED_ROWS_AT_ONCE: usize = 32;

/// The wait between two batches.
const BATCH_PAUSE: Duration = Duration::from_secs(1);
/// The wait after a check that found nothing to delete.
const CHECK_EVERY: Duration = Duration::from_hours(1);

impl ShardActor {
    /// Deletes expired rows periodically, for as long as `context` is that of the active leader.
    pub(super) fn remove_old_rows(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        let now = context.now();
        let retention = context.with_environment(None, |environment| environment.settings.history_retention);
        let cutoff = saturating_add(self.ports.clock.wall_now(), -retention);
        let read = read_rows_ahead(Arc::clone(&self.ports.replica), move |rows| {
            let mut old = records::provider_id_expiry(rows, now, PROVIDER_IDS_AT_ONCE)?;
            old.extend(records::skipped_records_expiry(rows, cutoff, SKIPPED_ROWS_AT_ONCE)?);
            Ok::<_, records::ReadRowError>(old)
        });
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| {
            // After a read error, the next check tries again.
            let old = read.ok().and_then(Result::ok).unwrap_or_default();
            let wait = if old.is_empty() { CHECK_EVERY } else { BATCH_PAUSE };
            if !old.is_empty() && actor.is_current_epoch(&context) && !actor.transfers.is_in_progress() {
                actor.push_rows(old, Box::new(|_, _, _| {}));
                actor.propose_batches(&context, ctx);
            }
            // The timer must not keep the context alive after the shard has stopped deciding.
            let context = Rc::downgrade(&context);
            ctx.run_later(wait, move |actor, ctx| {
                if let Some(context) = context.upgrade().filter(|context| actor.is_current_epoch(context)) {
                    actor.remove_old_rows(&context, ctx);
                }
            });
        }));
    }
}
