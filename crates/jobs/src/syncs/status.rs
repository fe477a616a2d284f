//! The state of each list, for `baton sync list` and health.

use baton_model::sync::BrakeState;
use baton_ports::errors::ClusterError;
use baton_storage::records::syncs::SyncedListRecord;
use baton_wire::pb::v1 as pb;

use super::{PassReport, SyncProgress, SyncRunner, SyncedList};

pub(super) const FAILING: &str = "failing";
pub(super) const BRAKED: &str = "braked";
const UNVERIFIED: &str = "unverified";
const PAUSED: &str = "paused";

/// A sync that has been failing for less than this is only a warning, because an election also fails a pass.
const FAILING_SECONDS_MAX: u64 = 10;

impl SyncRunner {
    /// The status of every list, by the id of its sync.
    pub async fn statuses(&self) -> Result<Vec<pb::SyncStatus>, ClusterError> {
        let mut statuses: Vec<_> = self.lists().await?.values().map(|list| self.status(list)).collect();
        statuses.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(statuses)
    }

    pub(super) fn status(&self, list: &SyncedList) -> pb::SyncStatus {
        let SyncedList { record, sync, .. } = list;
        let report = self.progress.update(&record.target, |report| report.clone());
        let PassReport { counts, checked_at, .. } = report;
        let (state, error) = state(list, &report);
        let since = record.behind_since.or(checked_at.filter(|_| counts.is_behind()));
        pb::SyncStatus {
            id: record.sync.to_string(),
            segment: crate::string_or_empty(sync.as_ref().map(|sync| &sync.segment)),
            provider: record.target.provider.clone(),
            list: record.target.list.clone(),
            state: state.to_owned(),
            size: counts.size,
            pending: counts.pending,
            refused: counts.refused(),
            without_consent: counts.without_consent,
            invalid: counts.invalid,
            lag_seconds: since.map_or(0, |since| self.system.now().duration_since(since).as_secs().unsigned_abs()),
            check_time: checked_at.map(baton_wire::instant::to_pb),
            check_seconds: report.check_time.as_secs_f64(),
            error,
        }
    }
}

/// The name of the state, and what is wrong.
fn state(list: &SyncedList, report: &PassReport) -> (&'static str, String) {
    let SyncedListRecord { sync: id, target, .. } = &list.record;
    let counts = report.counts;
    let refusal = crate::string_or_empty(report.refusal.as_ref().filter(|_| counts.refused() > 0));
    if let Some(error) = &report.error {
        return (FAILING, error.clone());
    }
    if report.checked_at.is_none() || report.revision != list.revision {
        return ("starting", String::new());
    }
    if report.brake == BrakeState::Engaged {
        return (
            BRAKED,
            format!(
                "an edit would remove {} of {} members: check `baton sync preview {id}`, and then correct the edit or run `baton sync confirm {id}`",
                counts.optional_removals, counts.at_provider
            ),
        );
    }
    if counts.refused_removals > 0 || (counts.size == 0 && counts.refused_additions > 0) || report.is_backing_off {
        let waiting = if report.is_backing_off {
            format!(" (backing off until `baton sync resume {id}`, or for up to an hour)")
        } else {
            String::new()
        };
        return (
            FAILING,
            format!("{refusal}{waiting}; see `baton sync refused {id}`").trim_start_matches([';', ' ']).to_owned(),
        );
    }
    if counts.size + counts.pending == 0 && counts.invalid > 0 {
        return (
            FAILING,
            format!(
                "no member has a valid `{0}`, or their fields are too large: check `fields.{0}` for a misspelt trait",
                target.key
            ),
        );
    }
    if report.is_unverified && list.sync.is_some() {
        return (
            UNVERIFIED,
            format!(
                "the cluster was restored, and cannot remove people who were added after its backup: empty the list at the provider and run `baton sync resync {id}`, or use a new `list`"
            ),
        );
    }
    let state = match list.sync {
        _ if list.is_paused => PAUSED,
        None => "emptying",
        _ if counts.pending > 0 || report.brake == BrakeState::Waiting => "syncing",
        _ => "synced",
    };
    (state, refusal)
}

impl SyncProgress {
    /// The syncs that need an operator.
    pub fn problems(&self) -> Vec<String> {
        crate::lock(&self.statuses).iter().filter(|status| is_problem(status)).map(describe_problem).collect()
    }

    /// Returns warnings about the other syncs that need attention.
    pub fn warnings(&self) -> Vec<String> {
        crate::lock(&self.statuses)
            .iter()
            .filter(|status| !is_problem(status) && [FAILING, UNVERIFIED, PAUSED].contains(&status.state.as_str()))
            .map(describe_problem)
            .collect()
    }
}

fn is_problem(status: &pb::SyncStatus) -> bool {
    status.state == BRAKED || (status.state == FAILING && status.lag_seconds >= FAILING_SECONDS_MAX)
}

fn describe_problem(pb::SyncStatus { id, provider, list, state, error, .. }: &pb::SyncStatus) -> String {
    format!("sync {id} ({provider}/{list}) is {state}: {error}").trim_end_matches([':', ' ']).to_owned()
}
