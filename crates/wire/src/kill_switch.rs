//! Describes the kill switches that are on, for the command and the console.

use baton_model::plural::{agreeing, counted};
use baton_model::reason::ReasonCode;

use crate::health::format_time;
use crate::pb::admin::v1 as admin;
use crate::pb::v1 as pb;

/// Returns the request in the form that a controller of Baton 0.4.0 accepts, which refuses a switch without an end.
pub fn for_format_10(mut request: admin::SetKillSwitchRequest) -> admin::SetKillSwitchRequest {
    if !request.off && request.duration_ms == 0 {
        request.duration_ms = baton_model::kill_switch::FORMAT_10_DURATION.as_secs() * 1_000;
    }
    request
}

/// Describes a kill switch in one line.
pub fn describe(switch: &admin::KillSwitch) -> String {
    let admin::KillSwitch { by, reason, until, .. } = switch;
    let end = match until {
        Some(_) => format_time(*until),
        None => condition(switch).to_owned(),
    };
    format!("{} is paused by {by} until {end}: {reason}", subject(switch))
}

/// Returns what a kill switch pauses.
pub fn subject(admin::KillSwitch { scope, provider, .. }: &admin::KillSwitch) -> String {
    if provider.is_empty() { scope.clone() } else { format!("{scope} at provider {provider}") }
}

/// Returns what ends a kill switch that has no end time.
pub fn condition(switch: &admin::KillSwitch) -> &'static str {
    if switch.probing { "its messages arrive again" } else { "it is resumed" }
}

/// Says how many messages will expire if a kill switch stays on, unless none will. `stats` must have a row for each
/// journey. Under an operator's switch for a journey or a channel, `max_defer` does not run.
pub fn expiry(switch: &admin::KillSwitch, stats: &pb::StatsResponse) -> Option<String> {
    let waiting = |row: &pb::Figures| match switch.scope.strip_prefix("journey ") {
        Some(journey) if switch.probing && row.journey == journey => row.underway,
        _ if switch.scope == "everything" => {
            row.held_now.iter().filter(|held| held.name == ReasonCode::KillSwitch.as_str()).map(|held| held.count).sum()
        }
        _ => 0,
    };
    let count: u64 = stats.rows.iter().map(waiting).sum();
    (count > 0).then(|| {
        let are = agreeing(count, "is", "are");
        let messages = counted(count, "message");
        format!("{messages} {are} waiting while {} is paused, and will expire after `max_defer`", subject(switch))
    })
}
