//! Tests where a source resumes after the broker has lost records, and after a restore.

use async_nats::jetstream::stream;
use baton_local_cluster::get;
use ring::rand::{SecureRandom, SystemRandom};
use tests::waiting::eventually;

use super::{BrokerFixture, EVENT_MAPPING, TestBrokerKind, ada_records, start_broker};
use crate::Skipped;

const BUSY_RECORDS: usize = 12_000;

pub(crate) async fn lost_records_are_reported(kind: TestBrokerKind) -> Result<String, Skipped> {
    let server = start_broker(kind, stream::Config { max_bytes: 5 << 20, ..stream::Config::default() }).await?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    server.produce(ada_records(0..3)).await;
    shop.publish_source(&server, "").await;
    shop.until("all is read", |status| status.events == 3).await;
    shop.publish_source(&server, "paused: true").await;
    shop.until("it rests", |status| status.paused && status.partitions.iter().all(|it| it.end_offset.is_none())).await;
    let mut noise = vec![0; 100_000];
    let large = |_| {
        SystemRandom::new().fill(&mut noise).unwrap();
        ("ada".to_owned(), format!("{:x}", bytes::Bytes::copy_from_slice(&noise)))
    };
    server.produce([ada_records(3..5), (0..80).map(large).collect(), ada_records(5..7)].concat()).await;
    shop.publish_source(&server, "").await;
    let status = shop.until("the rest is read", |status| status.events == 5).await;
    assert_eq!(shop.orders("ada").await, [0, 1, 2, 5, 6]);
    let lost: u64 = status.partitions.iter().map(|partition| partition.lost_records).sum();
    assert_eq!(lost + status.payloads, 87);
    let health = shop.operator.try_run("cluster health").await.unwrap_err();
    assert!(health.contains(&format!("{lost} records were deleted before they were read")), "{health}");
    let metric = format!("baton_source_lost_records{{source=\"orders\"}} {lost}");
    let metrics = async || get(shop.cluster.node(1).http(), "/metrics").await.unwrap().body;
    eventually("it is measured", async || metrics().await.contains(&metric).then_some(())).await;
    Ok(format!("{lost} records"))
}

/// The new topic has passed the stored offset before Baton sees it. It is on another server, since the Kafka broker of
/// the tests cannot delete a topic.
pub(crate) async fn a_recreated_topic_is_read_from_its_beginning(kind: TestBrokerKind) -> Result<String, Skipped> {
    let old = start_broker(kind, stream::Config::default()).await?;
    let shop = BrokerFixture::start(1, &old.connection()).await;
    let directory = tempfile::tempdir().unwrap();
    old.produce(ada_records(0..5)).await;
    shop.publish_source(&old, "").await;
    shop.until("all is read", |status| status.events == 5).await;
    let backup = directory.path().join("backup");
    shop.operator.run(&format!("backup {}", backup.display())).await;
    drop(shop);

    let new = start_broker(kind, stream::Config::default()).await?;
    old.produce(ada_records(5..13)).await;
    new.produce(ada_records(5..13)).await;
    for (server, is_recreated) in [(old, false), (new, true)] {
        let shop = BrokerFixture::start(1, &server.connection()).await;
        shop.operator.restore(backup.to_str().unwrap()).await;
        shop.until("the rest is read", |status| status.events == 13).await;
        assert!(shop.orders("ada").await.into_iter().eq(0..13));
        let health = shop.operator.try_run("cluster health").await.unwrap_or_else(|output| output);
        assert_eq!(health.contains("the topic was recreated"), is_recreated, "{health}");
        let metric = format!("baton_source_lost_records{{source=\"orders\"}} {}", u8::from(is_recreated));
        let metrics = async || get(shop.cluster.node(1).http(), "/metrics").await.unwrap().body;
        eventually("it is measured", async || metrics().await.contains(&metric).then_some(())).await;
    }
    Ok("no record is skipped".to_owned())
}

pub(crate) async fn reading_resumes_after_a_restore() -> Result<String, Skipped> {
    let server = start_broker(TestBrokerKind::Kafka, stream::Config::default()).await?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    let directory = tempfile::tempdir().unwrap();
    server.produce(ada_records(0..3)).await;
    let source = format!("{{kind: Source, id: orders, {}, events: [{EVENT_MAPPING}]}}", server.origin("start: latest"));
    shop.operator.apply(&source).await;
    shop.until("it has begun", |status| status.partitions.iter().any(|partition| partition.next_offset == 3)).await;
    server.produce(ada_records(3..6)).await;
    shop.until("all is read", |status| status.events == 3).await;
    let backup = directory.path().join("backup");
    // Records keep arriving, so the backup captures each shard at a different point.
    let record = |n: usize| (format!("c{}", n % 20), format!(r#"{{"user":"c{}","n":{n}}}"#, n % 20));
    server.produce((0..BUSY_RECORDS).map(record).collect()).await;
    shop.until("some are taken", |status| status.events > 3).await;
    shop.operator.run(&format!("backup {}", backup.display())).await;
    let cluster_id = shop.cluster.cluster_id().map(str::to_owned);
    drop(shop);

    server.produce(ada_records(6..9)).await;
    let restored = BrokerFixture::start_as(cluster_id, 1, &server.connection(), "").await;
    restored.operator.restore(backup.to_str().unwrap()).await;
    restored.until("the rest is read", |status| status.events == 6 + BUSY_RECORDS as u64).await;
    assert!(restored.orders("ada").await.into_iter().eq(3..9));
    for customer in 0..20 {
        assert!(restored.orders(&format!("c{customer}")).await.into_iter().eq((customer..BUSY_RECORDS).step_by(20)));
    }
    Ok("what came after the backup is there again, and nothing from before the source".to_owned())
}
