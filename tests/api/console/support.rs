//! The calls behind the pages for support and integrations, at every node of a cluster.

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::console_fixture::ConsoleFixture;

use crate::harness::eventually;

async fn call(caller: &TestCaller, method: &str, request: &Value) -> (u16, Value) {
    let path = format!("/baton.v1.{method}");
    let reply = eventually("a leader", async || {
        Some(caller.post(&path, &request.to_string()).await).filter(|it| it.status < 500)
    })
    .await;
    (reply.status, reply.json())
}

#[tokio::test(flavor = "multi_thread")]
async fn support_actions_are_checked_audited_and_safe_to_repeat() {
    let fixture = ConsoleFixture::start(3).await;
    fixture.admin.until_settled().await;
    let update = async |node, mut request: Value| {
        for (name, usual) in [("customer_id", "ada"), ("by", "Sam"), ("reason", "Ticket 7"), ("request_id", "1")] {
            request.as_object_mut().unwrap().entry(name).or_insert(usual.into());
        }
        call(&TestCaller::admin(&fixture.cluster, node), "CustomerService/UpdateContact", &request).await.0
    };
    for wrong in [
        json!({}),
        json!({"email": "ada"}),
        json!({"phone": "020 7946 0000"}),
        json!({"unsubscribe": "unknown"}),
        json!({"withdraw": "unknown"}),
        json!({"unsubscribe": "*", "reason": " "}),
        json!({"unsubscribe": "*", "request_id": ""}),
    ] {
        assert_eq!(update(1, wrong.clone()).await, 400, "{wrong}");
    }
    assert_eq!(update(1, json!({"unsubscribe": "*", "customer_id": "nobody"})).await, 404);
    assert!(!fixture.admin.run("cluster audit").await.contains("Ticket 7"));

    for (node, id) in [(1, "1"), (2, "2"), (3, "1")] {
        assert_eq!(update(node, json!({"email": format!("new{id}@example.org"), "request_id": id})).await, 200);
    }
    // Cleo is parked.
    assert_eq!(update(1, json!({"email": "new@example.org", "customer_id": "cleo"})).await, 400);
    for (node, customer) in [(1, "ada"), (2, "ben"), (3, "cleo")] {
        assert_eq!(update(node, json!({"unsubscribe": "*", "customer_id": customer})).await, 200);
    }
    let (_, export) =
        call(&fixture.admin, "CustomerService/StartExport", &json!({"customer_id": "ada", "reason": "Ticket 8"})).await;
    let found = ["/customer/traits/email", "/customer/subscriptions/0/value", "/suppressions/0/scope"]
        .map(|at| export.pointer(at));
    assert_eq!(json!(found), json!(["new2@example.org", "unsubscribed", "marketing"]));
    let (_, dead) = call(&fixture.admin, "MessageService/List", &json!({"customer_id": "ben", "state": "dead"})).await;
    let retry = json!({"customer_id": "ben", "message_id": dead["messages"][0]["id"], "reason": "Ticket 9"});
    assert_eq!(call(&fixture.admin, "MessageService/Retry", &retry).await.0, 200);

    let audit = fixture.admin.run("cluster audit -o json").await;
    for expected in
        ["Sam (key ", "customer correct email", "customer unsubscribe *", "Ticket 7", "Ticket 8", "Ticket 9"]
    {
        assert!(audit.contains(expected), "{expected}: {audit}");
    }
    assert!(!audit.contains("example.org") && !audit.contains("customer customer-"), "{audit}");
}

#[tokio::test(flavor = "multi_thread")]
async fn providers_report_their_errors_and_latency() {
    let fixture = ConsoleFixture::start(1).await;
    let (_, listed) = call(&fixture.admin, "MessageService/ListProviders", &json!({})).await;
    let app = &listed["providers"][0];
    assert_eq!((&app["name"], app["errors"].as_array().unwrap().len()), (&json!("app"), 2));
    assert!(
        app["errors"][0]["answer"].as_str().unwrap().contains("503") && app["latency_ms"].as_f64() > Some(0.0),
        "{app}"
    );
}
