//! The count of a draft segment follows the segments that it depends on, also after a publish.

use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::NodeProcess;

const DRAFT: &str = "
{kind: Segment, id: buyers, rule: {did: {event: Paid}}}
---
{kind: Segment, id: draft, rule: {all: [{segment: buyers}, {segment: premium}]}}
";

/// How many customers would join the draft.
async fn count(caller: &TestCaller) -> Value {
    let mut request = json!({"segment": "draft", "files": [{"name": "draft.yaml", "text": DRAFT}]});
    loop {
        let page: Value =
            caller.post("/baton.v1.JourneyService/GetAudience", &request.to_string()).await.body.parse().unwrap();
        match page["next_page_token"].as_str() {
            None | Some("") => return page["sent"][0]["count"].clone(),
            Some(token) => request["page_token"] = token.into(),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_draft_is_counted_with_its_dependencies_and_the_newest_documents() {
    let node = NodeProcess::start().await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    for event in ["ada Paid -t plan=gold", "bob Seen -t plan=gold", "cy Paid -t plan=team", "di Paid -t plan=team"] {
        caller.run(&format!("event send {event}")).await;
    }
    for (plan, expected) in [("gold", 1), ("team", 2)] {
        caller.apply(&format!("{{kind: Segment, id: premium, rule: customer.traits.plan == '{plan}'}}")).await;
        assert_eq!(count(&caller).await, expected);
    }
}
