//! The node that reads is killed twice. Before its successor gets a record, the source has changed so that its events have other message
//! ids, and the second time addresses have gone to other customers. Still each record is one event, in the order of its customer.
//!
//! `BATON_RECORDS=1000000` sets the size of the topic.

use async_nats::jetstream::stream;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::events::identify;
use tests::waiting::eventually;

use super::{Kind, LINE, Shop, start_broker};
use crate::Skipped;

const RECORDS: usize = 9_000;
const RECORDS_OF_A_CUSTOMER: usize = 250;

pub(crate) async fn each_record_counts_once(kind: Kind) -> Result<String, Skipped> {
    let records = std::env::var("BATON_RECORDS").map_or(RECORDS, |records| records.parse().unwrap());
    let customers = records / RECORDS_OF_A_CUSTOMER;
    let server = start_broker(kind, stream::Config::default()).await?;
    let mut shop = Shop::start(3, &server.connection()).await;
    give_addresses(&shop, customers, None, "c").await;
    server.produce(vec![("c0".to_owned(), "no JSON".to_owned())]).await;
    shop.reads(&server, "").await;
    let record = |n: usize| {
        let customer = n % customers;
        let by = if customer.is_multiple_of(2) { r#""user":"c"# } else { r#""email":"c"# };
        (format!("c{customer}"), format!(r#"{{{by}{customer}","n":{n}}}"#))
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
        let lines = format!("{}{LINE}", "{when: 'false', customer: item.user, event: Never}, ".repeat(kills));
        shop.operator.applies(&format!("{{kind: Source, id: orders, {}, events: [{lines}]}}", server.origin(""))).await;
        if kills == 2 {
            give_addresses(&shop, customers, Some("c"), "heir").await;
        }
        server.signal("CONT").await;
    }
    server.produce((2 * records / 3..records).map(record).collect()).await;
    let status = shop.until("all is read", |status| status.payloads > records as u64).await;
    assert_eq!((status.events, status.set_aside), (records as u64, 1), "{status:?}");
    let [bad] = &status.leftovers[..] else { panic!("{status:?}") };
    assert!(bad.excerpt == "no JSON" && bad.offset.is_some() && bad.reason.contains("not JSON"), "{bad:?}");
    for customer in 0..customers {
        let found =
            [shop.orders(&format!("c{customer}")).await, shop.orders(&format!("heir{customer}")).await].concat();
        assert!(found.iter().copied().eq((customer..records).step_by(customers)), "c{customer}: {found:?}");
    }
    assert!(!shop.orders("heir1").await.is_empty());
    Ok(format!("{records} records are one event each, in order"))
}

/// The address `c7` goes to the customer whose id is `to` and 7.
async fn give_addresses(shop: &Shop, customers: usize, from: Option<&str>, to: &str) {
    let state = |prefix: &str, n: usize, email: Value| identify(&format!("{prefix}{n}"), to, &json!({"email": email}));
    let given = (0..customers).map(|n| state(to, n, format!("c{n}").into()));
    let taken = from.into_iter().flat_map(|from| (0..customers).map(move |n| state(from, n, Value::Null)));
    let events: Vec<pb::Event> = given.chain(taken).collect();
    for some in events.chunks(500) {
        assert!(
            shop.client
                .ingest(some.to_vec())
                .await
                .iter()
                .all(|answer| matches!(answer, baton_client::Answer::Accepted(_) | baton_client::Answer::Duplicate))
        );
    }
}
