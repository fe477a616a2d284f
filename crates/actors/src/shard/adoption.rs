//! Customers to whom nothing happens look at newly published documents, too, when those let them in, move them, or put them into
//! segments. If the documents only schedule journeys for segments, only the members of those segments are asked.
//!
//! They do in the order of their ids, some at a time, with a rest in between while the node gets calls. How far they are is a
//! row, so the next leader goes on from there. Everybody else looks when something happens to them.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::CustomerCommand;
use baton_journey::concerned::Concerned;
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{CustomerId, SegmentId};
use baton_ports::clock::MachineTime;
use baton_ports::events::RetryReason;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, Behind, ReadError};

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// Customers that are looked up at a time, and so the most that are asked at once: half of what makes a shard late.
const AT_ONCE: usize = 32;

/// The same on a node that has had no call for [`IDLE_AFTER`].
const AT_ONCE_WHEN_IDLE: usize = 256;
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// How often those are asked who have no time, or cannot be read. Then they look when something happens to them.
const TRIES_MAX: u32 = 50;

/// The rest after some, in times of how long they took, if a call came meanwhile.
const REST: u32 = 4;

/// The wait before those are asked again who were too busy, or while leadership is transferred.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// After this many publishes that concern no customer, the newest is noted as adopted, so that the older ones need not be loaded again.
const UNNOTED_VERSIONS_MAX: u64 = 8;

/// How far everybody is.
#[derive(Default)]
pub(super) struct Adoption {
    known: records::Adoption,
    /// The version that everybody is looking at.
    in_progress: Option<DefinitionsVersion>,
    /// The segments whose members are asked; `None` if all customers are.
    segments: Option<BTreeSet<SegmentId>>,
    /// How often the same ones were asked.
    tries: u32,
}

impl Adoption {
    /// Takes what the rows say when an epoch begins.
    pub(super) fn open(&mut self, known: records::Adoption) {
        *self = Self { known, ..Self::default() };
    }

    /// The epoch has ended.
    pub(super) fn stop(&mut self) {
        self.in_progress = None;
    }

    /// Whether somebody has still to look.
    pub(super) fn is_in_progress(&self) -> bool {
        self.in_progress.is_some()
    }
}

/// Customers that were asked together.
struct Asked {
    version: DefinitionsVersion,
    /// Behind whom they are.
    after: Option<CustomerId>,
    /// The last one that was looked up.
    last: Option<CustomerId>,
    since: MachineTime,
    left: Cell<usize>,
    /// Somebody had no time to look.
    again: Cell<bool>,
}

impl ShardActor {
    /// Has everybody look at the documents of the shard, if they concern everybody and somebody has not.
    pub(super) fn let_everybody_look(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let library = Arc::clone(&context.library.borrow());
        let version = library.current().version;
        let known = &self.adoption.known;
        if known.everybody >= version || self.adoption.in_progress == Some(version) || self.is_catching_up() {
            return;
        }
        let concerned = library.concerned_since(known.everybody);
        if concerned == Concerned::Nobody {
            if version.0 - known.everybody.0 >= UNNOTED_VERSIONS_MAX {
                self.note_adoption(
                    context,
                    |known| *known = records::Adoption { everybody: version, ..Default::default() },
                    ctx,
                );
            }
            return;
        }
        let reached = known.reached.as_ref().filter(|(reached, _)| *reached == version);
        let after = reached.map(|(_, customer)| customer.clone());
        self.adoption.segments = match concerned {
            // Below this format every customer needs a timer for every schedule.
            Concerned::Members(segments) if context.format() >= DataFormat::AUDIENCE_TIMERS => Some(segments),
            _ => None,
        };
        self.adoption.in_progress = Some(version);
        let segments = self.adoption.segments.as_ref().map(tracing::field::debug);
        tracing::info!(shard = %self.shard, %version, segments, "applying the published documents to customers");
        self.look_behind(context, version, after, ctx);
    }

    /// Looks up the next customers who have not looked yet.
    fn look_behind(
        &mut self,
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        after: Option<CustomerId>,
        ctx: &mut Context<Self>,
    ) {
        if !self.leads_with(context) || self.adoption.in_progress != Some(version) {
            return;
        }
        if self.transfers.is_in_progress() {
            return Self::look_later(context, version, after, ASK_AGAIN_AFTER, ctx);
        }
        let replica = Arc::clone(&self.ports.replica);
        let place = after.clone();
        let segments = self.adoption.segments.clone();
        let at_once =
            if self.ports.traffic.had_call(IDLE_AFTER, context.machine_now()) { AT_ONCE } else { AT_ONCE_WHEN_IDLE };
        let read = read_rows(replica, move |rows| match segments {
            Some(segments) => next_members(rows, &segments, place.as_ref(), at_once),
            None => records::behind(rows, version, place.as_ref(), at_once),
        });
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |behind, actor, ctx| {
            if !actor.leads_with(&context) {
                return;
            }
            match behind {
                Ok(Ok(Behind { customers, last: None })) if customers.is_empty() => {
                    actor.everybody_has_looked(&context, version, ctx);
                }
                Ok(Ok(Behind { customers, last })) if customers.is_empty() => {
                    actor.look_behind(&context, version, last, ctx);
                }
                Ok(Ok(behind)) => actor.ask_to_look(&context, version, after, behind, ctx),
                Ok(Err(error)) => actor.end_epoch(&format!("customers could not be read: {error}"), ctx),
                Err(error) => actor.end_epoch(&format!("customers could not be read: {error}"), ctx),
            }
        }));
    }

    fn ask_to_look(
        &mut self,
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        after: Option<CustomerId>,
        behind: Behind,
        ctx: &mut Context<Self>,
    ) {
        let Behind { customers, last } = behind;
        let left = Cell::new(customers.len());
        let since = context.machine_now();
        let asked = Rc::new(Asked { version, after, last, since, left, again: Cell::new(false) });
        for customer in &customers {
            let asked = Rc::clone(&asked);
            let asked_in = Rc::clone(context);
            let reply: Reply = Box::new(move |actor, ctx, fate| {
                // One who is parked looks when something mends them.
                let busy = matches!(fate, Fate::Retry(RetryReason::CustomerBusy | RetryReason::ShardBusy));
                asked.again.set(asked.again.get() || busy);
                asked.left.set(asked.left.get() - 1);
                if asked.left.get() == 0 && actor.leads_with(&asked_in) {
                    actor.have_looked(&asked_in, &asked, ctx);
                }
            });
            self.send(context, customer, CustomerCommand::Adopt, reply, ctx);
        }
    }

    fn have_looked(&mut self, context: &Rc<ShardContext>, asked: &Asked, ctx: &mut Context<Self>) {
        let Asked { version, after, last, since, again, .. } = asked;
        if again.get() && self.adoption.tries < TRIES_MAX {
            self.adoption.tries += 1;
            return Self::look_later(context, *version, after.clone(), ASK_AGAIN_AFTER, ctx);
        }
        self.adoption.tries = 0;
        let Some(last) = last else { return self.everybody_has_looked(context, *version, ctx) };
        self.note_adoption(context, |known| known.reached = Some((*version, last.clone())), ctx);
        let now = context.machine_now();
        let took = now.since(*since);
        let rest =
            if self.walk.is_none() && self.ports.traffic.had_call(took, now) { took * REST } else { Duration::ZERO };
        Self::look_later(context, *version, Some(last.clone()), rest, ctx);
    }

    fn everybody_has_looked(
        &mut self,
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        ctx: &mut Context<Self>,
    ) {
        if self.adoption.in_progress != Some(version) {
            return;
        }
        self.adoption.in_progress = None;
        self.note_adoption(context, |known| *known = records::Adoption { everybody: version, reached: None }, ctx);
        tracing::info!(shard = %self.shard, %version, "the published documents have been applied to all customers");
        self.publish_status();
        self.continue_walk(ctx);
    }

    fn note_adoption(
        &mut self,
        context: &Rc<ShardContext>,
        change: impl FnOnce(&mut records::Adoption),
        ctx: &mut Context<Self>,
    ) {
        change(&mut self.adoption.known);
        self.write_row(context, records::adoption_write(&self.adoption.known), ctx);
    }

    fn look_later(
        context: &Rc<ShardContext>,
        version: DefinitionsVersion,
        after: Option<CustomerId>,
        rest: Duration,
        ctx: &mut Context<Self>,
    ) {
        let context = Rc::clone(context);
        ctx.run_later(rest, move |actor, ctx| actor.look_behind(&context, version, after, ctx));
    }
}

/// The next members of any of the segments, in the order of their ids. A customer who joins later adopts the documents in that decision.
fn next_members(
    rows: &dyn Records,
    segments: &BTreeSet<SegmentId>,
    after: Option<&CustomerId>,
    at_once: usize,
) -> Result<Behind, ReadError> {
    let mut members = BTreeSet::new();
    for segment in segments {
        members.extend(records::members(rows, segment, after, at_once)?);
    }
    let customers: Vec<_> = members.into_iter().take(at_once).collect();
    Ok(Behind { last: customers.last().cloned(), customers })
}
