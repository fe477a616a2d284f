//! The state of a broadcast, from its schedule, its cancellation, its kill switch and its statistics.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_jobs::string_or_empty;
use baton_journey::journey::Journey;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::profile::SendingPause;
use baton_model::reason::ReasonCode;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_rpc::deadline::CallDeadline;
use baton_wire::pb::v1 as pb;
use baton_wire::rates::rates;
use baton_wire::{instant, profile};
use futures::FutureExt;
use jiff::SignedDuration;
use jiff::tz::TimeZone;

use super::report::campaign_setup;
use crate::journeys::JourneyService;
use crate::journeys::warnings::pending_messages;

/// How long to wait for statistics. A pause or a cancellation must succeed even while a shard has no leader.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// For how long after the last entry was due it may still be missing from the statistics.
const ENTRY_LAG: SignedDuration = SignedDuration::from_secs(5);

/// Replaces [`ENTRY_LAG`] while shards are applying new documents to their customers, who may then enter up to a day
/// late.
const ADOPTION_LAG: SignedDuration = SignedDuration::from_hours(24);

pub(super) const CANCELLED: &str = "cancelled";
pub(super) const FINISHED: &str = "finished";

struct BroadcastStats {
    rows: Vec<pb::Figures>,
    is_adopting: bool,
}

impl JourneyService {
    /// The published broadcasts.
    pub(super) async fn broadcasts(&self) -> Vec<pb::Broadcast> {
        let library = self.definitions.newest();
        let journeys: Vec<_> =
            library.current().journeys.values().filter(|journey| journey.entry.broadcast().is_some()).collect();
        let counts = if journeys.is_empty() { None } else { self.counts("").await };
        journeys.into_iter().map(|journey| self.describe(journey, counts.as_ref())).collect()
    }

    pub(super) async fn broadcast(&self, journey: &Arc<Journey>) -> pb::Broadcast {
        self.describe(journey, self.counts(journey.id.as_str()).await.as_ref())
    }

    pub(crate) async fn finished_broadcasts(&self) -> BTreeSet<String> {
        self.broadcasts().await.into_iter().filter(|it| it.state == FINISHED).map(|it| it.id).collect()
    }

    pub(super) fn pause_of(&self, id: &JourneyId) -> Option<SendingPause> {
        let mut switches = self.system.kill_switches(self.clock.now()).into_iter();
        switches.find(|switch| switch.scope == KillSwitchScope::Journey(id.clone())).map(|switch| switch.hold)
    }

    /// Fetches the statistics of one journey, or of all journeys if `journey` is empty.
    async fn counts(&self, journey: &str) -> Option<BroadcastStats> {
        let deadline = CallDeadline::after(WAIT_MAX);
        let request = pb::GetStatsRequest { workspace: 0, journey: journey.to_owned() };
        let is_adopting = self.enrolments(deadline, &request).boxed().await.ok()?.is_adopting;
        let request = pb::StatsRequest { journey: journey.to_owned(), ..Default::default() };
        Some(BroadcastStats {
            rows: self.stats_across_shards(deadline, &request).boxed().await.ok()?.rows,
            is_adopting,
        })
    }

    fn describe(&self, journey: &Journey, counts: Option<&BroadcastStats>) -> pb::Broadcast {
        let library = self.definitions.newest();
        let set = library.current();
        let now = self.clock.now();
        let period = |hours| {
            set.broadcast_period(set.journeys.get(&journey.id)?, &TimeZone::fixed(jiff::tz::offset(hours)), now)
        };
        let earliest = period(14);
        let latest = period(-12);
        let pause = self.pause_of(&journey.id);
        let row = counts.and_then(|counts| counts.rows.iter().find(|row| row.journey == journey.id.as_str()));
        let progress = counts.map(|_| row.map_or_default(|row| progress(row, set.is_cancelled(&journey.id))));
        let is_idle = progress.is_some_and(|progress| progress.waiting == 0);
        let lag = if counts.is_some_and(|counts| counts.is_adopting) { ADOPTION_LAG } else { ENTRY_LAG };
        // A broadcast scheduled in local time starts when that time has come for the first customer.
        let start = if row.is_some_and(|row| row.entered > 0) { earliest } else { latest };
        let state = if set.is_cancelled(&journey.id) {
            CANCELLED
        } else if is_idle && latest.is_none_or(|(_, last)| now.duration_since(last) >= lag) {
            FINISHED
        } else if pause.is_some() {
            "paused"
        } else if progress.is_none_or(|_| is_idle) && start.is_some_and(|(first, _)| now < first) {
            "scheduled"
        } else {
            "sending"
        };
        let here =
            set.journeys.get(&journey.id).and_then(|it| set.broadcast_period(it, &self.customers.calendar().zone, now));
        pb::Broadcast {
            id: journey.id.to_string(),
            state: state.to_owned(),
            start_time: earliest.map(|(first, _)| instant::to_pb(first)),
            end_time: latest.map(|(_, last)| instant::to_pb(last)),
            pause: pause.as_ref().map(profile::pause_to_pb),
            progress,
            rates: row.map_or_default(|row| rates(row, campaign_setup(journey, set))),
            send_time: here.map(|(first, _)| instant::to_pb(first)),
            is_local_time: earliest.map(|(first, _)| first) != latest.map(|(first, _)| first),
            channel: string_or_empty(journey.messages().find_map(|(_, message)| message.channels.first())),
            segment: string_or_empty(audience_segment(journey)),
            is_part_of_segment: journey
                .entry
                .schedule
                .as_ref()
                .zip(audience_segment(journey))
                .is_some_and(|(schedule, segment)| schedule.reads_more_than(segment)),
        }
    }
}

/// The segment that all recipients are in, if the audience requires one.
fn audience_segment(journey: &Journey) -> Option<&SegmentId> {
    journey.entry.schedule.as_ref()?.candidates.segments.as_ref().filter(|segments| segments.len() == 1)?.first()
}

/// Whether these messages stay unsent. Those that a cancellation or an edit has withdrawn are replaced, unless the
/// broadcast stays cancelled.
pub(super) fn stays_unsent(cause: &pb::Count, is_cancelled: bool) -> bool {
    is_cancelled || cause.name != ReasonCode::WorkflowChanged.as_str()
}

fn progress(row: &pb::Figures, is_cancelled: bool) -> pb::BroadcastProgress {
    let refused = row.still_not_sent.iter().filter(|cause| stays_unsent(cause, is_cancelled));
    pb::BroadcastProgress {
        sent: row.sent,
        waiting: row.waiting.max(pending_messages(row)),
        not_sent: refused.map(|count| count.count).sum(),
        unknown: row.unknown,
        dead: row.dead,
    }
}
