//! Tests the validation of the consensus settings and their conversion for openraft.

use super::*;

#[test]
fn settings_out_of_range_are_refused_by_name() {
    #[track_caller]
    fn check(change: impl FnOnce(&mut ConsensusConfig), expected: Option<&str>) {
        let mut config = ConsensusConfig::default();
        change(&mut config);
        assert_eq!(config.to_openraft().err().map(|error| error.to_string()).as_deref(), expected);
    }
    check(|_| {}, None);
    check(|c| c.heartbeat_ms = 5, Some("raft.heartbeat_ms is 5: expected a value from 10 to 10000"));
    check(|c| c.heartbeat_ms = 300, Some("raft.election_timeout_min_ms is 450: expected a value from 900 to 60000"));
    check(
        |c| c.election_timeout_max_ms = 450,
        Some("raft.election_timeout_max_ms is 450: expected a value from 451 to 120000"),
    );
    check(
        |c| (c.heartbeat_ms, c.election_timeout_min_ms, c.election_timeout_max_ms) = (10, 30, READ_LEASE_MS - 1),
        Some("raft.election_timeout_max_ms is 199: expected a value from 200 to 120000"),
    );
    check(|c| c.apply_threads = 0, Some("raft.apply_threads is 0: expected a value from 1 to 64"));
    check(|c| c.read_threads = 65, Some("raft.read_threads is 65: expected a value from 1 to 64"));
    check(|c| c.checkpoint_interval_s = 0, Some("raft.checkpoint_interval_s is 0: expected a value from 1 to 3600"));
}

/// Baton decides when to purge the log and start elections, and its invariants depend on that.
#[test]
fn openraft_never_purges_elects_or_restores_a_leader_by_itself() {
    let raft = ConsensusConfig::default().to_openraft().unwrap();
    assert_eq!(raft.snapshot_policy, SnapshotPolicy::Never);
    assert_eq!(raft.max_in_snapshot_log_to_keep, u64::MAX);
    assert_eq!(raft.enable_leader_restore, Some(false));
    assert_eq!(raft.enable_pre_vote, Some(true));
    assert!(!raft.enable_elect, "elections must stay off until the replica is eligible");
}
