//! The node that reads is killed twice. Before its successor gets a record, the source has changed so that its events
//! have other message ids, and the second time addresses lead to other customers. Still each record is one event, in
//! the order of its customer.
//!
//! `BATON_RECORDS=1000000` sets the size of the topic.

use async_nats::jetstream::stream;
use baton_client::Answer;
use serde_json::json;
use tests::events::identify;
use tests::waiting::eventually;

use super::{BrokerFixture, EVENT_MAPPING, TestBrokerKind, start_broker};
use crate::Skipped;

const RECORDS: usize = 9_000;
const RECORDS_OF_A_CUSTOMER: usize = 250;

pub(crate) async fn each_record_counts_once(kind: TestBrokerKind) -> Result<String, Skipped> {
    let records = std::env::var("BATON_RECORDS").map_or(RECORDS, |records| records.parse().unwrap());
    let customers = (records / RECORDS_OF_A_CUSTOMER).next_multiple_of(2);
    let server = start_broker(kind, stream::Config::default()).await?;
    let mut shop = BrokerFixture::start(3, &server.connection()).await;
    set_addresses(&shop, customers, true).await;
    server.produce(vec![("c0".to_owned(), "no JSON".to_owned())]).await;
    shop.publish_source(&server, "").await;
    let record = |n: usize| {
        let id = format!("c{}", n % customers);
        let heir = format!("heir{}", n % customers);
        let by = if n.is_multiple_of(2) { "user" } else { "email" };
        (id.clone(), json!({by: id, "otherwise": heir, "n": n}).to_string())
    };
    for kills in 1..=2 {
        let before = shop.until("all is read", |status| status.payloads > ((kills - 1) * records / 3) as u64).await;
        let known = shop.orders("c0").await.len();
        server.produce(((kills - 1) * records / 3..kills * records / 3).map(record).collect()).await;
        eventually("some are taken", async || (shop.orders("c0").await.len() > known).then_some(())).await;
        let reader = shop.number_of(before.partitions[0].node).await;
        shop.cluster.node_mut(reader).kill().await.unwrap();
        server.signal("STOP").await;
        shop.cluster.node_mut(reader).start().unwrap();
        let lines = format!("{}{EVENT_MAPPING}", "{when: 'false', customer: item.user, event: Never}, ".repeat(kills));
        shop.operator.apply(&format!("{{kind: Source, id: orders, {}, events: [{lines}]}}", server.origin(""))).await;
        if kills == 2 {
            set_addresses(&shop, customers, false).await;
        }
        server.signal("CONT").await;
    }
    server.produce((2 * records / 3..records).map(record).collect()).await;
    let status = shop.until("all is read", |status| status.payloads > records as u64).await;
    assert_eq!((status.events, status.set_aside), (records as u64, 1), "{status:?}");
    let [bad] = &status.leftovers[..] else { panic!("{status:?}") };
    assert!(bad.excerpt == "no JSON" && bad.offset.is_some() && bad.reason.contains("not valid UTF-8 JSON"), "{bad:?}");
    for customer in 0..customers {
        let found =
            [shop.orders(&format!("c{customer}")).await, shop.orders(&format!("heir{customer}")).await].concat();
        assert!(found.iter().copied().eq((customer..records).step_by(customers)), "c{customer}: {found:?}");
    }
    assert!(!shop.orders("heir1").await.is_empty());
    Ok(format!("{records} records are one event each, in order"))
}

/// Sets each customer's address to their id if `have` is true, and removes it otherwise.
async fn set_addresses(shop: &BrokerFixture, customers: usize, have: bool) {
    let state = |n| {
        let id = format!("c{n}");
        identify(&id, &have.to_string(), &json!({"email": have.then_some(&id)}))
    };
    let answers = shop.client.ingest((0..customers).map(state).collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)));
}
