//! The "View in browser" link of an email.

use serde_json::{Value, json};

use super::{OnboardingFixture, URL};

const TEMPLATE: &str = "
kind: Template
id: spring
subject: Spring
view_in_browser: true
track: {clicks: true, consent: personalised_marketing}
blocks: [{text: 'Hello {{ customer.first_name }}, {{ event.properties.code | default: \"welcome\" }}'}]
";

/// The first link to one of Baton's pages in a text.
fn link<'t>(text: &'t str, page: &str) -> Option<&'t str> {
    text[text.find(&format!("{URL}/{page}/"))?..].split(['"', '\n']).next()
}

fn part<'m>(message: &'m Value, name: &str) -> &'m str {
    message[name].as_str().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_link_shows_the_email_as_it_was_sent_until_an_erasure() {
    let shop = OnboardingFixture::start().await;
    shop.caller.apply(TEMPLATE).await;
    let contacts = shop.file("list.csv", "customer_id,email,first name\nada,a@x.org,<b>Ada\nben,b@x.org,Ben");
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;
    let sent = shop.newsletter("spring").await;
    let [ada, ben] = [0, 1].map(|index| link(part(&sent[index], "html"), "view").unwrap());
    assert_eq!(link(part(&sent[0], "text"), "view"), Some(ada));

    shop.caller.run("event send ada --trait first_name=Renamed").await;
    shop.caller.apply(&TEMPLATE.replace("Hello", "Goodbye")).await;
    let page = shop.visit(ada, &[]).await;
    assert!(page.body.contains("Hello &lt;b&gt;Ada"), "{page:?}");
    assert!(page.header("content-security-policy").unwrap().starts_with("sandbox "));
    assert_eq!(link(&page.body, "unsubscribe"), link(part(&sent[0], "html"), "unsubscribe"));
    assert_eq!(shop.visit(&ada[..ada.len() - 2], &[]).await.status, 404);

    // Agents see the email too, but not its link.
    let listed = shop.json("message list --customer ada --journey issue").await;
    let shown = shop.json(&format!("message show ada {}", part(&listed["messages"][0], "id"))).await;
    assert_eq!(link(part(&shown, "html"), "view").unwrap(), format!("{URL}/view/test"));

    shop.caller.run("event send ben-2 --trait plan=pro").await;
    shop.caller.run("customer merge ben ben-2 --reason same").await;
    assert!(shop.visit(ben, &[]).await.body.contains("Hello Ben"));
    for (customer, link) in [("ada", ada), ("ben-2", ben)] {
        shop.caller.run(&format!("customer erase {customer} --reason asked")).await;
        let page = shop.visit(link, &[]).await;
        assert!(page.status == 410 && !page.body.contains("Hello"), "{page:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_email_with_sensitive_values_has_no_link() {
    let shop = OnboardingFixture::start().await;
    let journey = "{kind: Journey, id: code, category: transactional, entry: {event: Login}, sensitive: [code],
        steps: [{id: send, message: {channel: email, template: spring}}]}";
    shop.caller.apply(&format!("{TEMPLATE}---\n{journey}")).await;
    let traits = json!({"email": "a@x.org", "first_name": "Ada"});
    shop.event(json!({"customer_id": "ada", "name": "Login", "properties": {"code": "481516"}, "traits": traits}))
        .await;
    let sent = shop.sent_by("02T10:00").await;
    assert!(part(&sent[0], "text").contains("481516"), "{sent:?}");
    assert_eq!(["text", "html"].map(|name| link(part(&sent[0], name), "view")), [None, None]);
}
