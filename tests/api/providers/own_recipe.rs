//! The recipe of the manual, for a provider that the binary does not know; `baton provider test` and `try`; and how a webhook may be encoded.

use std::sync::{Arc, Mutex};

use serde_json::json;
use tests::caller::Caller;
use tests::stand_in::StandIn;

use super::account::{Account, body, told};
use super::stage::{PUBLIC, Stage, fate};
use super::webhook::Webhook;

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
    let accepted = json!({"Messages": [{"Status": "success", "To": [{"Email": "ada@example.org", "MessageUUID": "1ab23cd4", "MessageID": 456}]}]});
    let mailjet = StandIn::start(move |asked| {
        kept.lock().unwrap().push(body(&asked));
        told(&json!({"status": 200, "body": accepted}))
    });
    let mailjet = mailjet.await;
    let folder = tempfile::tempdir().unwrap();
    let recipe = folder.path().join("mailjet.yaml");
    let secret = folder.path().join("secret");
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
    let stage = Stage::start(1, &[], &table).await;
    stage.operator.applies(DOCUMENTS).await;
    stage.ingest(vec![crate::harness::identify("ada", "traits", &json!({"email": "ada@example.org"}))]).await;

    assert_eq!(fate(&stage.send("ada", "mail").await), "accepted");
    let sent = requests.lock().unwrap()[0]["Messages"][0].clone();
    assert_eq!(
        (&sent["From"], &sent["To"]),
        (&json!({"Email": "hello@shop.example"}), &json!([{"Email": "ada@example.org"}]))
    );
    let events =
        json!([{"event": "sent", "time": 1_433_333_949, "Message_GUID": "1ab23cd4", "Payload": sent["EventPayload"]}]);
    let words =
        ["--header", "Authorization: Bearer open sesame", "--json", &events.to_string()].map(str::to_owned).into();
    Webhook { path: "/providers/mailjet".to_owned(), words }.tell(&stage).await;
    assert!(stage.newest("ada").await.deliver_time.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_shows_request_and_answer_without_secrets() {
    let accounts = [Account::of("telegram").await, Account::of("resend").await, Account::of("whatsapp").await];
    let [telegram, resend, whatsapp] = &accounts;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, accounts.iter().map(Account::settings).collect::<String>()).unwrap();
    let test = async |words: &str| {
        Caller::default().tries(&format!("provider test {words} --config {}", file.path().display())).await
    };

    let said = test("telegram --to -100 --text Hello").await.unwrap();
    let origin = telegram.server.origin();
    let request = format!(
        "> POST {origin}/bot(hidden)/sendMessage\n> content-type: application/json\n>\n> {{\"chat_id\":\"-100\",\"text\":\"Hello\"}}\n\n< 200 OK"
    );
    assert!(said.starts_with(&request) && said.ends_with("accepted: 1365"), "{said}");

    resend.script([told(
        &json!({"status": 401, "body": {"name": "validation_error", "message": "re_secret is no key"}}),
    )]);
    let said = test("resend --to ada@example.org").await.unwrap_err();
    assert!(
        said.contains("> authorization: (hidden)") && said.contains("cannot turn off the provider's own tracking"),
        "{said}"
    );
    assert!(said.ends_with("our_fault: answered 401: (hidden) is no key") && !said.contains("re_secret"), "{said}");

    test("whatsapp --to +4915112345678 --provider-template order_shipped --language de --parameter Ada").await.unwrap();
    let components = json!([{"type": "body", "parameters": [{"type": "text", "text": "Ada"}]}]);
    let sent = body(&whatsapp.asked()[0]);
    assert_eq!((&sent["type"], sent.get("text")), (&json!("template"), None));
    assert_eq!(
        sent["template"],
        json!({"name": "order_shipped", "language": {"code": "de"}, "components": components})
    );
    assert!(test("twilio --to 1").await.unwrap_err().contains("its providers (`resend`, `telegram` or `whatsapp`)"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_sends_what_a_node_would_and_refuses_the_endpoint_of_a_node() {
    let accounts = [Account::of("postmark").await, Account::of("twilio").await];
    let [postmark, twilio] = &accounts;
    let file = tempfile::NamedTempFile::new().unwrap();
    let tables: String = accounts.iter().map(Account::settings).collect();
    std::fs::write(&file, format!("public.url = '{PUBLIC}'\n{tables}")).unwrap();
    let test = async |words: &str| {
        Caller::default().tries(&format!("provider test {words} --config {}", file.path().display())).await
    };

    test("postmark --to ada@example.org --category marketing").await.unwrap();
    let sent = body(&postmark.asked()[0]);
    assert_eq!(sent["MessageStream"], "broadcast");
    assert_eq!(sent["Headers"][0]["Value"], format!("<{PUBLIC}/unsubscribe/test>"));
    assert!(sent["Metadata"]["baton"].is_string(), "{sent}");
    let said = test("twilio --to +15550100").await.unwrap();
    assert!(said.contains("StatusCallback=https%3A%2F%2Fnews.shop.example%2Fproviders%2Ftwilio%2F"), "{said}");

    let said = test(&format!("twilio --to +15550100 --endpoint {}", twilio.server.origin())).await.unwrap_err();
    assert!(said.contains("delivery.providers.twilio.endpoint"), "{said}");
    assert_eq!(twilio.asked().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payload_is_tried_and_a_recipe_is_checked_without_a_node() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        std::fs::write(folder.path().join(name), text).unwrap();
        folder.path().join(name).display().to_string()
    };
    let run = async |words: String| Caller::default().tries(&words).await;

    let stop = write("stop", "SmsStatus=received&From=%2B15550100&Body=enough&OptOutType=STOP\n");
    let said = run(format!("provider try twilio {stop}")).await.unwrap();
    assert!(said.starts_with("reply: ") && said.contains(r#""keyword":"stop""#), "{said}");
    let said = run(format!("provider try twilio {}", write("report", "MessageStatus=delivered"))).await.unwrap();
    assert!(said.contains(r#""is":"delivered""#), "{said}");

    let manual = MANUAL.split_once("```yaml\n").unwrap().1.split_once("```").unwrap().0;
    let recipe = write("own.yaml", &manual.replace("{{ ref }}", "{{ id }}"));
    let keys = "api_key = 'a'\nsecret_key = 'b'\nfrom = 'hello@shop.example'";
    let config = write("baton.toml", &format!("[delivery.providers.own]\ntype = 'http'\nrecipe = '{recipe}'\n{keys}"));
    let said = run(format!("config check --config {config}")).await.unwrap();
    assert!(said.contains("delivery.providers.own.recipe"), "{said}");
    assert!(said.contains("cannot be matched to a message"), "{said}");
    let said = run(format!("provider try own {stop} --config {config}")).await.unwrap_err();
    assert!(said.contains("reports: 0, replies: 0, ignored: 1"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_may_have_a_large_attachment_and_another_encoding() {
    let accounts = [Account::of("sendgrid").await];
    let stage = Stage::start(1, &accounts, "").await;
    let folder = tempfile::tempdir().unwrap();
    stage.meet("ada", &accounts[0], &json!({})).await;
    let text = folder.path().join("text");
    let photo = folder.path().join("photo.jpg");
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
    Webhook { path: "/providers/sendgrid?password=hook-password".to_owned(), words }.tell(&stage).await;
    assert_eq!(stage.replies("ada").await[0]["text"], "Grüße");
}
