//! The consistency check of a shard: every enrolment must have something that will wake it, and all replicas must have
//! the same rows. `baton cluster check` runs it on request, and each node runs it daily for the shards that it leads.
//!
//! The scan keeps one customer in memory at a time. It searches for orphaned rows only if there are more rows than the
//! customers account for.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use baton_customer::Customer;
use baton_jobs::today;
use baton_model::ids::{ShardId, Slot};
use baton_model::send::SendState;
use baton_model::text_id::CustomerId;
use baton_model::time::saturating_add;
use baton_ports::errors::{ClusterError, QueryError};
use baton_ports::record_store::Records;
use baton_ports::routing::{LeaderRoute, RETRY_WITHOUT_LEADER};
use baton_rpc::deadline::{CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::forward::fan_out::with_shards;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_stats::{CounterKey, CounterValue, StatsJournalEntry, StatsSubject};
use baton_storage::records::{
    CustomerScan, GaugeCoverage, ReadRowError, ScanDetail, gauge_correction, gauge_coverage, has_timer, is_released,
    load_customer, released_sends, timers as all_timers,
};
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_worker::customers::EnvironmentSnapshot;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;
use jiff::SignedDuration;
use tokio::time::{Instant, sleep};
use tonic::Request;

use super::ClusterService;

/// The most violations in one report. More would add no information.
const VIOLATIONS_MAX: usize = 1_000;

/// How often a node checks whether a daily check is due. A node that has just taken over a shard also waits this long.
const POLL_EVERY: Duration = Duration::from_mins(1);

/// How long the check of a shard is retried, which covers an election or the end of a split. Then the call fails.
const RETRY_MAX: Duration = Duration::from_secs(10);

impl ClusterService {
    pub(super) async fn check_all(&self, request: Request<pb::CheckRequest>) -> Result<pb::CheckResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?;
        let here = async {
            let mut total = pb::CheckResponse::default();
            let topology = self.system.topology();
            let listed = self.forwarder.listed_shards(request.metadata());
            let shards = listed.unwrap_or_else(|| self.customers.led().iter().map(|served| served.shard).collect());
            for shard in shards {
                let slots = topology
                    .slots
                    .slots(shard)
                    .ok_or_else(|| QueryError::unavailable(shard, "it has just been split"))?;
                total = sum([total, self.check_slots(slots, deadline).await?]);
            }
            Ok(total)
        };
        let there = method!(ClusterServiceClient::check);
        self.forwarder.query_all_leaders(deadline, request.get_ref(), here, there, |reports| Ok(sum(reports))).await
    }

    /// Checks the shards that now own the slots of a shard, which may have been split or moved since the call began.
    async fn check_slots(
        &self,
        mut unchecked: Range<Slot>,
        deadline: CallDeadline,
    ) -> Result<pb::CheckResponse, RpcError> {
        let mut total = pb::CheckResponse::default();
        let mut first_failure: Option<Instant> = None;
        loop {
            let next = self.system.topology().slots.within(unchecked.clone()).next();
            let Some((shard, slots)) = next else { return Ok(total) };
            match self.check_on_leader(shard, deadline).await {
                Ok(report) => {
                    total = sum([total, report]);
                    unchecked.start = slots.end;
                    first_failure = None;
                }
                Err(error) if first_failure.is_some_and(|at| at.elapsed() >= RETRY_MAX) => return Err(error),
                Err(_) => {
                    first_failure.get_or_insert_with(Instant::now);
                    sleep(RETRY_WITHOUT_LEADER).await;
                }
            }
        }
    }

    async fn check_on_leader(&self, shard: ShardId, deadline: CallDeadline) -> Result<pb::CheckResponse, RpcError> {
        if let LeaderRoute::Peer(node) = self.forwarder.routing.shard_leader(shard) {
            let there = method!(ClusterServiceClient::check);
            let call = |channel, request: Request<pb::CheckRequest>| there(channel, with_shards(request, &[shard]));
            return Ok(self.forwarder.peer(node).call(deadline, pb::CheckRequest {}, call).await?);
        }
        let served = self.customers.served(shard)?;
        Ok(self.check_shard(&served).await.map_err(ClusterError::unavailable)?)
    }

    /// Scans a shard, logs its violations, and counts the enrolments that nothing will wake.
    async fn check_shard(&self, served: &ServedShard) -> Result<pb::CheckResponse, QueryError> {
        let snapshot = self.customers.environment_snapshot();
        let shard = served.shard;
        let mut checked = served.scan(move |records| ShardChecker::run(shard, records, &snapshot)).await?;
        self.compare_replicas(served, &mut checked.report).await;
        self.metrics.wake_source_violations.inc_by(checked.stuck);
        for pb::Violation { customer_id, what, .. } in &checked.report.violations {
            let customer = CustomerId::new(customer_id).ok().map(|id| id.pseudonym().to_string());
            tracing::error!(%shard, customer, what, "the shard consistency check found a violation");
        }
        Ok(checked.report)
    }

    /// Checks each shard once a day.
    pub(crate) fn check_job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, _: &ServedShard| Some(today(&this.customers));
        // On a scaled clock, a day can be shorter than the usual interval.
        let day = self.clock.until(saturating_add(self.clock.now(), SignedDuration::from_hours(24)));
        let interval = day.unwrap_or(POLL_EVERY).min(POLL_EVERY);
        Job::per_shard("consistency-check", &self.customers, interval, self, occasion, |this, served| async move {
            this.check_shard(&served).await.map(drop)
        })
    }
}

/// Adds up the reports, and sorts their violations by shard.
pub fn sum(reports: impl IntoIterator<Item = pb::CheckResponse>) -> pb::CheckResponse {
    let mut whole = pb::CheckResponse::default();
    for report in reports {
        let pb::CheckResponse { customers, enrolments, timers, violations, equal_replicas, uncompared_replicas } =
            report;
        whole.customers += customers;
        whole.enrolments += enrolments;
        whole.timers += timers;
        whole.equal_replicas += equal_replicas;
        whole.uncompared_replicas += uncompared_replicas;
        whole.violations.extend(violations);
    }
    whole.violations.sort_by_key(|violation| violation.shard);
    whole.violations.truncate(VIOLATIONS_MAX);
    whole
}

/// Checks a shard's timer rows, outbox rows and gauges against the state of its customers.
struct ShardChecker<'a> {
    shard: ShardId,
    records: &'a dyn Records,
    findings: CheckFindings,
    /// The numbers of the customers' timers and sends whose rows were found.
    timers: u64,
    sends: u64,
    /// The gauges of the statistics, as computed from the customers.
    gauges: StatsJournalEntry,
}

/// The result of checking one shard.
#[derive(Default)]
struct CheckFindings {
    report: pb::CheckResponse,
    /// The number of enrolments, timers and sends that nothing will wake.
    stuck: u64,
}

impl ShardChecker<'_> {
    fn run(
        shard: ShardId,
        records: &dyn Records,
        snapshot: &EnvironmentSnapshot,
    ) -> Result<CheckFindings, ReadRowError> {
        let mut checker = ShardChecker {
            shard,
            records,
            findings: CheckFindings::default(),
            timers: 0,
            sends: 0,
            gauges: StatsJournalEntry::default(),
        };
        for customer in CustomerScan::new(records, None, ScanDetail::History).with_aliases() {
            checker.check_customer(customer?, snapshot)?;
        }
        checker.check_orphaned_rows()?;
        checker.compare_gauges()?;
        Ok(checker.findings)
    }

    fn check_customer(&mut self, mut customer: Customer, snapshot: &EnvironmentSnapshot) -> Result<(), ReadRowError> {
        let violations = customer.wake_violations(&snapshot.environment());
        self.gauges.extend(customer.gauges(&snapshot.library));
        let id = customer.id();
        let sections = customer.sections();
        self.findings.report.customers += 1;
        self.findings.report.enrolments += u64::try_from(sections.enrolments.live.len()).unwrap_or(u64::MAX);
        for violation in violations {
            self.stuck(
                id,
                format!("nothing is scheduled to resume enrolment {}: {}", violation.enrolment, violation.detail),
            );
        }
        for (timer, due) in &sections.timers.armed {
            if has_timer(self.records, &(*due, id.clone(), *timer))? {
                self.timers += 1;
            } else {
                self.stuck(id, format!("timer {timer:?}, due at {due}, has no stored row"));
            }
        }
        for send in sections.ledger.pending().filter(|send| is_in_outbox(&send.state)) {
            if is_released(self.records, send.id)? {
                self.sends += 1;
            } else {
                self.stuck(id, format!("message {} is released but has no row in the outbox", send.id));
            }
        }
        Ok(())
    }

    /// Reports timer and outbox rows that no customer accounts for.
    fn check_orphaned_rows(&mut self) -> Result<(), ReadRowError> {
        let records = self.records;
        for row in all_timers(records) {
            row?;
            self.findings.report.timers += 1;
        }
        if self.findings.report.timers > self.timers {
            for row in all_timers(records) {
                let (due, id, timer) = row?;
                let customer = load_customer(records, &id)?;
                let armed = customer.as_ref().and_then(|customer| customer.sections().timers.armed.get(&timer));
                if armed != Some(&due) {
                    self.add_violation(
                        &id,
                        format!("timer {timer:?}, due at {due}, has a stored row but is not armed"),
                    );
                }
            }
        }
        let mut rows = 0;
        for row in released_sends(records) {
            row?;
            rows += 1;
        }
        if rows > self.sends {
            for row in released_sends(records) {
                let (send, id) = row?;
                let customer = load_customer(records, &id)?;
                let known = customer.as_ref().and_then(|customer| customer.sections().ledger.get(send));
                if !known.is_some_and(|send| is_in_outbox(&send.state)) {
                    self.add_violation(&id, format!("message {send} has a row in the outbox but is not released"));
                }
            }
        }
        Ok(())
    }

    /// Compares the stored gauges with those computed from the customers.
    fn compare_gauges(&mut self) -> Result<(), ReadRowError> {
        if gauge_coverage(self.records)? != Some(GaugeCoverage::Complete) {
            return Ok(());
        }
        for ((StatsSubject { scope, version }, _), counts) in
            gauge_correction(self.records, std::mem::take(&mut self.gauges))?.unwrap_or_default().0
        {
            let violation = |(counter, amount): (CounterKey, CounterValue)| {
                let what = format!(
                    "the statistics of {scope:?} at version {version} are off by {} for {counter:?}",
                    amount.count
                );
                pb::Violation { shard: self.shard.0, customer_id: String::new(), what }
            };
            self.findings.report.violations.extend(counts.into_iter().map(violation));
        }
        self.findings.report.violations.truncate(VIOLATIONS_MAX);
        Ok(())
    }

    /// Records a violation that leaves an enrolment, timer or send waiting for ever.
    fn stuck(&mut self, customer: &CustomerId, what: String) {
        self.findings.stuck += 1;
        self.add_violation(customer, what);
    }

    fn add_violation(&mut self, customer: &CustomerId, what: String) {
        let violations = &mut self.findings.report.violations;
        if violations.len() < VIOLATIONS_MAX {
            violations.push(pb::Violation { shard: self.shard.0, customer_id: customer.to_string(), what });
        }
    }
}

/// Returns whether a send must have an outbox row. A deferred send has none until it is released.
fn is_in_outbox(state: &SendState) -> bool {
    matches!(state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
}
