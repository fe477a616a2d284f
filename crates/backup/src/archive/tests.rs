//! A simulated cluster archives random changes in real files, while groups lag, lose their log and get new bases at
//! different times.

use std::collections::BTreeMap;

use baton_shard_protocol::entry::RowWrite;
use baton_storage::chunk::RowChunk;
use baton_storage::records::kinds::RowKind;
use bytes::Bytes;
use jiff::SignedDuration;
use proptest::prelude::*;

use super::*;
use crate::{AgeIdentities, S3Config, StoreAddress};

/// In the order in which a round reads them.
const GROUPS: [u32; 4] = [1, 2, SUPPRESSION_GROUP, SYSTEM_GROUP];

/// What goes wrong with a group in a round: it is not read, is read only in part, has lost its log, or is read by two
/// nodes.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    None,
    Unavailable,
    Backlog,
    Gap,
    TwoLeaders,
}

/// Each group commits one entry before each round, under new documents. So an index is also a version, a round and a
/// time.
struct FakeCluster {
    archive: ClusterArchive,
    round: ArchiveRound,
    schedule: ArchiveSchedule,
    logs: BTreeMap<u32, Vec<RowWrite>>,
}

impl FakeCluster {
    async fn new(directory: &std::path::Path, retention: i64) -> Self {
        let schedule = ArchiveSchedule {
            base_every: SignedDuration::from_secs(4),
            retention: SignedDuration::from_secs(retention),
            ..ArchiveSchedule::default()
        };
        Self {
            archive: ClusterArchive {
                location: StoreDirectory::open(&StoreAddress::Directory(directory.to_owned()), &S3Config::default())
                    .await
                    .unwrap(),
            },
            round: first_round(),
            schedule,
            logs: BTreeMap::new(),
        }
    }

    /// Runs one round. Each entry has a group's key to write, its value (`None` deletes) and its fault.
    async fn step(&mut self, entries: [(u8, Option<u8>, Fault); 4]) {
        let request =
            self.round.next(Timestamp::from_second(self.round.number.cast_signed() + 1).unwrap(), &self.schedule);
        self.round = request.clone();
        for (group, (key, value, fault)) in GROUPS.into_iter().zip(entries) {
            let row = RowWrite {
                key: vec![RowKind::Document as u8, key].into(),
                value: value.map(|value| vec![value].into()),
            };
            self.logs.entry(group).or_default().push(row);
            let reads = match fault {
                Fault::Unavailable => vec![],
                Fault::TwoLeaders => vec![Fault::Backlog, Fault::None],
                fault => vec![fault],
            };
            for fault in reads {
                let report = self.read(&request, group, fault).await;
                self.round.add(report);
            }
        }
        assert_eq!(self.archive.append(&self.round).await, Ok(AppendOutcome::Stored));
        self.archive.expire(self.round.first_retained()).await.unwrap();
    }

    async fn read(&self, round: &ArchiveRound, group: u32, fault: Fault) -> RoundReport {
        let mut report = RoundReport::default();
        let known = round.groups.get(&group).copied();
        if let Some(state) = known.filter(|state| round.needs_base(state)) {
            let mut writer = self.archive.base_writer(group, state.round, &AgeRecipients::default());
            writer
                .push(RowChunk::from_writes(0, true, &self.rows_at(group, round.number)).into_compressed_bytes())
                .await
                .unwrap();
            report.bases.push(ArchiveBase { group, after_round: state.round, files: writer.finish().await.unwrap() });
        }
        let mut state = known
            .filter(|_| fault != Fault::Gap)
            .unwrap_or(ArchivedGroup { log_start: round.number, ..ArchivedGroup::default() });
        let index = round.number - u64::from(fault == Fault::Backlog);
        let mut writer = self.archive.log_writer(round.number, &AgeRecipients::default());
        let entries = (1..=index)
            .zip(&self.logs[&group])
            .filter(|(index, _)| *index > state.position.index && fault != Fault::Gap);
        for piece in
            (LogPiece { group, is_offsets: false, rows: entries.map(|(_, row)| row.clone()).collect() }).encode()
        {
            writer.push(piece).await.unwrap();
        }
        report.log = ArchiveLog { groups: [group].into(), files: writer.finish().await.unwrap() };
        state.position = ArchivedPosition {
            index,
            definitions_version: if group == SUPPRESSION_GROUP { 0 } else { index },
            ..ArchivedPosition::default()
        };
        state.round = round.number;
        if index == round.number {
            state.complete = (round.number, round.time);
        }
        report.groups.insert(group, state);
        report
    }

    fn rows_at(&self, group: u32, index: u64) -> Vec<RowWrite> {
        let rows: BTreeMap<&Bytes, &RowWrite> =
            (0..index).zip(&self.logs[&group]).map(|(_, row)| (&row.key, row)).collect();
        rows.into_values().filter(|row| row.value.is_some()).cloned().collect()
    }

    async fn check(&self, plan: RestorePlan) {
        let contents = ArchiveContents::load(self.archive.clone(), plan, AgeIdentities::default()).await.unwrap();
        let plan = &contents.plan;
        let moment = plan.restorable_time.as_second().cast_unsigned();
        for (group, wanted) in &plan.groups {
            let index = wanted.end.position.index;
            assert!(index >= moment && wanted.offsets_round < Some(moment));
            if *group != SUPPRESSION_GROUP {
                assert!(index <= plan.groups[&SYSTEM_GROUP].end.position.index, "a shard is ahead of its documents");
                assert_eq!(
                    contents.rows(*group, |_| true).try_collect::<Vec<_>>().await.unwrap(),
                    self.rows_at(*group, index)
                );
            }
        }
    }
}

fn fault() -> impl Strategy<Value = Fault> {
    prop_oneof![
        24 => Just(Fault::None),
        2 => Just(Fault::Unavailable),
        1 => Just(Fault::Backlog),
        1 => Just(Fault::Gap),
        1 => Just(Fault::TwoLeaders),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn the_reported_moment_can_be_restored_and_a_lost_file_is_named(
        rounds in prop::collection::vec(prop::array::uniform4((0..6_u8, any::<Option<u8>>(), fault())), 1..20),
        retention in 0..8_i64,
        victim: prop::sample::Index,
    ) {
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(run(rounds, retention, victim));
    }
}

async fn run(rounds: Vec<[(u8, Option<u8>, Fault); 4]>, retention: i64, victim: prop::sample::Index) {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = FakeCluster::new(directory.path(), retention).await;
    for entries in rounds {
        cluster.step(entries).await;
    }
    let ArchiveInspection { plan, damage, last_round } =
        cluster.archive.inspect(cluster.archive.newest_number().await.unwrap(), &drop).await.unwrap();
    assert_eq!((damage, last_round), (Vec::new(), cluster.round.number));
    assert!(plan.as_ref().map(|plan| plan.restorable_time) >= cluster.round.restorable_time);
    let Some(plan) = plan else { return };
    let manifests = (cluster.round.first_needed().max(1)..=last_round).map(manifest_name);
    let files: Vec<_> = plan.files().map(|stored| stored.file.clone()).chain(manifests).collect();
    cluster.check(plan).await;

    let lost = victim.get(&files);
    cluster.archive.location.remove(lost).await.unwrap();
    let ArchiveInspection { plan, damage, .. } = cluster.archive.inspect(last_round, &drop).await.unwrap();
    assert!(damage.iter().any(|line| line.contains(lost)), "{lost}: {damage:?}");
    if let Some(plan) = plan {
        cluster.check(plan).await;
    }
}

#[tokio::test]
async fn a_round_is_written_once_and_old_bases_expire() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = FakeCluster::new(directory.path(), 0).await;
    for _ in 0..11 {
        cluster.step([(0, Some(0), Fault::None); 4]).await;
    }
    let FakeCluster { archive, round, .. } = &cluster;
    let bases = archive.location.subdirectory("base").files().await.unwrap();
    assert!(round.first_retained() == 8 && bases.iter().all(|name| number_of(name) >= Some(8)), "{bases:?}");
    assert!(archive.round(7).await.is_err());

    let mut of_copy = round.clone();
    of_copy.logs.clear();
    assert_eq!(
        (archive.append(&of_copy).await, archive.append(round).await),
        (Ok(AppendOutcome::Taken), Ok(AppendOutcome::Stored))
    );
    for (number, expected) in [(3, AppendOutcome::Taken), (round.number + 2, AppendOutcome::Gone)] {
        of_copy.number = number;
        assert_eq!(archive.append(&of_copy).await, Ok(expected), "round {number}");
    }
}

fn first_round() -> ArchiveRound {
    let mut round = ArchiveRound::begin(String::new(), Timestamp::UNIX_EPOCH);
    round.set_shards([1, 2].into(), &[]);
    round
}
