//! Tests localised templates, their previews and test sends on one node.

use baton_model::redaction::Pseudonym;
use baton_providers::file::read;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::harness::{NodeProcess, accepted, apply, eventually, files, identify, track};

const DOCUMENTS: &str = r#"
kind: Channel
id: app
type: email
---
kind: Template
id: welcome
from: Shop <hello@shop.example>
reply_to: "case-{{ context.case }}@shop.example"
subject: Hello {{ vars.name }}
text: Your plan is {{ event.properties.plan }}.{% render "footer" %}
languages:
  de:
    from: Laden <hallo@shop.example>
    subject: Hallo {{ vars.name }}
    text: Dein Tarif ist {{ event.properties.plan }}.{% render "footer" %}
vars: {name: {}}
---
kind: Template
id: footer
text: " Your shop"
languages: {de: {text: " Dein Laden"}}
---
kind: Journey
id: greeting
category: transactional
entry: {event: Signed Up}
steps:
  - {id: hello, message: {channel: app, template: welcome, vars: {name: customer.traits.first_name}}}
"#;

/// Runs a CLI command, and returns its exit code, JSON output and stderr.
async fn baton(node: &NodeProcess, args: &[&str]) -> (Option<i32>, Value, String) {
    let output = node.command(args).await;
    let value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    (output.status.code(), value, String::from_utf8(output.stderr).unwrap())
}

/// Returns the delivered emails, in order.
fn sent_emails(node: &NodeProcess) -> Vec<Value> {
    read(&node.sink()).unwrap().attempts.into_iter().map(|attempt| attempt.json["message"].clone()).collect()
}

async fn sign_up(node: &NodeProcess, customer: &str, traits: &Value) {
    let properties = json!({"plan": "pro", "case": 7});
    let events = vec![identify(customer, "m-1", traits), track(customer, "m-2", "Signed Up", &properties)];
    accepted(node.connection(), events).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_matches_the_email_in_the_customers_language() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    let ada = json!({"email": "ada@example.com", "first_name": "Ada", "locale": "de_AT"});
    sign_up(&node, "ada", &ada).await;
    let mail = eventually("the mail is there", async || sent_emails(&node).pop()).await;
    let parts = |mail: &Value| ["from", "reply_to", "to", "subject", "text"].map(|part| mail[part].clone());
    let expected = [
        "Laden <hallo@shop.example>",
        "case-7@shop.example",
        "ada@example.com",
        "Hallo Ada",
        "Dein Tarif ist pro. Dein Laden",
    ];
    assert_eq!(parts(&mail), expected);

    // The journey is over: the step gives the variables, and her last such event the rest.
    let (_, preview, output) = baton(&node, &["template", "preview", "welcome", "--customer", "ada"]).await;
    assert_eq!(parts(&preview), expected, "{output}");
    assert_eq!((&preview["language"], &preview["event"]), (&json!("de"), &json!("Signed Up")));
    assert_eq!(preview["holes"], Value::Null);
    let args = ["template", "preview", "welcome", "--customer", "ada", "--language", "fr", "--var", "name=Eve"];
    let (_, preview, output) = baton(&node, &args).await;
    assert_eq!(
        (&preview["subject"], &preview["text"]),
        (&json!("Hello Eve"), &json!("Your plan is pro. Your shop")),
        "{output}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_lists_missing_values_even_for_drafts() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ben", "m-1", &json!({"email": "ben@example.com"}))]).await;
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("page.html");
    let event = directory.path().join("event.json");
    let template = directory.path().join("welcome.yaml");
    let text = "{kind: Template, id: offer, subject: '{{ customer.a }}', \
        text: '{{ event.properties.plan }}{{ context.b }}', html: <p>ü}";
    std::fs::write(&template, text).unwrap();
    std::fs::write(&event, r#"{"name": "Bought", "properties": {"plan": "pro"}}"#).unwrap();
    let [page, event, template] = [&page, &event, &template].map(|path| path.to_str().unwrap());

    let holes = |preview: &Value| -> Vec<String> {
        let holes = preview["holes"].as_array().cloned().unwrap_or_default();
        holes.iter().map(|hole| format!("{} {}", hole["part"], hole["variable"]).replace('"', "")).collect()
    };
    let (_, preview, output) = baton(&node, &["template", "preview", "welcome", "--customer", "ben"]).await;
    let expected = ["reply_to context.case", "subject vars.name", "text event.properties.plan"];
    assert_eq!(holes(&preview), expected, "{output}");
    assert_eq!(preview["text"], "Your plan is {{ event.properties.plan }}. Your shop");

    let args = ["template", "preview", "offer", "--customer", "ben", "-f", template, "--event", event, "--html", page];
    let (code, preview, output) = baton(&node, &args).await;
    assert_eq!(
        (code, holes(&preview)),
        (Some(0), vec!["subject customer.a".to_owned(), "text context.b".to_owned()]),
        "{output}"
    );
    assert_eq!(std::fs::read_to_string(page).unwrap(), "\u{feff}<p>ü");

    let rows: [(&[&str], &str); 4] = [
        (&["wellcome", "--customer", "ben"], "template `wellcome` does not exist; did you mean `welcome`?"),
        (&["welcome", "--customer", "eve"], "customer `eve` does not exist"),
        (&["welcome", "--customer", "ben", "--journey", "other"], "no matching step sends"),
        (&["welcome", "--customer", "ben", "--channel", "ap"], "channel `ap` does not exist; did you mean `app`?"),
    ];
    for (args, expected) in rows {
        let (code, _, output) = baton(&node, &[&["template", "preview"], args].concat()).await;
        assert!(code != Some(0) && output.contains(expected), "{args:?}: {output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn test_send_goes_to_one_address_and_is_not_recorded_for_the_customer() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ben", "m-1", &json!({"email": "ben@example.com"}))]).await;
    let test = ["template", "send-test", "welcome", "--customer", "ben", "--by", "eve", "--to"];
    let given = ["--var", "name=Ben", "--context", "case=9"];

    let (code, _, output) = baton(&node, &[&test[..], &["me@shop.example"]].concat()).await;
    assert_eq!(code, Some(3));
    assert!(
        output.contains("cannot be sent: reply_to: `context.case` has no value") && output.contains("2 more"),
        "{output}"
    );
    let (code, _, output) =
        baton(&node, &[&test[..], &["me@shop.example, you@shop.example", "--allow-missing"]].concat()).await;
    assert!(code == Some(3) && output.contains("to: invalid email address"), "{output}");
    assert_eq!(sent_emails(&node), [] as [Value; 0], "nothing went out");

    let args = [&test[..], &["me@shop.example", "--allow-missing"], &given].concat();
    let (code, answer, output) = baton(&node, &args).await;
    assert_eq!((code, &answer["outcome"]), (Some(0), &json!("accepted")), "{output}");
    let sent = sent_emails(&node);
    let [mail] = &sent[..] else { panic!("one call, one mail: {sent:?}") };
    let expected = ["me@shop.example", "case-9@shop.example", "Hello Ben"];
    assert_eq!(["to", "reply_to", "subject"].map(|part| mail[part].clone()), expected);
    let request = pb::ListMessagesRequest { customer_id: "ben".to_owned(), ..Default::default() };
    assert_eq!(node.connection().messages().list(request).await.unwrap().into_inner().messages, []);

    let (_, audit, _) = baton(&node, &["cluster", "audit"]).await;
    let entry = &audit["entries"][0];
    assert_eq!((&entry["by"], &entry["action"]), (&json!("eve"), &json!("send-test welcome")), "{audit}");
    assert!(entry.to_string().contains("app to me@shop.example"), "{entry}");
    let rendered_for = format!("rendered for {}", Pseudonym::of("ben"));
    assert!(entry.to_string().contains(&rendered_for), "the entry outlives an erasure, so it has no id: {entry}");
}

#[tokio::test(flavor = "multi_thread")]
async fn error_in_a_translation_has_its_position() {
    let node = NodeProcess::start().await;
    let text = "kind: Template\nid: hello\nsubject: Hi\ntext: Hi\n\
        languages:\n  de:\n    from: Laden\n    subject: Hallo\n    text: |\n      Hallo,\n      {{ custmer.name }}\n";
    let request = pb::ValidateRequest { files: files(text), ..Default::default() };
    let found = node.connection().definitions().validate(request).await.unwrap().into_inner().errors;
    let places: Vec<_> = found.iter().map(|error| (error.line, error.column, &*error.path)).collect();
    assert_eq!(places, [(7, 11, "languages.de.from"), (11, 10, "languages.de.text")], "{found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn mjml_and_provider_templates_are_checked_and_previewed() {
    let node = NodeProcess::start().await;
    let text = r#"
{kind: Channel, id: app, type: email}
---
{kind: Channel, id: chat, type: sms}
---
kind: Template
id: shipped
subject: Shipped
text: Shipped
held: {name: shipped, language: en_US, parameters: [A-7, "{{ customer.name }}"]}
mjml: |
  <mjml><mj-body><mj-section><mj-column>
    <mj-text>Hello {{ customer.name }}</mj-text>
  </mj-column></mj-section></mj-body></mjml>
"#;
    let wrong = text.replace("<mj-text>", "<mj-txt>").replace("\"{{ customer", "\"{{ custmer");
    let request = pb::ValidateRequest { files: files(&wrong), ..Default::default() };
    let found = node.connection().definitions().validate(request).await.unwrap().into_inner().errors;
    let places: Vec<_> = found.iter().map(|error| (error.line, error.column, &*error.path)).collect();
    assert_eq!(places, [(13, 5, "mjml"), (10, 62, "held.parameters[1]")], "{found:?}");

    apply(&node, text).await;
    accepted(node.connection(), vec![identify("ben", "m-1", &json!({"name": "<Ben>\nB"}))]).await;
    let preview = ["template", "preview", "shipped", "--customer", "ben", "--channel"];
    let (_, mail, output) = baton(&node, &[&preview[..], &["app"]].concat()).await;
    assert!(mail["html"].as_str().is_some_and(|html| html.contains(">Hello &lt;Ben&gt;\nB</div>")), "{mail} {output}");
    let (_, note, output) = baton(&node, &[&preview[..], &["chat"]].concat()).await;
    assert_eq!(
        note["held"],
        json!({"name": "shipped", "language": "en_US", "parameters": ["A-7", "<Ben> B"]}),
        "{output}"
    );
}
