//! Posts what is due.

use std::time::Duration;

use peers_front::Post;
use tokio::task::JoinSet;

use crate::database::{DUE, connect};

/// Senders at work: one posts while the other asks.
const SENDERS: usize = 2;

/// Between two looks into an outbox in which nothing was due.
const LOOK_EACH: Duration = Duration::from_millis(20);

/// Starts them. What one had taken when it fails is due again.
pub fn start(port: u16, post: &Post) {
    for _ in 0..SENDERS {
        let post = post.clone();
        tokio::spawn(async move {
            while let Err(error) = send(port, &post).await {
                eprintln!("a sender begins anew: {error:#}");
                tokio::time::sleep(LOOK_EACH).await;
            }
        });
    }
}

async fn send(port: u16, post: &Post) -> anyhow::Result<()> {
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
            tokio::time::sleep(LOOK_EACH).await;
        }
    }
}
