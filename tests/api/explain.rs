//! Tests that `Explain` covers what did not happen, by evaluating a segment's rule or a journey's entry for the
//! customer.

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use serde_json::json;
use tonic::Code;

use crate::harness::{NodeProcess, accepted, apply, identify, track};

const DOCUMENTS: &str = "
{kind: Segment, id: abroad, rule: customer.traits.country != 'FR'}
---
{kind: Segment, id: rich, rule: customer.traits.amount > 58000}
---
{kind: Journey, id: cart, category: transactional, entry: {event: Cart Updated}, steps: [{id: wait, delay: {for: 1d}}]}
";

async fn explain(node: &NodeProcess, customer: &str, subject: Subject) -> Result<pb::ExplainResponse, tonic::Status> {
    let subject = Some(subject);
    let request =
        pb::ExplainRequest { workspace: 0, customer_id: customer.to_owned(), subject, stale: false, as_of: None };
    node.connection().customers().explain(request).await.map(tonic::Response::into_inner)
}

/// Returns the values that the first check's rule could not use.
fn unusable_values(explained: &pb::ExplainResponse) -> Vec<String> {
    let rule = explained.checks[0].explain.as_ref().unwrap();
    let misfits = rule.operands.iter().filter(|operand| !operand.detail.is_empty());
    misfits.map(|operand| format!("{} {}", operand.name, operand.detail)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn explains_why_a_customer_never_entered() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ana", "m-1", &json!({"amount": "90000"}))]).await;
    let segment = |id: &str| Subject::Segment(id.to_owned());

    let abroad = explain(&node, "ana", segment("abroad")).await.unwrap();
    assert_eq!((abroad.member, abroad.member_since, abroad.records.len()), (Some(false), None, 0));
    assert_eq!(unusable_values(&abroad), ["customer.traits.country is missing"]);
    let rich = explain(&node, "ana", segment("rich")).await.unwrap();
    assert_eq!(unusable_values(&rich), ["customer.traits.amount is the string \"90000\", not a number"]);
    let cart = explain(&node, "ana", Subject::Journey("cart".to_owned())).await.unwrap();
    assert_eq!(
        (cart.checks[0].passed, cart.checks[0].detail.as_str()),
        (false, "the stored history has no event `Cart Updated`")
    );

    let moved =
        vec![identify("ana", "m-2", &json!({"country": "DE"})), track("ana", "m-3", "Cart Updated", &json!({}))];
    accepted(node.connection(), moved).await;
    let abroad = explain(&node, "ana", segment("abroad")).await.unwrap();
    assert!(abroad.member_since.is_some() && abroad.checks[0].passed && abroad.records.len() == 1, "{abroad:?}");
    let cart = explain(&node, "ana", Subject::Journey("cart".to_owned())).await.unwrap();
    assert_eq!((cart.checks.len(), cart.records[0].verdict.as_str()), (0, "entered"));

    let check = |answer: Result<pb::ExplainResponse, tonic::Status>, message: &str| {
        let status = answer.unwrap_err();
        assert_eq!((status.code(), status.message()), (Code::NotFound, message));
    };
    check(explain(&node, "ana", segment("aboard")).await, "segment `aboard` does not exist; did you mean `abroad`?");
    check(explain(&node, "ana", segment("vip")).await, "segment `vip` does not exist");
    check(
        explain(&node, "ana", Subject::Journey("card".to_owned())).await,
        "journey `card` does not exist; did you mean `cart`?",
    );
    check(explain(&node, "eve", segment("abroad")).await, "customer `eve` does not exist");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ignored_event_is_explained_by_the_filter_of_its_time() {
    let node = NodeProcess::start().await;
    let documents = |least: u32| {
        DOCUMENTS.replace(
            "{event: Cart Updated}",
            &format!("{{event: Cart Updated, where: event.properties.total > {least}}}"),
        )
    };
    let cart = |id: &str, total: u32| vec![track("ana", id, "Cart Updated", &json!({"total": total}))];
    apply(&node, DOCUMENTS.replace("id: cart", "id: other").as_str()).await;
    accepted(node.connection(), cart("before-the-journey", 1)).await;
    apply(&node, &documents(20)).await;
    accepted(node.connection(), cart("small", 10)).await;
    apply(&node, &documents(5)).await;
    accepted(node.connection(), cart("smaller", 2)).await;

    let explained = explain(&node, "ana", Subject::Journey("cart".to_owned())).await.unwrap();
    let refusal = |record: &pb::DecisionRecord| {
        format!(
            "{} {} {}: {}",
            record.number,
            record.verdict,
            record.cause,
            record.checks[0].explain.as_ref().unwrap().rule
        )
    };
    assert_eq!(
        explained.records.iter().map(refusal).collect::<Vec<_>>(),
        [
            "0 entry_refused event small: expr: event.properties.total > 20",
            "0 entry_refused event smaller: expr: event.properties.total > 5"
        ]
    );
}
