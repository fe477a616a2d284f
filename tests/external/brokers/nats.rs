//! What only NATS has.

use async_nats::jetstream::stream::{self, RetentionPolicy};
use tests::broker::PASSWORD;
use tests::waiting::eventually;

use super::{Kind, Shop, of_ada, start_broker};
use crate::Skipped;

/// A work queue forgets what is acknowledged. A message whose event cannot be durable stays in it.
pub(crate) async fn a_work_queue_is_emptied() -> Result<String, Skipped> {
    let queue = stream::Config { retention: RetentionPolicy::WorkQueue, ..stream::Config::default() };
    let server = start_broker(Kind::Nats, queue).await?;
    let mut shop = Shop::start(2, &server.connection()).await;
    let context = server.jetstream().await;
    let state = async || context.get_stream("orders").await.unwrap().cached_info().state.clone();
    server.produce(of_ada(0..3)).await;
    shop.reads(&server, "").await;
    eventually("it is empty", async || (state().await.messages == 0).then_some(())).await;

    let reader = shop.until("all is read", |status| status.events == 3).await.partitions[0].node;
    let other = 3 - shop.number_of(reader).await;
    shop.cluster.node_mut(other).kill().await.unwrap();
    server.produce(of_ada(3..6)).await;
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    assert_eq!(state().await.messages, 3);
    shop.cluster.node_mut(other).start().unwrap();
    eventually("it is empty again", async || (state().await.messages == 0).then_some(())).await;
    assert!(shop.orders("ada").await.into_iter().eq(0..6));
    assert_eq!(state().await.consumer_count, 1);
    Ok("a message goes once its event is durable".to_owned())
}

pub(crate) async fn a_wrong_login_is_told() -> Result<String, Skipped> {
    let server = start_broker(Kind::Nats, stream::Config::default()).await?;
    let shop = Shop::start(1, &server.connection().replace(PASSWORD, "an0ther")).await;
    shop.reads(&server, "").await;
    let problem = shop.until("it fails", |status| !status.problems.is_empty()).await.problems.remove(0);
    assert!(problem.contains("authorization") && !problem.contains("an0ther"), "{problem}");
    Ok(problem)
}
