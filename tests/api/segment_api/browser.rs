//! Browser keys: which pages may use them, and what they can say with and without the site's signature.

use std::fmt::Write;

use ring::hmac;
use serde_json::{Value, json};

use super::Shop;

const PAGE: &str = "origin: https://www.shop.example";

const DOCUMENTS: &str = "
{kind: Channel, id: telegram, type: chat, trait: telegram_id}
---
kind: Journey
id: cart
category: transactional
entry: {event: Cart Filled}
steps:
  - {id: wait, delay: {for: 1h}}
";

/// A browser key, and what its site signs with.
struct Site {
    key: String,
    secret: String,
}

impl Site {
    async fn by(shop: &Shop, words: &str) -> Self {
        let issued: Value = shop.operator.does(&format!("key {words} -o json")).await.parse().unwrap();
        let text = |name: &str| issued[name].as_str().unwrap().to_owned();
        Self { key: text("secret"), secret: text("signing_secret") }
    }

    fn sign(&self, user: &str) -> String {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes()), user.as_bytes());
        tag.as_ref().iter().fold(String::new(), |mut hex, byte| {
            write!(hex, "{byte:02x}").unwrap();
            hex
        })
    }

    /// Says all there is to say about `user`; gives the places of the calls that were rejected.
    async fn speaks_for(&self, shop: &Shop, user: &str, signature: &str) -> Vec<Value> {
        let traits = json!({"email": "new@shop.example", "plan": "pro", "telegram_id": "new-chat"});
        let device = json!({"endpoint": "https://push.example/new", "keys": {"auth": "a", "p256dh": "b"}});
        let consent = json!({"purpose": "ads", "status": "granted"});
        let batch = json!([
            {"type": "identify", "userId": user, "traits": traits, "context": {"device": device}},
            {"type": "track", "userId": user, "event": "Cart Filled"},
            {"type": "track", "userId": user, "event": " Consent Changed ", "properties": consent},
            {"type": "alias", "userId": user, "previousId": "bo"},
        ]);
        let body = json!({"writeKey": self.key, "batch": batch, "context": {"userHash": signature}}).to_string();
        let reply = shop.ask("/v1/b", &["-H", PAGE], body.as_bytes()).await;
        assert_eq!(reply.status, 200, "{reply:?}");
        reply.json()["rejected"].as_array().into_iter().flatten().map(|call| call["index"].clone()).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_what_the_site_has_signed_acts() {
    let shop = Shop::start(1, "").await;
    let documents = shop.cluster.folder().join("cart.yaml");
    std::fs::write(&documents, DOCUMENTS).unwrap();
    shop.operator.does(&format!("apply -f {}", documents.display())).await;
    let old = Site::by(&shop, "create site --browser --origin https://*.shop.example").await;
    let site = Site::by(&shop, "rotate site").await;
    for (user, signature, is_signed) in [
        ("ada", site.sign("ada"), true),
        ("cem", old.sign("cem"), true),
        ("dana", site.sign("ada"), false),
        ("eva", String::new(), false),
    ] {
        shop.operator.does(&format!("event send {user} --trait email=old@shop.example")).await;
        let rejected = site.speaks_for(&shop, user, &signature).await;
        assert_eq!(rejected, if is_signed { vec![] } else { vec![2, 3] }, "{user}");
        let known = shop.operator.does(&format!("customer get {user}")).await;
        let acted =
            ["new@shop.example", "new-chat", "push.example/new", "granted", "cart"].map(|word| known.contains(word));
        assert!(acted == [is_signed; 5] && known.contains("\"pro\""), "{known}");
        let events = json!(shop.events(user).await).to_string();
        assert!(events.contains("Cart Filled") && !events.contains("userHash"), "{events}");
    }
    let health = shop.operator.does("cluster health").await;
    let warned = [
        "is missing, so this event from API key `site` triggers nothing and loses traits.email, traits.telegram_id, \
         context.device.endpoint",
        "is not the HMAC",
    ];
    assert!(warned.iter().all(|warning| health.contains(warning)), "{health}");
    let told = [shop.operator.does("key list -o json").await, shop.operator.does("cluster audit").await].concat();
    assert!(told.contains("[browser, https://*.shop.example]") && !told.contains(&site.secret), "{told}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_is_for_its_own_pages() {
    let shop = Shop::start(1, "public.url = 'https://news.shop.example/baton'").await;
    let site = Site::by(&shop, "create site --browser --origin https://www.shop.example").await;
    Site::by(&shop, "create blog --browser --origin https://blog.example").await;
    let call = json!({"writeKey": site.key, "anonymousId": "visitor"}).to_string();
    let asks = [
        "-X",
        "OPTIONS",
        "-H",
        "access-control-request-method: POST",
        "-H",
        "access-control-request-headers: authorization",
    ];
    for (origin, is_known, status) in [
        ("https://www.shop.example", true, 200),
        ("https://blog.example", true, 403),
        ("https://other.example", false, 403),
    ] {
        let page = ["-H", &format!("origin: {origin}")];
        let preflight = shop.ask("/baton/v1/p", &[&page[..], &asks].concat(), b"").await;
        assert_eq!((preflight.status, preflight.header("access-control-allow-headers")), (200, Some("authorization")));
        let reply = shop.ask("/baton/v1/p", &page, call.as_bytes()).await;
        let allowed = [&preflight, &reply].map(|reply| reply.header("access-control-allow-origin"));
        assert_eq!((reply.status, allowed), (status, [is_known.then_some(origin); 2]), "{origin}");
    }
    assert_eq!(shop.ask("/v1/s", &[], call.as_bytes()).await.status, 200, "an app names no origin");
    assert_eq!(shop.events("visitor").await.len(), 2);
    assert!(!shop.operator.does("cluster health").await.contains("userHash"), "nobody signs for a visitor");
    let settings = shop.ask(&format!("/v1/projects/{}/settings", site.key), &["-H", PAGE], b"").await.json();
    let to = &settings["integrations"]["Segment.io"];
    assert_eq!(
        json!([to["apiKey"], to["protocol"], to["apiHost"]]),
        json!([site.key, "https", "news.shop.example/baton/v1"])
    );
}
