//! Emails from other tools, and emails in the recipient's language.

use serde_json::json;

use super::OnboardingFixture;

const PASTED: &str = r#"
kind: Template
id: pasted
subject: Spring
mjml: |
  <mjml><mj-head><mj-preview>Hidden</mj-preview><mj-style inline="inline">.lead div { letter-spacing: 2px }</mj-style></mj-head>
  <mj-body><mj-section><mj-column>
    <mj-text css-class="lead"><h1>Hello {{ customer.first_name }}</h1><p>Tea &amp; more</p></mj-text>
    <mj-button href="https://shop.example/tea?for={{ customer.first_name | url_encode }}">Look</mj-button>
  </mj-column></mj-section></mj-body></mjml>
"#;

const TRANSLATED: &str = r"
{kind: Catalog, id: teas, items: {sencha: {name: Sencha, name_he: סנצה, name_zh_tw: 煎茶}}}
---
kind: Template
id: translated
subject: Tea
languages: {he: {subject: תה}, zh-TW: {subject: 茶}, 'no': {subject: Te}, de: {subject: Tee}}
blocks: [{text: '{{ message.why }}'}, {products: {catalog: teas, items: [sencha]}}]
---
kind: Journey
id: translated
category: service
topic: news
why: You asked
languages: {he: {why: ביקשת}, nb: {why: Du spurte}, de: {why: Sie haben gefragt}}
entry: {event: Asked}
steps: [{id: send, message: {channel: email, template: translated}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn pasted_mjml_gets_its_inline_styles_and_each_recipients_own_text() {
    let shop = OnboardingFixture::start().await;
    for (written, error) in [
        ("<mj-image src='images/logo.png' />", "cannot be shown in an inbox"),
        ("<mj-text>Hi %%first_name%%</mj-text>", "write `{{ '%%first_name%%' }}`"),
    ] {
        let file = shop.file("t.yaml", PASTED.replace("<mj-button", &format!("{written}<mj-button")));
        let output = shop.caller.try_run(&format!("apply -f {file}")).await.unwrap_err();
        assert!(output.contains("t.yaml:9:") && output.contains(error), "{output}");
    }
    shop.caller.apply(PASTED).await;
    let contacts = shop.file("list.csv", "email,first name\na@x.org,<Ada>\nb@x.org,Ben");
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;

    let sent = shop.newsletter("pasted").await;
    assert_eq!(sent.len(), 2);
    for (email, (name, encoded)) in sent.iter().zip([("<Ada>", "%3CAda%3E"), ("Ben", "Ben")]) {
        let [text, html] = ["text", "html"].map(|part| email[part].as_str().unwrap());
        let expected = format!("Hello {name}\nTea & more\nLook (https://shop.example/tea?for={encoded})");
        assert!(text.replace("\n\n", "\n").starts_with(&expected) && text.contains("/unsubscribe/"), "{text}");
        assert!(html.contains("<div style=\"letter-spacing: 2px;font-family"), "{html}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_language_decides_the_direction_the_product_names_and_the_reason() {
    let shop = OnboardingFixture::start().await;
    shop.caller.apply(TRANSLATED).await;
    let cases = [
        ("iw_IL", "תה", "ביקשת", "סנצה"),
        ("zh-Hant-TW", "茶", "You asked", "煎茶"),
        ("nb-NO", "Te", "Du spurte", "Sencha"),
        ("fr", "Tea", "You asked", "Sencha"),
        ("de-AT", "Tee", "Sie haben gefragt", "Sencha"),
    ];
    for (index, (locale, subject, why, product)) in cases.into_iter().enumerate() {
        let id = format!("reader{index}@x.org");
        let contacts = shop.file("list.csv", format!("email,language\n{id},{locale}"));
        shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;
        shop.event(json!({"customer_id": id, "name": "Asked"})).await;
        let email = shop.sent_by(&format!("02T1{index}:00")).await.swap_remove(index);
        let [text, html] = ["text", "html"].map(|part| email[part].as_str().unwrap());
        assert!(email["subject"] == subject && text.starts_with(&format!("{why}\n\n{product}\n")), "{email}");
        for sign in ["dir=\"rtl\"", "text-align:right"] {
            assert_eq!(html.contains(sign), locale == "iw_IL", "{sign} in {html}");
        }
        let link = text.split_whitespace().find(|word| word.contains("/unsubscribe/")).unwrap();
        let page = shop.visit(link, &[]).await.body;
        // The page has its own languages.
        assert!(page.contains(if locale == "de-AT" { why } else { "You asked" }), "{locale}: {page}");
    }
}
