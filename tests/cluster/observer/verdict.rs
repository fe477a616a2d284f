//! The promises about messages, checked against what one provider received.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use tokio::time::Instant;

use super::campaign::{CampaignChannel, CampaignReport, RECIPIENTS};
use super::opt_outs::{self, AcknowledgedOptOut};
use super::providers::{IN_FLIGHT_MAX, ProviderArrival};

/// No attempt is admitted later than this after an opt-out or an erasure was acknowledged.
const OPT_OUT_DELAY_MAX: Duration = Duration::from_secs(1);

/// A provider sees when a request arrives, not when it was admitted. This much may lie between the two.
const TRANSIT_MAX: Duration = Duration::from_millis(500);

/// So many merges, and so many erasures, must have been in progress while a node was lost.
const DISTURBED_MIN: usize = 5;

/// What was done to the cluster.
pub(super) struct FaultPeriods {
    /// When a node was lost without notice.
    pub(super) crashes: Vec<Range<Instant>>,
    /// When a node was suspended.
    pub(super) pause: Range<Instant>,
}

impl FaultPeriods {
    /// Describes the lack of evidence if too few of these operations were in progress while a node was lost.
    pub(super) fn undisturbed<'a>(&self, what: &str, all: impl Iterator<Item = &'a Range<Instant>>) -> Option<String> {
        let is_disturbed =
            |it: &Range<Instant>| self.crashes.iter().any(|crash| it.start < crash.end && crash.start < it.end);
        let (disturbed, calm): (Vec<_>, Vec<_>) = all.partition(|it| is_disturbed(it));
        let count = disturbed.len();
        println!("{count} of {} {what} were in progress during a fault", count + calm.len());
        (count < DISTURBED_MIN).then(|| format!("only {count} {what} were in progress during a fault"))
    }

    /// The latest time at which a request may arrive that was admitted by `admitted`. A suspended node finishes its
    /// requests afterwards.
    fn arrival_max(&self, admitted: Instant, arrived: Instant) -> Instant {
        let was_suspended = (admitted..arrived).contains(&self.pause.end) && self.pause.start < admitted + TRANSIT_MAX;
        (if was_suspended { self.pause.end } else { admitted }) + TRANSIT_MAX
    }
}

/// Describes each promise that was broken.
pub(super) fn find_violations(
    medium: CampaignChannel,
    arrivals: &[ProviderArrival],
    report: &CampaignReport,
    opt_outs: &[AcknowledgedOptOut],
    faults: &FaultPeriods,
) -> Vec<String> {
    let CampaignReport { states, sent, unknown } = report;
    let received: BTreeSet<usize> = arrivals.iter().map(|arrival| arrival.recipient).collect();
    let in_state = |state: &str| {
        states.iter().filter(|(_, it)| *it == state).map(|(recipient, _)| *recipient).collect::<BTreeSet<_>>()
    };
    let accepted = in_state("accepted");
    let listed_unknown = in_state("unknown");
    // An opt-out may hold although its acknowledgement was lost.
    let planned = |erases: bool| -> BTreeSet<usize> {
        let routes = opt_outs::plan().filter(|(_, route)| route.covers(medium) && route.erases() == erases);
        routes.map(|(it, _)| it).collect()
    };
    let opting = planned(false);
    let erased = planned(true);
    let is_explained = |it: &usize| {
        listed_unknown.contains(it) || ((opting.contains(it) || erased.contains(it)) && !accepted.contains(it))
    };
    let lost: Vec<_> = (0..RECIPIENTS).filter(|it| !received.contains(it) && !is_explained(it)).collect();
    let unlisted: Vec<_> =
        received.difference(&erased).filter(|it| !accepted.contains(it) && !listed_unknown.contains(it)).collect();
    let is_ignored = |opt_out: &&AcknowledgedOptOut| {
        let is_late = |at| at > faults.arrival_max(opt_out.lasted.end + OPT_OUT_DELAY_MAX, at);
        opt_out.route.covers(medium) && arrivals.iter().any(|it| it.recipient == opt_out.recipient && is_late(it.at))
    };
    let ignored: Vec<_> = opt_outs.iter().filter(is_ignored).map(|it| (it.recipient, it.route)).collect();
    let stopped = opting.difference(&received).count();
    let unknown_max = IN_FLIGHT_MAX * faults.crashes.len();
    let count = received.len();
    let unknowns = listed_unknown.len();
    // An erasure deletes the recipient's messages, and counts one that is in flight as cancelled although it may
    // arrive.
    let too_late = erased.intersection(&received).count();
    println!(
        "{medium:?}: {count} received, {sent} sent, {unknown} unknown; opt-outs stopped {stopped} of {}",
        opting.len()
    );
    println!("{medium:?}: {too_late} of {} erasures came after their message", erased.len());
    let checks = [
        (arrivals.len() == count, format!("{} messages arrived twice", arrivals.len() - count)),
        (lost.is_empty(), format!("missing but not listed as unknown: {lost:?}")),
        (unlisted.is_empty(), format!("received but listed as not sent: {unlisted:?}")),
        (unknowns <= unknown_max, format!("{unknowns} messages are unknown, and at most {unknown_max} were in flight")),
        (ignored.is_empty(), format!("sent after an opt-out or an erasure: {ignored:?}")),
        (
            (*sent..=sent + unknown + too_late).contains(&count),
            format!("{count} received, but {sent} sent and {unknown} unknown"),
        ),
        (stopped > opting.len() / 2, format!("only {stopped} opt-outs came before their message")),
        (too_late < erased.len() / 2, format!("{too_late} erasures came after their message")),
        (
            arrivals.last().is_some_and(|last| last.at > faults.pause.end),
            "the campaign ended before the faults".to_owned(),
        ),
    ];
    checks.into_iter().filter(|(holds, _)| !holds).map(|(_, violation)| format!("{medium:?}: {violation}")).collect()
}
