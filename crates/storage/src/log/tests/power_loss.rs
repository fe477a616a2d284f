//! Tests that a power loss neither loses acknowledged Raft log writes nor invents any, using a simulated disk and a
//! reference model.
//!
//! The recovered log must equal the model after some prefix of the operations: at least the acknowledged ones, and at
//! most the submitted ones.

use bytes::Bytes;

use super::super::power_loss::PowerLossDisk;
use super::super::{MetadataRow, RaftLog};
use super::model::{LogModel, Op};
use super::open;

/// The number of random runs.
const SEEDS: u64 = 50;
/// The number of power losses in each run. After each one, the run continues on the recovered log.
const CRASHES_PER_SEED: u64 = 4;

#[tokio::test]
async fn no_acknowledged_operation_is_lost() {
    for seed in 0..SEEDS {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut disk = PowerLossDisk::default();
        let mut model = LogModel::default();
        for round in 0..CRASHES_PER_SEED {
            let ops = random_ops(&mut rng);
            disk.cut_power_after(rng.u64(..120));
            let context = format!("seed {seed}, crash {round}, operations {ops:?}");
            (disk, model) = crash_and_verify(&disk, model, &ops, rng.u64(..), &context).await;
        }
        open(&disk);
    }
}

#[tokio::test]
async fn a_replaced_tail_survives_a_crash_at_each_step() {
    use Op::{Append, Checkpoint, Truncate, Vote};

    let ops = [
        Vote { group: 1 },
        Append { group: 1, count: 10 },
        Append { group: 2, count: 3 },
        Truncate { group: 1, count: 5 },
        Vote { group: 1 },
        Append { group: 1, count: 3 },
        Truncate { group: 1, count: 8 },
        Append { group: 1, count: 9 },
        Checkpoint,
    ];
    crash_at_each_step(&ops).await;
}

#[tokio::test]
async fn a_log_purged_beyond_its_end_survives_a_crash_at_each_step() {
    use Op::{Append, Checkpoint, Drop, Purge, Truncate};

    let ops = [
        Append { group: 1, count: 6 },
        Truncate { group: 1, count: 2 },
        Purge { group: 1, ahead: 30 },
        Append { group: 1, count: 4 },
        Checkpoint,
        Append { group: 2, count: 20 },
        Purge { group: 2, ahead: 15 },
        Drop { group: 1 },
        Append { group: 1, count: 2 },
        Checkpoint,
    ];
    crash_at_each_step(&ops).await;
}

#[tokio::test]
async fn opening_makes_unsynced_data_of_a_killed_process_durable() {
    let ops = [Op::Append { group: 1, count: 3 }, Op::Vote { group: 1 }, Op::Append { group: 1, count: 2 }];
    let steps = count_disk_operations(&ops).await;
    for cut in 0..steps {
        let disk = PowerLossDisk::default();
        disk.cut_power_after(cut);
        let _ = run_ops(&disk, LogModel::default(), &ops).await;
        let killed = disk.after_kill();
        let Ok(log) = RaftLog::open(super::SMALL_CONFIG, std::sync::Arc::new(killed.clone())) else {
            panic!("cut {cut}")
        };
        let observed = LogModel::from_log(&log).await;
        for seed in 0..8 {
            let recovered = LogModel::from_log(&open(&killed.after_power_loss(seed))).await;
            assert_eq!(recovered, observed, "cut {cut}, seed {seed}");
        }
    }
}

#[tokio::test]
async fn a_torn_batch_is_never_completed_by_a_later_one() {
    // Both batches put the same payload bytes at the same offsets. Only the headers before them differ. If both are
    // torn, the surviving sectors of the second could fill the gaps of the first, and a lost vote would reappear.
    let vote = Bytes::from(vec![b'x'; 1200]);
    let entry = Bytes::from(vec![b'x'; 1300]);
    for seed in 0..400 {
        let disk = PowerLossDisk::default();
        let log = open(&disk);
        disk.cut_power_after(1);
        assert!(log.put_row(1, MetadataRow::Vote, vote.clone()).await.is_err());

        let disk = disk.after_power_loss(seed);
        let log = open(&disk);
        let recovered = log.row(1, MetadataRow::Vote);
        disk.cut_power_after(1);
        log.append(2, 0, vec![entry.clone()], Box::new(|result| assert!(result.is_err()))).await.unwrap();
        assert!(log.put_row(3, MetadataRow::Vote, Bytes::new()).await.is_err());

        let log = open(&disk.after_power_loss(seed + 7));
        assert_eq!(log.row(1, MetadataRow::Vote), recovered, "seed {seed}");
    }
}

async fn crash_at_each_step(ops: &[Op]) {
    for cut in 0..=count_disk_operations(ops).await {
        for seed in 0..6 {
            let disk = PowerLossDisk::default();
            disk.cut_power_after(cut);
            let context = format!("power cut after {cut}, seed {seed}");
            let (disk, model) = crash_and_verify(&disk, LogModel::default(), ops, seed, &context).await;
            // The recovered log must also accept further writes.
            let more = [Op::Append { group: 1, count: 2 }, Op::Vote { group: 1 }];
            disk.cut_power_after(u64::MAX / 2);
            let (_, continued) = crash_and_verify(&disk, model, &more, seed, &context).await;
            assert_ne!(continued, LogModel::default());
        }
    }
}

/// Runs `ops` until the power fails, and checks the recovered log. Returns the recovered disk and the matching model.
async fn crash_and_verify(
    disk: &PowerLossDisk,
    model: LogModel,
    ops: &[Op],
    seed: u64,
    context: &str,
) -> (PowerLossDisk, LogModel) {
    let (history, acknowledged) = run_ops(disk, model, ops).await;
    let recovered_disk = disk.after_power_loss(seed);
    let log = match RaftLog::open(super::SMALL_CONFIG, std::sync::Arc::new(recovered_disk.clone())) {
        Ok(log) => log,
        Err(e) => panic!("{context}: {e}"),
    };
    let recovered = LogModel::from_log(&log).await;
    let possible = &history[acknowledged..];
    let Some(index) = possible.iter().position(|model| model.clone().normalised() == recovered) else {
        panic!("{context}: {acknowledged} acknowledged, found {recovered:#?}, possible {possible:#?}");
    };
    drop(log);
    (recovered_disk, possible[index].clone())
}

/// Runs `ops`, and returns the successive states of the model and the number of acknowledged operations. If the power
/// fails early, the log does not even open.
async fn run_ops(disk: &PowerLossDisk, model: LogModel, ops: &[Op]) -> (Vec<LogModel>, usize) {
    let Ok(log) = RaftLog::open(super::SMALL_CONFIG, std::sync::Arc::new(disk.clone())) else {
        return (vec![model], 0);
    };
    let outcome = model.run(&log, ops).await;
    (outcome.history, outcome.acknowledged)
}

async fn count_disk_operations(ops: &[Op]) -> u64 {
    let disk = PowerLossDisk::default();
    run_ops(&disk, LogModel::default(), ops).await;
    disk.operations()
}

fn random_ops(rng: &mut fastrand::Rng) -> Vec<Op> {
    let mut ops = Vec::new();
    for _ in 0..60 {
        let group = rng.u32(..3);
        ops.push(match rng.u64(..12) {
            0..=5 => Op::Append { group, count: rng.u64(1..=4) },
            6 => Op::Truncate { group, count: rng.u64(..4) },
            7 => Op::Purge { group, ahead: rng.u64(..6) },
            8 | 9 => Op::Vote { group },
            10 if rng.u64(..3) == 0 => Op::Drop { group },
            _ => Op::Checkpoint,
        });
    }
    ops
}
