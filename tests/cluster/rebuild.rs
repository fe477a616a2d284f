//! Two of five nodes are lost, and the manual's runbook rebuilds the shards that had a replica on both.

use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::LocalNode;
use baton_wire::pb::admin::v1 as admin;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;
use tests::page;
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, READY_MAX, SERVING_MAX, SHARDS};

const DOCUMENTS: &str = "
{kind: Template, id: receipt, text: Thanks}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Ordered}, steps: [{id: send, message: {channel: push, template: receipt}}]}
";

/// A cluster in which shard 0 has one replica left, which has missed an erasure.
struct Disaster {
    fixture: ClusterFixture,
    operator: TestCaller,
    lost_nodes: [usize; 2],
    lost_shards: Vec<u32>,
    kept: String,
    erased: String,
    /// A secondary on a lost shard, one on an intact shard, and their primaries on the other.
    merges: [[String; 2]; 2],
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_are_rebuilt_after_two_disks_are_lost() {
    let mut disaster = Disaster::strike().await;
    disaster.recover().await;
    for number in disaster.lost_nodes {
        disaster.fixture.cluster.replace_disk(number).await.unwrap();
    }
    disaster.check_healed().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_replicas_that_return_after_a_rebuild_are_deleted() {
    let mut disaster = Disaster::strike().await;
    disaster.recover().await;
    for number in disaster.lost_nodes {
        disaster.fixture.cluster.node_mut(number).start().unwrap();
    }
    // The two old replicas are a majority of their group, and must not acknowledge this.
    let returned = TestCaller::new(disaster.fixture.cluster.node(disaster.lost_nodes[0]).endpoint());
    let late = disaster.fixture.new_customer_on(0);
    accept(&returned.client(), std::slice::from_ref(&late), 0).await;
    disaster.operator.run(&format!("customer get {late}")).await;
    disaster.check_healed().await;
    disaster.fixture.check_replicas().await;
}

impl Disaster {
    async fn strike() -> Self {
        let mut fixture = ClusterFixture::start_with(|config| config.nodes = 5).await;
        fixture.publish("receipt.yaml", DOCUMENTS.to_owned()).await;
        let cluster = fixture
            .client
            .ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await)
            .await
            .unwrap();
        let ids: [u64; 3] = cluster.shards[0].replicas.clone().try_into().unwrap();
        let [first, second, survivor] = ids.map(|id| {
            let address = &cluster.nodes.iter().find(|node| node.id == id).unwrap().address;
            fixture
                .cluster
                .nodes()
                .iter()
                .find(|node| address.ends_with(&node.grpc().to_string()))
                .map(LocalNode::number)
                .unwrap()
        });
        let is_lost = |shard: &&admin::Shard| ids[..2].iter().all(|id| shard.replicas.contains(id));
        let lost_shards: Vec<_> = cluster.shards.iter().filter(is_lost).map(|shard| shard.id).collect();
        let operator = TestCaller::new(fixture.cluster.node(survivor).endpoint());
        let kept = fixture.new_customer_on(0);
        let erased = fixture.new_customer_on(0);
        let intact = (0..SHARDS).find(|shard| !lost_shards.contains(shard)).unwrap();
        let merges = [[0, intact], [intact, 0]].map(|shards| shards.map(|shard| fixture.new_customer_on(shard)));
        operator.until_settled().await;
        for customer in merges.as_flattened().iter().chain([&kept, &erased]) {
            operator.run(&format!("event send {customer} --trait plan=gold")).await;
            eventually("the survivor has it", async || {
                operator.try_run(&format!("customer get {customer} --stale")).await.ok()
            })
            .await;
        }

        fixture.cluster.node_mut(survivor).stop().await.unwrap();
        let other = TestCaller::new(fixture.cluster.node(first).endpoint());
        assert!(other.try_run("cluster rebuild 0").await.unwrap_err().contains("majority"));
        other.run(&format!("customer erase {erased} --reason asked")).await;
        for [secondary, primary] in &merges {
            other.run(&format!("customer merge {secondary} {primary} --reason same")).await;
        }
        for number in [first, second] {
            fixture.cluster.node_mut(number).kill().await.unwrap();
        }
        fixture.cluster.node_mut(survivor).start().unwrap();
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
        Self { fixture, operator, lost_nodes: [first, second], lost_shards, kept, erased, merges }
    }

    /// Follows the runbook while the other shards get events.
    async fn recover(&mut self) {
        let intact = (0..SHARDS).filter(|shard| !self.lost_shards.contains(shard));
        let customers: Vec<_> = intact.map(|shard| self.fixture.new_customer_on(shard)).collect();
        assert!(!customers.is_empty());
        let config = ClientConfig { give_up_after: SERVING_MAX, ..ClientConfig::to([&self.operator.endpoint]) };
        let client = Client::connect(config).unwrap();
        let load = async {
            for round in 0..u32::MAX {
                accept(&client, &customers, round).await;
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        tokio::select! {
            () = load => {}
            () = self.follow_runbook() => {}
        }
    }

    async fn follow_runbook(&self) {
        let Self { operator, kept, fixture, .. } = self;
        #[expect(clippy::disallowed_methods, reason = "the nodes use the wall clock of this machine")]
        let failed_at = jiff::Timestamp::now().to_string();
        let manual = page::read("docs/operations/cluster.md");
        let lines = page::section(&manual, "Rebuild a shard").lines();
        let commands: Vec<_> = lines.filter_map(|line| line.trim().strip_prefix("baton ")).collect();
        let [plan, confirm, preview, release] = commands[..] else { panic!("{commands:?}") };
        let fill =
            |command: &str, shard: &u32| command.replace("SHARD", &shard.to_string()).replace("TIME", &failed_at);
        // The controller counts a node as lost only after two election timeouts.
        let advises_rebuild =
            async || operator.try_run("cluster health").await.err().filter(|health| health.contains("cluster rebuild"));
        eventually("the loss is reported", advises_rebuild).await;
        for shard in &self.lost_shards {
            let shown = eventually("there is a plan", async || operator.try_run(&fill(plan, shard)).await.ok()).await;
            assert!(shown.contains("may be lost"), "{shown}");
            assert!(operator.try_run(&fill(confirm, shard)).await.unwrap_err().contains("does not match"));
            operator.run(&fill(confirm, shard).replace("TEXT", shown.rsplit(' ').next().unwrap())).await;
        }
        operator.run(&format!("event send {kept} Ordered")).await;
        assert!(operator.run(&fill(preview, &0)).await.contains("receipt"));
        assert_eq!(fixture.webhook.receipts().sends(), 0);
        for [secondary, primary] in &self.merges {
            eventually("both sides know of the merge", async || {
                let shown = operator.try_run(&format!("customer get {secondary} -o json")).await.ok()?;
                let shown: serde_json::Value = shown.parse().unwrap();
                (shown["customer_id"] == **primary && shown["aliases"][0]["customer_id"] == **secondary).then_some(())
            })
            .await;
        }
        operator.run(&format!("backup {}", fixture.cluster.directory().join("backup").display())).await;
        for shard in &self.lost_shards {
            operator.run(&fill(release, shard)).await;
        }
        eventually("the receipt is sent", async || (fixture.webhook.receipts().sends() == 1).then_some(())).await;
        assert!(operator.run("cluster audit").await.contains("rebuild 0"));
    }

    async fn check_healed(&self) {
        let Self { operator, kept, erased, .. } = self;
        operator.run("cluster health --wait=90s").await;
        assert!(operator.run(&format!("customer get {kept}")).await.contains("gold"));
        assert!(operator.try_run(&format!("customer get {erased}")).await.unwrap_err().contains("NOT_FOUND"));
        assert_eq!(self.fixture.webhook.receipts().sends(), 1);
    }
}

async fn accept(client: &Client, customers: &[String], round: u32) {
    let events = customers.iter().map(|customer| track(customer, &round.to_string(), "Seen", &json!({})));
    for answer in client.ingest(events.collect()).await {
        assert!(matches!(answer, Answer::Accepted(_) | Answer::Duplicate), "{answer:?}");
    }
}
