//! Emails from blocks, and uploaded images.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::waiting::eventually;

use super::OnboardingFixture;
use crate::harness::{NodeProcess, ScriptedSmtpServer, files};

const GIF: &str = "GIF89a\x01\0\x01\0\0\0\0,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";

const DOCUMENTS: &str = r##"
{kind: Brand, id: default, name: "Kettle & {{ Leaf }}", colour: "#2c5a41", address: Teehof 4, sender_address: hi@shop.example}
---
{kind: Catalog, id: teas}
---
kind: Template
id: spring
subject: Spring
preview_text: Picked in April
languages: {de: {subject: Frühling}}
blocks:
  - heading: Tea & <more>
    languages: {de: {heading: Tee}}
  - text: |
      Hello **{{ customer.first_name | default: "there" }}**, see [the shop](https://shop.example/?a=1&b={{ customer.plan | default: "none" }}).

      - one
      - two
  - text: "24. December\n31. December *|FNAME|*"
  - products: {catalog: teas, items: [sencha, gone], currency: EUR}
  - {button: Upgrade, link: "https://shop.example/pro", if: customer.plan == "free"}
"##;

#[tokio::test(flavor = "multi_thread")]
async fn blocks_and_the_brand_become_both_bodies() {
    let shop = OnboardingFixture::start().await;
    let error = shop.caller.try_run(&format!("apply -f {}", shop.file("t.yaml", DOCUMENTS))).await.unwrap_err();
    assert!(error.contains("1 error") && error.contains("blocks[2]") && error.contains("merge tag"), "{error}");
    shop.caller.apply(&DOCUMENTS.replace("*|FNAME|*", "{{ '*|FNAME|*' }}")).await;
    let teas = shop.file("teas.csv", "id,name,price,image\nsencha,Sencha,12.5,\nsencha,,,https://shop.example/s.png");
    assert!(shop.caller.run(&format!("catalog upload teas {teas} --replace")).await.contains("is repeated"));
    let contacts = shop.file("list.csv", "email,first name,plan,language\na@x.org,<b>[x](y),free,\nb@x.org,,,de");
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;

    let sent = shop.newsletter("spring").await;
    let [from, text, html] = ["from", "text", "html"].map(|part| sent[0][part].as_str().unwrap());
    assert!(from.contains("Kettle & {{ Leaf }}") && from.ends_with("<hi@shop.example>"), "{from}");
    assert_eq!(
        text.split_once(": https://news.shop.example/unsubscribe/").unwrap().0,
        "Tea & <more>\n\nHello <b>[x](y), see the shop (https://shop.example/?a=1&b=free).\n\n- one\n- two\n\n\
         24. December\n31. December *|FNAME|*\n\nSencha, €12.50\n\n\
         Upgrade: https://shop.example/pro\n\nTeehof 4\nUnsubscribe or change your preferences"
    );
    for expected in [
        "Tea &amp; &lt;more&gt;",
        "<strong>&lt;b&gt;[x](y)</strong>",
        "#2c5a41",
        "Picked in April",
        "/s.png",
        "/unsubscribe/",
    ] {
        assert!(html.contains(expected), "{expected} in {html}");
    }
    assert!(!html.contains("fonts.googleapis"));
    let german = sent[1]["text"].as_str().unwrap();
    assert!(
        german.starts_with("Tee\n\nHello there") && german.contains("Abbestellen") && !german.contains("Upgrade"),
        "{german}"
    );

    shop.caller.apply("{kind: Brand, id: default, name: Shop, address: Markt 1}").await;
    assert!(shop.caller.run("template preview spring --customer a@x.org").await.contains("Markt 1"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cart_lists_the_items_of_its_event_in_the_exact_look_of_the_brand() {
    let shop = OnboardingFixture::start().await;
    let documents = r##"
{kind: Brand, id: default, name: Kettle, colour: "#ff6a00", logo: "https://shop.example/logo.png"}
---
kind: Template
id: cart
subject: Your cart
blocks: [{text: 2*50g or 3*100g}, {cart: {currency: EUR}}, {button: Order, link: "https://shop.example/cart"}]
---
{kind: Journey, id: cart, category: transactional, entry: {event: Cart}, steps: [{id: send, message: {channel: email, template: cart}}]}
"##;
    shop.caller.apply(documents).await;
    let sencha = json!({"name": "<Sencha>", "price": 12.5, "quantity": 2, "url": "https://shop.example/s"});
    let carts = [
        (
            json!({"products": [sencha, {"title": "Tin", "quantity": 1}]}),
            "2 × <Sencha>, €12.50: https://shop.example/s\nTin\n",
        ),
        (json!({"name": "Assam", "price": 9}), "Assam, €9.00\n"),
        (json!({"currency": "CZK", "products": [{"name": "Oolong", "price": 250}]}), "Oolong, CZK 250.00\n"),
        (json!({}), ""),
    ];
    for (index, (properties, rows)) in carts.into_iter().enumerate() {
        let traits = json!({"email": "a@x.org"});
        shop.event(json!({"customer_id": "ada", "name": "Cart", "properties": properties, "traits": traits})).await;
        let email = shop.sent_by(&format!("02T1{index}:00")).await.swap_remove(index);
        let [text, html] = ["text", "html"].map(|part| email[part].as_str().unwrap());
        assert_eq!(text.split("Order:").next().unwrap().trim(), format!("2*50g or 3*100g\n\n{rows}").trim());
        assert_eq!(html.contains("&lt;Sencha&gt;"), index == 0, "{html}");
        assert!(html.contains("background:#ff6a00;color:#000000") && html.contains("alt=\"Kettle\""), "{html}");
        assert_eq!(html.matches(">Kettle<").count(), 1, "only the title has the name as text");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_problem_is_reported_once_at_its_block() {
    let shop = OnboardingFixture::start().await;
    for (block, problem) in [
        ("{button: Buy}", "has no link"),
        ("{image: ''}", "image is missing"),
        ("{text: '[a](javascript:x)'}", "expected a link"),
        ("{heading: '{{ custmer.name }}'}", "`custmer`"),
        ("{heading: A, divider: true}", "expected one of"),
        ("{products: {recommender: none}}", "`none`"),
        ("{cart: {items: \"a'] %}\"}}", "name of one property"),
    ] {
        let file =
            shop.file("t.yaml", format!("kind: Template\nid: t\nsubject: S\nblocks:\n  - text: Fine\n  - {block}\n"));
        let error = shop.caller.try_run(&format!("apply -f {file}")).await.unwrap_err();
        assert!(error.contains("t.yaml:6:") && error.matches(problem).count() == 1, "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_is_checked_by_content_and_survives_a_restore() {
    let shop = OnboardingFixture::start().await;
    let upload =
        async |content: &str| shop.caller.try_run(&format!("image upload {}", shop.file("logo.png", content))).await;
    let largest = GIF.to_owned() + &" ".repeat((1 << 20) - GIF.len() - 1) + ";";
    assert!(upload("<svg onload='alert(1)'></svg>").await.unwrap_err().contains("expected a PNG"));
    assert!(upload(&format!("{largest} ")).await.unwrap_err().contains("larger than 1 MiB"));
    let url = upload(&largest).await.unwrap();
    assert_eq!(upload(&largest).await.unwrap(), url);
    shop.caller.apply(&format!("{{kind: Template, id: t, subject: S, blocks: [{{image: '{url}'}}]}}")).await;
    let backups = tempfile::tempdir().unwrap();
    shop.caller.run(&format!("backup {}", backups.path().display())).await;

    let delete = format!("image delete {}", url.rsplit('/').next().unwrap());
    assert!(shop.caller.try_run(&delete).await.unwrap_err().contains("the template `t` uses"));
    shop.caller.run("delete template t").await;
    shop.caller.run(&delete).await;
    assert_eq!(shop.visit(&url, &[]).await.status, 404);

    let restored = OnboardingFixture::empty().await;
    restored.caller.restore(backups.path().to_str().unwrap()).await;
    let image = restored.visit(&url, &[]).await;
    assert!(image.header("content-type") == Some("image/gif") && image.body == largest);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_between_two_attempts_reads_the_products_again() {
    let relay = ScriptedSmtpServer::start().await;
    relay.script(["451 4.7.1 try later"]);
    let node = NodeProcess::start_with(&relay.sections("retry_wait_ms = 4000")).await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let documents = "{kind: Channel, id: email, type: email}\n---\n\
        {kind: Catalog, id: teas, items: {sencha: {name: Sencha}}}
---\n{kind: Template, id: t, subject: Wrong, blocks: [{products: {catalog: teas, items: [sencha]}}]}
---\n{kind: Journey, id: sale, category: service, entry: {schedule: {at: now}}, steps: [{id: send, message: {channel: email, template: t}}]}";
    let has = async |text| caller.run("message list --customer ada -o json").await.contains(text).then_some(());
    caller.run("event send ada --trait email=ada@x.org").await;
    caller.apply(documents).await;
    eventually("the first attempt", async || has("try later").await).await;
    caller.run("cluster kill-switch --journey sale --reason typo").await;
    caller.apply(&documents.replace("Wrong", "Right")).await;
    // The retry becomes due during the pause.
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    caller.run("cluster kill-switch --journey sale --off").await;
    eventually("the second attempt", async || has("queued as").await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publishing_warns_of_an_email_that_gmail_would_clip() {
    let node = NodeProcess::start().await;
    // With a section for each block, the shorter email would be too long as well.
    for (sentences, expected) in [(1, 0), (200, 1)] {
        let text = "It has arrived. ".repeat(sentences);
        let story = format!("{{heading: Tea}}, {{text: {text}}}, {{button: Read, link: 'https://shop.example/tea'}}");
        let template =
            format!("{{kind: Template, id: digest, subject: News, blocks: [{}]}}", vec![story; 20].join(", "));
        let request = pb::ApplyRequest { files: files(&template), ..Default::default() };
        let warnings = node.connection().definitions().apply(request).await.unwrap().into_inner().warning_details;
        assert_eq!(warnings.iter().filter(|it| it.message.contains("Gmail clips")).count(), expected, "{warnings:?}");
    }
}
