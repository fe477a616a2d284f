//! Tests of the `EpochGate`, which fences a shard's earlier leaders. An `Activate` entry starts an *epoch*, numbered by
//! its log index, and only that epoch's batches are accepted, in sequence. A shard split *seals* the gate.

use baton_model::ids::NodeId;

use super::*;

fn activate(gate: &mut EpochGate, index: u64) -> ApplyOutcome {
    gate.activate(index, &Activate { node: NodeId(1), at: Timestamp::UNIX_EPOCH, above: Epoch(0) })
}

fn apply_batch(gate: &mut EpochGate, epoch: u64, seq: u64) -> ApplyOutcome {
    let version = gate.definitions_version;
    gate.admit(&RowBatch {
        epoch: Epoch(epoch),
        seq: Seq(seq),
        definitions_version: version,
        at: Timestamp::UNIX_EPOCH,
        writes: Vec::new(),
    })
}

#[test]
fn only_the_next_batch_of_the_current_epoch_is_accepted() {
    let mut gate = EpochGate::default();
    assert_eq!(apply_batch(&mut gate, 0, 2), ApplyOutcome::Refused);
    assert_eq!(activate(&mut gate, 5), ApplyOutcome::Activated(Epoch(5)));
    assert_eq!(apply_batch(&mut gate, 5, 2), ApplyOutcome::Refused);
    assert_eq!(apply_batch(&mut gate, 5, 1), ApplyOutcome::Accepted);
    assert_eq!(apply_batch(&mut gate, 5, 1), ApplyOutcome::Refused);
    assert_eq!(apply_batch(&mut gate, 5, 2), ApplyOutcome::Accepted);
    assert_eq!(activate(&mut gate, 9), ApplyOutcome::Activated(Epoch(9)));
    assert_eq!(apply_batch(&mut gate, 5, 3), ApplyOutcome::Refused);
    assert_eq!(apply_batch(&mut gate, 9, 1), ApplyOutcome::Accepted);
}

#[test]
fn shard_time_never_goes_back() {
    let mut gate = EpochGate::default();
    let late = Timestamp::from_second(100).unwrap();
    gate.activate(1, &Activate { node: NodeId(1), at: late, above: Epoch(0) });
    activate(&mut gate, 2);
    assert_eq!(gate.at, late);
}

#[test]
fn epochs_continue_above_those_of_restored_rows() {
    let mut gate = EpochGate::default();
    assert_eq!(activate(&mut gate, 3), ApplyOutcome::Activated(Epoch(3)));
    let restoring = Activate { node: NodeId(1), at: Timestamp::UNIX_EPOCH, above: Epoch(700) };
    assert_eq!(gate.activate(4, &restoring), ApplyOutcome::Activated(Epoch(701)));
    assert_eq!(apply_batch(&mut gate, 701, 1), ApplyOutcome::Accepted);
    assert_eq!(gate.activate(6, &restoring), ApplyOutcome::Activated(Epoch(702)));
    assert_eq!(activate(&mut gate, 8), ApplyOutcome::Activated(Epoch(703)));
    assert_eq!(activate(&mut gate, 900), ApplyOutcome::Activated(Epoch(900)));
}

#[test]
fn a_sealed_gate_refuses_everything_until_it_is_unsealed() {
    let activate = GroupEntry::Activate(Activate { node: NodeId(1), at: Timestamp::UNIX_EPOCH, above: Epoch(0) });
    let mut gate = EpochGate { epoch: Epoch(3), seq: Seq(7), ..EpochGate::default() };
    assert_eq!(gate.apply(11, &GroupEntry::Seal { epoch: Epoch(3), seq: Seq(6) }), ApplyOutcome::Refused);
    assert_eq!(gate.apply(12, &GroupEntry::Seal { epoch: Epoch(3), seq: Seq(7) }), ApplyOutcome::Accepted);
    assert_eq!(gate.apply(13, &activate), ApplyOutcome::Refused);
    gate.apply(14, &GroupEntry::Unseal);
    assert_eq!(gate.apply(15, &activate), ApplyOutcome::Activated(Epoch(15)));
}
