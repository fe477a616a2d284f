//! An operation is carried out on a made-up group, whose leader dies and whose controller forgets everything at any step.

use proptest::prelude::*;

use super::*;

const OLD: Seat = Seat { replica: ReplicaId(1), node: NodeId(1) };
const NEW: Seat = Seat { replica: ReplicaId(9), node: NodeId(4) };

fn operation(from: Option<Seat>) -> Operation {
    Operation {
        id: OperationId(1),
        shard: ShardId(0),
        from,
        to: NEW,
        leads: false,
        state: State::Pending,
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

/// A group of replicas 1 to 3 on the nodes of the same numbers.
fn group() -> Seen {
    let three = replicas(&[1, 2, 3]);
    let matched = three.iter().map(|replica| (*replica, 1_000)).collect();
    let members = three.clone();
    let voters = three;
    let sending = BTreeMap::new();
    Seen { leader: NodeId(1), term: 1, members, voters, joint: false, last_index: 1_000, matched, sending }
}

/// What may come between a step and the next one.
#[derive(Debug, Clone, Copy)]
enum Event {
    /// The step is carried out.
    Works,
    /// The leader dies before it does anything.
    Lost,
    /// The leader dies while the voters are being changed: both sets count.
    Half,
}

fn carry_out(group: &mut Seen, step: Step, event: Event) {
    match (step, event) {
        (_, Event::Lost) | (Step::Look, _) => {}
        (Step::Add(seat), _) => {
            group.members.insert(seat.replica);
            group.matched.insert(seat.replica, 0);
        }
        (Step::Vote(voters), Event::Half) if !group.joint => {
            assert!(voters.is_subset(&group.members), "only members vote");
            group.voters.extend(voters);
            group.joint = true;
        }
        (Step::Vote(voters), _) => {
            assert!(voters.is_subset(&group.members), "only members vote");
            group.voters = voters;
            group.joint = false;
        }
        (Step::TransferLeadership, _) => group.leader = NodeId(if group.leader == NodeId(2) { 3 } else { 2 }),
        (Step::Remove(replica), _) => {
            assert!(!group.voters.contains(&replica), "a voter is never removed");
            group.members.remove(&replica);
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![4 => Just(Event::Works), 1 => Just(Event::Lost), 1 => Just(Event::Half)]
}

proptest! {
    #[test]
    fn whoever_dies_the_operation_ends_and_the_group_never_loses_a_voter(
        events in prop::collection::vec(event(), 0..12),
        moves in any::<bool>(),
        cancel_at in prop::option::of(0..14_usize),
    ) {
        let mut operation = operation(moves.then_some(OLD));
        let mut group = group();
        let mut events = events.into_iter().chain(std::iter::repeat(Event::Works));
        for turn in 0.. {
            prop_assert!(turn < 40, "it ends: {:?} {:?}", operation, group);
            if cancel_at == Some(turn) && operation.state.may_be_cancelled() {
                operation.cancelled = true;
            }
            match next(&operation, &group, false) {
                Next::Ask(state, step) => {
                    operation.state = state;
                    carry_out(&mut group, step, events.next().unwrap());
                }
                Next::Wait(state, reason) => {
                    prop_assert_eq!(state, State::CatchingUp);
                    prop_assert!(!reason.is_empty());
                    operation.state = state;
                    group.matched.insert(NEW.replica, 990);
                }
                Next::Place => {
                    let voters = if moves { replicas(&[2, 3, 9]) } else { replicas(&[1, 2, 3, 9]) };
                    prop_assert_eq!(&group.voters, &voters);
                    prop_assert_eq!(&group.members, &voters);
                    break;
                }
                Next::GiveUp(ended) => {
                    prop_assert_eq!(ended, State::Cancelled);
                    prop_assert!(operation.cancelled);
                    prop_assert_eq!(&group.voters, &replicas(&[1, 2, 3]));
                    prop_assert_eq!(&group.members, &group.voters);
                    break;
                }
            }
            prop_assert!(group.voters.len() >= 3);
            prop_assert!(!moves || operation.state < State::Joint || group.leader != OLD.node, "the old replica does not lead while it goes");
        }
    }
}

#[test]
fn states_come_in_their_order_and_have_names_of_their_own() {
    assert!(State::ALL.is_sorted());
    let names: BTreeSet<_> = State::ALL.iter().map(|state| state.as_str()).collect();
    assert_eq!(names.len(), State::ALL.len());
}

#[test]
fn a_leader_without_a_successor_is_voted_out() {
    let mut group = group();
    group.members.insert(NEW.replica);
    group.matched.insert(NEW.replica, 1_000);
    let operation = operation(Some(OLD));
    assert_eq!(next(&operation, &group, false), Next::Ask(State::Transferring, Step::TransferLeadership));
    assert_eq!(next(&operation, &group, true), Next::Ask(State::Joint, Step::Vote(replicas(&[2, 3, 9]))));
}
