//! Kill switches in the catch-up after a restore: each step is decided under the switches that were on at the step's
//! time.

use baton_governance::SendLedger;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::reason::ReasonCode;
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::time::to_millis;
use jiff::Timestamp;

use crate::{DecisionSettings, Enrolment, Enrolments, WaitState};

/// Returns the settings as of `at`: without kill switches that were turned on later, and with those from the backup
/// that were on then.
pub(crate) fn settings_at(settings: &DecisionSettings, at: Timestamp) -> DecisionSettings {
    let mut past_settings = settings.clone();
    past_settings.cluster_pause.take_if(|hold| to_millis(hold.since) > at);
    past_settings.journey_pauses.retain(|_, hold| to_millis(hold.since) <= at);
    past_settings.channel_pauses.retain(|_, hold| to_millis(hold.since) <= at);
    for KillSwitch { scope, hold } in &settings.backed_up_kill_switches {
        if to_millis(hold.since) > at || hold.until.is_some_and(|until| until <= at) {
            continue;
        }
        match scope {
            KillSwitchScope::Everything => past_settings.cluster_pause = Some(hold.clone()),
            KillSwitchScope::Journey(journey) => {
                past_settings.journey_pauses.insert(journey.clone(), hold.clone());
            }
            KillSwitchScope::Channel(channel) => {
                past_settings.channel_pauses.insert(channel.clone(), hold.clone());
            }
            KillSwitchScope::Delivery { .. } => {}
        }
    }
    past_settings
}

/// Whether a send or an enrolment waits for the end of a pause or kill switch, which may no longer exist.
pub(crate) fn waits_for_pause_end(ledger: &SendLedger, enrolments: &Enrolments) -> bool {
    let is_paused = |send: &OutboundMessage| match &send.state {
        SendState::Deferred { reason, .. }
        | SendState::Attempting { hold: Some(AttemptDeferral { reason, .. }), .. } => {
            matches!(reason.code, ReasonCode::KillSwitch | ReasonCode::Paused)
        }
        _ => false,
    };
    let is_stopped = |enrolment: &Enrolment| {
        enrolment.paused_departure.is_some() || enrolment.position.waiting == WaitState::Arriving
    };
    ledger.pending().any(is_paused) || enrolments.live.values().any(is_stopped)
}
