//! Resumes customers immediately when a kill switch, an operator's pause on sending, is *lifted* (turned off before its
//! planned end).
//!
//! A customer who waits for a kill switch has a timer at or before its next check. So the shard scans the timers up to
//! that time, and sends [`CustomerCommand::Unhold`] to their customers. It scans when the settings change, and again if
//! leadership changes shortly afterwards.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{CustomerCommand, DecisionSettings, TimerKey};
use baton_model::kill_switch::LiftedSwitch;
use baton_model::text_id::CustomerId;
use baton_ports::events::RetryReason;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, ArmedTimer, TimerCursor};
use jiff::{SignedDuration, Timestamp};

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};

/// The number of timers read at once, and so the most customers that are resumed at once.
const PAGE_SIZE: usize = 256;

/// The wait before retrying a busy customer, or a page during a leadership transfer.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// A new leader scans again for switches lifted within this time, because the previous leader may not have finished.
const RESCAN_WITHIN: SignedDuration = SignedDuration::from_hours(1);

/// Tracks the lifted kill switches for which this leader has started a scan.
#[derive(Default)]
pub(super) struct LiftedSwitchScan {
    /// The settings at the last check; `None` before the first.
    settings: Option<Arc<DecisionSettings>>,
}

impl ShardActor {
    /// Starts a scan if a kill switch was lifted since the last check.
    pub(super) fn resume_after_kill_switches(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        if self.transfers.is_in_progress()
            || self.is_catching_up()
            || self.lifted_switches.settings.as_ref().is_some_and(|previous| Arc::ptr_eq(previous, &settings))
        {
            return;
        }
        let previous = self.lifted_switches.settings.replace(Arc::clone(&settings));
        let now = context.now();
        // Count equal entries, because on a test clock several switches can begin and end at the same instants.
        let count = |settings: &DecisionSettings, one: &LiftedSwitch| {
            settings.lifted_kill_switches.iter().filter(|other| *other == one).count()
        };
        let is_new = |lifted: &&LiftedSwitch| match &previous {
            Some(previous) => count(previous, lifted) < count(&settings, lifted),
            None => now.duration_since(lifted.at) < RESCAN_WITHIN,
        };
        let until = settings.lifted_kill_switches.iter().filter(is_new).map(|lifted| lifted.until).max();
        let Some(until) = until.filter(|until| *until > now) else { return };
        // Wait until the decisions under the old settings are applied, so that the scan sees their timers.
        let started_in = Rc::clone(context);
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            if matches!(outcome, CommandOutcome::Applied(..)) && actor.is_current_epoch(&started_in) {
                actor.read_resume_page(&started_in, now.into(), until, ctx);
            }
        });
        let number = self.in_flight.begin(reply, None);
        self.write_barrier(context, number, ctx);
    }

    /// Reads the next page of timers between `after` and `until`, and resumes their customers.
    fn read_resume_page(
        &mut self,
        context: &Rc<ShardContext>,
        after: TimerCursor,
        until: Timestamp,
        ctx: &mut Context<Self>,
    ) {
        if self.transfers.is_in_progress() {
            return Self::resume_page_later(context, after, until, ctx);
        }
        let cursor = after.clone();
        let replica = Arc::clone(&self.ports.replica);
        let read = read_rows(replica, move |rows| records::timers_between(rows, after, until, PAGE_SIZE));
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |timers, actor, ctx| {
            if !actor.is_current_epoch(&context) {
                return;
            }
            match timers {
                Ok(Ok(timers)) if timers.is_empty() => {}
                Ok(Ok(timers)) => actor.resume_page(&context, &timers, &cursor, until, ctx),
                Ok(Err(error)) => actor.abort_epoch(&format!("timers could not be read: {error}"), ctx),
                Err(error) => actor.abort_epoch(&format!("timers could not be read: {error}"), ctx),
            }
        }));
    }

    fn resume_page(
        &mut self,
        context: &Rc<ShardContext>,
        timers: &[ArmedTimer],
        cursor: &TimerCursor,
        until: Timestamp,
        ctx: &mut Context<Self>,
    ) {
        let may_be_paused = |timer: &&ArmedTimer| matches!(timer.2, TimerKey::Sends | TimerKey::PauseEnd);
        let customers: BTreeSet<&CustomerId> = timers.iter().filter(may_be_paused).map(|timer| &timer.1).collect();
        let next = timers.last().map_or(cursor.clone(), |last| TimerCursor::Timer(last.clone()));
        if customers.is_empty() {
            return self.read_resume_page(context, next, until, ctx);
        }
        let remaining = Rc::new(Cell::new(customers.len()));
        for customer in customers {
            let remaining = Rc::clone(&remaining);
            let started_in = Rc::clone(context);
            let id = customer.clone();
            let next = next.clone();
            let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
                Self::retry_resume_if_busy(&started_in, id, &outcome, until, ctx);
                remaining.set(remaining.get() - 1);
                if remaining.get() == 0 && actor.is_current_epoch(&started_in) {
                    actor.read_resume_page(&started_in, next, until, ctx);
                }
            });
            self.send_command(context, customer, CustomerCommand::Unhold, reply, ctx);
        }
    }

    /// Retries a busy customer up to the time `until`, by which their own timer resumes them. The scan does not wait
    /// for this, because an unreadable customer is always busy.
    fn retry_resume_if_busy(
        context: &Rc<ShardContext>,
        customer: CustomerId,
        outcome: &CommandOutcome,
        until: Timestamp,
        ctx: &mut Context<Self>,
    ) {
        if !matches!(outcome, CommandOutcome::Retry(RetryReason::CustomerBusy | RetryReason::ShardBusy)) {
            return;
        }
        let context = Rc::clone(context);
        ctx.run_later(RETRY_AFTER, move |actor, ctx| {
            if !actor.is_current_epoch(&context) || context.now() >= until {
                return;
            }
            let sent_in = Rc::clone(&context);
            let id = customer.clone();
            let reply: ReplyFn =
                Box::new(move |_, ctx, outcome| Self::retry_resume_if_busy(&sent_in, id, &outcome, until, ctx));
            if actor.transfers.is_in_progress() {
                reply(actor, ctx, CommandOutcome::Retry(RetryReason::ShardBusy));
            } else {
                actor.send_command(&context, &customer, CustomerCommand::Unhold, reply, ctx);
            }
        });
    }

    fn resume_page_later(context: &Rc<ShardContext>, cursor: TimerCursor, until: Timestamp, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        ctx.run_later(RETRY_AFTER, move |actor, ctx| {
            if actor.is_current_epoch(&context) {
                actor.read_resume_page(&context, cursor, until, ctx);
            }
        });
    }
}
