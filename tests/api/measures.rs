//! The example measures.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::harness::track;
use crate::statistics::{StatsFixture, columns};

fn at(customer: &str, time: &str, name: &str, properties: &Value) -> pb::Event {
    let timestamp = format!("2023-12-{time}:00Z");
    pb::Event { timestamp, ..track(customer, &format!("{name} {time}"), name, properties) }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_example_measures_what_it_says() {
    let mut shop = StatsFixture::open(3, include_str!("../../journeys/measures.yaml")).await;
    let none = json!({});
    let ticket = |id: &str| json!({"ticket_id": id});
    let topic = json!({"topic": "=refunds"});
    let article = json!({"article": "returns"});
    let events = [
        at("ada", "01T09:00", "Signed Up", &none),
        at("ada", "03T09:00", "Order Completed", &none),
        at("ada", "13T09:00", "Order Completed", &none),
        at("ben", "01T09:00", "Signed Up", &none),
        at("ben", "02T09:00", "Ticket Resolved", &ticket("t1")),
        at("ben", "02T10:00", "Ticket Opened", &ticket("t2")),
        at("ben", "03T09:00", "Ticket Opened", &ticket("t1")),
        at("cleo", "04T09:00", "Question Asked", &topic),
        at("cleo", "04T10:00", "Question Asked", &json!({"topic": "sizes"})),
        at("cleo", "04T11:00", "Question Asked", &topic),
        at("dan", "05T09:00", "Article Opened", &article),
        at("dan", "05T09:02", "Article Closed", &article),
        at("dan", "06T09:00", "Survey Answered", &json!({"question": "effort", "answer": 2, "journey": "help"})),
        at("eve", "06T09:00", "Survey Answered", &json!({"question": "effort", "answer": 5, "journey": "help"})),
        at("eve", "07T09:00", "Survey Answered", &json!({"question": "taste", "answer": 7})),
    ];
    shop.ingest(events.clone()).await;
    shop.caller.client().ingest(events.into()).await;
    shop.cluster.node_mut(2).restart().await.unwrap();
    shop.caller.until_settled().await;

    assert_eq!(
        columns(&shop.json("measure").await["rows"], &["measure", "count", "mean", "started", "not_arrived"]),
        json!([
            ["effort", 2, 3.5, 0, 0],
            ["reading-time", 1, 120, 1, 0],
            ["recency", 1, 864_000, 2, 1],
            ["reopened-tickets", 1, 86_400, 1, 0],
            ["repeated-questions", 1, 7_200, 3, 2],
            ["time-to-first-value", 1, 172_800, 2, 1]
        ])
    );
    let effort = shop.json("measure effort --by-day").await["rows"].take();
    assert_eq!(columns(&effort, &["start_time", "group"])[1], json!(["2023-12-05T18:30:00Z", "help"]));
    assert_eq!(columns(&effort[1]["buckets"], &["up_to", "count"]), json!([[2, 1], [5, 1]]));
    assert!(shop.caller.run("measure repeated-questions --csv").await.contains(",'=refunds,"));
    assert!(shop.caller.try_run("measure efort").await.unwrap_err().contains("did you mean `effort`?"));
}
