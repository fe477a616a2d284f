//! Tests `baton bench`. In its soak test, nodes are killed under a fixed-rate load, and nothing is lost or duplicated.

use serde_json::Value;
use tests::binary::baton;
use tokio::process::Command;

use crate::fixture::lock_cluster_tests;

/// Customers who are there at a time.
const CUSTOMERS: u64 = 300;

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_a_soak_proves_that_kills_lose_nothing_while_customers_come_and_go_under_load() {
    let _turn = lock_cluster_tests().await;
    let directory = tempfile::tempdir().unwrap();
    let plot = directory.path().join("soak.svg");
    let mut command = Command::new(baton());
    command.args(["bench", "soak", "--nodes", "3", "--rate", "300", "--minutes", "1", "--kill-every", "15"]);
    command.args(["--customers", &CUSTOMERS.to_string(), "--events-per-customer", "20"]);
    command.args(["-o", "json", "--plot"]).arg(&plot);
    let output = command.kill_on_drop(true).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let marks = report["marks"].as_array().unwrap();
    let kills = marks.iter().filter(|mark| mark["what"] == "kill").count();
    assert!(kills >= 3 && report["proof_holds"] == true, "{kills} kills, {}", report["proof"]);
    let [written_about, known] = [0, 1].map(|at| report["proof"]["customers"][at].as_u64().unwrap());
    assert!(written_about > 2 * CUSTOMERS && known == written_about, "{}", report["proof"]);
    assert!(std::fs::read_to_string(&plot).unwrap().starts_with("<svg"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_aged_workload_measures_one_event_for_each_customer() {
    let mut command = Command::new(baton());
    command.args(["bench", "aged", "--nodes", "1", "--customers", "200", "--history", "10", "-o", "json"]);
    let output = command.kill_on_drop(true).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(report["proof_holds"] == true && report["phases"][0]["events"] == 200, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fixed_rate_is_not_overstated() {
    let _turn = lock_cluster_tests().await;
    let mut command = Command::new(baton());
    command.args(["bench", "ingest", "--nodes", "1", "--rate", "10", "--batch", "10"]);
    command.args(["--seconds", "2", "--warm-up", "0", "-o", "json"]);
    let output = command.kill_on_drop(true).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let phase = &report["phases"][0];
    assert_eq!(phase["events"], 20);
    assert!(phase["events_per_second"].as_f64().unwrap() <= 10.0, "{phase}");
}
