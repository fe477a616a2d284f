//! Pipeline stage 8: blocks messages during quiet hours in the customer's time zone. If that zone is unknown, quiet
//! hours apply in the assumed zone and in every zone of the customer's country.

use baton_model::decision::CheckRecord;
use baton_model::plural::counted;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::PolicyId;
use baton_model::time::zone_name;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::{SendCandidate, StageRefusal, passed, policy_check_name, refused};
use crate::country;
use crate::policy::{PolicyCheck, QuietHours, applicable_policies};

/// Quiet hours repeat weekly. If no time is allowed within a week, plus a day for clock changes, none ever is.
const SEARCH_HORIZON: SignedDuration = SignedDuration::from_hours(8 * 24);

/// The quiet hours that apply to a message, and the time zones to check them in. The customer's own or assumed zone is
/// first.
pub(super) struct ApplicableQuietHours<'s> {
    policies: Vec<(&'s PolicyId, &'s QuietHours)>,
    zones: Vec<&'s TimeZone>,
}

impl<'s> ApplicableQuietHours<'s> {
    pub(super) fn for_candidate(candidate: &'s SendCandidate<'_>) -> Self {
        let SendCandidate { send, message, context, .. } = candidate;
        let country = country::from_profile(context.profile);
        let policies: Vec<_> = applicable_policies(context, message)
            .flat_map(|policy| policy.checks.iter().map(move |check| (&policy.id, check)))
            .filter_map(|(id, check)| match check {
                PolicyCheck::QuietHours(quiet) if quiet.applies_to(send, country.as_deref()) => Some((id, quiet)),
                _ => None,
            })
            .collect();
        let zone = context.zone_for(message);
        let more_zones = country.as_deref().filter(|_| context.zone_assumed).map_or(&[][..], country::zones);
        Self { policies, zones: std::iter::once(zone).chain(more_zones).collect() }
    }

    pub(super) fn is_quiet(&self, at: Timestamp) -> bool {
        self.policies.iter().any(|(_, quiet)| latest_end(quiet, &self.zones, at).is_some())
    }
}

/// Refuses the candidate during quiet hours, until no policy is quiet in any of the zones.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let ApplicableQuietHours { policies, zones } = ApplicableQuietHours::for_candidate(candidate);
    let context = candidate.context;
    let zone = zones[0];
    let zone_detail = match zones.len() - 1 {
        _ if !context.zone_assumed => format!("time zone {}", zone_name(zone)),
        0 => format!("assumed time zone {}", zone_name(zone)),
        more => format!(
            "assumed time zone {}, and {} of the customer's country",
            zone_name(zone),
            counted(more, "time zone")
        ),
    };

    let mut refusal = None;
    for (id, quiet) in &policies {
        let check_name = policy_check_name("quiet_hours", id);
        if latest_end(quiet, &zones, context.at).is_none() {
            checks.push(passed(check_name, &zone_detail));
            continue;
        }
        let allowed_at = next_allowed_time(&policies, &zones, context.at);
        let detail = format!("`{id}` {}–{}, {zone_detail}", format_time(quiet.from.0), format_time(quiet.to.0));
        checks.push(refused(check_name, &detail));
        let reason = Reason::new(ReasonCode::QuietHours, detail);
        StageRefusal::accumulate(&mut refusal, StageRefusal { reason, action: quiet.action.into(), wake: allowed_at });
    }
    refusal
}

/// Returns the latest end of the quiet periods that contain `at` in any of `zones`, or `None` if none does.
fn latest_end(quiet: &QuietHours, zones: &[&TimeZone], at: Timestamp) -> Option<Timestamp> {
    zones.iter().filter_map(|zone| quiet.ends_at(at, zone)).max()
}

/// Returns the first instant at or after `at` that is outside all quiet hours in all zones, or `None` if there is none.
fn next_allowed_time(policies: &[(&PolicyId, &QuietHours)], zones: &[&TimeZone], at: Timestamp) -> Option<Timestamp> {
    let horizon = baton_model::time::saturating_add(at, SEARCH_HORIZON);
    let mut candidate = at;
    while candidate <= horizon {
        let end = policies.iter().filter_map(|(_, quiet)| latest_end(quiet, zones, candidate)).max();
        match end {
            None => return Some(candidate),
            // `end` is always later than `candidate`, so the loop reaches the horizon at the latest.
            Some(end) => candidate = end,
        }
    }
    None
}

fn format_time(time: jiff::civil::Time) -> String {
    format!("{:02}:{:02}", time.hour(), time.minute())
}
