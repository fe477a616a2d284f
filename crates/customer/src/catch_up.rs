//! Catching up after a restore: a customer's stored events, timers and sends are decided in time order, each as of its
//! own time. The shard only stores incoming events until the operator finishes the catch-up.
//!
//! It then sorts them with [`sort_by_occurrence`], and repeats [`CustomerCommand::CatchUp`] until nothing is left. Each
//! command is one ordinary decision, so the history can be replayed, and starting over after a crash is safe, because
//! events that were already decided are duplicates. [`add_to_preview`] does the same on a copy.
//!
//! The *lost cluster* is the one that the backup was taken from. A send is *overdue* if that cluster would already have
//! attempted it. A customer *adopts* newly published documents by moving to their version.

mod kill_switches;
mod preview;

use baton_journey::journey::JOURNEY_STARTED;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::address::LookupAddress;
use baton_model::catch_up::{CatchUpFinish, CatchUpPhase};
use baton_model::event::Event;
use baton_model::history::StoredEvent;
use baton_model::identity::MergeMode;
use baton_model::permission::StatementBasis;
use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::taxonomy::{ChannelKind, Taxonomy};
use baton_model::text_id::{CorrelationKey, CustomerId};
use jiff::{SignedDuration, Timestamp};

use crate::commands::ingest::resolve_timing;
use crate::merge::claim;
use crate::profile::statement_of;
use crate::unsigned::is_unsigned;
use crate::{Customer, CustomerCommand, DecisionEnvironment, DecisionSettings};
pub(crate) use kill_switches::{settings_at, waits_for_pause_end};
pub use preview::add_to_preview;

/// The most steps before one event, or after the last. Timers that are still due then fire as any late timers do.
pub const STEPS_MAX: u32 = 100_000;

/// How long after the operator finishes the catch-up the messages of anonymous visitors wait for sign-ins that other
/// shards have stored.
const SIGN_IN_WAIT: SignedDuration = SignedDuration::from_mins(15);

/// The earliest time as of which anything is decided: an older event would have triggered nothing at the time of the
/// backup.
pub fn earliest(catch_up: &CatchUpPhase, settings: &DecisionSettings) -> Timestamp {
    baton_model::time::saturating_add(catch_up.backup_at, -settings.trigger_max_age)
}

/// Sorts stored events by when they happened, and gives each that time as its timestamp. Events of one instant keep
/// their order, and an opt-out stays behind the opt-ins without a timestamp that arrived before it, which yield to it.
pub fn sort_by_occurrence(
    stored: impl IntoIterator<Item = (Event, Timestamp)>,
    settings: &DecisionSettings,
) -> Vec<Event> {
    let mut events = Vec::new();
    let mut opted_in_at = None;
    for (event, received_at) in stored {
        let event = with_occurrence_time(event, received_at, settings);
        let mut position = event.timestamp;
        match statement_of(&event, event.timestamp.unwrap_or(received_at)) {
            Ok(Some(stated)) if stated.value.is_opt_out() => position = position.max(opted_in_at),
            Ok(Some(stated)) if stated.authority == StatementBasis::Live => opted_in_at = opted_in_at.max(position),
            _ => {}
        }
        events.push((position, event));
    }
    events.sort_by_key(|(position, _)| *position);
    events.into_iter().map(|(_, event)| event).collect()
}

/// Whether the customer needs catch-up steps: a timer is due by `until`, a send is in the outbox, something waits for a
/// merge or a pause, or new documents must be adopted.
pub fn is_behind(customer: &Customer, until: Timestamp, settings: &DecisionSettings) -> bool {
    let sections = customer.sections();
    sections.timers.armed.values().any(|due| *due <= until)
        || sections.ledger.pending().any(|send| is_in_outbox(send) || waits_for_merge(send))
        || waits_for_pause_end(sections.ledger, sections.enrolments)
        || must_adopt(customer, settings)
}

/// Whether the customer must adopt the documents that the lost cluster was rolling out. That cluster may have sent them
/// a broadcast. Adopting as of the backup makes it due before the failure, so that it can be dropped as already sent.
fn must_adopt(customer: &Customer, settings: &DecisionSettings) -> bool {
    let sections = customer.sections();
    sections.head.version < settings.unadopted_version
        && sections.head.next_input != crate::CustomerHead::default().next_input
        && sections.identity.seal.is_none()
}

/// Returns the addresses by which sources can find the customer while the event is stored but not yet decided.
pub fn addresses(event: &Event) -> impl Iterator<Item = LookupAddress> {
    LookupAddress::all_from_traits(&event.traits).filter(|_| !is_unsigned(event))
}

/// The visitor whom a stored event will merge into its customer.
pub fn visitor(customer: &CustomerId, event: &Event, settings: &DecisionSettings) -> Option<CustomerId> {
    let visitor = claim::visitor_in(event).filter(|_| settings.merge.mode == MergeMode::On)?;
    claim::refusal(customer, &crate::CustomerIdentity::default(), &visitor, &[], settings).is_none().then_some(visitor)
}

/// Returns until when an anonymous visitor's messages are deferred. Another shard may have stored a sign-in that merges
/// the visitor, but that merge starts only once the event is decided. Messages from before the failure do not wait, so
/// that they are dropped as already sent.
pub(crate) fn sign_in_wait_end(customer: &CustomerId, at: Timestamp, settings: &DecisionSettings) -> Option<Timestamp> {
    let catch_up = settings.catch_up.filter(|_| customer.is_visitor() && settings.merge.mode == MergeMode::On)?;
    let finish = catch_up.finish?;
    let until = baton_model::time::saturating_add(finish.at, SIGN_IN_WAIT);
    (finish.drop_before.unwrap_or(catch_up.backup_at)..until).contains(&at).then_some(until)
}

/// Returns the last failure of a cluster before an entry event, which then becomes part of the enrolment's id. That
/// cluster cannot have seen the event, so a receiver must not discard its messages as repeats of those that were lost.
///
/// An event without a timestamp may be a repeated one until the release. A start with a key, such as the idempotency
/// key of a `Send`, is the same start whenever it is repeated.
pub(crate) fn failure_before_entry(
    event: &StoredEvent,
    key: Option<&CorrelationKey>,
    settings: &DecisionSettings,
) -> Option<Timestamp> {
    let is_earlier = |release: &&CatchUpFinish| {
        let failed_at = release.drop_before.filter(|_| event.client_timestamp.is_some());
        failed_at.unwrap_or(release.at) <= event.occurred_at
    };
    let failure = settings.releases.iter().filter(is_earlier).filter_map(|release| release.drop_before).max();
    failure.filter(|_| key.is_none() || event.name.as_str() != JOURNEY_STARTED)
}

/// Translates a catch-up command into the command to run, and the time as of which to decide it. Other commands are
/// returned unchanged.
pub(crate) fn resolve(
    customer: &Customer,
    command: CustomerCommand,
    environment: &DecisionEnvironment<'_>,
) -> (CustomerCommand, Timestamp) {
    let settings = environment.settings;
    let Some(catch_up) = &settings.catch_up else { return (command, environment.at) };
    let as_of = |event: &Event| event.timestamp.unwrap_or(environment.at).max(earliest(catch_up, settings));
    match (command, catch_up.finish) {
        (CustomerCommand::Screen(event), _) => {
            let event = with_occurrence_time(*event, environment.at, settings);
            let at = as_of(&event);
            (CustomerCommand::Screen(Box::new(event)), at)
        }
        (CustomerCommand::CatchUp { next }, Some(finish)) => {
            let at = next.as_deref().map_or(finish.at, as_of);
            if at >= catch_up.backup_at && must_adopt(customer, settings) {
                return (CustomerCommand::Adopt, catch_up.backup_at);
            }
            let event_or_end = || (next.map_or(CustomerCommand::CatchUp { next: None }, CustomerCommand::Ingest), at);
            next_due_command(customer, at.min(finish.at), finish, environment).unwrap_or_else(event_or_end)
        }
        (CustomerCommand::SetAside { failed, dead_letter }, _)
            if matches!(*failed, CustomerCommand::CatchUp { .. }) =>
        {
            let (failed, at) = resolve(customer, *failed, environment);
            (CustomerCommand::SetAside { failed: Box::new(failed), dead_letter }, at)
        }
        (command, _) => (command, environment.at),
    }
}

/// Returns the command for the next send or timer that is due by `until`, with its time.
fn next_due_command(
    customer: &Customer,
    until: Timestamp,
    finish: CatchUpFinish,
    environment: &DecisionEnvironment<'_>,
) -> Option<(CustomerCommand, Timestamp)> {
    let sections = customer.sections();
    let at = sections.head.at;
    let ledger = sections.ledger;
    let overdue = |send: &OutboundMessage| {
        let drop = can_be_dropped(send, &environment.library.current().taxonomy)
            && !environment.settings.continued_journeys.contains(&send.kind.journey)
            && finish.drop_before.is_some_and(|before| at < before);
        let needs_step =
            is_in_outbox(send) && !ledger.is_resend_or_retry(send.id) && (drop || !ledger.is_overdue(send.id));
        (needs_step && at <= finish.at).then_some((CustomerCommand::Overdue { send: send.id, drop }, at))
    };
    let timer =
        || sections.timers.armed.values().min().filter(|due| **due <= until).map(|due| (CustomerCommand::Wake, *due));
    // The lost cluster has completed the merge and sent these, so they must become overdue as of that time.
    let keeps_waiting = sign_in_wait_end(customer.id(), at, environment.settings).is_some();
    let merging = || (!keeps_waiting && ledger.pending().any(waits_for_merge)).then_some((CustomerCommand::Unhold, at));
    ledger.pending().find_map(overdue).or_else(merging).or_else(timer)
}

/// Whether an overdue send may be dropped as already sent. A call may not, because the journey needs its response. Nor
/// may an inbox message, which existed only in the lost cluster.
fn can_be_dropped(send: &OutboundMessage, taxonomy: &Taxonomy) -> bool {
    let channel = &send.kind.channel;
    channel.as_str() != CALL_CHANNEL
        && taxonomy.channels.get(channel).is_none_or(|channel| channel.kind != ChannelKind::Inbox)
}

/// The event with the time at which it happened as its timestamp.
fn with_occurrence_time(mut event: Event, received_at: Timestamp, settings: &DecisionSettings) -> Event {
    let Some(catch_up) = &settings.catch_up else { return event };
    let earliest = earliest(catch_up, settings);
    // A request that is replayed from a log has the `sentAt` of its first delivery, which says nothing about the
    // sender's clock.
    event.sent_at.take_if(|sent_at| (earliest..catch_up.since).contains(sent_at));
    // An event that is too old keeps its timestamp, and is rejected when it is decided.
    let at = resolve_timing(&event, received_at, settings).map_or(event.timestamp, |timing| Some(timing.occurred_at));
    let historical = event.historical || at.is_some_and(|at| at < earliest);
    Event { timestamp: at, sent_at: None, historical, ..event }
}

fn waits_for_merge(send: &OutboundMessage) -> bool {
    matches!(&send.state, SendState::Deferred { reason, .. } if reason.code == ReasonCode::Merging)
}

fn is_in_outbox(send: &OutboundMessage) -> bool {
    matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
}
