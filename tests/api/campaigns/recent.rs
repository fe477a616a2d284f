//! Variables that show the items of a customer's latest events.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::track;

use super::reports::assert_shows;
use super::{CampaignFixture, NOW, journey};
use crate::harness::accepted;

const NEWSLETTER: &str = "
{kind: Catalog, id: teas, fallback: {name: Unknown},
 items: {a: {name: Assam}, b: {name: Bancha}, c: {name: Ceylon}, d: {name: Darjeeling}, t: {name: Taster}}}
---
kind: Template
id: note
subject: News
text: '{% for tea in vars.viewed %}{{ tea.name }}/{{ tea.reason }} {% endfor %}[{{ vars.ids | join: \" \" }}]'
vars:
  viewed:
    catalog: teas
    count: 2
    recent:
      event: Viewed
      items: event.properties.tea
      where: '!has(event.properties.gift)'
      within: 14d
      except: {event: Paid, items: event.properties.lines.tea}
      fallback: [t]
  ids: {count: 2, recent: {event: Viewed, items: event.properties.tea}}
";

fn view(customer: &str, number: usize, tea: &str) -> pb::Event {
    track(customer, &format!("view-{number}"), "Viewed", &json!({"tea": tea}))
}

fn dated(event: pb::Event, day: &str) -> pb::Event {
    pb::Event { timestamp: format!("2026-{day}T12:00:00Z"), historical: true, ..event }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newsletter_shows_what_each_reader_viewed_and_has_not_bought_since() {
    let mut shop = CampaignFixture::start().await;
    let views = |customer, teas: &str| -> Vec<_> {
        teas.split(' ').enumerate().map(|(number, tea)| view(customer, number, tea)).collect()
    };
    let paid = |customer| track(customer, "paid", "Paid", &json!({"lines": [{"tea": "b"}, {"tea": "c"}]}));
    let pages = (0..300).map(|number| track("buried", &format!("page-{number}"), "Page", &json!({})));
    // These arrive newest first, as in many exports.
    let imported = ["03-01", "02-28", "02-27"].into_iter().zip(views("imported", "d c b"));
    let imported = imported.map(|(day, event)| dated(event, day));
    let older = (10..60).map(|number| dated(view("imported", number, "a"), "02-20"));
    let events: [(&str, Vec<_>); 7] = [
        ("bought", [views("bought", "a b c"), vec![paid("bought"), view("bought", 9, "c")]].concat()),
        ("buried", views("buried", "a b").into_iter().chain(pages).collect()),
        ("gift", vec![view("gift", 0, "a"), track("gift", "gift", "Viewed", &json!({"tea": "b", "gift": true}))]),
        ("gone", views("gone", "a v w x y")),
        ("imported", imported.chain(older).collect()),
        ("lapsed", vec![dated(view("lapsed", 0, "a"), "01-05")]),
        ("repeats", views("repeats", "a b c b b c")),
    ];
    for (customer, events) in events {
        shop.join(customer, json!({})).await;
        for batch in events.chunks(20) {
            accepted(shop.node.connection(), batch.to_vec()).await;
        }
    }
    // The older events are now only on disk.
    shop.crash().await;
    shop.apply(&[NEWSLETTER, &journey("news", NOW)].join("\n---\n")).await;
    assert_eq!(
        shop.sent_by("02T10:00").await,
        [
            "bought Ceylon/recent Assam/recent [c b]",
            "buried Bancha/recent Assam/recent [b a]",
            "gift Assam/recent [b a]",
            "gone Assam/recent [y x]",
            "imported Darjeeling/recent Ceylon/recent [d c]",
            "lapsed Taster/fallback [a]",
            "repeats Ceylon/recent Bancha/recent [c b]",
        ]
    );

    // The message keeps its selection, while a preview has the latest.
    accepted(shop.node.connection(), vec![view("repeats", 9, "d")]).await;
    let id = shop.json("message list --customer repeats").await["messages"][0]["id"].take();
    let shown = shop.words(&format!("message show repeats {}", id.as_str().unwrap())).await;
    assert_shows(&shown, &["Ceylon/recent Bancha/recent [c b]"]);
    assert_shows(&shop.words("template preview note --customer repeats").await, &["Darjeeling/recent Ceylon/recent"]);
}
