//! A recommender gives items that go together, to templates and to callers.

use serde_json::json;

use crate::harness::{eventually, track};
use crate::statistics::StatsFixture;

const DOCUMENTS: &str = "
kind: Catalog
id: products
items: {tea: {name: Tea, stock: 1}, pot: {name: Pot, stock: 1}, cosy: {name: Cosy, stock: 0}, beans: {name: Beans, stock: 1}, mill: {name: Mill, stock: 1}, bag: {name: Bag, stock: 1}}
fallback: {name: Something, stock: 1}
---
kind: Recommender
id: also-bought
catalog: products
from: [{event: Ordered, items: event.properties.products.sku}]
where: item.stock > 0
fallback: [gone, bag]
learn: {every: 365d}
---
kind: Template
id: picks
text: '{% for item in vars.picks %}{{ item.name }} ({{ item.reason }}{% if item.because %} to {{ item.because.name }}{% endif %}) {% endfor %}'
vars: {picks: {recommender: also-bought, count: 2}}
---
{kind: Journey, id: offer, category: service, entry: {event: Looked}, steps: [{id: tell, message: {channel: bell, template: picks, vars: {picks: context.cart}}}]}
";

async fn order(shop: &StatsFixture, orders: impl Iterator<Item = (String, &str)>) {
    let order = |(customer, skus): (String, &str)| {
        let products: Vec<_> = skus.split(' ').map(|sku| json!({"sku": sku})).collect();
        track(&customer, skus, "Ordered", &json!({"products": products}))
    };
    shop.ingest(orders.map(order)).await;
}

/// The text of the message that follows a look at a cart.
async fn message(shop: &StatsFixture, customer: &str, cart: &[&str]) -> String {
    shop.ingest([track(customer, "looked", "Looked", &json!({"cart": cart}))]).await;
    let sent = async || {
        let message = shop.json(&format!("message list --customer {customer}")).await["messages"][0].take();
        message["id"].as_str().filter(|_| message["state"] == "accepted").map(str::to_owned)
    };
    let id = eventually("the message is sent", sent).await;
    shop.caller.run(&format!("message show {customer} {id}")).await
}

async fn recommended(shop: &StatsFixture, options: &str) -> String {
    let picks = shop.json(&format!("model recommend also-bought {options}")).await["recommendations"].take();
    let ids: Vec<_> = picks.as_array().unwrap().iter().map(|pick| pick["item"]["id"].as_str().unwrap()).collect();
    ids.join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn items_in_stock_are_recommended_with_their_reasons() {
    let shop = StatsFixture::open(3, DOCUMENTS).await;
    order(&shop, ["ada", "ben"].into_iter().map(|id| (id.to_owned(), "tea"))).await;
    assert!(shop.caller.run("model fit also-bought").await.contains("2 have any, and 0 have two"));
    assert!(message(&shop, "ben", &[]).await.contains("Bag (fallback)"));

    for skus in [["tea", "beans"], ["pot cosy unlisted", "mill"]] {
        order(&shop, (0..80).map(|number| (format!("c{number}"), skus[usize::from(number >= 30)]))).await;
    }
    let proposal = shop.json("model fit also-bought").await["proposal"].take();
    shop.caller.run(&format!("proposal approve {proposal}")).await;
    let quality = shop.json("model show also-bought").await["fits"][0]["quality"][0].take();
    assert!(quality["fit"].as_f64().unwrap() > 0.9, "{quality}");

    // Older events are on disk by then.
    shop.ingest((0..8).map(|number| track("ada", &format!("visit {number}"), "Visited", &json!({})))).await;
    let text = message(&shop, "ada", &[]).await;
    assert!(text.contains("Pot (similar to Tea) Beans (popular)"), "{text}");
    let preview = shop.caller.run("template preview picks --customer ada").await;
    assert!(preview.contains("Pot (similar to Tea)"), "{preview}");
    assert!(message(&shop, "cy", &["mill"]).await.contains("Beans (similar to Mill)"));

    assert_eq!(recommended(&shop, "--customer ada --count 9").await, "pot beans mill bag");
    assert_eq!(recommended(&shop, "--item beans --count 1").await, "mill");
    assert_eq!(recommended(&shop, "--customer nobody --count 2").await, "beans mill");
    assert!(shop.caller.try_run("delete catalog products").await.unwrap_err().contains("also-bought"));
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_failing_service_nor_large_items_cost_the_message() {
    let large = format!("{{name: Large, stock: 1, text: {}}}", "x".repeat(15_000));
    let items = ["a", "b", "c", "d", "e"].map(|id| format!("{id}: {large}, ")).concat();
    let documents = DOCUMENTS
        .replace("items: {tea", &format!("http: {{url: 'https://shop.example/{{id}}'}}\nitems: {{{items}tea"))
        .replace("[gone, bag]", "[gone, a, b, c, d, e]");
    let shop = StatsFixture::open(1, &documents.replace("count: 2", "count: 5")).await;
    shop.ingest([track("ada", "visit", "Visited", &json!({}))]).await;
    let preview = shop.json("template preview picks --customer ada").await;
    assert_eq!(preview["text"].as_str().unwrap().matches("Large (fallback)").count(), 4);
}
