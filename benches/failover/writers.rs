//! One writer per shard, which sends one event at a time and records how long each acknowledgement takes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use baton_client::{Answer, Client};
use baton_local_cluster::LocalNode;
use baton_model::ids::{ShardId, Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// Between an acknowledgement and the next event: 32 writers leave most of the machine to the nodes.
const PAUSE: Duration = Duration::from_millis(40);
/// How long to wait for a shard to accept events again.
const OUTAGE_MAX: Duration = Duration::from_secs(30);

/// When an accepted event was sent and acknowledged.
#[derive(Debug, Clone, Copy)]
struct AcceptedEvent {
    sent: Instant,
    acknowledged: Instant,
}

/// The events of each shard, in order.
type EventsByShard = Arc<Mutex<BTreeMap<ShardId, Vec<AcceptedEvent>>>>;

/// Running writers.
pub struct ShardWriters {
    accepted: EventsByShard,
    ended: Arc<AtomicBool>,
    failed: Arc<AtomicU64>,
    tasks: JoinSet<()>,
}

impl ShardWriters {
    pub fn start(client: &Client, shards: u32) -> Self {
        let taken = EventsByShard::default();
        let ended = Arc::default();
        let failed = Arc::default();
        let mut writers = Self { accepted: taken, ended, failed, tasks: JoinSet::new() };
        for shard in (0..shards).map(ShardId) {
            let client = client.clone();
            let taken = Arc::clone(&writers.accepted);
            let ended = Arc::clone(&writers.ended);
            let failed = Arc::clone(&writers.failed);
            writers.tasks.spawn(async move {
                let customer = customer_of(shard, shards);
                for number in 0_u64.. {
                    if ended.load(Ordering::Relaxed) {
                        return;
                    }
                    let sent = Instant::now();
                    let answers = client.ingest(vec![event(&customer, number)]).await;
                    if matches!(answers.as_slice(), [Answer::Accepted(_) | Answer::Duplicate]) {
                        let event = AcceptedEvent { sent, acknowledged: Instant::now() };
                        taken.lock().expect("no writer panics").entry(shard).or_default().push(event);
                    } else {
                        failed.fetch_add(1, Ordering::Relaxed);
                    }
                    sleep(PAUSE).await;
                }
            });
        }
        writers
    }

    /// The longest that an event of each of those shards waited, from when a fault began until after it was over.
    pub async fn longest_waits(
        &self,
        shards: &[ShardId],
        began: Instant,
        ended: Instant,
    ) -> anyhow::Result<Vec<Duration>> {
        let mut silences = Vec::new();
        for shard in shards {
            let around = async {
                loop {
                    if let Some(silence) = self.longest_wait(*shard, began, ended) {
                        return silence;
                    }
                    sleep(PAUSE).await;
                }
            };
            let silence = timeout(OUTAGE_MAX, around).await.with_context(|| format!("shard {shard} takes nothing"))?;
            silences.push(silence);
        }
        Ok(silences)
    }

    /// Returns the longest wait from the first event acknowledged after the fault began to the second after it ended.
    /// The first after the end may already have been in flight.
    fn longest_wait(&self, shard: ShardId, began: Instant, ended: Instant) -> Option<Duration> {
        let taken = self.accepted.lock().expect("no writer panics");
        let taken = taken.get(&shard)?;
        let first = taken.partition_point(|event| event.acknowledged <= began);
        let last = taken.partition_point(|event| event.acknowledged <= ended) + 1;
        taken.get(first..=last)?.iter().map(|event| event.acknowledged - event.sent).max()
    }

    /// Returns the latency of each event that was acknowledged in this period.
    pub fn waits(&self, from: Instant, until: Instant) -> Vec<Duration> {
        let taken = self.accepted.lock().expect("no writer panics");
        let within = taken.values().flatten().filter(|event| (from..until).contains(&event.acknowledged));
        within.map(|event| event.acknowledged - event.sent).collect()
    }

    /// Stops the writers, and returns the number of events that were never accepted.
    pub async fn end(self) -> u64 {
        self.ended.store(true, Ordering::Relaxed);
        self.tasks.join_all().await;
        self.failed.load(Ordering::Relaxed)
    }
}

/// The shards that a node leads.
pub async fn led_by(client: &Client, node: &LocalNode) -> anyhow::Result<Vec<ShardId>> {
    let call = client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await);
    let cluster = call.await?;
    let address = node.grpc().to_string();
    let id = cluster.nodes.iter().find(|known| known.address == address).map(|known| known.id);
    let id = id.with_context(|| format!("no node listens on {address}"))?;
    Ok(cluster.shards.iter().filter(|shard| shard.leader == id).map(|shard| ShardId(shard.id)).collect())
}

/// A customer of that shard.
fn customer_of(shard: ShardId, shards: u32) -> CustomerId {
    let mut names = (0_u64..).filter_map(|number| CustomerId::new(&format!("writer-{number}")).ok());
    let customer = names.find(|customer| Slot::for_customer(WorkspaceId(0), customer).initial_shard(shards) == shard);
    customer.expect("every shard has customers")
}

fn event(customer: &CustomerId, number: u64) -> pb::Event {
    pb::Event {
        customer_id: customer.to_string(),
        message_id: format!("{customer}-{number}"),
        r#type: pb::EventType::Track.into(),
        name: "Written".to_owned(),
        ..pb::Event::default()
    }
}
