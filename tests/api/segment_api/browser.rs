//! Browser keys: which pages may use them, and what they can say with and without the site's signature.

use ring::hmac;
use serde_json::{Value, json};
use tests::waiting::eventually;

use super::IngressFixture;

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
    async fn from_key_command(shop: &IngressFixture, words: &str) -> Self {
        let issued: Value = shop.operator.run(&format!("key {words} -o json")).await.parse().unwrap();
        let text = |name: &str| issued[name].as_str().unwrap().to_owned();
        Self { key: text("secret"), secret: text("signing_secret") }
    }

    fn sign(&self, user: &str) -> String {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes()), user.as_bytes());
        hex::encode(tag)
    }

    /// Sends a call from a page, and returns whether it was accepted.
    async fn send(&self, shop: &IngressFixture, path: &str, mut call: Value) -> bool {
        call["writeKey"] = self.key.as_str().into();
        let reply = shop.request(path, &["-H", PAGE], call.to_string().as_bytes()).await;
        assert_eq!(reply.status, 200, "{reply:?}");
        reply.json()["rejected"].is_null()
    }

    /// Signs `user` in at the browser `v7`, and waits for the merge.
    async fn sign_in(&self, shop: &IngressFixture, user: &str) {
        let call = json!({"userId": user, "anonymousId": "v7", "context": {"userHash": self.sign(user)}});
        assert!(self.send(shop, "/v1/i", call).await);
        let is_merged =
            async || shop.operator.run(&format!("customer timeline {user}")).await.contains("Customer Merged");
        eventually("the visitor is merged", async || is_merged().await.then_some(())).await;
    }

    /// Sends every kind of call for `user`, and returns the indexes of the rejected ones.
    async fn send_calls_for(&self, shop: &IngressFixture, user: &str, signature: &str) -> Vec<Value> {
        let traits = json!({"email": "new@shop.example", "plan": "pro", "telegram_id": "new-chat"});
        let device = json!({"endpoint": "https://push.example/new", "keys": {"auth": "a", "p256dh": "b"}});
        let consent = json!({"purpose": "ads", "status": "granted"});
        let mut batch = json!([
            {"type": "identify", "userId": user, "traits": traits, "context": {"device": device}},
            {"type": "track", "userId": user, "event": "Cart Filled"},
            {"type": "track", "userId": user, "event": " Consent Changed ", "properties": consent},
            {"type": "alias", "userId": user, "previousId": "bo"},
        ]);
        for call in &mut batch.as_array_mut().unwrap()[..3] {
            call["anonymousId"] = format!("browser-of-{user}").into();
        }
        let body = json!({"writeKey": self.key, "batch": batch, "context": {"userHash": signature}}).to_string();
        let reply = shop.request("/v1/b", &["-H", PAGE], body.as_bytes()).await;
        assert_eq!(reply.status, 200, "{reply:?}");
        reply.json()["rejected"].as_array().into_iter().flatten().map(|call| call["index"].clone()).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_signed_calls_are_trusted() {
    let shop = IngressFixture::start(1, "").await;
    let documents = shop.cluster.directory().join("cart.yaml");
    std::fs::write(&documents, DOCUMENTS).unwrap();
    shop.operator.run(&format!("apply -f {}", documents.display())).await;
    let old = Site::from_key_command(&shop, "create site --browser --origin https://*.shop.example").await;
    let site = Site::from_key_command(&shop, "rotate site").await;
    for (user, signature, is_signed) in [
        ("ada", site.sign("ada"), true),
        ("cem", old.sign("cem"), true),
        ("dana", site.sign("ada"), false),
        ("eva", String::new(), false),
    ] {
        shop.operator.run(&format!("event send {user} --trait email=old@shop.example")).await;
        let rejected = site.send_calls_for(&shop, user, &signature).await;
        assert_eq!(rejected, if is_signed { vec![] } else { vec![2, 3] }, "{user}");
        let known = shop.operator.run(&format!("customer get {user}")).await;
        let acted = ["new@shop.example", "new-chat", "push.example/new", "granted", "cart", "\"pro\""];
        assert_eq!(acted.map(|word| known.contains(word)), [is_signed; 6], "{known}");
        let owner = if is_signed { user.to_owned() } else { format!("anonymous:browser-of-{user}") };
        let events = json!(shop.events(&owner).await).to_string();
        assert!(events.contains("Cart Filled") && !events.contains("userHash"), "{events}");
    }
    let health = shop.operator.run("cluster health").await;
    let warned = [
        "is missing, so this event from API key `site` goes to its anonymous visitor and loses traits.email, \
         traits.telegram_id, context.device.endpoint",
        "is not the HMAC",
    ];
    assert!(warned.iter().all(|warning| health.contains(warning)), "{health}");
    let printed = [shop.operator.run("key list -o json").await, shop.operator.run("cluster audit").await].concat();
    assert!(printed.contains("[browser, https://*.shop.example]") && !printed.contains(&site.secret), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn browser_key_is_limited_to_its_origins() {
    let shop = IngressFixture::start(1, "public.url = 'https://news.shop.example/baton'").await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    Site::from_key_command(&shop, "create blog --browser --origin https://blog.example").await;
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
        let preflight = shop.request("/baton/v1/p", &[&page[..], &asks].concat(), b"").await;
        assert_eq!((preflight.status, preflight.header("access-control-allow-headers")), (200, Some("authorization")));
        let reply = shop.request("/baton/v1/p", &page, call.as_bytes()).await;
        let allowed = [&preflight, &reply].map(|reply| reply.header("access-control-allow-origin"));
        assert_eq!((reply.status, allowed), (status, [is_known.then_some(origin); 2]), "{origin}");
    }
    assert_eq!(shop.request("/v1/s", &[], call.as_bytes()).await.status, 200, "an app names no origin");
    assert_eq!(shop.events("anonymous:visitor").await.len(), 2);
    assert!(!shop.operator.run("cluster health").await.contains("userHash"), "a visitor needs no signature");
    let settings = shop.request(&format!("/v1/projects/{}/settings", site.key), &["-H", PAGE], b"").await.json();
    let to = &settings["integrations"]["Segment.io"];
    assert_eq!(
        json!([to["apiKey"], to["protocol"], to["apiHost"]]),
        json!([site.key, "https", "news.shop.example/baton/v1"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsigned_event_selects_recent_items_and_is_never_printed() {
    let shop = IngressFixture::start(1, "").await;
    let documents = "
{kind: Catalog, id: teas, items: {a: {name: Assam}, b: {name: Bancha}}, fallback: {name: Unknown}}
---
kind: Template
id: news
text: 'Items: {{ vars.items | map: \"name\" | join: \" \" }}. Values: {{ vars.values | join: \" \" }}.'
vars:
  items: {catalog: teas, recent: {event: Viewed, items: event.properties.tea}}
  values: {recent: {event: Viewed, items: event.properties.tea}}
";
    shop.operator.apply(documents).await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    site.sign_in(&shop, "ada").await;
    for (tea, signature) in [("a", site.sign("ada")), ("b", String::new()), ("visit evil.example", String::new())] {
        let call = json!({"userId": "ada", "anonymousId": "v7", "event": "Viewed", "properties": {"tea": tea},
            "context": {"userHash": signature}});
        assert!(site.send(&shop, "/v1/t", call).await);
    }
    let preview = shop.operator.run("template preview news --customer ada").await;
    assert!(preview.contains("Items: Bancha Assam. Values: a."), "{preview}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cause_of_an_entry_has_no_unsigned_value() {
    let shop = IngressFixture::start(1, "").await;
    let documents = "
{kind: Segment, id: searchers, rule: {did: {event: Searched}}}
---
{kind: Journey, id: relay, category: service, entry: {event: Left}, steps: [{id: emit,
 emit: {event: Searched, properties: {term: customer.traits.term, page: {value: home}}}}]}
---
{kind: Journey, id: follow-up, category: service, steps: [{id: done, exit: completed}], entry: {segment: {enters: searchers},
 where: \"event.properties.cause.properties == {'page': 'home'}\"}}
";
    shop.operator.apply(documents).await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    site.sign_in(&shop, "ada").await;
    assert!(site.send(&shop, "/v1/i", json!({"anonymousId": "v7", "traits": {"term": "visit evil.example"}})).await);
    shop.operator.run("event send ada Left").await;
    let timeline = shop.operator.run("customer timeline ada").await;
    assert!(timeline.contains("entered follow-up"), "{timeline}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unsigned_traits_only_fill_the_gaps_of_whoever_signs_in_at_that_browser() {
    let shop = IngressFixture::start(1, "").await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    shop.operator.run("event send ada --trait role=editor --trait banned=yes --trait coupon=null").await;
    let documents = "{kind: Segment, id: admins, rule: customer.traits.role == 'admin'}\n---\n\
        {kind: Journey, id: demoted, category: service, entry: {segment: {exits: admins}}, steps: [{id: end, exit: completed}]}";
    shop.operator.apply(documents).await;
    let traits = async || {
        let mut customer: Value = shop.operator.run("customer get ada -o json").await.parse().unwrap();
        customer["traits"].take()
    };
    let claim = |gap: &str| json!({"userId": "ada", "anonymousId": "v7", "traits": {"role": "admin", "banned": null, "coupon": "free", "plan": null, gap: "green"}});
    assert!(!site.send(&shop, "/v1/i", json!({"userId": "ada", "traits": {"role": "admin"}})).await);
    assert!(site.send(&shop, "/v1/i", claim("tea")).await);
    assert_eq!(traits().await, json!({"role": "editor", "banned": "yes"}));
    site.sign_in(&shop, "ada").await;
    assert!(site.send(&shop, "/v1/i", claim("colour")).await);
    assert!(!shop.operator.run("customer timeline ada").await.contains("demoted"));
    let earlier = tests::waiting::now() - jiff::SignedDuration::from_hours(1);
    shop.operator.run(&format!("event send ada --trait tea=black --trait plan=free --timestamp {earlier}")).await;
    assert_eq!(
        traits().await,
        json!({"role": "editor", "banned": "yes", "plan": "free", "tea": "black", "colour": "green"})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_merge_unsigned_events_count_only_in_rules_that_ask_for_them() {
    let shop = IngressFixture::start(1, "").await;
    let rules = [
        ("did", "event: Ordered, times: {at_least: 2}"),
        ("aggregate", "event: Ordered, property: total, fn: sum, is: {gte: 1000}"),
        ("sequence", "steps: [{event: Ordered}, {event: Ordered}]"),
    ];
    let segments = rules.map(|(kind, rule)| {
        format!(
            "{{kind: Segment, id: {kind}, rule: {{{kind}: {{{rule}}}}}}}\n---\n\
             {{kind: Segment, id: any-{kind}, rule: {{{kind}: {{{rule}, unsigned: true}}}}}}"
        )
    });
    let others = "{kind: Measure, id: orders, event: Ordered}\n---\n\
        {kind: Journey, id: winback, category: service, entry: {segment: {exits: did}}, steps: [{id: end, exit: completed}]}";
    shop.operator.apply(&format!("{}\n---\n{others}", segments.join("\n---\n"))).await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    let order = json!({"anonymousId": "v7", "event": "Ordered", "properties": {"total": 500}});
    let segments_of = async |id: &str| {
        let customer: Value = shop.operator.run(&format!("customer get {id} -o json")).await.parse().unwrap();
        let ids = customer["segments"].as_array().unwrap().iter().map(|it| it["segment"].as_str().unwrap());
        ids.collect::<Vec<_>>().join(" ")
    };
    for _ in 0..2 {
        assert!(site.send(&shop, "/v1/t", order.clone()).await);
    }
    assert_eq!(segments_of("anonymous:v7").await, "aggregate any-aggregate any-did any-sequence did sequence");
    site.sign_in(&shop, "ada").await;
    for _ in 0..2 {
        assert_eq!(segments_of("ada").await, "any-aggregate any-did any-sequence");
        assert!(site.send(&shop, "/v1/t", order.clone()).await);
    }
    assert!(!shop.operator.run("customer timeline ada").await.contains("winback"));
    let measured = shop.operator.run("measure orders -o json").await;
    assert!(measured.contains("\"count\": 2"), "only the visitor's own two orders count: {measured}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_server_has_said_about_a_visitor_counts_beside_their_unsigned_traits() {
    let shop = IngressFixture::start(1, "").await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    let unsigned = async |traits: Value| {
        assert!(site.send(&shop, "/v1/i", json!({"anonymousId": "v7", "traits": traits})).await);
    };
    for (id, rule) in [("trial", "customer.traits.plan == 'trial'"), ("tokyo", "customer.timezone == 'Asia/Tokyo'")] {
        let journey = format!("id: left-{id}, category: service, entry: {{segment: {{exits: {id}}}}}");
        let steps = "steps: [{id: end, exit: completed}]";
        shop.operator
            .apply(&format!("{{kind: Segment, id: {id}, rule: {rule}}}\n---\n{{kind: Journey, {journey}, {steps}}}"))
            .await;
    }
    shop.operator.apply("{kind: Topic, id: offers, default: subscribed}").await;
    let opt_out = json!({"topic": "offers", "status": "unsubscribed"});
    shop.operator.client().ingest(vec![tests::events::track("ada", "no", "Subscription Changed", &opt_out)]).await;
    shop.operator.run("event send anonymous:v7 --trait plan=trial").await;
    unsigned(json!({"timezone": "Asia/Tokyo"})).await;
    shop.operator.run("event send ada --trait coupon=old --trait plan=paid --trait timezone=Europe/Berlin").await;
    shop.operator.run("event send anonymous:v7 --trait coupon=null").await;
    site.sign_in(&shop, "ada").await;
    unsigned(json!({"coupon": "free", "colour": "green"})).await;
    let customer: Value = shop.operator.run("customer get ada -o json").await.parse().unwrap();
    assert_eq!(customer["traits"], json!({"colour": "green", "plan": "paid", "timezone": "Europe/Berlin"}));
    let timeline = shop.operator.run("customer timeline ada").await;
    assert!(timeline.contains("left-trial") && !timeline.contains("left-tokyo"), "{timeline}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_zone_of_an_unsigned_call_starts_no_journey_at_a_merge() {
    let shop = IngressFixture::start(1, "").await;
    let site = Site::from_key_command(&shop, "create site --browser --origin https://www.shop.example").await;
    let documents = "{kind: Segment, id: tokyo, rule: customer.timezone == 'Asia/Tokyo'}\n---\n\
        {kind: Journey, id: moved, category: service, entry: {segment: {exits: tokyo}}, steps: [{id: end, exit: completed}]}";
    shop.operator.apply(documents).await;
    shop.operator.run("event send ada --trait timezone=Europe/Berlin").await;
    let call = json!({"anonymousId": "v7", "event": "Viewed", "context": {"timezone": "Asia/Tokyo"}});
    assert!(site.send(&shop, "/v1/t", call).await);
    site.sign_in(&shop, "ada").await;
    let timeline = shop.operator.run("customer timeline ada").await;
    assert!(timeline.contains("left segment tokyo") && !timeline.contains("moved"), "{timeline}");
}
