//! A request with a wrong field is refused, and the error names that field.

use baton_wire::document_faults;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, files, identify};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: hello, text: Hello}
---
{kind: Journey, id: drip, category: service, entry: {api: true}, steps: [{id: wait, delay: {for: 1d}}]}
";

/// A node that knows the customer `ada`.
async fn start() -> (NodeProcess, TestCaller) {
    let node = NodeProcess::start_with(&format!("{FILE_SINK}[clock]\ntest_start = '2026-01-01T09:00:00Z'")).await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ada", "is", &json!({"plan": "pro"}))]).await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    (node, caller)
}

/// Sends `valid` once for each case, with the fields of the case replaced. The error must begin with the text of the
/// case.
async fn refuses(caller: &TestCaller, method: &str, valid: &Value, cases: &[(Value, &str)]) {
    for (change, expected) in cases {
        let mut request = valid.as_object().unwrap().clone();
        request.extend(change.as_object().unwrap().clone());
        let reply = caller.post(&format!("/baton.{method}"), &Value::Object(request).to_string()).await;
        let status = reply.json();
        let field = expected.split(':').next().unwrap();
        let details = status["details"].as_array().into_iter().flatten();
        let named: Vec<_> = details.filter_map(|detail| detail["field_violations"][0]["field"].as_str()).collect();
        assert_eq!((reply.status, named), (400, vec![field]), "{method} with {change}: {status}");
        assert!(status["message"].as_str().unwrap().starts_with(expected), "{method} with {change}: {status}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_action_for_a_customer_needs_an_author_and_a_reason() {
    let (_node, caller) = start().await;
    let signed = |mut request: Value| {
        request["customer_id"] = json!("ada");
        request["by"] = json!("grace");
        request["reason"] = json!("a test");
        request
    };
    let pause = signed(json!({}));
    let end = signed(json!({"journey": "drip"}));
    let resend = signed(json!({"message_id": "9".repeat(32), "request_id": "1"}));
    let pausing = "v1.CustomerService/Pause";
    let ending = "v1.JourneyService/EndJourney";
    let resending = "v1.MessageService/Resend";
    let erase = ("v1.CustomerService/Erase", &pause);
    let unsigned = [
        (json!({"by": ""}), "by"),
        (json!({"reason": " "}), "reason"),
        (json!({"reason": "x".repeat(1_025)}), "reason"),
    ];
    for (method, valid) in [(pausing, &pause), (ending, &end), (resending, &resend), erase] {
        refuses(&caller, method, valid, &unsigned).await;
    }
    refuses(&caller, ending, &end, &[(json!({"journey": ""}), "journey"), (json!({"key": "x".repeat(257)}), "key")])
        .await;
    let ids = [
        (json!({"message_id": "9"}), "message_id"),
        (json!({"request_id": ""}), "request_id"),
        (json!({"request_id": "x".repeat(257)}), "request_id"),
    ];
    refuses(&caller, resending, &resend, &ids).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_about_customers_and_messages_are_checked() {
    let (_node, caller) = start().await;
    let ada = json!({"customer_id": "ada"});
    let id = "9".repeat(32);
    refuses(&caller, "v1.CustomerService/Explain", &ada, &[(json!({}), "subject")]).await;
    let token = [(json!({"page_token": "17"}), "page_token")];
    refuses(&caller, "v1.CustomerService/Export", &ada, &token).await;
    refuses(&caller, "v1.CustomerService/ListErasures", &json!({}), &token).await;
    let twice = json!({"start": {"customer_id": "ada"}, "known": [{"customer_id": "ada"}]});
    let many: Vec<_> = (1_000..2_001).map(|id| json!({"customer_id": id.to_string()})).collect();
    let pages = [(json!({"shard": 99}), "shard"), (twice, "known"), (json!({"known": many}), "known")];
    refuses(&caller, "v1.CustomerService/ReadHistories", &json!({}), &pages).await;
    refuses(&caller, "v1.CustomerService/Allow", &ada, &[(json!({"by": ""}), "by")]).await;
    refuses(&caller, "v1.MessageService/List", &json!({}), &[(json!({"state": "floating"}), "state")]).await;
    let decide = json!({"customer_id": "ada", "approval_id": id, "by": "grace"});
    refuses(&caller, "v1.ApprovalService/Decide", &decide, &[(json!({}), "answer")]).await;
    let report = json!({"customer_id": "ada", "message_id": id, "outcome": "MESSAGE_OUTCOME_OPENED"});
    let cases = [
        (json!({"outcome": 0}), "outcome"),
        (json!({"outcome": 99}), "outcome"),
        (json!({"message_id": "9"}), "message_id"),
        (json!({"workspace": 1}), "workspace"),
    ];
    refuses(&caller, "v1.MessageService/ReportOutcome", &report, &cases).await;
    let event = |customer: &str, time: &str| {
        json!({
            "customer_id": customer,
            "message_id": "m",
            "type": "EVENT_TYPE_IDENTIFY",
            "timestamp": time,
        })
    };
    let time = "2026-01-01T00:00:00Z";
    let cases = [
        (json!({"events": [event("ada", time), event("ada", "")]}), "events: [1].timestamp: is required"),
        (json!({"events": [event("bob", time)]}), "events: [0].customer_id: expected `ada`, but found `bob`"),
        (json!({"as_decided": true, "version": 1}), "as_decided"),
    ];
    refuses(&caller, "v1.JourneyService/Simulate", &ada, &cases).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_about_documents_are_checked() {
    let (_node, caller) = start().await;
    let publish = json!({"files": [{"name": "all.yaml", "text": DOCUMENTS}]});
    let cases = [(json!({"files": []}), "files"), (json!({"running": 9}), "running")];
    refuses(&caller, "v1.DefinitionService/Apply", &publish, &cases).await;
    let cases = [
        (json!({"customer_id": ""}), "customer_id"),
        (json!({"template": ""}), "template"),
        (
            json!({"language": "german"}),
            "language: `german` is not a valid language: expected a code such as `de` or `fr-CA`",
        ),
        (json!({"event": {}}), "event: type: missing value"),
    ];
    let preview = json!({"customer_id": "ada", "template": "hello"});
    refuses(&caller, "v1.DefinitionService/PreviewTemplate", &preview, &cases).await;
    refuses(&caller, "v1.DefinitionService/SendTest", &json!({}), &[(json!({}), "template: is required")]).await;
    let missing = caller.post("/baton.v1.DefinitionService/Get", r#"{"kind": "Journey", "id": "no"}"#).await;
    assert_eq!(missing.status, 404, "{missing:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_about_the_cluster_are_checked() {
    let (_node, caller) = start().await;
    let as_of = json!({"epoch": 7, "seq": 2, "definitions_version": 1, "at": "2026-01-01T00:00:00Z"});
    let piece = json!({"backup": "b1", "shard": 0, "as_of": as_of, "origin": {"shard": 0, "shard_count": 0}});
    for (method, request, expected) in [
        ("ClusterService/AdvanceClock", json!({}), "to"),
        ("ClusterService/AdvanceClock", json!({"to": "2026-02-01T00:00:00Z", "by": ""}), "by"),
        ("ClusterService/MoveReplica", json!({"shard": 0, "from": 1}), "to: is required: specify a node number"),
        ("ClusterService/RemoveNode", json!({"node": 3, "by": ""}), "by: is required: specify the person or service"),
        (
            "ClusterService/PauseBalancer",
            json!({"reason": "new disks"}),
            "duration_ms: 0 is out of range: expected 1 to ",
        ),
        ("ClusterService/PauseBalancer", json!({"duration_ms": 1_000}), "reason: is required"),
        (
            "ClusterService/SetThrottles",
            json!({"moves_at_once": 0}),
            "moves_at_once: 0 is out of range: expected 1 to 1000",
        ),
        ("ClusterService/GetDiagnostics", json!({"node": 9}), "node: node 9 does not exist"),
        ("ClusterService/Init", json!({"nodes": 0}), "nodes"),
        ("ClusterService/Init", json!({"nodes": 3, "cluster_id": "no id"}), "cluster_id"),
        ("ClusterService/Init", json!({"nodes": 3, "by": ""}), "by"),
        ("BackupService/RestorePiece", piece, "origin: is invalid: expected shard < shard_count <= 4096"),
        ("BackupService/RestorePiece", json!({"backup": "b1", "shard": 0}), "as_of: is required"),
    ] {
        let valid = if method.ends_with("Diagnostics") { json!({}) } else { json!({"by": "ada"}) };
        refuses(&caller, &format!("admin.v1.{method}"), &valid, &[(request, expected)]).await;
    }
    for method in ["GetSettings", "Init"] {
        let url = caller.url(&format!("/baton.admin.v1.ClusterService/{method}"));
        let reply = caller.curl(&url, &["-H", "grpc-timeout: 5s", "--json", "{}"]).await;
        assert!(reply.body.contains("INVALID_TIMEOUT"), "{method}: {reply:?}");
    }
    let second = caller.post("/baton.admin.v1.ClusterService/Init", r#"{"nodes": 3, "by": "ada"}"#).await.json();
    assert_eq!(second["code"], tonic::Code::FailedPrecondition as i32, "{second}");
}

#[tokio::test(flavor = "multi_thread")]
async fn apply_reports_the_errors_that_fit_in_a_header_and_validate_reports_all() {
    let node = NodeProcess::start().await;
    let broken: Vec<_> = (0..100).map(|number| format!("{{kind: Channel, id: c{number}, type: pigeon}}")).collect();
    let broken = broken.join("\n---\n");
    let mut client = node.connection().definitions();
    let status = client.apply(pb::ApplyRequest { files: files(&broken), ..Default::default() }).await.unwrap_err();
    let listed = document_faults::find(status.details()).unwrap();
    assert_eq!(listed.total_count, 100);
    assert!((10..100).contains(&listed.errors.len()), "{} of 100 fit", listed.errors.len());
    assert!(status.details().len() < 6_000, "{} bytes must stay under 8 KiB in base64", status.details().len());
    assert!(status.message().ends_with("call Validate for all)"), "{status}");
    let all = client.validate(pb::ValidateRequest { files: files(&broken), ..Default::default() }).await.unwrap();
    assert_eq!(all.into_inner().errors.len(), 100);
}
