//! Tests that killing a node or splitting a shard during `baton demo` changes no decision.

use std::process::Command;

use serde_json::Value;
use tests::binary::baton;

/// Few enough for seconds, and enough that every journey of the examples is entered.
const CUSTOMERS: &str = "12";

/// Report fields that may differ: timings, and `story`, which contains epochs and log positions.
const MAY_DIFFER: [&str; 3] = ["seconds", "events_per_second", "story"];

fn demo(more: &[&str]) -> Value {
    let arguments = [&["demo", "-o", "json", "--customers", CUSTOMERS], more].concat();
    let output = Command::new(baton()).args(&arguments).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "baton {} ended with {}: {stderr}", arguments.join(" "), output.status);
    assert_eq!(stderr.contains("Killed and restarted node"), more.contains(&"--kill-leader-at"), "{stderr}");
    assert_eq!(stderr.contains("Split the cluster into"), more.contains(&"--split-at"), "{stderr}");
    let mut report: Value = serde_json::from_slice(&output.stdout).unwrap();
    for field in MAY_DIFFER {
        assert!(report.as_object_mut().unwrap().remove(field).is_some(), "{field} is not in the report");
    }
    report
}

#[test]
fn three_nodes_decide_what_one_decides_also_when_a_leader_is_killed() {
    let one = demo(&[]);
    assert!(one["decisions_digest"].is_string() && one["repeat_changed_nothing"] == true, "{one}");
    assert_eq!(one["enrolments_continued"], 1);
    let three = demo(&["--nodes", "3", "--kill-leader-at", "50%"]);
    assert_eq!(one, three);
}

#[test]
fn a_split_half_way_changes_no_decision() {
    assert_eq!(demo(&[]), demo(&["--split-at", "50%"]));
}
