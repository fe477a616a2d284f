//! Tests that the role `proposer` can neither learn about a customer nor delete other users' work.

use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::start_secured;

/// Two broadcasts to one person, if she is 47.
const PROBE: &str = "
{kind: Segment, id: probe, rule: customer.id == 'ada' && customer.traits.age == 47}
---
{kind: Journey, id: one, category: service, entry: {schedule: {at: now, audience: {segment: probe}}}, steps: [{id: send, message: {channel: app, template: note}}]}
---
{kind: Journey, id: two, category: service, entry: {schedule: {at: now, audience: {segment: probe}}}, steps: [{id: send, message: {channel: app, template: note}}]}
---
{kind: Channel, id: app, type: inbox}
---
{kind: Template, id: note, text: Hello}
";

async fn call(caller: &TestCaller, method: &str, request: Value) -> Value {
    let reply = caller.post(&format!("/baton.v1.{method}"), &request.to_string()).await;
    assert_eq!(reply.status, 200, "{method}: {}", reply.body);
    reply.body.parse().unwrap()
}

async fn probe(caller: &TestCaller) -> [Value; 3] {
    let files = json!([{"name": "probe.yaml", "text": PROBE}]);
    let proposal =
        call(caller, "ProposalService/Create", json!({"files": files, "title": "Probe", "reason": "Why not"})).await;
    let stored = call(caller, "ProposalService/Get", json!({"number": proposal["number"]})).await;
    [
        call(caller, "JourneyService/Preview", json!({"files": files})).await,
        call(caller, "InsightService/GetConflicts", json!({"files": files})).await,
        json!([proposal["details"]["preview"], stored["details"]["preview"]]),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_do_not_depend_on_one_customer() {
    let (_cluster, admin) = start_secured("").await;
    let assistant = admin.with_key("create assistant --role proposer").await;
    admin.run("event send ada --trait age=46").await;
    let assistant_before = probe(&assistant).await;
    let admin_before = probe(&admin).await;
    admin.run("event send ada --trait age=47").await;
    assert_eq!(probe(&assistant).await, assistant_before);
    assert_ne!(probe(&admin).await, admin_before);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_own_drafts_can_be_deleted() {
    let (_cluster, admin) = start_secured("").await;
    let assistant = admin.with_key("create assistant --role proposer").await;
    for (editor, name, is_deleted) in [(&admin, "Segment/theirs", false), (&assistant, "Segment/own", true)] {
        let saved =
            call(editor, "DraftService/Save", json!({"name": name, "files": [{"name": "a.yaml", "text": PROBE}]}))
                .await;
        let deletion = json!({"name": name, "revision": saved["revision"]}).to_string();
        let reply = assistant.post("/baton.v1.DraftService/Save", &deletion).await;
        assert_eq!(reply.status == 200, is_deleted, "{}", reply.body);
    }
}
