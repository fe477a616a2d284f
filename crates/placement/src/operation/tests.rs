//! Tests the state machine of a replica move against a simulated Raft group. The leader may crash during any step, and
//! each action is chosen from the operation and the group's current state alone.

use proptest::prelude::*;

use super::*;

const OLD: ReplicaLocation = ReplicaLocation { replica: ReplicaId(1), node: NodeId(1) };
const NEW: ReplicaLocation = ReplicaLocation { replica: ReplicaId(9), node: NodeId(4) };

/// Returns a pending move from `from` to [`NEW`]. With `None`, it only adds a replica.
fn operation(from: Option<ReplicaLocation>) -> MoveOperation {
    MoveOperation {
        id: OperationId(1),
        shard: ShardId(0),
        from,
        to: NEW,
        leads: false,
        state: MoveState::Pending,
        cancelled: false,
        target_lost: false,
        by: "a test".to_owned(),
        begun_at: Timestamp::UNIX_EPOCH,
        changed_at: Timestamp::UNIX_EPOCH,
    }
}

fn replicas(ids: &[u64]) -> BTreeSet<ReplicaId> {
    ids.iter().copied().map(ReplicaId).collect()
}

/// Returns a group with replicas 1 to 3 on nodes 1 to 3, led by node 1.
fn group() -> GroupView {
    let three = replicas(&[1, 2, 3]);
    let matched = three.iter().map(|replica| (*replica, 1_000)).collect();
    let members = three.clone();
    let voters = three;
    let sending = BTreeMap::new();
    GroupView {
        leader: NodeId(1),
        term: 1,
        members,
        voters,
        joint: false,
        last_index: 1_000,
        matched,
        snapshots: sending,
    }
}

/// What happens to a step that the leader is requested to perform.
#[derive(Debug, Clone, Copy)]
enum StepOutcome {
    /// The step is carried out.
    Applied,
    /// The leader crashes before it does anything.
    Lost,
    /// The leader crashes while changing the voters, which leaves the group in joint consensus. Other steps succeed.
    Interrupted,
}

fn apply_step(group: &mut GroupView, step: MembershipStep, outcome: StepOutcome) {
    match (step, outcome) {
        (_, StepOutcome::Lost) | (MembershipStep::Inspect, _) => {}
        (MembershipStep::AddLearner(location), _) => {
            group.members.insert(location.replica);
            group.matched.insert(location.replica, 0);
        }
        (MembershipStep::SetVoters(voters), StepOutcome::Interrupted) if !group.joint => {
            assert!(voters.is_subset(&group.members), "only members vote");
            group.voters.extend(voters);
            group.joint = true;
        }
        (MembershipStep::SetVoters(voters), _) => {
            assert!(voters.is_subset(&group.members), "only members vote");
            group.voters = voters;
            group.joint = false;
        }
        (MembershipStep::TransferLeadership, _) => group.leader = NodeId(if group.leader == NodeId(2) { 3 } else { 2 }),
        (MembershipStep::Remove(replica), _) => {
            assert!(!group.voters.contains(&replica), "a voter is never removed");
            group.members.remove(&replica);
        }
    }
}

fn any_outcome() -> impl Strategy<Value = StepOutcome> {
    prop_oneof![4 => Just(StepOutcome::Applied), 1 => Just(StepOutcome::Lost), 1 => Just(StepOutcome::Interrupted)]
}

proptest! {
    #[test]
    fn a_move_finishes_despite_crashes_and_never_reduces_the_voters(
        events in prop::collection::vec(any_outcome(), 0..12),
        moves in any::<bool>(),
        cancel_at in prop::option::of(0..14_usize),
    ) {
        let mut operation = operation(moves.then_some(OLD));
        let mut group = group();
        let mut events = events.into_iter().chain(std::iter::repeat(StepOutcome::Applied));
        for turn in 0.. {
            prop_assert!(turn < 40, "the move does not finish: {:?} {:?}", operation, group);
            if cancel_at == Some(turn) && operation.state.may_be_cancelled() {
                operation.cancelled = true;
            }
            match next_action(&operation, &group, false) {
                MoveAction::Request(state, step) => {
                    operation.state = state;
                    apply_step(&mut group, step, events.next().unwrap());
                }
                MoveAction::Wait(state, reason) => {
                    prop_assert_eq!(state, MoveState::CatchingUp);
                    prop_assert!(!reason.is_empty());
                    operation.state = state;
                    group.matched.insert(NEW.replica, 990);
                }
                MoveAction::Commit => {
                    let voters = if moves { replicas(&[2, 3, 9]) } else { replicas(&[1, 2, 3, 9]) };
                    prop_assert_eq!(&group.voters, &voters);
                    prop_assert_eq!(&group.members, &voters);
                    break;
                }
                MoveAction::Abandon(ended) => {
                    prop_assert_eq!(ended, MoveState::Cancelled);
                    prop_assert!(operation.cancelled);
                    prop_assert_eq!(&group.voters, &replicas(&[1, 2, 3]));
                    prop_assert_eq!(&group.members, &group.voters);
                    break;
                }
            }
            prop_assert!(group.voters.len() >= 3);
            prop_assert!(
                !moves || operation.state < MoveState::Joint || group.leader != OLD.node,
                "the old replica must not lead while it is removed"
            );
        }
    }
}

#[test]
fn states_are_ordered_and_have_unique_names() {
    assert!(MoveState::ALL.is_sorted());
    let names: BTreeSet<_> = MoveState::ALL.iter().map(|state| state.as_str()).collect();
    assert_eq!(names.len(), MoveState::ALL.len());
}

#[test]
fn a_leader_without_a_successor_is_voted_out() {
    let mut group = group();
    group.members.insert(NEW.replica);
    group.matched.insert(NEW.replica, 1_000);
    let operation = operation(Some(OLD));
    assert_eq!(
        next_action(&operation, &group, false),
        MoveAction::Request(MoveState::Transferring, MembershipStep::TransferLeadership)
    );
    assert_eq!(
        next_action(&operation, &group, true),
        MoveAction::Request(MoveState::Joint, MembershipStep::SetVoters(replicas(&[2, 3, 9])))
    );
}
