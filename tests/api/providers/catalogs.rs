//! The items that messages show, with the documents of the manual.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::page;

use super::account::{FakeAccount, body, parse_response};
use super::fixture::{ProviderFixture, state_and_reason, unique_id};
use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, baton, eventually, identify, track};

fn documents(channel: &str) -> String {
    let manual = page::read("docs/guides/catalogs.md");
    let message =
        format!("{{channel: {channel}, template: left-behind, vars: {{product: context.sku, others: context.skus}}}}");
    let journey = format!(
        "{{kind: Journey, id: left, category: service, entry: {{event: Left}}, steps: [{{id: tell, message: {message}}}]}}"
    );
    format!("{}\n---\n{journey}\n", page::blocks(&manual)[0].1)
}

async fn leave(fixture: &ProviderFixture, resend: &FakeAccount, customer: &str, properties: Value) {
    fixture.add_customer(customer, resend, &json!({})).await;
    fixture.ingest(vec![track(customer, &unique_id(), "Left", &properties)]).await;
}

async fn upload(operator: &TestCaller, text: &str, words: &str) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    operator.try_run(format!("catalog upload products {} {words}", file.path().display()).trim_end()).await
}

async fn items(operator: &TestCaller) -> Value {
    let listed: Value = operator.run("catalog list products -o json").await.parse().unwrap();
    let item = |item: &Value| (item["id"].as_str().unwrap().to_owned(), item["fields"].clone());
    listed["items"].as_array().unwrap().iter().map(item).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_attempt_shows_the_items_as_they_were_before_the_first() {
    let accounts = [FakeAccount::start("resend").await];
    let mut fixture = ProviderFixture::start(1, &accounts, "").await;
    let [resend] = &accounts;
    fixture.operator.apply(&documents("resend")).await;
    let stock = "SKU;Name;Price;Stock\nsencha;Sencha <1>;9,50;3\n7;Assam;4,00;0\n";
    upload(&fixture.operator, stock, "--id SKU --map price=Price:number --map stock=Stock:number").await.unwrap();

    resend.script([FakeResponse { delay: Duration::from_mins(1), ..FakeResponse::default() }]);
    leave(&fixture, resend, "ada", json!({"sku": "sencha", "skus": [7, "gone", "sencha"]})).await;
    let first = resend.wait_for_requests().await.remove(0);
    let output = |mail: &Value| format!("{} {}", mail["subject"].as_str().unwrap(), mail["text"].as_str().unwrap());
    assert_eq!(output(&body(&first)), "Still thinking about Sencha <1>? Assam; our other teas; Sencha <1>, €9.50; ");
    upload(&fixture.operator, r#"{"id": "sencha", "price": 12}"#, "").await.unwrap();
    fixture.crash().await;
    assert_eq!(resend.wait_for_requests().await[0].body, first.body);

    let message = fixture.wait_for_outcome("ada").await;
    assert_eq!(message.attempts.iter().map(|attempt| attempt.outcome.as_str()).collect::<Vec<_>>(), ["accepted"]);
    assert!(fixture.operator.run(&format!("message show ada {}", message.id)).await.contains("€9.50"));
    assert!(fixture.operator.run("template preview left-behind --customer ada").await.contains("€12.00"));
    leave(&fixture, resend, "ben", json!({"sku": {"id": 7}})).await;
    let message = fixture.wait_for_outcome("ben").await;
    assert!(
        state_and_reason(&message) == "render_error render"
            && message.detail.contains("`vars.product` is not a valid item id"),
        "{message:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn uploads_merge_or_replace_say_what_is_wrong_and_are_in_a_backup() {
    let fixture = ProviderFixture::start(1, &[], "").await;
    let operator = &fixture.operator;
    assert!(upload(operator, "id\na\n", "").await.unwrap_err().contains("catalog `products` does not exist"));
    operator.apply("{kind: Catalog, id: products}").await;
    upload(operator, "\u{feff}id,Product Name,note\r\na,Assam,new\r\nb,Bancha,\r\na,Assam 2,new\r\n", "")
        .await
        .unwrap();
    upload(operator, "id,note,left\na,,3\n", "--map stock=left:number").await.unwrap();
    let both = json!({"a": {"product_name": "Assam 2", "stock": 3}, "b": {"product_name": "Bancha"}});
    assert_eq!(items(operator).await, both);

    let wrong = format!("id,name\n,Nameless\nc,{}\nb,Bancha\n", "c".repeat(17_000));
    let output = upload(operator, &wrong, "--replace").await.unwrap_err();
    let expected = "1 accepted, 2 rejected, 0 removed; catalog products has 2 items\nline 2: `id` has no valid ID";
    assert!(output.contains(expected) && output.contains("line 3: the item would be 170"), "{output}");
    let many: Vec<Value> = (0..2_500).map(|id| json!({"id": id, "text": "a".repeat(600)})).collect();
    let output = upload(operator, &json!(many).to_string(), "--replace").await.unwrap();
    assert!(output.ends_with("2500 accepted, 0 rejected, 2 removed; catalog products has 2500 items"), "{output}");
    let output = upload(operator, r#"[{"id": 9, "tags": ["green"]}, {"id": 10}]"#, "--replace").await.unwrap();
    assert!(output.ends_with("2 accepted, 0 rejected, 2498 removed; catalog products has 2 items"), "{output}");
    assert_eq!(operator.run("catalog remove products 10 11").await, "catalog products has 1 item");

    let directory = tempfile::tempdir().unwrap();
    operator.run(&format!("backup {}/all", directory.path().display())).await;
    let restored = LocalCluster::start(LocalClusterConfig { shard_count: 3, ..LocalClusterConfig::new(baton(), 1) })
        .await
        .unwrap();
    let operator = TestCaller::new(restored.node(1).endpoint());
    operator.restore(&format!("{}/all", directory.path().display())).await;
    assert_eq!(items(&operator).await, json!({"9": {"tags": ["green"]}}));
}

#[tokio::test(flavor = "multi_thread")]
async fn catalog_service_is_called_once_with_a_fallback_on_failure() {
    let received = Arc::new(Mutex::new(Vec::new()));
    let is_slow = Arc::new(Mutex::new(false));
    let noted = Arc::clone(&received);
    let slow = Arc::clone(&is_slow);
    let shop = FakeHttpServer::start(move |request| {
        noted.lock().unwrap().push(request.line.clone());
        let status = if request.line.ends_with("gone") { 404 } else { 200 };
        let after = Duration::from_secs(if *slow.lock().unwrap() { 60 } else { 0 });
        FakeResponse { delay: after, ..parse_response(&json!({"status": status, "body": {"name": "Oolong"}})) }
    });
    let shop = shop.await;
    let accounts = [FakeAccount::start("resend").await];
    let origin = shop.origin();
    let provider = format!("[delivery.providers.shop]\ntype = 'call'\nhosts = ['{origin}']\n");
    let fixture = ProviderFixture::start(1, &accounts, &provider).await;
    let [resend] = &accounts;
    fixture.operator.apply(&documents("resend")).await;
    let catalog = |path: &str, times: &str, more: &str| {
        format!(
            "{{kind: Catalog, id: products, http: {{url: '{origin}/{path}/{{id}}', provider: shop, {times}}}{more}}}"
        )
    };
    let shown = async |customer, sku: &str| {
        leave(&fixture, resend, customer, json!({"sku": sku})).await;
        body(&resend.wait_for_requests().await[0])["subject"].as_str().unwrap().replace("Still thinking about ", "")
    };
    let fallback = ", fallback: {name: tea}";
    fixture.operator.apply(&catalog("items", "cache: 1h, timeout: 10s", fallback)).await;
    assert_eq!(
        [shown("a", "a/b?").await, shown("b", "a/b?").await, shown("c", "gone").await],
        ["Oolong?", "Oolong?", "tea?"]
    );
    let files = json!([{"name": "a.yaml", "text": catalog("secrets", "cache: 1h", "")}]);
    let preview = json!({"customer_id": "a", "template": "left-behind", "files": files}).to_string();
    assert!(
        fixture.operator.post("/baton.v1.DefinitionService/PreviewTemplate", &preview).await.body.contains("Oolong")
    );
    assert_eq!(*received.lock().unwrap(), ["GET /items/a%2Fb%3F", "GET /items/gone"]);

    *is_slow.lock().unwrap() = true;
    fixture.operator.apply(&catalog("items", "cache: 0s, timeout: 1s", fallback)).await;
    assert_eq!([shown("d", "a/b?").await, shown("e", "new").await], ["Oolong?", "tea?"]);
    fixture.operator.apply(&catalog("items", "timeout: 1s", "")).await;
    leave(&fixture, resend, "f", json!({"sku": "new"})).await;
    let waits = eventually("it waits", async || fixture.newest("f").await.attempts.pop()).await;
    assert_eq!(waits.answer, "cannot fetch an item from the service of catalog `products`: no response within 1s");
    let recent = "{kind: Template, id: viewed, text: '{{ vars.all | size }}', \
                  vars: {all: {catalog: products, recent: {event: Left, items: event.properties.sku}}}}";
    fixture.operator.apply(recent).await;
    let preview = json!({"customer_id": "f", "template": "viewed"}).to_string();
    let preview = fixture.operator.post("/baton.v1.DefinitionService/PreviewTemplate", &preview).await.body;
    assert!(preview.contains("cannot fetch an item"), "recently viewed items are not left out silently: {preview}");
    *is_slow.lock().unwrap() = false;
    assert_eq!(state_and_reason(&fixture.wait_for_outcome("f").await), "accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_is_stepped_waits_for_messages_with_items() {
    let node = NodeProcess::start_with(&format!("{FILE_SINK}\n[clock]\ntest_start = '2024-01-01T09:00:00Z'\n")).await;
    let later = documents("email").replace("steps: [", "steps: [{id: wait, delay: {for: 1h}}, ");
    apply(&node, &format!("{later}---\n{{kind: Channel, id: email, type: email, providers: [file]}}")).await;
    let events = vec![
        identify("ada", "1", &json!({"email": "ada@example.org"})),
        track("ada", "2", "Left", &json!({"sku": "sencha"})),
    ];
    accepted(node.connection(), events).await;
    let to = Some(baton_wire::instant::to_pb("2024-01-02T09:00:00Z".parse().unwrap()));
    let request = baton_wire::pb::admin::v1::AdvanceClockRequest { to, settle: true, by: "a test".to_owned() };
    node.connection().cluster().advance_clock(request).await.unwrap();
    let listed = String::from_utf8(node.command(&["message", "list", "--customer", "ada"]).await.stdout).unwrap();
    assert!(listed.contains("accepted") && listed.contains("2024-01-01T10:00:00"), "{listed}");
}
