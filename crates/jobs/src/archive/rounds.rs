//! The controller's part: it has the shards archived, then the groups that they depend on, and then stores the round's
//! manifest.
//!
//! A manifest is committed to the system group before it goes to the archive. A deposed controller can therefore write
//! only a manifest that its successor writes too.
//!
//! A round is skipped if no group has changed. The archive then has everything up to that moment, and only its status
//! advances.
//!
//! Each interval begins with a look at the archive, which shows whether another cluster has replaced this one or has
//! continued without it. After a cold start, nothing is sent before the first such look.

use std::sync::Arc;
use std::time::Duration;

use baton_backup::StoreDirectory;
use baton_backup::archive::{AppendOutcome, ArchiveRound, ArchiveSchedule, ClusterArchive, RoundReport};
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_model::format::DataFormat;
use baton_model::ids::ShardId;
use baton_placement::observed::RaftGroup;
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::NodeRecord;
use baton_storage::records::archive::{ArchiveStatus, round_write, status_write};
use baton_storage::records::splits::SplitRecord;
use baton_wire::pb::peer::v1 as peer;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Archiver, BASE_REQUEST, IDLE_INTERVALS, Result};

const POLL_EVERY: Duration = Duration::from_millis(200);

/// How long one step of a round may take.
const STEP_MAX: Duration = Duration::from_secs(30);

impl Archiver {
    pub(super) async fn run_rounds(self: Arc<Self>) -> Result<()> {
        let system = &self.customers.system;
        self.confirm(system.group()).await?;
        system.refresh().await?;
        let stored = self.stored_round().await?;
        if stored.is_none() || !system.may_archive() {
            system.end_archive_check().await?;
        }
        while !system.may_archive() {
            sleep(POLL_EVERY).await;
        }
        let mut round = match stored {
            Some(round) => round,
            None => self.begin(None).await?,
        };
        if let Some(archive) = with_timeout(self.find(&round.archive)).await? {
            if with_timeout(self.stop_if_replaced(&archive)).await? {
                return Ok(());
            }
            if with_timeout(async { Ok(archive.newest_number().await?) }).await? > round.number {
                self.fall_behind(&round, round.number).await?;
                round = self.begin(Some(&round)).await?;
            }
        }
        let mut problem = String::new();
        let mut due = Instant::now();
        let mut was_idle = false;
        loop {
            let Some(archive) = with_timeout(self.store_manifest(&round)).await? else {
                round = self.begin(Some(&round)).await?;
                continue;
            };
            self.store_status(&round, round.restorable_time, problem).await?;
            let mut next = loop {
                if !round.has_backlog() {
                    let _ = timeout_at(due, system.until_archive_check_is_awaited()).await;
                }
                due = Instant::now() + self.interval();
                if with_timeout(self.stop_if_replaced(&archive)).await? {
                    return Ok(());
                }
                system.end_archive_check().await?;
                let heartbeat = archive.write_heartbeat(system.now(), self.target.config.interval_seconds);
                with_timeout(async { Ok(heartbeat.await?) }).await?;
                let next = self.next_round(&round);
                let is_idle = self.is_idle(&archive, &round, &next).await?;
                // A restore takes the offsets of sources from the last round but one, so the first idle round is kept.
                if !is_idle || !was_idle || next.time >= round.time + self.interval() * IDLE_INTERVALS {
                    was_idle = is_idle;
                    break next;
                }
                self.store_status(&round, Some(next.time), String::new()).await?;
            };
            problem = self.archive_shards(&archive, &mut next).await;
            next.add(with_timeout(self.write_log(&next, self.shared_groups())).await?);
            next.rows_format = system.format().0;
            self.commit(Some(&round), &next).await?;
            round = next;
        }
    }

    /// Deletes the files that are past their retention.
    pub(super) async fn expire(self: Arc<Self>) -> Result<()> {
        let mut expired = 0;
        loop {
            let round = self.stored_round().await?.filter(|_| self.customers.system.may_archive());
            if let Some(round) = round.filter(|round| round.first_retained() != expired) {
                expired = round.first_retained();
                self.open(&round.archive).await?.expire(expired).await?;
            }
            sleep(self.interval()).await;
        }
    }

    /// Returns whether the archive names a successor, and if so stops this cluster for good.
    async fn stop_if_replaced(&self, archive: &ClusterArchive) -> Result<bool> {
        let Some(successor) = archive.successors().await?.pop() else { return Ok(false) };
        tracing::error!(successor = successor.cluster, "a restored cluster has replaced this one: stop its nodes");
        self.customers.system.record_successor(&successor.cluster).await?;
        self.customers.system.end_archive_check().await?;
        Ok(true)
    }

    /// Begins a catch-up, because the archive of `round` has continued without this cluster after the round `last`.
    /// This one runs on a copy of the disks, so it would repeat messages, and lacks the opt-outs since the copy.
    async fn fall_behind(&self, round: &ArchiveRound, last: u64) -> Result<()> {
        let system = &self.customers.system;
        self.confirm(system.group()).await?;
        if self.stored_round().await?.as_ref() != Some(round) {
            return Err("another controller has continued the archive".into());
        }
        let address = self.address_of(&round.archive);
        tracing::error!(
            archive = address,
            "this cluster is behind its archive, and sends nothing: restore the archive"
        );
        let now = self.customers.clock.now();
        let backup_at = round.groups.values().map(|group| group.position.at).max().unwrap_or(now).min(now);
        let begin = |update: &mut TopologyUpdate| {
            update.fall_behind_archive(address, last, round.restorable_time, backup_at, now);
            Ok(())
        };
        system.administer(AuditedCall::new("catch-up", &AuditActor::component("archive")), begin).await?;
        Ok(system.end_archive_check().await?)
    }

    /// Stores a committed manifest in the archive. Returns `None` if another archive must be begun.
    async fn store_manifest(&self, round: &ArchiveRound) -> Result<Option<ClusterArchive>> {
        let archive = self.find(&round.archive).await?;
        let outcome = match &archive {
            Some(archive) if round.number > 0 => archive.append(round).await?,
            Some(_) => AppendOutcome::Stored,
            None => AppendOutcome::Gone,
        };
        let status = self.customers.system.topology().archive.clone();
        let has_moved = status.is_some_and(|status| status.address != self.address_of(&round.archive));
        let is_requested = self.base_requested() > Some(round.time);
        let reason = match outcome {
            AppendOutcome::Stored => return Ok(archive),
            AppendOutcome::Taken => {
                self.fall_behind(round, round.number - 1).await?;
                "another cluster writes to this one"
            }
            AppendOutcome::Gone if round.number == 0 || has_moved || is_requested => "this one is not in the location",
            AppendOutcome::Gone => return Err(self.gone_error(&round.archive)),
        };
        tracing::warn!(archive = round.archive, "beginning a new archive: {reason}");
        Ok(None)
    }

    /// The round after `round`, before any node has reported.
    fn next_round(&self, round: &ArchiveRound) -> ArchiveRound {
        let config = &self.target.config;
        let schedule = ArchiveSchedule {
            base_every: SignedDuration::from_hours(config.base_hours.into()),
            base_requested: self.base_requested(),
            retention: self.retention(),
            recipients: self.target.recipients.names.clone(),
        };
        let mut next = round.next(self.customers.system.now(), &schedule);
        let topology = self.customers.system.topology();
        if self.customers.system.format() >= DataFormat::REPLACED_ARCHIVES {
            next.address = Some(self.address_of(&round.archive));
            next.unreleased_since =
                topology.catch_up().map(|_| topology.restore_source.restored_time.unwrap_or_default());
            next.is_behind = next.unreleased_since.is_some() && topology.restore_source.is_behind_archive;
        }
        let group_of = |shard| RaftGroup::Shard(shard).number();
        let children: Vec<_> = topology.running_splits().flat_map(SplitRecord::child_ids).map(group_of).collect();
        next.set_shards(topology.slots.ranges().map(|(shard, _)| group_of(shard)).collect(), &children);
        next
    }

    fn base_requested(&self) -> Option<Timestamp> {
        self.customers.system.topology().job_run(BASE_REQUEST.0, BASE_REQUEST.1).map(|run| run.at)
    }

    /// Whether `next` would add nothing, because the leader of every group confirms that it is as it was in `last`.
    async fn is_idle(&self, archive: &ClusterArchive, last: &ArchiveRound, next: &ArchiveRound) -> Result<bool> {
        let topology = self.customers.system.topology();
        // A scrub waits until the log is archived, and a split until its children are.
        let may_skip = topology.scrubs.running().is_none()
            && topology.running_splits().next().is_none()
            && last.is_as_good_as(next);
        if !may_skip {
            return Ok(false);
        }
        let probes = topology.current_nodes().map(|node| with_timeout(self.report_of(node, archive, next, true)));
        let mut reports: Vec<_> = join_all(probes).await.into_iter().flatten().collect();
        reports.push(with_timeout(self.probe(next, self.shared_groups())).await?);
        Ok(next.all_groups().all(|group| reports.iter().any(|report| report.groups.contains_key(&group))))
    }

    /// Adds the reports of all nodes. One that fails delays only its own shards, and the result says why.
    async fn archive_shards(&self, archive: &ClusterArchive, round: &mut ArchiveRound) -> String {
        let topology = self.customers.system.topology();
        let reports = topology.current_nodes().map(|node| with_timeout(self.report_of(node, archive, round, false)));
        let reports = join_all(reports).await;
        let mut problem = String::new();
        for (node, report) in topology.current_nodes().zip(reports) {
            match report {
                Ok(report) => round.add(report),
                Err(error) => problem = format!("node {}: {error}", node.node),
            }
        }
        problem
    }

    async fn report_of(
        &self,
        node: &NodeRecord,
        archive: &ClusterArchive,
        round: &ArchiveRound,
        is_probe: bool,
    ) -> Result<RoundReport> {
        let system = &self.customers.system;
        if node.node == system.node() {
            return self.report_on_shards(round, is_probe).await;
        }
        let goes_away = async {
            while !system.silent_nodes(&system.topology()).contains(&node.node) {
                sleep(POLL_EVERY).await;
            }
        };
        let request = peer::ArchiveRound { manifest: round.to_text(), is_probe };
        let report: RoundReport = tokio::select! {
            report = baton_rpc::peer::archive::request(&self.peers, &node.peer_address, request) => {
                serde_json::from_str(&report?)?
            }
            () = goes_away => return Err("it is unreachable".into()),
        };
        for file in report.bases.iter().flat_map(|base| &base.files).chain(&report.log.files) {
            archive
                .location
                .check_size(file)
                .await
                .map_err(|error| format!("all nodes must share archive.location: {error}"))?;
        }
        Ok(report)
    }

    /// Begins an archive. Only this creates directories.
    async fn begin(&self, previous: Option<&ArchiveRound>) -> Result<ArchiveRound> {
        let mut round = ArchiveRound::begin(self.customers.cluster.to_string(), self.customers.system.now());
        if let Some(previous) = previous {
            round.predecessors.clone_from(&previous.predecessors);
            // Its last round could not be stored there.
            round.predecessors.insert(previous.archive.clone(), previous.number.saturating_sub(1));
        }
        self.add_predecessors(&mut round);
        self.store_status(&round, None, String::new()).await?;
        with_timeout(async {
            let location = StoreDirectory::open_or_create(&self.target.address, &self.target.server).await?;
            Ok(location.subdirectory(&round.archive).prepare()?)
        })
        .await?;
        self.commit(previous, &round).await?;
        Ok(round)
    }

    async fn commit(&self, previous: Option<&ArchiveRound>, round: &ArchiveRound) -> Result<()> {
        let mut writer = self.customers.system.writer().await?;
        if self.stored_round().await?.as_ref() != previous {
            return Err("another controller has continued the archive".into());
        }
        Ok(writer.write(vec![round_write(&round.to_text())], writer.version()).await?)
    }

    async fn store_status(
        &self,
        round: &ArchiveRound,
        restorable_at: Option<Timestamp>,
        problem: String,
    ) -> Result<()> {
        let system = &self.customers.system;
        // The age must keep growing if one archive after another is begun.
        let since =
            system.topology().archive.as_ref().map_or(system.now(), |known| known.restorable_at.unwrap_or(known.since));
        let address = self.address_of(&round.archive);
        let has_base = |child: &ShardId| {
            round.groups.get(&RaftGroup::Shard(*child).number()).is_some_and(|state| state.base_after.is_some())
        };
        let children = system.topology().running_splits().flat_map(SplitRecord::child_ids).filter(has_base).collect();
        let status = ArchiveStatus { address, since, restorable_at, problem, children };
        let mut writer = system.writer().await?;
        Ok(writer.write(vec![status_write(&status)], writer.version()).await?)
    }
}

async fn with_timeout<T>(step: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(STEP_MAX, Box::pin(step))
        .await
        .map_err(|_| format!("archive.location did not respond within {STEP_MAX:?}"))?
}
