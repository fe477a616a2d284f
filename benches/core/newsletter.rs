//! The documents of a shop's newsletter.

use serde_json::{Value, json};

/// What every issue needs. The channel uses the provider `relay`.
pub const LIST: &str = "
{kind: Channel, id: email, type: email, providers: [relay]}
---
{kind: Topic, id: news, default: unsubscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Segment, id: subscribers, rule: {subscribed: news}}
---
{kind: Brand, id: default, name: Garden Shop, logo: 'https://shop.example/logo.png', address: '2 Orchard Lane'}
";

/// The content of an email with one line of text.
pub fn one_line() -> Value {
    json!({"text": "Dear {{ customer.first_name }}, the seeds have arrived. {{ unsubscribe_url }}"})
}

/// The content of a designed email: 20 blocks, with 20 tracked links and UTM parameters.
pub fn designed() -> Value {
    let paragraph =
        "Sow them indoors now – they’ll need **warmth**, plenty of light, and a little water on every second day. ";
    let mut blocks = vec![
        json!({"image": "https://shop.example/beds.jpg", "description": "Beds", "link": "https://shop.example/"}),
        json!({"text": "Dear {{ customer.first_name }}, these are [our new seeds](https://shop.example/seeds)."}),
    ];
    for plant in ["basil", "chard", "fennel", "leek", "pepper", "tomato"] {
        let page = format!("https://shop.example/seeds/{plant}");
        let text = format!("{}[How to grow it]({page}/guide)", paragraph.repeat(3));
        blocks.extend([
            json!({"heading": format!("Time for {plant}")}),
            json!({"image": format!("{page}.jpg"), "description": plant, "link": page, "text": text}),
            json!({"button": "Order seeds", "link": format!("{page}/order")}),
        ]);
    }
    json!({"blocks": blocks, "track": {"opens": true, "clicks": true, "consent": "marketing"}, "utm": {"source": "news"}})
}

/// A template and its broadcast to all subscribers, which both have this id. `at` is a date or `now`.
pub fn issue(id: &str, mut content: Value, at: &str) -> String {
    content["kind"] = "Template".into();
    content["id"] = id.into();
    content["subject"] = "New seeds".into();
    let journey = json!({
        "kind": "Journey", "id": id, "category": "marketing", "topic": "news", "purpose": "marketing",
        "entry": {"schedule": {"at": at, "audience": {"segment": "subscribers"}}},
        "steps": [{"id": "send", "message": {"channel": "email", "template": id}}],
    });
    format!("{content}\n---\n{journey}")
}
