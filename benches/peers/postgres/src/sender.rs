//! Posts the due messages of the outbox.

use std::time::Duration;

use peers_front::SinkClient;
use tokio::task::JoinSet;

use crate::database::{DUE, connect};

/// Concurrent senders: one posts while the other queries.
const SENDERS: usize = 2;

/// The delay after a query that found no due message.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts the senders. If one fails, its transaction rolls back and its messages are due again.
pub fn start(port: u16, post: &SinkClient) {
    for _ in 0..SENDERS {
        let post = post.clone();
        tokio::spawn(async move {
            while let Err(error) = send(port, &post).await {
                eprintln!("a sender restarts: {error:#}");
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
    }
}

async fn send(port: u16, post: &SinkClient) -> anyhow::Result<()> {
    let mut client = connect(port).await?;
    let due = client.prepare(DUE).await?;
    loop {
        let transaction = client.transaction().await?;
        let rows = transaction.query(&due, &[]).await?;
        let mut posts = JoinSet::new();
        for row in &rows {
            let post = post.clone();
            let number = u64::try_from(row.get::<_, i64>(0))?;
            posts.spawn(async move { post.send(number).await });
        }
        posts.join_all().await;
        transaction.commit().await?;
        if rows.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
