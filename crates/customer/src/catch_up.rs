//! Catching up after a restore: a customer's stored events, timers and sends are decided in time order, each as of its own time.
//!
//! The shard sorts the events with [`in_order`], and repeats [`Command::CatchUp`] until nothing is left. Each command is one ordinary
//! decision, so the history can be replayed, and starting over after a crash only meets duplicates. [`add_to_preview`] does the same on a copy.

mod holds;
mod preview;

use baton_journey::step::call::CALL;
use baton_model::address::LookupAddress;
use baton_model::catch_up::{CatchUpFinish, CatchUpPhase};
use baton_model::event::Event;
use baton_model::identity::MergeMode;
use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::taxonomy::{ChannelKind, Taxonomy};
use baton_model::text_id::CustomerId;
use jiff::{SignedDuration, Timestamp};

use crate::commands::ingest::place;
use crate::merge::claim;
use crate::unsigned::is_unsigned;
use crate::{Command, Customer, Environment, Settings};
pub(crate) use holds::{settings_at, waits_for_hold};
pub use preview::add_to_preview;

/// The most steps before one event, or after the last. Timers that are still due then fire as any late timers do.
pub const STEPS_MAX: u32 = 100_000;

/// How long after the release visitors wait for the sign-ins that other shards have stored.
const SIGN_IN_WAIT: SignedDuration = SignedDuration::from_mins(15);

/// The earliest time as of which anything is decided: an older event would have triggered nothing at the time of the backup.
pub fn earliest(catch_up: &CatchUpPhase, settings: &Settings) -> Timestamp {
    baton_model::time::saturating_add(catch_up.backup_at, -settings.trigger_max_age)
}

/// Sorts stored events by when they happened, and gives each that time as its timestamp. Events of one instant keep their order.
pub fn in_order(stored: impl IntoIterator<Item = (Event, Timestamp)>, settings: &Settings) -> Vec<Event> {
    let mut events: Vec<Event> =
        stored.into_iter().map(|(event, received_at)| dated(event, received_at, settings)).collect();
    events.sort_by_key(|event| event.timestamp);
    events
}

/// Whether a timer or a send of the customer is due by that time, or waits for a hold, or they have documents to adopt.
pub fn is_behind(customer: &Customer, until: Timestamp, settings: &Settings) -> bool {
    let sections = customer.sections();
    sections.timers.armed.values().any(|due| *due <= until)
        || sections.ledger.pending().any(|send| is_in_outbox(send) || waits_for_merge(send))
        || waits_for_hold(sections.ledger, sections.enrolments)
        || must_adopt(customer, settings)
}

/// The lost cluster may have sent this customer a broadcast, so it has to become due before the failure.
fn must_adopt(customer: &Customer, settings: &Settings) -> bool {
    let sections = customer.sections();
    sections.head.version < settings.unadopted_version
        && sections.head.next_input != crate::Head::default().next_input
        && sections.identity.seal.is_none()
}

/// The addresses by which sources are to find the customer while the event is only stored.
pub fn addresses(event: &Event) -> impl Iterator<Item = LookupAddress> {
    LookupAddress::all_from_traits(&event.traits).filter(|_| !is_unsigned(event))
}

/// The visitor whom a stored event will merge into its customer.
pub fn visitor(customer: &CustomerId, event: &Event, settings: &Settings) -> Option<CustomerId> {
    let visitor = claim::named_by(event).filter(|_| settings.merge.mode == MergeMode::On)?;
    claim::refusal(customer, &crate::Identity::default(), &visitor, &[], settings).is_none().then_some(visitor)
}

/// Until when a visitor's messages wait as for a merge, because a stored sign-in starts its merge only when it is applied. Messages from
/// before the failure do not wait, so that they are dropped as already sent.
pub(crate) fn sign_ins_awaited(customer: &CustomerId, at: Timestamp, settings: &Settings) -> Option<Timestamp> {
    let catch_up = settings.catch_up.filter(|_| customer.is_visitor() && settings.merge.mode == MergeMode::On)?;
    let finish = catch_up.finish?;
    let until = baton_model::time::saturating_add(finish.at, SIGN_IN_WAIT);
    (finish.drop_before.unwrap_or(catch_up.backup_at)..until).contains(&at).then_some(until)
}

/// What a command of a catch-up stands for, and as of when. Any other command is returned as it is.
pub(crate) fn resolve(customer: &Customer, command: Command, environment: &Environment<'_>) -> (Command, Timestamp) {
    let settings = environment.settings;
    let Some(catch_up) = &settings.catch_up else { return (command, environment.at) };
    let as_of = |event: &Event| event.timestamp.unwrap_or(environment.at).max(earliest(catch_up, settings));
    match (command, catch_up.finish) {
        (Command::Screen(event), _) => {
            let event = dated(*event, environment.at, settings);
            let at = as_of(&event);
            (Command::Screen(Box::new(event)), at)
        }
        (Command::CatchUp { next }, Some(finish)) => {
            let at = next.as_deref().map_or(finish.at, as_of);
            if at >= catch_up.backup_at && must_adopt(customer, settings) {
                return (Command::Adopt, catch_up.backup_at);
            }
            let rest = || (next.map_or(Command::CatchUp { next: None }, Command::Ingest), at);
            step_until(customer, at.min(finish.at), finish, environment).unwrap_or_else(rest)
        }
        (Command::SetAside { failed, dead_letter }, _) if matches!(*failed, Command::CatchUp { .. }) => {
            let (failed, at) = resolve(customer, *failed, environment);
            (Command::SetAside { failed: Box::new(failed), dead_letter }, at)
        }
        (command, _) => (command, environment.at),
    }
}

/// The next send or timer that is due by that time.
fn step_until(
    customer: &Customer,
    until: Timestamp,
    finish: CatchUpFinish,
    environment: &Environment<'_>,
) -> Option<(Command, Timestamp)> {
    let sections = customer.sections();
    let at = sections.head.at;
    let ledger = sections.ledger;
    let overdue = |send: &OutboundMessage| {
        let drop = can_be_dropped(send, &environment.library.current().taxonomy)
            && finish.drop_before.is_some_and(|before| at < before);
        let is_open = is_in_outbox(send) && !ledger.is_requested(send.id) && (drop || !ledger.is_overdue(send.id));
        (is_open && at <= finish.at).then_some((Command::Overdue { send: send.id, drop }, at))
    };
    let timer = || sections.timers.armed.values().min().filter(|due| **due <= until).map(|due| (Command::Wake, *due));
    // The old cluster has completed the merge and sent these, so they must become overdue as of that time.
    let keeps_waiting = sign_ins_awaited(customer.id(), at, environment.settings).is_some();
    let merging = || (!keeps_waiting && ledger.pending().any(waits_for_merge)).then_some((Command::Unhold, at));
    ledger.pending().find_map(overdue).or_else(merging).or_else(timer)
}

/// A journey needs the response to a call, and an inbox message that the old cluster delivered was lost with that cluster.
fn can_be_dropped(send: &OutboundMessage, taxonomy: &Taxonomy) -> bool {
    let channel = &send.kind.channel;
    channel.as_str() != CALL && taxonomy.channels.get(channel).is_none_or(|channel| channel.kind != ChannelKind::Inbox)
}

/// The event with the time at which it happened as its timestamp.
fn dated(mut event: Event, received_at: Timestamp, settings: &Settings) -> Event {
    let Some(catch_up) = &settings.catch_up else { return event };
    let earliest = earliest(catch_up, settings);
    // A request that is replayed from a log has the `sentAt` of its first delivery, which says nothing about the sender's clock.
    event.sent_at.take_if(|sent_at| (earliest..catch_up.since).contains(sent_at));
    // An event that cannot be placed is rejected when it is decided.
    let at = place(&event, received_at, settings).map_or(event.timestamp, |placed| Some(placed.occurred_at));
    let historical = event.historical || at.is_some_and(|at| at < earliest);
    Event { timestamp: at, sent_at: None, historical, ..event }
}

fn waits_for_merge(send: &OutboundMessage) -> bool {
    matches!(&send.state, SendState::Deferred { reason, .. } if reason.code == ReasonCode::Merging)
}

fn is_in_outbox(send: &OutboundMessage) -> bool {
    matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
}
