//! The audit log names the real caller, and keeps what matters.

use baton_wire::pb::v1 as pb;
use futures::StreamExt;
use serde_json::{Value, json};

use crate::harness::{eventually, start_secured};

#[tokio::test(flavor = "multi_thread")]
async fn lifts_and_exports_are_audited_under_the_real_key() {
    let (_cluster, admin) = start_secured("").await;
    let shop = admin.with_key("create shop --role ingest").await;
    for stopped in [true, false] {
        let request = json!({
            "channel_type": "sms",
            "phone": "+12025550143",
            "opt_out": {"stopped": stopped, "by": "sam (key helpdesk)"},
        });
        assert_eq!(shop.post("/baton.v1.MessageService/SetOptOut", &request.to_string()).await.status, 200);
    }
    shop.run("event send ada Seen").await;
    admin.apply("{kind: Segment, id: all, rule: customer.id != ''}").await;
    let analyst = admin.with_key("create analyst --role read").await;
    for (method, request) in
        [("ReadHistories", "{}"), ("ListMembers", r#"{"segment": "all"}"#), ("Export", r#"{"customer_id": "ada"}"#)]
    {
        let reply = analyst.post(&format!("/baton.v1.CustomerService/{method}"), request).await;
        assert_eq!(reply.status, 200, "{}", reply.body);
    }
    let log = admin.run("cluster audit").await;
    for (action, key) in [
        ("suppression lift", "shop"),
        ("export histories", "analyst"),
        ("export members", "analyst"),
        ("export customer", "analyst"),
    ] {
        assert!(
            log.lines().any(|line| line.contains(action) && line.contains(&format!("(key {key})"))),
            "{action}: {log}"
        );
    }
    assert!(!log.contains("(key helpdesk)"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_opt_outs_push_only_each_other_out_of_the_audit_log() {
    let (_cluster, admin) = start_secured("").await;
    admin.run("key create second-admin --role admin").await;
    let client = admin.client();
    let add = async |number: u32| {
        let suppression = pb::Suppression {
            address: format!("c{number}@example.org"),
            cause: "unsubscribe".to_owned(),
            ..Default::default()
        };
        let request = pb::AddSuppressionRequest {
            suppression: Some(suppression),
            by: format!("service-{number}-"),
            ..Default::default()
        };
        client.ask(request, async |node, request| node.suppressions().add(request).await).await.unwrap();
    };
    futures::stream::iter(0..11_500).for_each_concurrent(16, add).await;
    let log = eventually("the oldest opt-out expires", async || {
        Some(admin.run("cluster audit --limit 20000").await).filter(|log| !log.contains("service-0-"))
    })
    .await;
    assert!(log.contains("second-admin"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_does_not_repeat_a_huge_value() {
    let (_cluster, admin) = start_secured("").await;
    let error = admin.try_run(&format!("model fit {}", "x".repeat(100_000))).await.unwrap_err();
    assert!(error.contains("xxx") && error.len() < 10_000, "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_filters_the_log_by_time_and_person() {
    let (_cluster, admin) = start_secured("").await;
    let auditor = admin.with_key("create auditor --role read").await;
    admin.run("key create first --role read --by Cleo").await;
    admin.run("key create second --role read --by Ben").await;
    admin.run("key create third --role read --by Cleo").await;
    let entries = async |filter: &str| {
        let log: Value = auditor.run(&format!("cluster audit {filter} -o json")).await.parse().unwrap();
        log["entries"].as_array().unwrap().clone()
    };
    let of_cleo = entries("--person cleo").await;
    assert_eq!(of_cleo.len(), 2);
    let [newer, older] = [0, 1].map(|index| of_cleo[index]["at"].as_str().unwrap());
    let between = entries(&format!("--since {older} --until {newer}")).await;
    assert_eq!(Vec::from_iter(between.iter().map(|entry| &entry["by"])), ["Ben (key admin)", "Cleo (key admin)"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_export_is_recorded_as_failed() {
    let (_cluster, admin) = start_secured("").await;
    let export = async || admin.post("/baton.v1.CustomerService/Export", r#"{"customer_id": "ada"}"#).await.status;
    assert_eq!(export().await, 404);
    let log = admin.run("cluster audit").await;
    assert!(log.contains(": failed") && !log.contains("exported"), "{log}");
    admin.run("event send ada Seen").await;
    assert_eq!(export().await, 200);
    assert!(admin.run("cluster audit").await.contains(": exported"));
}
