//! The lists of a merged customer follow the times of both customers' events.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::events::track;

use super::CampaignFixture;
use crate::harness::accepted;

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_keeps_the_newest_change_of_each_list() {
    let shop = CampaignFixture::start().await;
    for (minute, (id, list, status)) in [
        ("ada", "left-by-other", "added"),
        ("bob", "left-by-other", "removed"),
        ("bob", "left-by-primary", "added"),
        ("ada", "left-by-primary", "removed"),
        ("ada", "rejoined", "removed"),
        ("bob", "rejoined", "added"),
        ("ada", "own", "added"),
    ]
    .into_iter()
    .enumerate()
    {
        let event = track(id, &minute.to_string(), "List Changed", &json!({"list": list, "status": status}));
        let timestamp = format!("2026-03-02T08:0{minute}:00Z");
        accepted(shop.node.connection(), vec![pb::Event { timestamp, ..event }]).await;
    }
    shop.caller.run("customer merge bob ada --reason duplicate").await;
    let customer: Value = shop.caller.run("customer get ada -o json").await.parse().unwrap();
    assert_eq!(customer["traits"]["lists"], json!(["own", "rejoined"]), "{customer}");
}
