//! Handles delivery reports. A bounce or complaint suppresses the address, and an unsubscribe ends the subscription to
//! the message's topic. A report about a message that was never attempted is refused.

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
use baton_model::tracking::{OpenedBy, link_name, machine_mark};
use baton_stats::{CounterKind, CounterValue};
use jiff::{SignedDuration, Timestamp};

use super::note_outcome;
use crate::phases::{conversions, fire_timers, pass};
use crate::profile;
use crate::profile::addresses::{UNREGISTERED, address_hash, bar, is_barrable};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{AnalyticsState, CommandResponse, HistoryInput};

/// Stands for any link that a machine has followed, among the links that were clicked in a message.
const MACHINE_CLICK: &str = "";

/// The fields of [`CustomerCommand::Report`](crate::CustomerCommand::Report).
#[derive(Debug, Clone)]
pub(crate) struct ReportArgs {
    pub status: MessageStatus,
    pub at: Timestamp,
    pub detail: String,
    pub attempted: bool,
    pub provider: String,
    pub spares_profile: bool,
    pub by_machine: Option<MessageStatus>,
}

/// Applies a report. If the customer is parked (their decisions are suspended), only the send and the profile change,
/// and journeys react later.
pub(super) fn run(turn: &mut Turn<'_>, send: SendId, report: &ReportArgs) -> Result<CommandResponse, AbortReason> {
    let Some(known) = turn.state.ledger.get(send) else {
        return Err(AbortReason::Unknown);
    };
    if !report.attempted && !baton_governance::was_attempted(&known.state) {
        let why = format!("cannot report an outcome for a message that was never sent: its state is {}", known.state);
        return Err(AbortReason::Refused(why));
    }
    let can_decide = !turn.is_parked();
    if can_decide {
        fire_timers::fire_due(turn);
    }
    let status = report.status;
    let at = report.at.min(turn.at);
    let detail = report.detail.clone();
    let spares_profile = report.spares_profile;
    let input = match (status, report.by_machine) {
        (MessageStatus::Bounced, _) if spares_profile => {
            HistoryInput::SuspectedBounce { send, reported_at: at, detail }
        }
        (MessageStatus::Unsubscribed, _) if spares_profile && turn.supports(DataFormat::ORIGINS) => {
            HistoryInput::ChannelLeft { send, reported_at: at, detail }
        }
        (_, Some(caused)) if turn.supports(DataFormat::ORIGINS) => {
            HistoryInput::MachineReport { send, status, caused, reported_at: at, detail }
        }
        (_, caused) => {
            HistoryInput::Report { send, status, reported_at: at, detail: detail + caused.map_or("", machine_mark) }
        }
    };
    turn.open_input(DecisionCause::Outcome(send), input);
    turn.count_report(send, &report.provider, status);
    let source = if report.detail.is_empty() { "report" } else { &report.detail };
    let is_first_by_person = record_opener(turn, send, report);
    apply_status(
        turn,
        send,
        &StatusChange { status, at, source, all_channels_of_kind: false, is_first_by_person, spares_profile },
    );
    if status == MessageStatus::Clicked {
        count_click(turn, send, &report.detail);
    }
    if report.by_machine == Some(MessageStatus::Clicked) && turn.supports(DataFormat::MACHINE_CLICKS) {
        count_once(turn, send, MACHINE_CLICK, CounterKind::ClickedByMachine);
    }
    if can_decide {
        pass::react(turn, Stimulus::FactsChanged);
    } else {
        note_outcome::fault_waiting_enrolment(turn, send, false);
    }
    Ok(CommandResponse::Done)
}

/// Treats a provider's permanent rejection of the address as a bounce, on every channel of that kind.
pub(super) fn bounce_if_unreachable(turn: &mut Turn<'_>, send: SendId, outcome: &AttemptOutcome) {
    if let AttemptOutcome::Refused(Reason { code: ReasonCode::Unreachable, detail, .. }) = outcome {
        let at = turn.at;
        apply_status(
            turn,
            send,
            &StatusChange {
                status: MessageStatus::Bounced,
                at,
                source: detail,
                all_channels_of_kind: true,
                is_first_by_person: false,
                spares_profile: false,
            },
        );
    }
}

/// A status that a message has reached.
struct StatusChange<'f> {
    status: MessageStatus,
    at: Timestamp,
    /// The source to record with a resulting suppression or opt-out.
    source: &'f str,
    /// Whether a suppression applies to every channel of the same kind.
    all_channels_of_kind: bool,
    /// Whether it is the first open or click by a person.
    is_first_by_person: bool,
    /// Whether it must neither block the address for all messages nor unsubscribe the customer.
    spares_profile: bool,
}

fn apply_status(turn: &mut Turn<'_>, send: SendId, change: &StatusChange<'_>) {
    let StatusChange { status, at, .. } = *change;
    let before = turn.state.ledger.get(send);
    let reported =
        turn.govern(|ledger, policy_context, _| baton_governance::report(send, status, at, ledger, policy_context));
    turn.record_send_decisions(reported.decision);
    if let Some(send) = turn.state.ledger.get(send).filter(|send| send.kind.is_to_customer()) {
        if matches!(status, MessageStatus::Complained | MessageStatus::Unsubscribed) {
            reclaim_address(turn, &send);
        }
        match status {
            MessageStatus::Bounced | MessageStatus::Complained if reported.changed && !change.spares_profile => {
                suppress_address(turn, &send, change);
            }
            // This applies even to a repeated report, because the customer may have subscribed again in between.
            MessageStatus::Unsubscribed if !change.spares_profile => unsubscribe(turn, &send, change),
            _ => {}
        }
        let is_new = |status: &MessageStatus| {
            send.reached_at(*status).is_some() && before.as_ref().is_some_and(|it| it.reached_at(*status).is_none())
        };
        // A message that was stored as opened may have been opened only by a machine.
        let counts = |status: &MessageStatus| {
            if *status == MessageStatus::Opened { change.is_first_by_person } else { is_new(status) }
        };
        if reported.changed || change.is_first_by_person {
            let statuses: Vec<_> = MessageStatus::REPORTED.into_iter().filter(counts).collect();
            conversions::observe_report(turn, &send, &statuses);
        }
    }
}

/// Records whether only machines have opened the message, and returns whether this is the first open by a person. It
/// must run before the report's status is applied, because that makes a machine's open look like a person's.
fn record_opener(turn: &mut Turn<'_>, id: SendId, report: &ReportArgs) -> bool {
    let Some(send) = turn.state.ledger.get(id) else {
        return false;
    };
    let is_machine = report.by_machine.is_some();
    let is_open = matches!(report.status, MessageStatus::Opened | MessageStatus::Clicked);
    let opener = match turn.state.ledger.sends().opened_by(&send) {
        None if is_machine => OpenedBy::Machine,
        None => return is_open,
        Some(OpenedBy::Machine) if is_open && !is_machine => OpenedBy::Person,
        Some(_) => return false,
    };
    turn.govern(|ledger, _, _| Arc::make_mut(ledger).set_opened_by(id, opener));
    opener == OpenedBy::Person
}

/// Counts the first click on each link of a message, on the day on which the message was sent.
fn count_click(turn: &mut Turn<'_>, send: SendId, url: &str) {
    let ids: Vec<_> = turn.state.identity.aliases.iter().map(|alias| &alias.secondary).chain([turn.id]).collect();
    if let Some(link) = link_name(url, &ids) {
        count_once(turn, send, &link, CounterKind::Clicked(link.clone()));
    }
}

fn count_once(turn: &mut Turn<'_>, send: SendId, link: &str, statistic: CounterKind) {
    if turn.state.enrolments.analytics.has_clicked(send, link) {
        return;
    }
    let sent_at = turn.state.ledger.get(send).and_then(|send| send.counted_at()).unwrap_or(turn.at);
    turn.count_message(send, sent_at, statistic, CounterValue::from_count(1));
    let clicks = &mut Arc::make_mut(&mut turn.state.enrolments).analytics.clicks;
    clicks.drain(..clicks.len().saturating_sub(AnalyticsState::CLICKS_MAX - 1));
    clicks.push((send, link.to_owned()));
}

fn unsubscribe(turn: &mut Turn<'_>, send: &OutboundMessage, change: &StatusChange<'_>) {
    if let Some(topic) = send.kind.topic.clone() {
        profile::record(
            turn,
            StatedFact::new(Preference::Subscription(topic, Subscription::Unsubscribed), change.at, change.source),
        );
    }
}

/// Extends the time until which a former address counts as the customer's. An opt-out through their own message is
/// theirs, even if they have changed address since.
fn reclaim_address(turn: &mut Turn<'_>, send: &OutboundMessage) {
    /// A margin, because the opt-out's entry in the suppression list is dated by another node's clock.
    const CLOCK_SKEW_MAX: SignedDuration = SignedDuration::from_secs(1);
    let mut addresses = turn.state.profile.former_addresses.iter();
    if let Some(former) = addresses.find(|former| send.went_to == Some(AddressHash::new(&former.address))) {
        let mut profile = Profile::clone(&turn.state.profile);
        profile.add_former_address(FormerAddress { until: saturating_add(turn.at, CLOCK_SKEW_MAX), ..former.clone() });
        profile::replace(turn, profile);
    }
}

/// Records a bounce or complaint for the address that the message went to, which may no longer be the customer's.
fn suppress_address(turn: &mut Turn<'_>, send: &OutboundMessage, change: &StatusChange<'_>) {
    let current = Arc::clone(&turn.current);
    let Some(channel) = turn.environment.library.channel(&send.kind.channel, send.kind.version) else { return };
    let StatusChange { status, at, source, all_channels_of_kind, .. } = *change;
    // A deleted channel may exist under a new name, so all channels of its kind are suppressed.
    let all_channels_of_kind = all_channels_of_kind || !current.taxonomy.channels.contains_key(&channel.id);
    let mut profile = Profile::clone(&turn.state.profile);
    let current_address = address_hash(channel, &profile);
    let Some(address) = send.went_to.or(current_address) else { return };
    let is_unregistered = channel.kind == ChannelKind::Push && status == MessageStatus::Bounced;
    let cause = match status {
        MessageStatus::Bounced if is_unregistered => UNREGISTERED,
        MessageStatus::Bounced => "bounced",
        _ => "complained",
    };
    let stated = StatedFact::new(cause.to_owned(), at, source);
    if is_unregistered {
        let is_reported_token = |token: &String| AddressHash::new(token) == address;
        if profile.devices.iter().any(|(token, device)| is_reported_token(token) && device.seen_at > at) {
            // The app has registered the token again since.
            return;
        }
        profile.devices.retain(|token, _| !is_reported_token(token));
    }
    let is_affected = |other: &&Channel| other.id == channel.id || (all_channels_of_kind && other.kind == channel.kind);
    for channel in current.taxonomy.channels.values().filter(is_affected) {
        let stated = stated.clone();
        if !is_unregistered && current_address == Some(address) {
            profile::insert_if_newer(&mut profile.suppressed, channel.id.clone(), stated);
        } else if is_barrable(channel, turn.environment.settings.format) {
            bar(&mut profile, BlockedAddress { channel: channel.id.clone(), address, stated });
        }
    }
    profile::replace(turn, profile);
}
