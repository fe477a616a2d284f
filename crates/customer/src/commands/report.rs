//! Report: what became of a message after a provider took it. Where it bounced, or somebody complained, the customer is not reached any
//! more; who unsubscribed by it gets no more of its topic. Nothing can have become of one that was never attempted.

use std::sync::Arc;

use baton_governance::AttemptOutcome;
use baton_model::address::AddressHash;
use baton_model::decision::DecisionCause;
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::permission::Preference;
use baton_model::profile::{BlockedAddress, FormerAddress, Profile, StatedFact, Subscription};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::time::saturating_add;
use baton_model::tracking::link_name;
use baton_stats::{Amount, Measure};
use jiff::{SignedDuration, Timestamp};

use super::note_outcome;
use crate::phases::{fire, goals, pass};
use crate::profile;
use crate::profile::addresses::{UNREGISTERED, address, bar};
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::{Analytics, Answer, Input};

/// What somebody says.
#[derive(Debug, Clone)]
pub(crate) struct Said {
    pub status: MessageStatus,
    pub at: Timestamp,
    pub detail: String,
    pub attempted: bool,
}

/// Takes a report. For a parked customer it changes the send and the profile, and journeys react once the customer decides again.
pub(super) fn run(turn: &mut Turn<'_>, send: SendId, said: &Said) -> Result<Answer, GivenUp> {
    let Some(known) = turn.state.ledger.get(send) else {
        return Err(GivenUp::Unknown);
    };
    if !said.attempted && !baton_governance::was_attempted(&known.state) {
        let why = format!("cannot report an outcome for a message that was never sent: its state is {}", known.state);
        return Err(GivenUp::Refused(why));
    }
    let decides = !turn.is_parked();
    if decides {
        fire::due(turn);
    }
    let status = said.status;
    let at = said.at.min(turn.at);
    let detail = said.detail.clone();
    turn.open_input(DecisionCause::Outcome(send), |_| Input::Report { send, status, reported_at: at, detail });
    let source = if said.detail.is_empty() { "report" } else { &said.detail };
    take(turn, send, &Fate { status, at, source, everywhere: false });
    if status == MessageStatus::Clicked {
        count_click(turn, send, &said.detail);
    }
    if decides {
        pass::react(turn, Stimulus::Fact);
    } else {
        note_outcome::set_aside_who_waits(turn, send, false);
    }
    Ok(Answer::Done)
}

/// An attempt ended. A provider that refuses the address for good says what a bounce would say later: nothing more goes there, on no
/// channel of that kind.
pub(super) fn refused(turn: &mut Turn<'_>, send: SendId, outcome: &AttemptOutcome) {
    if let AttemptOutcome::Refused(Reason { code: ReasonCode::Unreachable, detail }) = outcome {
        let at = turn.at;
        take(turn, send, &Fate { status: MessageStatus::Bounced, at, source: detail, everywhere: true });
    }
}

/// What became of a message.
struct Fate<'f> {
    status: MessageStatus,
    at: Timestamp,
    /// Who says so.
    source: &'f str,
    /// It is so for each channel of the same kind.
    everywhere: bool,
}

fn take(turn: &mut Turn<'_>, send: SendId, fate: &Fate<'_>) {
    let Fate { status, at, .. } = *fate;
    let before = turn.state.ledger.get(send);
    let reported = turn.govern(|ledger, world, _| baton_governance::report(send, status, at, ledger, world));
    turn.take_decided(reported.decided);
    if let Some(send) = turn.state.ledger.get(send).filter(|send| send.kind.is_to_customer()) {
        if matches!(status, MessageStatus::Complained | MessageStatus::Unsubscribed) {
            reclaim_address(turn, &send);
        }
        match status {
            MessageStatus::Bounced | MessageStatus::Complained if reported.changed => unreachable(turn, &send, fate),
            // The same link can be used again after a new subscription.
            MessageStatus::Unsubscribed => unsubscribe(turn, &send, fate),
            _ => {}
        }
        let is_new = |status: &MessageStatus| {
            send.reached_at(*status).is_some() && before.as_ref().is_some_and(|it| it.reached_at(*status).is_none())
        };
        let statuses: Vec<_> = MessageStatus::REPORTED.into_iter().filter(is_new).collect();
        if reported.changed {
            goals::reach_by_report(turn, &send, &statuses);
        }
    }
}

/// Counts the first click on each link of a message, on the day on which the message was sent.
fn count_click(turn: &mut Turn<'_>, send: SendId, url: &str) {
    let ids: Vec<_> = turn.state.identity.aliases.iter().map(|alias| &alias.secondary).chain([turn.id]).collect();
    let link = link_name(url, &ids).filter(|link| !turn.state.enrolments.analytics.has_clicked(send, link));
    let Some(link) = link.filter(|_| turn.environment.settings.format >= DataFormat::ANALYTICS) else { return };
    let sent_at = turn.state.ledger.get(send).and_then(|send| send.counted_at()).unwrap_or(turn.at);
    turn.count_message(send, sent_at, Measure::Clicked(link.clone()), Amount::of(1));
    let clicks = &mut Arc::make_mut(&mut turn.state.enrolments).analytics.clicks;
    clicks.drain(..clicks.len().saturating_sub(Analytics::CLICKS_MAX - 1));
    clicks.push((send, link));
}

fn unsubscribe(turn: &mut Turn<'_>, send: &OutboundMessage, fate: &Fate<'_>) {
    if let Some(topic) = send.kind.topic.clone() {
        profile::record(
            turn,
            StatedFact::new(Preference::Subscription(topic, Subscription::Unsubscribed), fate.at, fate.source),
        );
    }
}

/// An opt-out through the customer's own message is theirs, even if they have given up its address since.
fn reclaim_address(turn: &mut Turn<'_>, send: &OutboundMessage) {
    /// The suppression list has dated its entry by another node's clock.
    const CLOCK_SKEW_MAX: SignedDuration = SignedDuration::from_secs(1);
    let mut addresses = turn.state.profile.former_addresses.iter();
    if let Some(former) = addresses.find(|former| send.went_to == Some(AddressHash::new(&former.address))) {
        let mut profile = Profile::clone(&turn.state.profile);
        profile.add_former_address(FormerAddress { until: saturating_add(turn.at, CLOCK_SKEW_MAX), ..former.clone() });
        profile::take(turn, profile);
    }
}

/// Takes the consequences of a bounce or a complaint: for the address that the message went to, which the customer need not have any
/// more.
fn unreachable(turn: &mut Turn<'_>, send: &OutboundMessage, fate: &Fate<'_>) {
    let current = Arc::clone(&turn.current);
    let Some(channel) = turn.environment.library.channel(&send.kind.channel, send.kind.version) else { return };
    let Fate { status, at, source, everywhere } = *fate;
    // A deleted channel may have been renamed.
    let everywhere = everywhere || !current.taxonomy.channels.contains_key(&channel.id);
    let mut profile = Profile::clone(&turn.state.profile);
    let has = address(channel, &profile);
    let Some(address) = send.went_to.or(has) else { return };
    let gone = channel.kind == ChannelKind::Push && status == MessageStatus::Bounced;
    let word = match status {
        MessageStatus::Bounced if gone => UNREGISTERED,
        MessageStatus::Bounced => "bounced",
        _ => "complained",
    };
    let stated = StatedFact::new(word.to_owned(), at, source);
    if gone {
        let is_it = |token: &String| AddressHash::new(token) == address;
        if profile.devices.iter().any(|(token, device)| is_it(token) && device.seen_at > at) {
            // The app has stated it since.
            return;
        }
        profile.devices.retain(|token, _| !is_it(token));
    }
    let is_concerned = |one: &&Channel| one.id == channel.id || (everywhere && one.kind == channel.kind);
    for channel in current.taxonomy.channels.values().filter(is_concerned) {
        let channel = channel.id.clone();
        let stated = stated.clone();
        if gone || has != Some(address) {
            bar(&mut profile, BlockedAddress { channel, address, stated });
        } else {
            profile::state(&mut profile.suppressed, channel, stated);
        }
    }
    profile::take(turn, profile);
}
