//! Copies, custom headers and attachments through every email recipe, and guards that read catalog items.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use tests::stand_in::{Asked, StandIn, Told};

use super::account::{Account, body};
use super::stage::{Stage, fate};
use super::webhook::{Webhook, reference};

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
async fn start(accounts: &[Account]) -> (Stage, StandIn) {
    let is_ready = AtomicBool::new(false);
    let files = StandIn::start(move |asked| {
        let file = Told { status: 200, body: "%PDF".to_owned(), ..Told::default() };
        match asked.line.as_str() {
            _ if asked.headers.get("authorization").is_none_or(|login| login != "Bearer files") => {
                Told { status: 403, ..file }
            }
            "GET /a%20b%3F" => file,
            "GET /late" if is_ready.swap(true, Ordering::Relaxed) => Told { after: Duration::from_secs(1), ..file },
            "GET /late" | "GET /never" => Told { status: 202, ..file },
            "GET /large" => Told { body: "a".repeat(7_000_001), ..file },
            _ => Told { status: 404, ..file },
        }
    })
    .await;
    let settings = format!(
        "[delivery.providers.files]\ntype = 'call'\nhosts = ['{}']\nauthorization = 'Bearer files'",
        files.origin()
    );
    let stage = Stage::start(1, accounts, &settings).await;
    stage.operator.applies(&TEMPLATE.replace("ORIGIN", &files.origin())).await;
    (stage, files)
}

async fn sent(stage: &Stage, account: &Account) -> Asked {
    stage.meet("ada", account, &json!({"file": "a b?", "language": "de"})).await;
    assert_eq!(fate(&stage.send("ada", account.name).await), "accepted");
    account.asked().remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_email_recipe_sends_copies_headers_and_attachments() {
    let accounts = join_all(["mailgun", "postmark", "resend", "sendgrid", "ses"].map(Account::of)).await;
    let (stage, _files) = start(&accounts).await;
    let cc = "ben@example.org";
    let bcc = "cleo@example.org";
    let header = "=?utf-8?b?TsOp?= Bcc: eve";
    let name = "Zoë.pdf";
    let kind = "application/pdf";
    let content = "JVBERg==";
    let expected = json!({
        "postmark": {
            "/Cc": cc, "/Bcc": bcc, "/Headers/2": {"Name": "X-Order", "Value": header},
            "/Attachments": [{"Name": name, "ContentType": kind, "Content": content}],
        },
        "resend": {
            "/cc": [cc], "/bcc": [bcc], "/headers/X-Order": header,
            "/attachments": [{"filename": name, "content": content}],
        },
        "sendgrid": {
            "/personalizations/0/cc": [{"email": cc}], "/personalizations/0/bcc": [{"email": bcc}],
            "/headers/X-Order": header, "/attachments": [{"filename": name, "type": kind, "content": content}],
        },
        "ses": {
            "/Destination/CcAddresses": [cc], "/Destination/BccAddresses": [bcc],
            "/Content/Simple/Headers/2": {"Name": "X-Order", "Value": header},
            "/Content/Simple/Attachments": [{
                "FileName": name, "ContentType": kind, "RawContent": content,
                "ContentDisposition": "ATTACHMENT", "ContentTransferEncoding": "BASE64",
            }],
        },
    });
    for account in &accounts[1..] {
        let request = body(&sent(&stage, account).await);
        for (pointer, value) in expected[account.name].as_object().unwrap() {
            assert_eq!(request.pointer(pointer), Some(value), "{request}");
        }
    }
    let Asked { headers, body, .. } = sent(&stage, &accounts[0]).await;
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
    let accounts = [Account::of("sendgrid").await];
    let (stage, _files) = start(&accounts).await;
    for (traits, state, why) in [
        (json!({"file": "late"}), "accepted", ""),
        (json!({"file": "absent"}), "render_error", "404"),
        (json!({"file": "large"}), "render_error", "exceeds 7000000 bytes"),
        (json!({"file": "../secret"}), "render_error", "contains `..`"),
        (json!({"file": "a", "host": accounts[0].server.origin()}), "render_error", "not an allowed host"),
    ] {
        stage.meet("ada", &accounts[0], &traits).await;
        let message = stage.send("ada", "sendgrid").await;
        assert!(message.state == state && format!("{message:?}").contains(why), "{message:?}");
        assert_eq!(accounts[0].asked().len(), usize::from(why.is_empty()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_bounce_of_a_copy_suppresses_only_that_copy() {
    let accounts = [Account::of("sendgrid").await, Account::of("resend").await];
    let (stage, _files) = start(&accounts).await;
    let [sendgrid, resend] = &accounts;
    Webhook::report(resend, "bounced", &sent(&stage, resend).await).unwrap().tell(&stage).await;
    let first = sent(&stage, sendgrid).await;
    let bounce = json!([{"email": "Ben@example.org", "event": "bounce", "type": "bounce", "baton": reference(sendgrid, &first)}]);
    Webhook::signed(sendgrid, "", &bounce).tell(&stage).await;
    let second = body(&sent(&stage, resend).await);
    assert_eq!((&second["cc"], &second["bcc"]), (&Value::Null, &json!(["cleo@example.org"])));
    Webhook::report(sendgrid, "bounced", &first).unwrap().tell(&stage).await;
    assert_eq!(stage.send("ada", "sendgrid").await.reason, "suppression_list");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guard_sees_the_items_of_its_message() {
    let accounts = [Account::of("resend").await];
    let stage = Stage::start(1, &accounts, "").await;
    let documents = "{kind: Catalog, id: teas, items: {a: {stock: 0}, b: {stock: 1}}}\n---\n\
        {kind: Template, id: cart, subject: Cart, text: Tea, vars: {teas: {catalog: teas}}}\n---\n\
        {kind: Journey, id: cart, category: service, entry: {event: cart}, steps: [{id: a, message: {channel: resend, \
        template: cart, vars: {teas: customer.traits.cart}, guard: 'vars.teas.exists(tea, tea.stock > 0)'}}]}";
    stage.operator.applies(documents).await;
    let misspelt = json!({"files": [{"name": "a", "text": documents.replace("vars.teas", "vars.taes")}]});
    let errors = stage.operator.post("/baton.v1.DefinitionService/Validate", &misspelt.to_string()).await.body;
    assert!(errors.contains("`taes`") && errors.contains("`teas`"), "{errors}");
    for (cart, state) in [(["a", "unknown"], "guard_false"), (["a", "b"], "accepted")] {
        stage.meet("ada", &accounts[0], &json!({"cart": cart})).await;
        assert_eq!(stage.send("ada", "cart").await.state, state);
    }
    assert_eq!(accounts[0].asked().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_that_names_no_address_stops_all_topics_as_the_audience_shows() {
    let accounts = [Account::of("resend").await];
    let (stage, _files) = start(&accounts).await;
    for id in ["news", "tips"] {
        let step = json!({"id": "a", "message": {"channel": "resend", "template": "tea", "vars": {"cups": 1}}});
        let journey = json!({"kind": "Journey", "id": id, "category": "service", "topic": id, "entry": {"event": id}, "steps": [step]});
        stage.operator.applies(&format!("{{kind: Topic, id: {id}, default: subscribed}}\n---\n{journey}")).await;
    }
    stage.meet("ada", &accounts[0], &json!({"file": "a b?"})).await;
    stage.operator.does(&format!("message report ada {} complained", stage.send("ada", "news").await.id)).await;
    assert!(stage.operator.does("journey audience tips a").await.contains("unsubscribed"));
    assert_eq!(stage.send("ada", "tips").await.reason, "unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_false_guard_does_not_wait_for_an_attachment() {
    let accounts = [Account::of("resend").await];
    let (stage, _files) = start(&accounts).await;
    let journey = "{kind: Journey, id: bill, category: service, entry: {event: bill}, steps: [{id: a, message: \
        {channel: resend, template: tea, vars: {cups: 1}, guard: context.ok == true}}]}";
    stage.operator.applies(journey).await;
    stage.meet("ada", &accounts[0], &json!({"file": "never"})).await;
    assert_eq!(stage.send("ada", "bill").await.state, "guard_false");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_is_suppressed_although_the_email_had_copies() {
    let accounts = [Account::of("postmark").await, Account::of("resend").await];
    let [postmark, resend] = &accounts;
    let (stage, _files) = start(&accounts).await;
    let data = json!({"to": ["ada@example.org"], "tags": {"baton": reference(resend, &sent(&stage, resend).await)}, "bounce": {"type": "Permanent"}});
    Webhook::signed(resend, "", &json!({"type": "email.bounced", "data": data})).tell(&stage).await;
    assert_eq!(stage.send("ada", "resend").await.reason, "suppression_list");

    stage.meet("dora", postmark, &json!({"email": "Dora@example.org", "file": "a b?"})).await;
    let message = "Message OK, but will not deliver to these inactive addresses: dora@example.org. They have bounced.";
    postmark.script([super::account::told(&json!({"status": 200, "body": {"MessageID": "1", "Message": message}}))]);
    assert_eq!(stage.send("dora", "postmark").await.reason, "unsubscribed");
}
