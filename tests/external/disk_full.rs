//! Fills one node's disk: first slowly past the free-space watermark, and then suddenly and completely.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::json;

use crate::Skipped;
use crate::harness::{FILE_SINK, NodeProcess, apply, eventually, get, ingest, read_timeline, track};
use crate::small_disk::SmallDisk;

/// Room for two segments of the log, the reserve and the records.
const DISK_MIB: usize = 512;

/// What must stay free.
const WATERMARK_MIB: usize = 96;

/// The node checks its disk every second, and far less than the watermark is filled in that time.
const FILL_INTERVAL: Duration = Duration::from_millis(100);

/// How long the disk stays completely full: longer than the interval of the node's disk checks.
const FULL_FOR: Duration = Duration::from_secs(4);

/// The time for a node to recover by itself: two disk checks.
const RECOVERY_MAX: Duration = Duration::from_secs(2);

/// As the node of these tests is configured.
const CHECKPOINT_EVERY: Duration = Duration::from_secs(2);

/// Events of one batch, and the customers they are of.
const BATCH: usize = 20;
const CUSTOMERS: usize = 10;

/// Each event leads to a message, and to a timer that is due while the disk is full.
const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Journey
id: round
category: transactional
entry: {event: Asked, key: event.properties.number}
reentry: {policy: never, max_concurrent: 1000}
steps:
  - {id: note, message: {channel: app, template: note}}
  - {id: wait, delay: {for: PT1S}}
  - {id: done, exit: waited}
";

/// A client that remembers what was acknowledged.
#[derive(Default)]
struct Client {
    sent: usize,
    acknowledged: BTreeSet<(String, String)>,
}

pub(crate) async fn a_full_disk_is_refused_in_time() -> Result<String, Skipped> {
    let directory = NodeProcess::directory();
    let disk = SmallDisk::mount(&directory.path().join("data"), DISK_MIB).await?;
    let launcher = disk.launcher(directory.path());
    let mut node =
        NodeProcess::start_in(directory, launcher, &format!("free_min_mib = {WATERMARK_MIB}\n{FILE_SINK}")).await;
    apply(&node, DOCUMENTS).await;
    let mut client = Client::default();
    assert_eq!(client.send(&node).await, Vec::<String>::new(), "there is room");

    fill_slowly(&node, &disk, &mut client).await;
    client.assert_all_stored(&node).await;

    let is_well = fill_at_once(&mut node, &disk, &mut client).await;
    if !is_well {
        node.start_again().await;
    }
    for _ in 0..2 {
        client.wait_until_accepted(&node).await;
        client.assert_all_stored(&node).await;
        node.kill().await;
        node.start_again().await;
    }
    client.assert_all_stored(&node).await;
    let recovery = if is_well { "by itself" } else { "after a restart" };
    Ok(format!(
        "{} of {} events were acknowledged; the node went on {recovery}",
        client.acknowledged.len(),
        client.sent
    ))
}

/// Below the watermark, events must be refused with a reason, and accepted again without a restart once there is space.
/// This also applies if the disk then fills completely while checkpoints are due.
async fn fill_slowly(node: &NodeProcess, disk: &SmallDisk, client: &mut Client) {
    let mut filler = disk.filler();
    filler.grow(disk.free_mib().await - WATERMARK_MIB - 4);
    eventually("the watermark refuses events", async || {
        filler.grow(1);
        tokio::time::sleep(FILL_INTERVAL).await;
        let refused = client.send(node).await;
        (!refused.is_empty()).then(|| assert!(refused.iter().all(|reason| reason == "disk_full"), "{refused:?}"))
    })
    .await;
    expect_disk_full(node).await;
    assert!(disk.free_mib().await > 0, "it was refused in time");
    // A checkpoint that has begun has room to end.
    filler.grow(disk.free_mib().await.saturating_sub(8));
    tokio::time::sleep(CHECKPOINT_EVERY).await;
    assert!(filler.grow(DISK_MIB), "the disk is full");
    tokio::time::sleep(2 * CHECKPOINT_EVERY).await;
    expect_disk_full(node).await;
    drop(filler);
    client.wait_until_accepted(node).await;
    eventually("the node is ready again", async || {
        (get(node.http(), "/readyz").await.unwrap().status == 200).then_some(())
    })
    .await;
}

/// Fills the disk completely for a while, under load. Returns `true` if the node is ready once there is space, and
/// `false` if it exited.
async fn fill_at_once(node: &mut NodeProcess, disk: &SmallDisk, client: &mut Client) -> bool {
    let mut filler = disk.filler();
    let full_until = tokio::time::Instant::now() + FULL_FOR;
    while tokio::time::Instant::now() < full_until {
        // Also fill any space that the node frees.
        assert!(filler.grow(DISK_MIB), "the disk is full");
        client.send(node).await;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    // The node measures its disk only now and then, and may just have freed some of it.
    eventually("the node reports the full disk, or has exited", async || {
        filler.grow(DISK_MIB);
        let is_reported =
            get(node.http(), "/readyz").await.is_ok_and(|it| it.status == 503 && it.body.contains("disk_full"));
        (is_reported || node.has_exited()).then_some(())
    })
    .await;
    let liveness = get(node.http(), "/livez").await;
    assert!(liveness.is_ok_and(|it| it.status == 200) || node.has_exited());
    drop(filler);
    tokio::time::sleep(RECOVERY_MAX).await;
    let is_well = get(node.http(), "/readyz").await.is_ok_and(|answer| answer.status == 200);
    assert!(is_well || node.has_exited(), "it stays and is not ready");
    is_well
}

async fn expect_disk_full(node: &NodeProcess) {
    let readiness = get(node.http(), "/readyz").await.unwrap();
    assert!(readiness.status == 503 && readiness.body.contains("disk_full"), "{readiness:?}");
    assert_eq!(get(node.http(), "/livez").await.unwrap().status, 200);
}

impl Client {
    /// Sends a batch of new events, and returns the reasons for those that were not accepted.
    async fn send(&mut self, node: &NodeProcess) -> Vec<String> {
        let batch: Vec<pb::Event> = (0..BATCH).map(|_| self.event()).collect();
        let mut refused = Vec::new();
        let answers = match ingest(node.connection(), batch.clone()).await {
            Ok(answers) => answers,
            Err(status) => return vec![status.message().to_owned()],
        };
        for (event, answer) in batch.into_iter().zip(answers) {
            match answer {
                EventResult::Accepted(_) | EventResult::Duplicate(_) => {
                    self.acknowledged.insert((event.customer_id, event.message_id));
                }
                EventResult::Retry(retry) => refused.push(retry.reason),
                EventResult::Unknown(_) => refused.push("unknown".to_owned()),
                EventResult::Rejected(rejected) => panic!("{rejected:?}"),
            }
        }
        refused
    }

    fn event(&mut self) -> pb::Event {
        self.sent += 1;
        let properties = json!({"number": self.sent, "text": "x".repeat(2_000)});
        track(&format!("customer-{}", self.sent % CUSTOMERS), &format!("event-{}", self.sent), "Asked", &properties)
    }

    /// Waits until a whole batch is accepted.
    async fn wait_until_accepted(&mut self, node: &NodeProcess) {
        eventually("events are taken again", async || self.send(node).await.is_empty().then_some(())).await;
    }

    /// Asserts that every acknowledged event is stored once.
    async fn assert_all_stored(&self, node: &NodeProcess) {
        let mut there = BTreeSet::new();
        for customer in (0..CUSTOMERS).map(|number| format!("customer-{number}")) {
            for message_id in read_timeline(node.connection(), &customer).await.message_ids() {
                let is_new = there.insert((customer.clone(), message_id.to_owned()));
                assert!(is_new, "{message_id} of {customer} is there twice");
            }
        }
        let missing: Vec<_> = self.acknowledged.difference(&there).collect();
        assert!(missing.is_empty(), "acknowledged and missing: {missing:?}");
    }
}
