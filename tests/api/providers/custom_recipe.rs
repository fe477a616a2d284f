//! The recipe of the manual, for a provider that the binary does not know; `baton provider test` and `try`; and how a
//! webhook may be encoded.

use std::sync::{Arc, Mutex};

use serde_json::json;
use tests::caller::TestCaller;
use tests::fake_http::FakeHttpServer;

use super::account::{FakeAccount, body, parse_response};
use super::fixture::{PUBLIC_URL, ProviderFixture, state_and_reason};
use super::webhook::ProviderWebhook;

const MANUAL: &str = include_str!("../../../docs/reference/recipes.md");

const DOCUMENTS: &str = "
{kind: Channel, id: mail, type: email, providers: [mailjet]}
---
{kind: Journey, id: mail, category: service, entry: {event: mail}, steps: [{id: tell, message: {channel: mail, template: tea, vars: {cups: 1}}}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn the_recipe_of_the_manual_sends_and_takes_reports() {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let kept = Arc::clone(&requests);
    let accepted = json!({
        "Messages": [{
            "Status": "success",
            "To": [{"Email": "ada@example.org", "MessageUUID": "1ab23cd4", "MessageID": 456}],
        }],
    });
    let mailjet = FakeHttpServer::start(move |received| {
        kept.lock().unwrap().push(body(&received));
        parse_response(&json!({"status": 200, "body": accepted}))
    });
    let mailjet = mailjet.await;
    let directory = tempfile::tempdir().unwrap();
    let recipe = directory.path().join("mailjet.yaml");
    let secret = directory.path().join("secret");
    std::fs::write(&recipe, MANUAL.split_once("```yaml\n").unwrap().1.split_once("```").unwrap().0).unwrap();
    std::fs::write(&secret, "private\n").unwrap();
    let keys = format!(
        "recipe = '{}'\nsecret_key_file = '{}'\nendpoint = '{}'",
        recipe.display(),
        secret.display(),
        mailjet.origin()
    );
    let table = format!(
        "[delivery.providers.mailjet]\ntype = 'http'\napi_key = 12345\nfrom = 'hello@shop.example'\nwebhook_password = 'open sesame'\n{keys}"
    );
    let fixture = ProviderFixture::start(1, &[], &table).await;
    fixture.operator.apply(DOCUMENTS).await;
    fixture.ingest(vec![crate::harness::identify("ada", "traits", &json!({"email": "ada@example.org"}))]).await;

    assert_eq!(state_and_reason(&fixture.send("ada", "mail").await), "accepted");
    let sent = requests.lock().unwrap()[0]["Messages"][0].clone();
    assert_eq!(
        (&sent["From"], &sent["To"]),
        (&json!({"Email": "hello@shop.example"}), &json!([{"Email": "ada@example.org"}]))
    );
    let events =
        json!([{"event": "sent", "time": 1_433_333_949, "Message_GUID": "1ab23cd4", "Payload": sent["EventPayload"]}]);
    let words =
        ["--header", "Authorization: Bearer open sesame", "--json", &events.to_string()].map(str::to_owned).into();
    ProviderWebhook { path: "/providers/mailjet".to_owned(), curl_args: words }.deliver(&fixture).await;
    assert!(fixture.newest("ada").await.deliver_time.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_test_shows_request_and_response_without_secrets() {
    let accounts = [
        FakeAccount::start("telegram").await,
        FakeAccount::start("resend").await,
        FakeAccount::start("whatsapp").await,
    ];
    let [telegram, resend, whatsapp] = &accounts;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, accounts.iter().map(FakeAccount::settings).collect::<String>()).unwrap();
    let test = async |words: &str| {
        TestCaller::default().try_run(&format!("provider test {words} --config {}", file.path().display())).await
    };

    let output = test("telegram --to -100 --text Hello").await.unwrap();
    let origin = telegram.server.origin();
    let request = format!(
        "> POST {origin}/bot(hidden)/sendMessage\n> content-type: application/json\n>\n> {{\"chat_id\":\"-100\",\"text\":\"Hello\"}}\n\n< 200 OK"
    );
    assert!(output.starts_with(&request) && output.ends_with("accepted: 1365"), "{output}");

    resend.script([parse_response(
        &json!({"status": 401, "body": {"name": "validation_error", "message": "re_secret is no key"}}),
    )]);
    let output = test("resend --to ada@example.org").await.unwrap_err();
    assert!(
        output.contains("> authorization: (hidden)") && output.contains("cannot turn off the provider's own tracking"),
        "{output}"
    );
    assert!(
        output.ends_with("our_fault: answered 401: (hidden) is no key") && !output.contains("re_secret"),
        "{output}"
    );

    test("whatsapp --to +4915112345678 --provider-template order_shipped --language de --parameter Ada").await.unwrap();
    let components = json!([{"type": "body", "parameters": [{"type": "text", "text": "Ada"}]}]);
    let sent = body(&whatsapp.take_requests()[0]);
    assert_eq!((&sent["type"], sent.get("text")), (&json!("template"), None));
    assert_eq!(
        sent["template"],
        json!({"name": "order_shipped", "language": {"code": "de"}, "components": components})
    );
    assert!(test("twilio --to 1").await.unwrap_err().contains("its providers (`resend`, `telegram` or `whatsapp`)"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_sends_what_a_node_would_and_refuses_the_endpoint_of_a_node() {
    let accounts = [FakeAccount::start("postmark").await, FakeAccount::start("twilio").await];
    let [postmark, twilio] = &accounts;
    let file = tempfile::NamedTempFile::new().unwrap();
    let tables: String = accounts.iter().map(FakeAccount::settings).collect();
    std::fs::write(&file, format!("public.url = '{PUBLIC_URL}'\n{tables}")).unwrap();
    let test = async |words: &str| {
        TestCaller::default().try_run(&format!("provider test {words} --config {}", file.path().display())).await
    };

    test("postmark --to ada@example.org --category marketing").await.unwrap();
    let sent = body(&postmark.take_requests()[0]);
    assert_eq!(sent["MessageStream"], "broadcast");
    assert_eq!(sent["Headers"][0]["Value"], format!("<{PUBLIC_URL}/unsubscribe/test>"));
    assert!(sent["Metadata"]["baton"].is_string(), "{sent}");
    let output = test("twilio --to +15550100").await.unwrap();
    assert!(output.contains("StatusCallback=https%3A%2F%2Fnews.shop.example%2Fproviders%2Ftwilio%2F"), "{output}");

    let output = test(&format!("twilio --to +15550100 --endpoint {}", twilio.server.origin())).await.unwrap_err();
    assert!(output.contains("delivery.providers.twilio.endpoint"), "{output}");
    assert_eq!(twilio.take_requests().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payload_is_tried_and_a_recipe_is_checked_without_a_node() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        std::fs::write(directory.path().join(name), text).unwrap();
        directory.path().join(name).display().to_string()
    };
    let run = async |words: String| TestCaller::default().try_run(&words).await;

    let stop = write("stop", "SmsStatus=received&From=%2B15550100&Body=enough&OptOutType=STOP\n");
    let output = run(format!("provider try twilio {stop}")).await.unwrap();
    assert!(output.starts_with("reply: ") && output.contains(r#""keyword":"stop""#), "{output}");
    let output = run(format!("provider try twilio {}", write("report", "MessageStatus=delivered"))).await.unwrap();
    assert!(output.contains(r#""is":"delivered""#), "{output}");

    let manual = MANUAL.split_once("```yaml\n").unwrap().1.split_once("```").unwrap().0;
    let recipe = write("own.yaml", &manual.replace("{{ ref }}", "{{ id }}"));
    let keys = "api_key = 'a'\nsecret_key = 'b'\nfrom = 'hello@shop.example'";
    let config = write("baton.toml", &format!("[delivery.providers.own]\ntype = 'http'\nrecipe = '{recipe}'\n{keys}"));
    let output = run(format!("config check --config {config}")).await.unwrap();
    assert!(output.contains("delivery.providers.own.recipe"), "{output}");
    assert!(output.contains("cannot be matched to a message"), "{output}");
    let output = run(format!("provider try own {stop} --config {config}")).await.unwrap_err();
    assert!(output.contains("reports: 0, replies: 0, ignored: 1"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_may_have_a_large_attachment_and_another_encoding() {
    let accounts = [FakeAccount::start("sendgrid").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let directory = tempfile::tempdir().unwrap();
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    let text = directory.path().join("text");
    let photo = directory.path().join("photo.jpg");
    std::fs::write(&text, b"Gr\xfc\xdfe").unwrap();
    std::fs::write(&photo, vec![b'x'; 5 << 20]).unwrap();
    let fields = [
        "envelope={}".to_owned(),
        "from=ada@example.org".to_owned(),
        format!("text=<{}", text.display()),
        format!("attachment1=@{}", photo.display()),
        r#"charsets={"text":"windows-1252"}"#.to_owned(),
    ];
    let parts = fields.into_iter().flat_map(|field| ["--form".to_owned(), field]);
    // The token of a proxy does not hide the password.
    let words = parts.chain(["--oauth2-bearer", "of-a-proxy"].map(str::to_owned)).collect();
    ProviderWebhook { path: "/providers/sendgrid?password=hook-password".to_owned(), curl_args: words }
        .deliver(&fixture)
        .await;
    assert_eq!(fixture.replies("ada").await[0]["text"], "Grüße");
}
