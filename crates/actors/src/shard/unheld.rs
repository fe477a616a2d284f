//! Customers who waited for a kill switch that was turned off before its end: they go on at once.
//!
//! Whoever is held has a timer at the end of the hold, or before it if something else is due earlier. So those who waited are among
//! those with such a timer up to there. They are asked when the settings change, and again by the next leader if that was shortly before.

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
use baton_storage::records::{self, ArmedTimer, TimerPlace};
use jiff::{SignedDuration, Timestamp};

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// Timers that are looked at at a time, and so the most customers that are asked at once.
const AT_ONCE: usize = 256;

/// The wait before those are asked again who were too busy to listen.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// The next leader asks again if a hold was lifted less than this ago: the one before may not have come to the end.
const ASKED_FOR: SignedDuration = SignedDuration::from_hours(1);

/// What an epoch knows of holds that were lifted.
#[derive(Default)]
pub(super) struct Unheld {
    /// Under these everybody was asked whom a hold no longer holds.
    settings: Option<Arc<DecisionSettings>>,
}

/// Customers that were asked together.
#[derive(Default)]
struct Asked {
    left: Cell<usize>,
    /// Somebody had no time to listen.
    again: Cell<bool>,
}

impl ShardActor {
    /// Asks everybody who may wait for the end of a hold that is no more, if the settings are not those of the last time.
    pub(super) fn ask_unheld(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        if self.transfers.is_in_progress()
            || self.is_catching_up()
            || self.unheld.settings.as_ref().is_some_and(|known| Arc::ptr_eq(known, &settings))
        {
            return;
        }
        let known = self.unheld.settings.replace(Arc::clone(&settings));
        let now = context.now();
        // On a test clock, several holds can begin and end at the same instants.
        let count = |settings: &DecisionSettings, one: &LiftedSwitch| {
            settings.lifted_kill_switches.iter().filter(|other| *other == one).count()
        };
        let is_new = |lifted: &&LiftedSwitch| match &known {
            Some(known) => count(known, lifted) < count(&settings, lifted),
            None => now.duration_since(lifted.at) < ASKED_FOR,
        };
        let until = settings.lifted_kill_switches.iter().filter(is_new).map(|lifted| lifted.until).max();
        let Some(until) = until.filter(|until| *until > now) else { return };
        // What was decided under the old settings gets its timers first.
        let asked_in = Rc::clone(context);
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            if matches!(fate, Fate::Applied(..)) && actor.leads_with(&asked_in) {
                actor.ask_behind(&asked_in, now.into(), until, ctx);
            }
        });
        let number = self.in_flight.begin(reply, None);
        self.write_alone(context, number, ctx);
    }

    /// Asks the next customers behind that place with a timer up to `until`.
    fn ask_behind(&mut self, context: &Rc<ShardContext>, after: TimerPlace, until: Timestamp, ctx: &mut Context<Self>) {
        if self.transfers.is_in_progress() {
            return Self::ask_later(context, after, until, ctx);
        }
        let place = after.clone();
        let replica = Arc::clone(&self.ports.replica);
        let read = read_rows(replica, move |rows| records::timers_between(rows, after, until, AT_ONCE));
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |timers, actor, ctx| {
            if !actor.leads_with(&context) {
                return;
            }
            match timers {
                Ok(Ok(timers)) if timers.is_empty() => {}
                Ok(Ok(timers)) => actor.ask_these(&context, &timers, &place, until, ctx),
                Ok(Err(error)) => actor.end_epoch(&format!("timers could not be read: {error}"), ctx),
                Err(error) => actor.end_epoch(&format!("timers could not be read: {error}"), ctx),
            }
        }));
    }

    fn ask_these(
        &mut self,
        context: &Rc<ShardContext>,
        timers: &[ArmedTimer],
        place: &TimerPlace,
        until: Timestamp,
        ctx: &mut Context<Self>,
    ) {
        let may_be_held = |timer: &&ArmedTimer| matches!(timer.2, TimerKey::Sends | TimerKey::PauseEnd);
        let customers: BTreeSet<&CustomerId> = timers.iter().filter(may_be_held).map(|timer| &timer.1).collect();
        let next = timers.last().map_or(place.clone(), |last| TimerPlace::Timer(last.clone()));
        if customers.is_empty() {
            return self.ask_behind(context, next, until, ctx);
        }
        let asked = Rc::new(Asked::default());
        asked.left.set(customers.len());
        for customer in customers {
            let asked = Rc::clone(&asked);
            let asked_in = Rc::clone(context);
            let place = place.clone();
            let next = next.clone();
            let reply: Reply = Box::new(move |actor, ctx, fate| {
                let busy = matches!(fate, Fate::Retry(RetryReason::CustomerBusy | RetryReason::ShardBusy));
                asked.again.set(asked.again.get() || busy);
                asked.left.set(asked.left.get() - 1);
                if asked.left.get() == 0 && actor.leads_with(&asked_in) {
                    actor.continue_asking(&asked_in, asked.again.get().then_some(place), next, until, ctx);
                }
            });
            self.send(context, customer, CustomerCommand::Unhold, reply, ctx);
        }
    }

    fn continue_asking(
        &mut self,
        context: &Rc<ShardContext>,
        again: Option<TimerPlace>,
        next: TimerPlace,
        until: Timestamp,
        ctx: &mut Context<Self>,
    ) {
        match again {
            Some(place) => Self::ask_later(context, place, until, ctx),
            None => self.ask_behind(context, next, until, ctx),
        }
    }

    fn ask_later(context: &Rc<ShardContext>, place: TimerPlace, until: Timestamp, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        ctx.run_later(ASK_AGAIN_AFTER, move |actor, ctx| {
            if actor.leads_with(&context) {
                actor.ask_behind(&context, place, until, ctx);
            }
        });
    }
}
