//! Tests approval steps on one node, and replaying a customer's history with the same or a changed journey.

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tonic::Code;

use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, read_timeline, track};

const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Journey
id: gift
category: transactional
entry: {event: Complained, key: event.properties.case}
reentry: {policy: after_exit, max_concurrent: 9}
steps:
  - {id: ask, approval: {who: care, show: {case: context.case}, timeout: 1d}}
  - {id: give, message: {channel: app, template: note}}
";

/// Customers who complain once each.
const CUSTOMERS: usize = 5;

fn customer(number: usize) -> String {
    format!("customer-{number}")
}

/// Reads all pending approvals, page by page.
async fn pending_approvals(node: &NodeProcess, who: &str) -> Vec<pb::Approval> {
    let mut request = pb::ListApprovalsRequest { who: who.to_owned(), page_size: 2, ..Default::default() };
    let mut questions = Vec::new();
    loop {
        let page = node.connection().approvals().list(request.clone()).await.unwrap().into_inner();
        questions.extend(page.approvals);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return questions;
        }
    }
}

async fn decide(node: &NodeProcess, approval: &pb::Approval, answer: pb::ApprovalAnswer) -> Result<(), tonic::Status> {
    let request = pb::DecideApprovalRequest {
        customer_id: approval.customer_id.clone(),
        approval_id: approval.id.clone(),
        answer: answer.into(),
        by: "ada".to_owned(),
        reason: "our fault".to_owned(),
        ..Default::default()
    };
    node.connection().approvals().decide(request).await.map(|_| ())
}

/// What would be decided about a customer, in words.
async fn simulated(node: &NodeProcess, request: pb::SimulateRequest) -> Vec<String> {
    let simulated = node.connection().journeys().simulate(request).await.unwrap().into_inner();
    simulated.decisions.into_iter().map(|decision| decision.summary).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn approvals_are_decided_and_history_can_be_simulated() {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, DOCUMENTS).await;
    let complaint = |number| track(&customer(number), "complaint", "Complained", &json!({"case": number}));
    accepted(node.connection(), (0..CUSTOMERS).map(complaint).collect()).await;

    assert_eq!(pending_approvals(&node, "nobody").await, []);
    let open = pending_approvals(&node, "care").await;
    let mut about: Vec<&str> = open.iter().map(|approval| approval.customer_id.as_str()).collect();
    about.sort_unstable();
    assert_eq!(about, (0..CUSTOMERS).map(customer).collect::<Vec<_>>());
    let of = |number| open.iter().find(|approval| approval.customer_id == customer(number)).unwrap();
    assert_eq!(json::from_pb(of(3))["show"], json!({"case": 3}));
    decide(&node, of(0), pb::ApprovalAnswer::Approve).await.unwrap();
    decide(&node, of(1), pb::ApprovalAnswer::Reject).await.unwrap();
    let error = decide(&node, of(0), pb::ApprovalAnswer::Reject).await.unwrap_err();
    assert_eq!(error.code(), Code::NotFound, "{error:?}");
    assert_eq!(pending_approvals(&node, "care").await.len(), CUSTOMERS - 2);

    let given = eventually("the gift is given", async || {
        let timeline = read_timeline(node.connection(), &customer(0)).await;
        let exited = timeline.verdicts("exited").len() == 1;
        exited.then(|| timeline.records().map(|record| record.summary.clone()).collect::<Vec<_>>())
    });
    let given = given.await;
    assert!(given.contains(&"gift: ask → give: approved".to_owned()), "{given:?}");

    let request = pb::SimulateRequest { customer_id: customer(0), ..Default::default() };
    assert_eq!(simulated(&node, pb::SimulateRequest { as_decided: true, ..request.clone() }).await, given);
    assert_eq!(simulated(&node, request.clone()).await, given, "the documents are the same");
    let text = DOCUMENTS.replace("give, message: {channel: app, template: note}", "enough, exit: enough");
    let files = vec![pb::DocumentFile { name: "new.yaml".to_owned(), text }];
    let other = simulated(&node, pb::SimulateRequest { files, ..request }).await;
    assert_eq!(other, ["entered gift", "gift: ask → enough: approved", "left gift at enough: enough"]);
    assert_eq!(sinks.webhook.receipts().send_ids().len(), 1, "nothing was sent for it");
}
