//! Tests source behaviour that is specific to NATS.

use async_nats::jetstream::stream::{self, RetentionPolicy};
use tests::broker::{BrokerProcess, PASSWORD};
use tests::waiting::eventually;

use super::{BrokerFixture, EVENT_MAPPING, TestBrokerKind, ada_records, start_broker};
use crate::Skipped;

/// A work queue deletes acknowledged messages, so a message must stay until its event is durable.
pub(crate) async fn a_work_queue_is_emptied() -> Result<String, Skipped> {
    let queue = stream::Config { retention: RetentionPolicy::WorkQueue, ..stream::Config::default() };
    let server = start_broker(TestBrokerKind::Nats, queue).await?;
    let mut shop = BrokerFixture::start(2, &server.connection()).await;
    let context = server.jetstream().await;
    let state = async || context.get_stream("orders").await.unwrap().cached_info().state.clone();
    server.produce(ada_records(0..3)).await;
    shop.operator
        .apply(&format!("{{kind: Source, id: orders, {}, events: [{EVENT_MAPPING}]}}", server.origin("start: latest")))
        .await;
    shop.until("it is refused", |status| status.problems.iter().any(|problem| problem.contains("unread"))).await;
    shop.publish_source(&server, "").await;
    eventually("it is empty", async || (state().await.messages == 0).then_some(())).await;

    let reader = shop.until("all is read", |status| status.events == 3).await.partitions[0].node;
    let other = 3 - shop.number_of(reader).await;
    shop.cluster.node_mut(other).kill().await.unwrap();
    server.produce(ada_records(3..6)).await;
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    assert_eq!(state().await.messages, 3);
    shop.cluster.node_mut(other).start().unwrap();
    eventually("it is empty again", async || (state().await.messages == 0).then_some(())).await;
    assert!(shop.orders("ada").await.into_iter().eq(0..6));
    assert_eq!(state().await.consumer_count, 1);
    shop.operator.run("delete source orders").await;
    eventually("the consumer is deleted", async || (state().await.consumer_count == 0).then_some(())).await;
    Ok("a message goes once its event is durable".to_owned())
}

pub(crate) async fn wrong_login_is_reported() -> Result<String, Skipped> {
    let server = start_broker(TestBrokerKind::Nats, stream::Config::default()).await?;
    let shop = BrokerFixture::start(1, &server.connection().replace(PASSWORD, "an0ther")).await;
    shop.publish_source(&server, "").await;
    let problem = shop.until("it fails", |status| !status.problems.is_empty()).await.problems.remove(0);
    assert!(problem.contains("authorization") && !problem.contains("an0ther"), "{problem}");
    Ok(problem)
}

/// A restored cluster takes the work queue over, but not from a cluster that still reads it.
pub(crate) async fn work_queue_resumes_after_a_restore() -> Result<String, Skipped> {
    let queue = stream::Config { retention: RetentionPolicy::WorkQueue, ..stream::Config::default() };
    let server = start_broker(TestBrokerKind::Nats, queue).await?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    let directory = tempfile::tempdir().unwrap();
    server.produce(ada_records(0..3)).await;
    shop.publish_source(&server, "").await;
    shop.until("all is read", |status| status.events == 3).await;
    let backup = directory.path().join("backup");
    shop.operator.run(&format!("backup {}", backup.display())).await;
    let restored = BrokerFixture::start(1, &server.connection()).await;
    restored.operator.restore(backup.to_str().unwrap()).await;
    restored.until("it is refused", |status| status.problems.iter().any(|problem| problem.contains("workqueue"))).await;
    drop(shop);
    server.produce(ada_records(3..6)).await;
    restored.until("the rest is read", |status| status.events == 6).await;
    assert!(restored.orders("ada").await.into_iter().eq(0..6));
    Ok("the abandoned consumer is replaced".to_owned())
}

pub(crate) async fn an_archive_has_offsets_that_a_rehearsal_leaves_alone() -> Result<String, Skipped> {
    let server = start_broker(TestBrokerKind::Nats, stream::Config::default()).await?;
    let directory = tempfile::tempdir().unwrap();
    let settings = format!("archive = {{location = '{}', interval_seconds = 1}}", directory.path().display());
    let shop = BrokerFixture::start_as(None, 1, &server.connection(), &settings).await;
    server.produce(ada_records(0..3)).await;
    shop.publish_source(&server, "").await;
    shop.until("all is read", |status| status.events == 3).await;
    // Offsets are restored from the round before the last.
    shop.operator.until_archived().await;
    let archive = shop.operator.until_archived().await;
    drop(shop);
    server.produce(ada_records(3..6)).await;
    let rehearsal = BrokerFixture::start_as(None, 1, &server.connection(), &settings).await;
    rehearsal.operator.run(&format!("restore {archive} --rehearsal")).await;
    let restored = BrokerFixture::start_as(None, 1, &server.connection(), &settings).await;
    restored.operator.run(&format!("restore {archive}")).await;
    restored.until("the rest is read", |status| status.events == 6).await;
    restored.operator.release().await;
    assert!(restored.orders("ada").await.into_iter().eq(0..6));
    rehearsal.until("the offset is as it was archived", |status| status.events == 3).await;
    Ok("only the restored cluster has read on".to_owned())
}

/// The old cluster is still connected when the restored one begins to read, and when it restarts.
pub(crate) async fn an_old_consumer_is_deleted_later() -> Result<String, Skipped> {
    let interest = stream::Config { retention: RetentionPolicy::Interest, ..stream::Config::default() };
    let server = start_broker(TestBrokerKind::Nats, interest).await?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    let directory = tempfile::tempdir().unwrap();
    let context = server.jetstream().await;
    let consumers = async || context.get_stream("orders").await.unwrap().cached_info().state.consumer_count;
    shop.publish_source(&server, "").await;
    eventually("it reads", async || (consumers().await == 1).then_some(())).await;
    let backup = directory.path().join("backup");
    shop.operator.run(&format!("backup {}", backup.display())).await;
    let mut restored = BrokerFixture::start(1, &server.connection()).await;
    restored.operator.restore(backup.to_str().unwrap()).await;
    eventually("both read", async || (consumers().await == 2).then_some(())).await;
    restored.cluster.node_mut(1).restart().await.unwrap();
    server.produce(ada_records(0..1)).await;
    restored.until("it reads again", |status| status.events == 1).await;
    assert_eq!(consumers().await, 2);
    drop(shop);
    eventually("the old consumer is gone", async || (consumers().await == 1).then_some(())).await;
    Ok("once the old cluster has stopped".to_owned())
}

/// A restore that was meant as a test must leave the consumer of production alone, even while that is not reading.
pub(crate) async fn an_old_consumer_outlasts_the_catch_up() -> Result<String, Skipped> {
    let interest = stream::Config { retention: RetentionPolicy::Interest, ..stream::Config::default() };
    let server = start_broker(TestBrokerKind::Nats, interest).await?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    let directory = tempfile::tempdir().unwrap();
    let context = server.jetstream().await;
    let consumers = async || context.get_stream("orders").await.unwrap().cached_info().state.consumer_count;
    shop.publish_source(&server, "").await;
    eventually("it reads", async || (consumers().await == 1).then_some(())).await;
    shop.operator.run(&format!("backup {}", directory.path().display())).await;
    drop(shop);
    let restored = BrokerFixture::start(1, &server.connection()).await;
    restored.operator.run(&format!("restore --by tests {}", directory.path().display())).await;
    eventually("both have a consumer", async || (consumers().await == 2).then_some(())).await;
    // After five idle seconds, a released cluster would delete it.
    tokio::time::sleep(std::time::Duration::from_secs(8)).await;
    assert_eq!(consumers().await, 2);
    restored.operator.release().await;
    eventually("the old consumer is gone", async || (consumers().await == 1).then_some(())).await;
    server.produce(ada_records(0..1)).await;
    restored.until("it still reads", |status| status.events == 1).await;
    Ok("until the release".to_owned())
}

pub(crate) async fn a_limit_on_pending_messages_is_followed() -> Result<String, Skipped> {
    let server = BrokerProcess::start_nats("jetstream { limits { max_ack_pending: 5, max_request_batch: 20 } }")
        .await
        .map_err(Skipped)?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    server.produce(ada_records(0..100)).await;
    shop.publish_source(&server, "").await;
    shop.until("all is read", |status| status.events == 100).await;
    Ok("100 messages, 5 at a time".to_owned())
}

pub(crate) async fn a_header_that_is_not_utf8_blocks_nothing() -> Result<String, Skipped> {
    let server = start_broker(TestBrokerKind::Nats, stream::Config::default()).await?;
    let shop = BrokerFixture::start(1, &server.connection()).await;
    server.produce_with_header(b"ce-subject: Zo\xeb").await;
    server.produce(ada_records(0..3)).await;
    shop.publish_source(&server, "").await;
    shop.until("all is read", |status| status.payloads == 4).await;
    server.produce(ada_records(3..6)).await;
    shop.until("it reads on", |status| status.payloads == 7 && status.problems.is_empty()).await;
    assert!(shop.orders("ada").await.into_iter().eq(0..6));
    Ok("the messages after it are read".to_owned())
}
