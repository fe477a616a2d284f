//! Follows the change feed, and resumes it after a node fails.

use std::time::Duration;

use baton_wire::pb::v1::{AcknowledgeRequest, ChangeBatch, ReadFeedRequest};
use tokio::time::{sleep, timeout};
use tonic::{Status, Streaming};

use crate::failure::CallFailure;
use crate::{Client, backoff};

/// A node sends a batch every five seconds, so one that is silent for this long has failed.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// The changes of one consumer of the feed.
#[derive(Debug)]
pub struct Changes {
    client: Client,
    request: ReadFeedRequest,
    acknowledged: String,
    stream: Option<Streaming<ChangeBatch>>,
}

impl Client {
    /// Follows the changes of a consumer after `cursor`, or else after the cursor that it has acknowledged.
    pub fn changes(&self, consumer: &str, cursor: Option<&str>) -> Changes {
        let request = ReadFeedRequest {
            workspace: 0,
            consumer: consumer.to_owned(),
            cursor: cursor.unwrap_or_default().to_owned(),
        };
        Changes { client: self.clone(), acknowledged: request.cursor.clone(), request, stream: None }
    }
}

impl Changes {
    /// Acknowledges the previous batch, and waits for the next, which may be empty.
    ///
    /// Fails if no node responds within [`ClientConfig::give_up_after`](crate::ClientConfig::give_up_after), after
    /// which you may call it again. `FAILED_PRECONDITION` means that the consumer must be reset.
    pub async fn next(&mut self) -> Result<ChangeBatch, Status> {
        self.acknowledge().await?;
        loop {
            let stream = match &mut self.stream {
                Some(stream) => stream,
                none => none.insert(
                    self.client
                        .ask_for_long(self.request.clone(), async |node, request| node.feed().follow(request).await)
                        .await?,
                ),
            };
            let received = timeout(SILENCE_MAX, stream.message()).await.unwrap_or(Ok(None));
            if let Ok(Some(batch)) = received {
                self.request.cursor.clone_from(&batch.cursor);
                return Ok(batch);
            }
            self.stream = None;
            match received {
                Err(status) if !CallFailure::from_status(&status).may_retry(true) => return Err(status),
                _ => sleep(backoff::LONGEST).await,
            }
        }
    }

    /// Acknowledges the last batch. Call it before you stop, or that batch is delivered again.
    pub async fn acknowledge(&mut self) -> Result<(), Status> {
        let ReadFeedRequest { workspace, consumer, cursor } = self.request.clone();
        if cursor != self.acknowledged {
            let request = AcknowledgeRequest { workspace, consumer, cursor: cursor.clone(), key: String::new() };
            self.client.ask(request, async |node, request| node.feed().acknowledge(request).await).await?;
            self.acknowledged = cursor;
        }
        Ok(())
    }
}
