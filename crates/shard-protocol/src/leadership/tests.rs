//! Tests of `LeadershipState`. A new leader proposes an `Activate` entry, and may then open an *epoch*, in which it
//! makes decisions. Each phase change starts a new generation, and results from earlier generations must be ignored.

use jiff::Timestamp;

use super::*;

/// Returns the outcome of an `Activate` entry that started `epoch`.
fn activated(epoch: u64) -> ProposalOutcome {
    ProposalOutcome::Applied(ApplyOutcome::Activated(Epoch(epoch)))
}

#[test]
fn an_epoch_is_opened_by_its_own_activate_only() {
    let mut state = LeadershipState::default();
    let first = state.activate();
    assert_eq!(state.on_activate_outcome(first, &activated(3)), ActivationStep::Open(Epoch(3)));
    let second = state.activate();
    assert_eq!(state.on_activate_outcome(first, &activated(3)), ActivationStep::Nothing, "the same node leads twice");
    assert_eq!(state.on_activate_outcome(second, &activated(5)), ActivationStep::Open(Epoch(5)));
    state.open("five");
    assert_eq!(state.leading(), Some(&"five"));
    assert_eq!(
        state.on_activate_outcome(second, &activated(5)),
        ActivationStep::Nothing,
        "a repeated outcome is ignored"
    );
}

#[test]
fn a_failed_activation_is_retried() {
    let mut state = LeadershipState::<()>::default();
    let generation = state.activate();
    for outcome in
        [ProposalOutcome::NotAppended { reason: String::new() }, ProposalOutcome::Unknown { reason: String::new() }]
    {
        assert_eq!(state.on_activate_outcome(generation, &outcome), ActivationStep::Wait);
    }
    assert!(state.is_still_activating(generation));
    state.follow();
    assert!(!state.is_still_activating(generation));
    assert_eq!(state.on_activate_outcome(generation, &activated(9)), ActivationStep::Nothing);
}

#[test]
fn a_stopped_leader_activates_again_unless_leadership_is_lost() {
    let mut state = LeadershipState::default();
    assert_eq!(state.stop(), None);
    let _ = state.activate();
    state.open("one");
    assert_eq!(state.stop(), Some("one"));
    let stopped = state.generation();
    assert!(state.is_still_activating(stopped) && state.leading().is_none());
    state.follow();
    assert!(!state.is_still_activating(stopped));
}

#[test]
fn a_leader_waits_for_documents_as_new_as_the_shards() {
    let mut state = LeadershipState::<()>::default();
    let generation = state.activate();
    let gate =
        EpochGate { definitions_version: DefinitionsVersion(2), at: Timestamp::UNIX_EPOCH, ..EpochGate::default() };
    assert!(!state.may_open(generation, &gate, DefinitionsVersion(1)));
    assert!(state.may_open(generation, &gate, DefinitionsVersion(2)));
    state.follow();
    assert!(!state.may_open(generation, &gate, DefinitionsVersion(2)));
}
