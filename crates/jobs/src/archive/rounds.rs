//! The controller's part: it has the shards archived, then the groups that they depend on, and then stores the round's
//! manifest.
//!
//! A manifest is committed to the system group before it goes to the archive. A deposed controller can therefore write
//! only a manifest that its successor writes too.

use std::sync::Arc;
use std::time::Duration;

use baton_backup::archive::{ArchiveRound, ArchiveSchedule, ClusterArchive, RoundReport};
use baton_model::format::DataFormat;
use baton_model::ids::ShardId;
use baton_placement::observed::RaftGroup;
use baton_storage::records::NodeRecord;
use baton_storage::records::archive::{ArchiveStatus, round_write, status_write};
use baton_storage::records::splits::SplitRecord;
use futures::future::join_all;
use jiff::SignedDuration;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{Archiver, BASE_REQUEST, Result};

const POLL_EVERY: Duration = Duration::from_millis(200);

/// How long one step of a round may take.
const STEP_MAX: Duration = Duration::from_secs(30);

impl Archiver {
    pub(super) async fn run_rounds(self: Arc<Self>) -> Result<()> {
        let system = &self.customers.system;
        while !system.may_archive() {
            sleep(POLL_EVERY).await;
        }
        system.check_format(DataFormat::ARCHIVES)?;
        self.confirm(system.group()).await?;
        system.refresh().await?;
        let mut round = match self.stored_round().await? {
            Some(round) => round,
            None => self.begin(None).await?,
        };
        let mut problem = String::new();
        let mut due = Instant::now();
        loop {
            let archive = with_timeout(self.open(&round.archive)).await?;
            if round.number > 0 && !with_timeout(async { Ok(archive.append(&round).await?) }).await? {
                tracing::warn!(
                    archive = round.archive,
                    "beginning a new archive: this one is gone, or another cluster writes to it"
                );
                round = self.begin(Some(&round)).await?;
                continue;
            }
            self.store_status(&round, problem).await?;
            if !round.has_backlog() {
                sleep_until(due).await;
            }
            due = Instant::now() + Duration::from_secs(self.target.config.interval_seconds.into());
            let mut next = round.next(system.now(), &self.schedule());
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
            if let Some(round) = self.stored_round().await?.filter(|round| round.first_retained() != expired) {
                expired = round.first_retained();
                self.open(&round.archive).await?.expire(expired).await?;
            }
            sleep(Duration::from_secs(self.target.config.interval_seconds.into())).await;
        }
    }

    fn schedule(&self) -> ArchiveSchedule {
        let config = &self.target.config;
        ArchiveSchedule {
            base_every: SignedDuration::from_hours(config.base_hours.into()),
            base_requested: self.customers.system.topology().job_run(BASE_REQUEST.0, BASE_REQUEST.1).map(|run| run.at),
            retention: SignedDuration::from_hours(24 * i64::from(config.keep_days)),
            recipients: self.target.recipients.names.clone(),
        }
    }

    /// Adds the reports of all nodes. One that fails delays only its own shards, and the result says why.
    async fn archive_shards(&self, archive: &ClusterArchive, round: &mut ArchiveRound) -> String {
        let topology = self.customers.system.topology();
        let group_of = |shard| RaftGroup::Shard(shard).number();
        let children: Vec<_> = topology.running_splits().flat_map(SplitRecord::child_ids).map(group_of).collect();
        round.set_shards(topology.slots.ranges().map(|(shard, _)| group_of(shard)).collect(), &children);
        let reports =
            join_all(topology.current_nodes().map(|node| with_timeout(self.report_of(node, archive, round)))).await;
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
    ) -> Result<RoundReport> {
        let system = &self.customers.system;
        if node.node == system.node() {
            return self.write_log(round, self.led_shards()).await;
        }
        let goes_away = async {
            while !system.silent_nodes(&system.topology()).contains(&node.node) {
                sleep(POLL_EVERY).await;
            }
        };
        let report: RoundReport = tokio::select! {
                    report = baton_rpc::peer::archive::request(&self.peers, &node.peer_address, round.to_text()) => {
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

    async fn begin(&self, previous: Option<&ArchiveRound>) -> Result<ArchiveRound> {
        let round = ArchiveRound::begin(self.customers.cluster.to_string(), self.customers.system.now());
        self.store_status(&round, String::new()).await?;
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

    async fn store_status(&self, round: &ArchiveRound, problem: String) -> Result<()> {
        let system = &self.customers.system;
        // The age must keep growing if one archive after another is begun.
        let since =
            system.topology().archive.as_ref().map_or(system.now(), |known| known.restorable_at.unwrap_or(known.since));
        let address = format!("{}/{}", self.target.address, round.archive);
        let has_base = |child: &ShardId| {
            round.groups.get(&RaftGroup::Shard(*child).number()).is_some_and(|state| state.base_after.is_some())
        };
        let children = system.topology().running_splits().flat_map(SplitRecord::child_ids).filter(has_base).collect();
        let status = ArchiveStatus { address, since, restorable_at: round.restorable_time, problem, children };
        let mut writer = system.writer().await?;
        Ok(writer.write(vec![status_write(&status)], writer.version()).await?)
    }
}

async fn with_timeout<T>(step: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(STEP_MAX, Box::pin(step))
        .await
        .map_err(|_| format!("archive.location did not respond within {STEP_MAX:?}"))?
}
