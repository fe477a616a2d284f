//! Lists are read page by page from all nodes, and a page token is valid only for the list that issued it.

use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{IngressFixture, eventually, track};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: inbox}
---
{kind: Template, id: note, subject: A note, text: A note}
---
{kind: Segment, id: visitors, rule: {did: {event: Came}}}
---
{kind: Segment, id: others, rule: {did: {event: Left}}}
---
kind: Journey
id: greet
category: transactional
entry: {event: Came}
steps:
  - {id: tell, message: {channel: app, template: note}}
  - {id: ask, approval: {who: care, timeout: 1d}}
";

/// Enough that the children of a split shard both have some.
const CUSTOMERS: usize = 48;

/// Reads one page, and retries while a shard has no leader.
async fn read_page(caller: &TestCaller, method: &str, request: &Value) -> Value {
    let body = request.to_string();
    let reply =
        eventually("a page", async || Some(caller.post(method, &body).await).filter(|reply| reply.status != 503)).await;
    assert_eq!(reply.status, 200, "{method}: {}", reply.body);
    reply.json()
}

/// The items in the field `items` of all pages of that size.
async fn read(caller: &TestCaller, method: &str, items: &str, mut request: Value, page_size: usize) -> Vec<Value> {
    let mut all = Vec::new();
    request["page_size"] = page_size.into();
    loop {
        let mut page = read_page(caller, method, &request).await;
        let listed = page[items].as_array().cloned().unwrap_or_default();
        assert!(listed.len() <= page_size, "{method}: {page}");
        all.extend(listed);
        request["page_token"] = page["next_page_token"].take();
        if request["page_token"].as_str().is_none_or(str::is_empty) {
            return all;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_add_up_to_the_list_and_their_tokens_fit_no_other() {
    let shop = IngressFixture::start(2, "").await;
    let caller = &TestCaller::new(shop.cluster.node(1).endpoint());
    caller.until_settled().await;
    caller.apply(DOCUMENTS).await;
    let events = (0..CUSTOMERS).map(|number| track(&format!("customer {number}"), "came", "Came", &json!({})));
    caller.client().ingest(events.collect()).await;
    let messages = ("/baton.v1.MessageService/List", "messages");
    let approvals = ("/baton.v1.ApprovalService/List", "approvals");
    for ((method, items), request) in [(messages, json!({"state": "accepted"})), (approvals, json!({}))] {
        let is_complete =
            async || (read(caller, method, items, request.clone(), 100).await.len() == CUSTOMERS).then_some(());
        eventually(items, is_complete).await;
    }

    let filter = json!({"journey": "greet", "channel": "app", "state": "accepted"});
    for ((method, items), request, other) in [
        (
            ("/baton.v1.CustomerService/Timeline", "entries"),
            json!({"customer_id": "customer 1"}),
            json!({"customer_id": "customer 2"}),
        ),
        (
            ("/baton.v1.CustomerService/ListMembers", "members"),
            json!({"segment": "visitors"}),
            json!({"segment": "others"}),
        ),
        (messages, filter, json!({"journey": "other"})),
        (approvals, json!({"who": "care"}), json!({"who": "others"})),
        (("/baton.v1.DefinitionService/List", "definitions"), json!({}), json!({"page_token": "17"})),
        (("/baton.admin.v1.ClusterService/GetAuditLog", "entries"), json!({}), json!({"page_token": "17"})),
    ] {
        let whole = read(caller, method, items, request.clone(), 100).await;
        assert!(whole.len() > 2, "{method}: {whole:?}");
        assert_eq!(read(caller, method, items, request.clone(), 2).await, whole, "{method}");

        let mut request = request.as_object().unwrap().clone();
        request.insert("page_size".to_owned(), 2.into());
        let token = caller.post(method, &json!(request).to_string()).await.json()["next_page_token"].take();
        request.insert("page_token".to_owned(), token);
        for (change, field) in [(json!({"page_size": 1_001}), "page_size"), (other, "page_token")] {
            let mut request = request.clone();
            request.extend(change.as_object().unwrap().clone());
            let refused = caller.post(method, &json!(request).to_string()).await.json();
            assert!(refused["message"].as_str().is_some_and(|text| text.starts_with(field)), "{method}: {refused}");
        }
    }
    check_lists_continue_after_splits(caller).await;
}

async fn check_lists_continue_after_splits(caller: &TestCaller) {
    let mut begun = Vec::new();
    for (method, items, mut request) in [
        ("/baton.v1.CustomerService/ListMembers", "members", json!({"segment": "visitors"})),
        ("/baton.v1.CustomerService/Search", "customers", json!({"text": "customer"})),
        ("/baton.v1.MessageService/List", "messages", json!({"channel": "app"})),
        ("/baton.v1.ApprovalService/List", "approvals", json!({})),
    ] {
        request["page_size"] = 1.into();
        let mut page = read_page(caller, method, &request).await;
        request["page_token"] = page["next_page_token"].take();
        begun.push((method, items, request, page[items].as_array().cloned().unwrap_or_default()));
    }
    let count = "/baton.v1.JourneyService/GetAudience";
    let mut audience = read_page(caller, count, &json!({"segment": "visitors"})).await;

    caller.run("cluster split 0 --wait").await;
    caller.run("cluster split 1 --wait").await;

    let mut expected: Vec<_> = (0..CUSTOMERS).map(|number| format!("customer {number}")).collect();
    expected.sort_unstable();
    for (method, items, request, mut all) in begun {
        all.extend(read(caller, method, items, request, 1).await);
        let mut customers: Vec<_> = all.iter().map(|item| item["customer_id"].as_str().unwrap()).collect();
        customers.sort_unstable();
        assert_eq!(customers, expected, "{method}");
    }
    while audience["next_page_token"].as_str().is_some_and(|token| !token.is_empty()) {
        let request = json!({"segment": "visitors", "page_token": audience["next_page_token"]});
        audience = read_page(caller, count, &request).await;
    }
    assert_eq!(audience["sent"][0]["count"], CUSTOMERS, "{audience}");
}
