//! Kill switches in a catch-up: each step is decided under those that were on at its own time.

use baton_governance::Ledger;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::reason::ReasonCode;
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::time::to_millis;
use jiff::Timestamp;

use crate::{Enrolment, Enrolments, Settings, Waiting};

/// The settings without the switches that were turned on after that time, and with those of the backup that were on then.
pub(crate) fn settings_at(settings: &Settings, at: Timestamp) -> Settings {
    let mut then = settings.clone();
    then.cluster_hold.take_if(|hold| to_millis(hold.since) > at);
    then.journey_holds.retain(|_, hold| to_millis(hold.since) <= at);
    then.channel_holds.retain(|_, hold| to_millis(hold.since) <= at);
    for KillSwitch { scope, hold } in &settings.backed_up_holds {
        if to_millis(hold.since) > at || hold.until.is_some_and(|until| until <= at) {
            continue;
        }
        match scope {
            KillSwitchScope::Everything => then.cluster_hold = Some(hold.clone()),
            KillSwitchScope::Journey(journey) => drop(then.journey_holds.insert(journey.clone(), hold.clone())),
            KillSwitchScope::Channel(channel) => drop(then.channel_holds.insert(channel.clone(), hold.clone())),
        }
    }
    then
}

/// Whether a send or an enrolment waits for the end of a hold, which may no longer exist.
pub(crate) fn waits_for_hold(ledger: &Ledger, enrolments: &Enrolments) -> bool {
    let is_held = |send: &OutboundMessage| match &send.state {
        SendState::Deferred { reason, .. }
        | SendState::Attempting { hold: Some(AttemptDeferral { reason, .. }), .. } => {
            matches!(reason.code, ReasonCode::KillSwitch | ReasonCode::Paused)
        }
        _ => false,
    };
    let is_stopped =
        |enrolment: &Enrolment| enrolment.held.is_some() || enrolment.position.waiting == Waiting::Arriving;
    ledger.pending().any(is_held) || enrolments.live.values().any(is_stopped)
}
