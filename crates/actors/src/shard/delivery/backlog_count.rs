//! Counts the rows of the outbox while it has more sends than fit in memory, so that health shows the whole backlog.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_ports::clock::MachineTime;
use baton_ports::replica::scan_rows;
use baton_storage::records;

use crate::shard::context::ShardContext;
use crate::shard::{ShardActor, flatten_read};

/// The pause after a count is this many times as long as the count took, within these limits. The outbox keeps track of
/// releases and reads by itself, so a count only adds what it has not seen.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_mins(1);

impl ShardActor {
    /// Begins a count, if one is needed and due.
    pub(in crate::shard) fn count_backlog(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let began = context.machine_now();
        if !self.deliveries.outbox.has_overflow() || self.deliveries.next_count.take_if(|due| *due <= began).is_none() {
            return;
        }
        let context = Rc::clone(context);
        let count = scan_rows(Arc::clone(&self.ports.replica), records::queue_lengths);
        ctx.spawn(count.into_actor(self).map(move |counted, actor, _| {
            let now = context.machine_now();
            let pause = (now.since(began) * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
            actor.deliveries.next_count = Some(MachineTime(now.0 + pause));
            // The next refill of the outbox meets the same error, and reports it.
            if let Ok(counts) = flatten_read(counted)
                && actor.is_current_epoch(&context)
            {
                actor.deliveries.outbox.set_row_counts(counts);
            }
        }));
    }
}
