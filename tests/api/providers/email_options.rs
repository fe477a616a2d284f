//! Copies, custom headers and attachments through every email recipe, and guards that read catalog items.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use tests::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};

use super::account::{FakeAccount, body};
use super::fixture::{ProviderFixture, state_and_reason};
use super::webhook::{ProviderWebhook, reference};

const TEMPLATE: &str = r#"
kind: Template
id: tea
subject: Tea
text: Tea
vars: {cups: {}}
cc: [Ben <ben@example.org>, "{{ customer.email | upcase }}", "{{ customer.file }}"]
bcc: [cleo@example.org, ben@example.org]
headers: {X-Order: "Né\r\nBcc: eve"}
attachments: [{url: "{{ customer.host | default: 'ORIGIN' }}/{{ customer.file }}", name: Zoë.pdf, provider: files}]
languages: {de: {subject: Tee, text: Tee}}
"#;

/// A cluster and its file server, where `late` is not ready at first and then takes longer than a permit lasts.
async fn start(accounts: &[FakeAccount]) -> (ProviderFixture, FakeHttpServer) {
    let is_ready = AtomicBool::new(false);
    let files = FakeHttpServer::start(move |received| {
        let file = FakeResponse { status: 200, body: "%PDF".to_owned(), ..FakeResponse::default() };
        match received.line.as_str() {
            _ if received.headers.get("authorization").is_none_or(|login| login != "Bearer files") => {
                FakeResponse { status: 403, ..file }
            }
            "GET /a%20b%3F" => file,
            "GET /late" if is_ready.swap(true, Ordering::Relaxed) => {
                FakeResponse { delay: Duration::from_secs(1), ..file }
            }
            "GET /late" | "GET /never" => FakeResponse { status: 202, ..file },
            "GET /large" => FakeResponse { body: "a".repeat(7_000_001), ..file },
            _ => FakeResponse { status: 404, ..file },
        }
    })
    .await;
    let settings = format!(
        "[delivery.providers.files]\ntype = 'call'\nhosts = ['{}']\nauthorization = 'Bearer files'",
        files.origin()
    );
    let fixture = ProviderFixture::start(1, accounts, &settings).await;
    // A message with a topic cannot have copies.
    let journeys: String = accounts.iter().map(FakeAccount::documents).collect();
    fixture
        .operator
        .apply(&(TEMPLATE.replace("ORIGIN", &files.origin()) + &journeys.replace(" topic: offers,", "")))
        .await;
    (fixture, files)
}

async fn sent(fixture: &ProviderFixture, account: &FakeAccount) -> RecordedRequest {
    fixture.add_customer("ada", account, &json!({"file": "a b?", "language": "de"})).await;
    assert_eq!(state_and_reason(&fixture.send("ada", account.name).await), "accepted");
    account.take_requests().remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_email_recipe_sends_copies_headers_and_attachments() {
    let accounts = join_all(["mailgun", "postmark", "resend", "sendgrid", "ses"].map(FakeAccount::start)).await;
    let (fixture, _files) = start(&accounts).await;
    let cc = "ben@example.org";
    let bcc = "cleo@example.org";
    let header = "=?utf-8?b?TsOp?= Bcc: eve";
    let name = "Zoë.pdf";
    let kind = "application/pdf";
    let content = "JVBERg==";
    let expected = json!({
        "postmark": {
            "/Cc": cc, "/Bcc": bcc, "/Headers/0": {"Name": "X-Order", "Value": header},
            "/Attachments": [{"Name": name, "ContentType": kind, "Content": content}],
        },
        "resend": {
            "/cc": [cc], "/bcc": [bcc], "/headers/X-Order": header,
            "/attachments": [{"filename": name, "content_type": kind, "content": content}],
        },
        "sendgrid": {
            "/personalizations/0/cc": [{"email": cc}], "/personalizations/0/bcc": [{"email": bcc}],
            "/headers/X-Order": header, "/attachments": [{"filename": name, "type": kind, "content": content}],
        },
        "ses": {
            "/Destination/CcAddresses": [cc], "/Destination/BccAddresses": [bcc],
            "/Content/Simple/Headers/0": {"Name": "X-Order", "Value": header},
            "/Content/Simple/Attachments": [{
                "FileName": name, "ContentType": kind, "RawContent": content,
                "ContentDisposition": "ATTACHMENT", "ContentTransferEncoding": "BASE64",
            }],
        },
    });
    for account in &accounts[1..] {
        let request = body(&sent(&fixture, account).await);
        for (pointer, value) in expected[account.name].as_object().unwrap() {
            assert_eq!(request.pointer(pointer), Some(value), "{request}");
        }
    }
    let RecordedRequest { headers, body, .. } = sent(&fixture, &accounts[0]).await;
    let boundary = multer::parse_boundary(&headers["content-type"]).unwrap();
    let mut form = multer::Multipart::new(futures::stream::iter([Ok::<_, std::io::Error>(body)]), boundary);
    let mut fields = Vec::new();
    while let Some(field) = form.next_field().await.unwrap() {
        fields.push(json!([field.name(), field.file_name(), field.text().await.unwrap()]));
    }
    let expected =
        json!([["cc", null, cc], ["bcc", null, bcc], ["h:X-Order", null, header], ["attachment", name, "%PDF"]]);
    assert!(expected.as_array().unwrap().iter().all(|field| fields.contains(field)), "{fields:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_email_waits_for_its_attachment_and_never_goes_without_it() {
    let accounts = [FakeAccount::start("sendgrid").await];
    let (fixture, _files) = start(&accounts).await;
    for (traits, state, why) in [
        (json!({"file": "late"}), "accepted", ""),
        (json!({"file": "absent"}), "render_error", "404"),
        (json!({"file": "large"}), "render_error", "exceeds 7000000 bytes"),
        (json!({"file": "../secret"}), "render_error", "contains `..`"),
        (json!({"file": "a", "host": accounts[0].server.origin()}), "render_error", "not an allowed host"),
    ] {
        fixture.add_customer("ada", &accounts[0], &traits).await;
        let message = fixture.send("ada", "sendgrid").await;
        assert!(message.state == state && format!("{message:?}").contains(why), "{message:?}");
        assert_eq!(accounts[0].take_requests().len(), usize::from(why.is_empty()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_bounce_of_a_copy_suppresses_only_that_copy() {
    let accounts = [FakeAccount::start("sendgrid").await, FakeAccount::start("resend").await];
    let (fixture, _files) = start(&accounts).await;
    let [sendgrid, resend] = &accounts;
    ProviderWebhook::report(resend, "bounced", &sent(&fixture, resend).await).unwrap().deliver(&fixture).await;
    let first = sent(&fixture, sendgrid).await;
    let bounce = json!([{
        "email": "Ben@example.org",
        "event": "bounce",
        "type": "bounce",
        "baton": reference(sendgrid, &first),
    }]);
    ProviderWebhook::signed(sendgrid, "", &bounce).deliver(&fixture).await;
    let second = body(&sent(&fixture, resend).await);
    assert_eq!((&second["cc"], &second["bcc"]), (&Value::Null, &json!(["cleo@example.org"])));
    ProviderWebhook::report(sendgrid, "bounced", &first).unwrap().deliver(&fixture).await;
    assert_eq!(fixture.send("ada", "sendgrid").await.reason, "suppression_list");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guard_sees_the_items_of_its_message() {
    let accounts = [FakeAccount::start("resend").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let documents = "{kind: Catalog, id: teas, items: {a: {stock: 0}, b: {stock: 1}}}\n---\n\
        {kind: Template, id: cart, subject: Cart, text: Tea, vars: {teas: {catalog: teas}}}\n---\n\
        {kind: Journey, id: cart, category: service, entry: {event: cart}, steps: [{id: a, message: {channel: resend, \
        template: cart, vars: {teas: customer.traits.cart}, guard: 'vars.teas.exists(tea, tea.stock > 0)'}}]}";
    fixture.operator.apply(documents).await;
    let misspelt = json!({"files": [{"name": "a", "text": documents.replace("vars.teas", "vars.taes")}]});
    let errors = fixture.operator.post("/baton.v1.DefinitionService/Validate", &misspelt.to_string()).await.body;
    assert!(errors.contains("`taes`") && errors.contains("`teas`"), "{errors}");
    for (cart, state) in [(["a", "unknown"], "guard_false"), (["a", "b"], "accepted")] {
        fixture.add_customer("ada", &accounts[0], &json!({"cart": cart})).await;
        assert_eq!(fixture.send("ada", "cart").await.state, state);
    }
    assert_eq!(accounts[0].take_requests().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_that_names_no_address_stops_all_topics_as_the_audience_shows() {
    let accounts = [FakeAccount::start("resend").await];
    let (fixture, _files) = start(&accounts).await;
    let tips = "
{kind: Template, id: tip, subject: Tip, text: Tip}
---
{kind: Journey, id: tips, category: service, topic: offers, entry: {event: tips},
  steps: [{id: a, message: {channel: resend, template: tip}}]}";
    fixture.operator.apply(tips).await;
    fixture.add_customer("ada", &accounts[0], &json!({"file": "a b?"})).await;
    fixture.operator.run(&format!("message report ada {} complained", fixture.send("ada", "resend").await.id)).await;
    assert!(fixture.operator.run("journey audience tips a").await.contains("unsubscribed"));
    assert_eq!(fixture.send("ada", "tips").await.reason, "unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_false_guard_does_not_wait_for_an_attachment() {
    let accounts = [FakeAccount::start("resend").await];
    let (fixture, _files) = start(&accounts).await;
    let journey = "{kind: Journey, id: bill, category: service, entry: {event: bill}, steps: [{id: a, message: \
        {channel: resend, template: tea, vars: {cups: 1}, guard: context.ok == true}}]}";
    fixture.operator.apply(journey).await;
    fixture.add_customer("ada", &accounts[0], &json!({"file": "never"})).await;
    assert_eq!(fixture.send("ada", "bill").await.state, "guard_false");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_is_suppressed_although_the_email_had_copies() {
    let accounts = [FakeAccount::start("postmark").await, FakeAccount::start("resend").await];
    let [postmark, resend] = &accounts;
    let (fixture, _files) = start(&accounts).await;
    let data = json!({
        "to": ["ada@example.org"],
        "tags": {"baton": reference(resend, &sent(&fixture, resend).await)},
        "bounce": {"type": "Permanent"},
    });
    ProviderWebhook::signed(resend, "", &json!({"type": "email.bounced", "data": data})).deliver(&fixture).await;
    assert_eq!(fixture.send("ada", "resend").await.reason, "suppression_list");

    fixture.add_customer("dora", postmark, &json!({"email": "Dora@example.org", "file": "a b?"})).await;
    let message = "Message OK, but will not deliver to these inactive addresses: dora@example.org. They have bounced.";
    postmark.script([super::account::parse_response(
        &json!({"status": 200, "body": {"MessageID": "1", "Message": message}}),
    )]);
    assert_eq!(fixture.send("dora", "postmark").await.reason, "unsubscribed");
}
