//! Tests that a sensitive value is delivered to its recipient, and shown nowhere else.

use std::sync::mpsc;

use serde_json::Value;
use tests::caller::TestCaller;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::forensics::files_with;

use crate::harness::{NodeProcess, eventually};

const CODE: &str = "zq481516xk";

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: code, text: '{{ context.code }}/{{ event.properties.code }}/{{ vars.link }}', vars: {link: {}}}
---
kind: Journey
id: login
category: transactional
entry: {event: Login Requested}
sensitive: [code]
steps:
  - {id: wait, delay: {for: 1m}}
  - {id: send, message: {channel: app, template: code, vars: {link: \"'in?' + context.code\"}}}
";

const KEYED_BY_CODE: &str = "
kind: Journey
id: keyed
category: service
entry: {event: Login Requested, key: event.properties.code}
steps: [{id: wait, delay: {for: 1m}}]
---
{kind: Template";

fn operator(node: &NodeProcess) -> TestCaller {
    TestCaller::new(node.endpoint().to_owned())
}

async fn assert_hidden(node: &NodeProcess) {
    let mut shown = node.log() + &operator(node).post("/baton.v1.MessageService/ListProviders", "{}").await.body;
    for customer in ["ada", "bob"] {
        for command in ["customer get", "customer timeline", "message list --customer"] {
            shown += &operator(node).run(&format!("{command} {customer} -o json")).await;
        }
        let file = node.sink().with_file_name("export.json");
        operator(node).run(&format!("customer export {customer} {}", file.display())).await;
        shown += &std::fs::read_to_string(&file).unwrap();
        std::fs::remove_file(file).unwrap();
    }
    assert!(shown.contains("[sensitive: code]") && !shown.contains(CODE), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_is_delivered_but_neither_shown_nor_kept() {
    let (sender, requests) = mpsc::sync_channel(10);
    // It refuses Bob's message, and quotes it.
    let provider = FakeHttpServer::start(move |received| {
        let body = String::from_utf8_lossy(&received.body).into_owned();
        let refusal = body.contains("\"bob\"").then(|| FakeResponse {
            status: 400,
            body: format!("bad text {CODE}"),
            ..FakeResponse::default()
        });
        sender.send(body).unwrap();
        refusal.unwrap_or(FakeResponse { status: 200, ..FakeResponse::default() })
    })
    .await;
    let settings = format!(
        "[delivery]\nproviders.own = {{type = 'webhook', url = '{}', secret = 'whsec_{}'}}\nchannels.app.providers = ['own']",
        provider.origin(),
        "a".repeat(32)
    );
    let mut node = NodeProcess::start_with(&format!("[clock]\ntest_start = '2026-03-02T09:00:00Z'\n{settings}")).await;
    operator(&node).apply(DOCUMENTS).await;
    for customer in ["ada-old", "bob"] {
        let sent =
            node.command(&["event", "send", customer, "Login Requested", "--property", &format!("code={CODE}")]).await;
        assert!(sent.status.success());
    }
    operator(&node).run("event send ada Seen").await;
    operator(&node).run("customer merge ada-old ada --reason same").await;
    assert_hidden(&node).await;

    node.kill().await;
    node.start_again().await;
    operator(&node).run("cluster advance-clock 2026-03-02T09:02:00Z").await;
    for _ in 0..2 {
        let request = eventually("a message is sent", async || requests.try_recv().ok()).await;
        assert!(request.contains(&format!("{CODE}/{CODE}/in?{CODE}")), "{request}");
    }
    let message = async |customer: &str, state: &str| {
        let list: Value = operator(&node)
            .run(&format!("message list --customer {customer} --state {state} -o json"))
            .await
            .parse()
            .unwrap();
        list["messages"][0]["id"].as_str().map(str::to_owned)
    };
    eventually("one is refused", async || message("bob", "failed").await).await;
    let id = eventually("one is accepted", async || message("ada", "accepted").await).await;
    assert_hidden(&node).await;
    assert!(operator(&node).run(&format!("message show ada {id}")).await.contains("in?[sensitive: code]"));
    let refusal = operator(&node).try_run(&format!("message resend ada {id} --reason lost")).await.unwrap_err();
    assert!(refusal.contains("`code` is sensitive"), "{refusal}");

    operator(&node).run("cluster scrub --wait").await;
    node.stop().await;
    assert_eq!(files_with(&node.sink().with_file_name("data"), &[CODE]), [] as [std::path::PathBuf; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mark_that_would_hide_nothing_is_refused() {
    let node = NodeProcess::start().await;
    let file = node.sink().with_file_name("login.yaml");
    for (right, wrong, error) in [
        ("[code]", "[context.code]", "top-level property"),
        ("Requested}", "Requested, key: event.properties.code}", "identifies the enrolment"),
        ("{kind: Template", KEYED_BY_CODE, "all keys would be equal"),
    ] {
        std::fs::write(&file, DOCUMENTS.replace(right, wrong)).unwrap();
        let refusal = operator(&node).try_run(&format!("apply -f {}", file.display())).await.unwrap_err();
        assert!(refusal.contains(error), "{refusal}");
    }
}

const DERIVED: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: value, text: 'Use {{ vars.value | upcase }}', vars: {value: {}}}
---
kind: Journey
id: generate
category: transactional
entry: {event: Asked}
steps: [{id: emit, emit: {event: Generated, properties: {code: \"'zq4815' + '16xk'\"}}}]
---
kind: Journey
id: link
category: transactional
entry: {event: Generated}
sensitive: [code]
steps: [{id: start, start_journey: {journey: send, context: {link: \"'[sensitive: other] in?' + context.code\"}}}]
---
kind: Journey
id: send
category: transactional
entry: {api: true}
steps: [{id: send, message: {channel: app, template: value, vars: {value: context.link}}}]
---
kind: Journey
id: collect
category: transactional
entry: {event: Generated}
steps:
  - {id: collect, digest: {window: {sliding: 1s, longest: 2s}}}
  - {id: send, message: {channel: app, template: value, vars: {value: 'context.digest.items[0].code'}}}
";

#[tokio::test(flavor = "multi_thread")]
async fn emitted_and_derived_values_are_hidden_and_no_placeholder_is_sent() {
    let node = NodeProcess::start().await;
    let operator = operator(&node);
    operator.apply(DERIVED).await;
    operator.run("event send ada Asked").await;
    eventually("one message is sent, and the digest fails", async || {
        let messages = operator.run("message list --customer ada -o json").await;
        (messages.contains("\"accepted\"") && messages.contains("render_error")).then_some(())
    })
    .await;
    let sent = std::fs::read_to_string(node.sink()).unwrap();
    assert!(sent.contains(&format!("[sensitive: other] in?{CODE}")) && sent.lines().count() == 1, "{sent}");
    assert!(!operator.run("customer timeline ada -o json").await.contains(CODE));
}
