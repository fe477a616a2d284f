//! The majority of the voters is lost, and the survivors rebuild the system group and the suppression list. The old
//! disks then return together, so that they are a majority of the old groups.

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::pb::admin::v1 as admin;
use serde_json::Value;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::waiting::{eventually, eventually_within, now};
use tokio::time::sleep;

use crate::fixture::{ClusterFixture, MailRelay, READY_MAX, SETTLED_MAX, lock_cluster_tests};
use crate::lifecycle::assert_removed;
use crate::minority::{WOULD_SEND_WITHIN, wait_for_voters};
use crate::replacement::number_of;

#[tokio::test(flavor = "multi_thread")]
async fn two_survivors_of_five_rebuild_the_cluster() {
    Box::pin(lose_and_rebuild(5)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_survivor_of_three_rebuilds_the_cluster() {
    Box::pin(lose_and_rebuild(3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_survivor_gives_way_to_a_node_that_it_has_never_heard_of() {
    let _turn = lock_cluster_tests().await;
    let config = LocalClusterConfig {
        secured: true,
        late_nodes: 1,
        shard_count: 1,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::temporary(baton(), 4)
    };
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let [first, stale, newer] = [1, 3, 4].map(|number| TestCaller::new(cluster.node(number).socket()));
    cluster.node_mut(3).kill().await.unwrap();
    cluster.node_mut(4).start().unwrap();
    cluster.node_mut(4).wait_until_ready(READY_MAX).await.unwrap();
    first.run("suppression add ada@example.com").await;
    let has_opt_out = async |node: &TestCaller| node.try_run("suppression list").await.ok()?.find("ada@example.com");
    eventually("the new node has the opt-out", async || has_opt_out(&newer).await).await;
    for number in [1, 2] {
        cluster.node_mut(number).kill().await.unwrap();
    }
    cluster.node_mut(3).start().unwrap();

    let rebuild = "cluster rebuild system";
    eventually("the stale node refuses", async || stale.try_run(rebuild).await.err()?.find("ask node 4")).await;
    let has_both = |preview: &String| preview.contains(", 4. If any other") && preview.contains("and erasures after");
    let preview = eventually("both survive", async || newer.try_run(rebuild).await.ok().filter(has_both)).await;
    let confirm = format!("{rebuild} --confirm {}", preview.rsplit(' ').next().unwrap());

    // The confirmation is for the newer copy, so the stale node cannot use it while that is out of reach.
    cluster.node_mut(4).pause().await.unwrap();
    eventually("the stale node has a plan", async || stale.try_run(rebuild).await.ok()).await;
    let refusal = stale.try_run(&confirm).await.unwrap_err();
    assert!(refusal.contains("does not match"), "{refusal}");
    cluster.node_mut(4).resume().unwrap();
    eventually("the rebuild starts", async || newer.try_run(&confirm).await.ok()).await;
    eventually("the stale node has the opt-out", async || has_opt_out(&stale).await).await;
}

/// A cluster of two shards that has lost the majority of its nodes.
struct Disaster {
    fixture: ClusterFixture,
    mail: MailRelay,
    /// Calls the survivors.
    operator: TestCaller,
    survivors: Vec<usize>,
    lost: Vec<usize>,
    /// The shards with one replica left. The old disks have their majority.
    lost_shards: Vec<u32>,
    /// Customers of the shard with the most survivors.
    opted_out: String,
    waiting: String,
    /// A customer of a lost shard, whose message becomes due after the loss.
    reminded: String,
    failed_at: jiff::Timestamp,
}

async fn lose_and_rebuild(nodes: usize) {
    let mut disaster = Disaster::strike(nodes).await;
    disaster.rebuild().await;
    disaster.rebuild_shards().await;
    disaster.return_old_disks().await;
    disaster.release().await;
    disaster.grow_to_three().await;
    disaster.assert_received([0, 1, 1]);
    disaster.fixture.check_replicas().await;
}

impl Disaster {
    async fn strike(nodes: usize) -> Self {
        let mail = MailRelay::start().await;
        let mut fixture = ClusterFixture::start_with(|config| {
            (config.nodes, config.shard_count) = (nodes, 2);
            config.elections = Some(ElectionTimeouts::DISTANT);
            mail.configure(config);
        })
        .await;
        MailRelay::publish(&fixture).await;
        let view = wait_for_voters(&mut fixture, nodes).await;
        let [first, second] = &view.shards[..] else { panic!("{view:?}") };
        let (shared, own): (Vec<u64>, Vec<u64>) = first.replicas.iter().partition(|id| second.replicas.contains(id));
        // Of five nodes, the first controller survives with a follower. Of three, it is lost.
        let ids: Vec<_> = shared.last().into_iter().chain(own.first()).copied().collect();
        assert_eq!(ids.len(), nodes / 2, "{view:?}");
        let has_one_left = |shard: &&admin::Shard| shard.replicas.iter().filter(|id| ids.contains(id)).count() == 1;
        let lost_shards = view.shards.iter().filter(has_one_left).map(|shard| shard.id).collect();
        let survivors: Vec<_> = ids.iter().map(|id| number_of(&fixture.cluster, &view, *id)).collect();
        let lost: Vec<_> = (1..=nodes).filter(|number| !survivors.contains(number)).collect();
        let operator = fixture.operator(&survivors);
        let [opted_out, waiting, reminded] = [first, first, second].map(|shard| fixture.new_customer_in(shard));

        assert!(operator.try_run("cluster rebuild system").await.unwrap_err().contains("recovers by itself"));
        operator.run(&format!("suppression add {}", MailRelay::address(&opted_out))).await;
        MailRelay::enrol(&operator, &reminded, "reminder").await;
        let replica = fixture.operator(&survivors[..1]);
        let read = format!("customer get {reminded} --stale");
        eventually("the surviving replica has the timer", async || replica.try_run(&read).await.ok()).await;
        let failed_at = now();
        for number in &lost {
            fixture.cluster.node_mut(*number).kill().await.unwrap();
        }
        Self { fixture, mail, operator, survivors, lost, lost_shards, opted_out, waiting, reminded, failed_at }
    }

    async fn rebuild(&self) {
        self.wait_for_finding("baton cluster rebuild system").await;
        if self.has_intact_shard() {
            self.request_codes().await;
            self.assert_nothing_is_sent().await;
        }
        let operator = &self.operator;
        // A survivor that led one of the groups believes in its quorum for a moment longer.
        let has_both = |preview: &String| preview.contains("and erasures after") && preview.contains("Kill switches");
        let plan = async || operator.try_run("cluster rebuild system").await.ok().filter(has_both);
        let preview = eventually("the plan covers both groups", plan).await;
        assert!(preview.contains("Nothing was changed"), "{preview}");
        assert!(preview.contains("Surviving nodes: "), "{preview}");
        let refusal = operator.try_run("cluster rebuild system --confirm remove-nodes-9").await.unwrap_err();
        assert!(refusal.contains("does not match"), "{refusal}");
        let confirm = format!("cluster rebuild system --confirm {}", preview.rsplit(' ').next().unwrap());
        for _ in 0..2 {
            assert!(operator.run(&confirm).await.contains("The cluster is rebuilt"));
        }
        self.wait_for_finding("baton cluster release --yes").await;
        assert_eq!(operator.run("cluster audit").await.matches("rebuild system").count(), 1);
    }

    async fn rebuild_shards(&self) {
        for shard in &self.lost_shards {
            let command = format!("cluster rebuild {shard}");
            self.wait_for_finding(&command).await;
            let preview = eventually("there is a plan", async || self.operator.try_run(&command).await.ok()).await;
            assert!(preview.contains("erasures and opt-outs after"), "{preview}");
            self.operator.run(&format!("{command} --confirm {}", preview.rsplit(' ').next().unwrap())).await;
        }
    }

    /// All nodes then crash. The old ones must remember their removal while no survivor can tell them, and the
    /// survivors must find the rebuild on their disks while the old nodes are running.
    async fn return_old_disks(&mut self) {
        let cluster = &mut self.fixture.cluster;
        for number in &self.lost {
            cluster.node_mut(*number).start().unwrap();
        }
        for number in &self.lost {
            assert_removed(cluster, *number).await;
        }
        for number in self.survivors.iter().chain(&self.lost) {
            cluster.node_mut(*number).kill().await.unwrap();
        }
        for number in &self.lost {
            cluster.node_mut(*number).start().unwrap();
        }
        for number in &self.lost {
            assert_removed(cluster, *number).await;
        }
        for number in &self.survivors {
            cluster.node_mut(*number).start().unwrap();
        }
        self.wait_for_finding("baton cluster release --yes").await;
    }

    async fn release(&self) {
        let operator = &self.operator;
        for shard in &self.lost_shards {
            let command = format!("cluster release {shard} --drop-before {}", self.failed_at);
            eventually(&command, async || operator.try_run(&command).await.ok()).await;
        }
        if !self.has_intact_shard() {
            self.request_codes().await;
        }
        assert!(operator.run("cluster release").await.contains("Nothing was changed"));
        self.assert_nothing_is_sent().await;

        operator.run("cluster release --yes").await;
        let program = self.fixture.operator(&self.survivors[..1]);
        let repeated = program.post("/baton.admin.v1.ClusterService/ReleaseRestore", r#"{"by": "ada"}"#).await;
        assert_eq!(repeated.status, 200, "{repeated:?}");
        for (customer, state) in
            [(&self.opted_out, "failed"), (&self.waiting, "accepted"), (&self.reminded, "accepted")]
        {
            MailRelay::wait_for_state(operator, customer, state).await;
        }
        assert_eq!(self.fixture.view().await.nodes.len(), self.survivors.len());
    }

    /// Some of the removed nodes join again with empty disks.
    async fn grow_to_three(&mut self) {
        let Self { fixture, operator, survivors, lost, .. } = self;
        for number in &*lost {
            assert_removed(&fixture.cluster, *number).await;
            fixture.cluster.destroy(*number).await.unwrap();
        }
        for number in &lost[..3 - survivors.len()] {
            fixture.cluster.node_mut(*number).start().unwrap();
        }
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
        eventually_within(
            SETTLED_MAX,
            "the plans have copied both shards, and split one for the third node",
            async || {
                let plan: Value = operator.try_run("cluster plan -o json").await.ok()?.parse().unwrap();
                operator.try_run(&format!("cluster apply-plan --version {} --wait", plan["version"])).await.ok()?;
                operator.try_run("cluster health").await.ok()?.find("3 shards have a leader and all replicas")
            },
        )
        .await;
        fixture.wait_until_settled().await;
        wait_for_voters(fixture, 3).await;
    }

    fn has_intact_shard(&self) -> bool {
        self.survivors.len() > 1
    }

    async fn request_codes(&self) {
        for customer in [&self.opted_out, &self.waiting] {
            MailRelay::enrol(&self.operator, customer, "code").await;
        }
    }

    async fn assert_nothing_is_sent(&self) {
        sleep(WOULD_SEND_WITHIN).await;
        self.assert_received([0, 0, 0]);
    }

    fn assert_received(&self, expected: [u64; 3]) {
        let customers = [&self.opted_out, &self.waiting, &self.reminded];
        assert_eq!(customers.map(|customer| self.mail.received(customer)), expected);
    }

    async fn wait_for_finding(&self, text: &str) {
        let is_reported = async || self.operator.try_run("cluster health").await.err()?.find(text);
        eventually(&format!("health says `{text}`"), is_reported).await;
    }
}
