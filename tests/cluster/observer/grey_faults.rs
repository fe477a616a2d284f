//! Tests nodes that half work. With nobody intervening, every shard must send login codes again, and opt-outs must be
//! accepted and hold.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_local_cluster::{ElectionTimeouts, RelayMode};
use baton_wire::pb::admin::v1 as admin;
use futures::future::join_all;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::identify;
use tests::faulty_disks::FaultyDisks;
use tests::logs::logged;
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};

use super::campaign::{CampaignChannel, TestCampaign};
use super::logins::{LoginObserver, RECOVERY_MAX};
use super::providers::CampaignProviders;
use super::verdict::FaultPeriods;
use super::{CODE, observe, state_after};
use crate::fixture::{ClusterFixture, READY_MAX, SHARDS};
use crate::replacement::{number_of, view};

#[derive(Debug, Clone, Copy)]
enum GreyFault {
    /// The victim cannot connect to one other node, which can still connect to it.
    OneWayLink,
    /// The victim and one other node cannot reach each other.
    BrokenLink,
    /// Each round trip to the victim takes a little longer than the interval between heartbeats.
    SlowNode,
    SlowDisk,
    HangingDisk,
}

#[derive(Debug, Clone, Copy)]
enum Victim {
    Controller,
    ListLeader,
    Other,
}

const DEFAULT_TIMEOUTS: ElectionTimeouts =
    ElectionTimeouts { heartbeat_ms: 150, election_min_ms: 450, election_max_ms: 750 };

#[tokio::test(flavor = "multi_thread")]
async fn a_controller_whose_disk_hangs_steps_down() {
    check(GreyFault::HangingDisk, Victim::Controller, 3, ElectionTimeouts::RELAXED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_controller_steps_down() {
    check(GreyFault::SlowNode, Victim::Controller, 3, ElectionTimeouts::RELAXED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn both_ends_of_a_broken_link_step_down() {
    check(GreyFault::BrokenLink, Victim::Other, 3, ElectionTimeouts::RELAXED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_grey_faults_on_the_controller() {
    sweep(Victim::Controller).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_grey_faults_on_the_leader_of_the_list() {
    sweep(Victim::ListLeader).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_grey_faults_on_another_node() {
    sweep(Victim::Other).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_a_campaign_with_grey_faults_under_load() {
    let disks = FaultyDisks::build();
    let disturb = async |fixture: &mut ClusterFixture, _: &CampaignProviders| {
        let start = Instant::now();
        let mut crashes = Vec::new();
        for fault in [GreyFault::HangingDisk, GreyFault::BrokenLink] {
            let node = find(Victim::Controller, fixture).await;
            let began = Instant::now();
            fault.inject(fixture, &disks, [node, node % 3 + 1], ElectionTimeouts::RELAXED);
            sleep(Duration::from_secs(15)).await;
            crashes.push(began..Instant::now());
            heal(fixture, &disks, node).await;
        }
        FaultPeriods { crashes, pause: start..start }
    };
    Box::pin(observe(|config| disks.configure(config), disturb)).await.finish().await;
}

/// Uses the settings that the deployment guide gives for distant nodes. `BATON_ROUND_TRIP_MS` tries another distance.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_slow_links_everywhere_keeps_serving() {
    let round_trip = std::env::var("BATON_ROUND_TRIP_MS").map_or(200, |millis| millis.parse().unwrap());
    let mut fixture = ClusterFixture::start_with(|config| config.elections = Some(ElectionTimeouts::DISTANT)).await;
    let mut logins = LoginObserver::start(&fixture, 1).await;
    for (.., relay) in fixture.cluster.links().relays() {
        relay.set_both(RelayMode::Delay(Duration::from_millis(round_trip / 2)));
    }
    fixture.cluster.node_mut(3).restart().await.unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    for _ in 0..3 {
        let began = Instant::now();
        logins.request_codes(&mut fixture);
        logins.wait_for_codes(&fixture).await;
        println!("with round trips of {round_trip} ms, all codes arrived within {} s", began.elapsed().as_secs());
    }
    let operator = TestCaller::new(fixture.cluster.node(3).endpoint());
    operator.run("suppression add ada@example.org").await;
    operator.run("cluster health --wait=1m").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_stay_while_most_disks_are_too_slow_for_an_election() {
    let disks = FaultyDisks::build();
    let mut fixture = ClusterFixture::start_with(|config| disks.configure(config)).await;
    let mut logins = LoginObserver::start(&fixture, 1).await;
    for node in [2, 3] {
        disks.slow_down(node, Duration::from_millis(ElectionTimeouts::RELAXED.election_min_ms));
    }
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    eventually("health names a disk", async || operator.try_run("cluster health").await.err()?.find("healthier")).await;
    sleep(Duration::from_secs(4)).await;
    logins.request_codes(&mut fixture);
    logins.wait_for_codes(&fixture).await;
}

async fn sweep(victim: Victim) {
    use GreyFault::{BrokenLink, HangingDisk, OneWayLink, SlowDisk, SlowNode};
    for nodes in [3, 5] {
        for fault in [OneWayLink, BrokenLink, SlowNode, SlowDisk, HangingDisk] {
            check(fault, victim, nodes, DEFAULT_TIMEOUTS).await;
        }
    }
}

async fn check(fault: GreyFault, victim: Victim, nodes: usize, timeouts: ElectionTimeouts) {
    let providers = CampaignProviders::start().await;
    let disks = FaultyDisks::build();
    let mut fixture = ClusterFixture::start_with(|config| {
        config.nodes = nodes;
        config.elections = Some(timeouts);
        providers.configure(config);
        disks.configure(config);
    })
    .await;
    let sharing_a_phone = introduce_customers(&mut fixture).await;
    let node = find(victim, &mut fixture).await;
    // A broken link does most harm if it leads to the controller.
    let controller = find(Victim::Controller, &mut fixture).await;
    let far_end = if node == controller { node % nodes + 1 } else { controller };
    let witness = (1..=nodes).find(|other| ![node, far_end].contains(other)).unwrap();
    let operator = TestCaller::new(fixture.cluster.node(witness).endpoint());
    let seen = view(&fixture.cluster, witness).await;
    let ids: BTreeMap<_, _> =
        seen.nodes.iter().map(|node| (number_of(&fixture.cluster, &seen, node.id), node.id)).collect();
    let id = ids[&node];
    let mut logins = LoginObserver::start(&fixture, witness).await;

    let began = Instant::now();
    fault.inject(&fixture, &disks, [node, far_end], timeouts);
    let opting_out = async {
        sleep(Duration::from_secs(1)).await;
        let stop = format!("message opt-out {} --stop", CampaignChannel::Sms.address(0));
        while let Err(error) = operator.try_run(&stop).await {
            assert!(began.elapsed() < RECOVERY_MAX, "{error}");
        }
        let acknowledged = began.elapsed().as_secs();
        // An opt-out is guaranteed to apply only after a second.
        sleep(Duration::from_secs(1)).await;
        acknowledged
    };
    let logging_in = async {
        while !is_led_without(&view(&fixture.cluster, witness).await, id) {
            assert!(began.elapsed() < RECOVERY_MAX, "node {node} still leads");
            logins.request_codes(&mut fixture);
            logins.watch(&fixture).await;
        }
        logins.request_codes(&mut fixture);
        logins.wait_for_codes(&fixture).await;
        began.elapsed().as_secs()
    };
    let (opt_out, codes) = tokio::join!(opting_out, logging_in);
    println!("{fault:?}, {victim:?}, {nodes} nodes: the opt-out after {opt_out} s, and all codes after {codes} s");

    let states =
        join_all(sharing_a_phone.iter().map(|customer| state_after(&operator, customer, "code", "code"))).await;
    assert!(states.iter().all(|state| state == "failed"), "{states:?}");
    eventually("health names the node and the cause", async || {
        let health = operator.try_run("cluster health").await.err()?;
        health.lines().any(|line| line.contains(&format!("node {id}")) && line.contains(fault.symptom())).then_some(())
    })
    .await;
    if nodes == 3 {
        let maintenance = format!("cluster maintenance {}", ids[&witness]);
        eventually("the healthy node may not stop", async || {
            let result = operator.try_run(&format!("{maintenance} --reason repair")).await;
            operator.run(&format!("{maintenance} --off")).await;
            result.err()?.find("would lose quorum")
        })
        .await;
    }
    operator.run(&format!("cluster maintenance {id} --reason repair --wait=1m")).await;
    operator.run(&format!("cluster maintenance {id} --off")).await;

    heal(&mut fixture, &disks, node).await;
    fixture.wait_for_even_leadership().await;
    assert!(!logged(&fixture.cluster, "this node is unhealthy: transferring its leadership").is_empty());
    assert!(providers.arrivals(CampaignChannel::Sms).is_empty());
}

impl GreyFault {
    fn inject(
        self,
        fixture: &ClusterFixture,
        disks: &FaultyDisks,
        [node, far_end]: [usize; 2],
        timeouts: ElectionTimeouts,
    ) {
        let links = fixture.cluster.links();
        match self {
            Self::OneWayLink => links.relay(node, far_end).set_both(RelayMode::Drop),
            Self::BrokenLink => {
                links.silence(node, far_end);
                links.silence(far_end, node);
            }
            Self::SlowNode => {
                let delay = RelayMode::Delay(Duration::from_millis(timeouts.heartbeat_ms / 2 + 5));
                for (.., relay) in links.relays().filter(|(from, to, _)| [*from, *to].contains(&node)) {
                    relay.set_both(delay);
                }
            }
            Self::SlowDisk => disks.slow_down(node, Duration::from_secs(2)),
            Self::HangingDisk => disks.hang(node),
        }
    }

    fn symptom(self) -> &'static str {
        match self {
            Self::OneWayLink | Self::BrokenLink => "is broken",
            Self::SlowNode => "a round trip to",
            Self::SlowDisk | Self::HangingDisk => "the disk is slow",
        }
    }
}

async fn heal(fixture: &mut ClusterFixture, disks: &FaultyDisks, node: usize) {
    disks.heal(node);
    fixture.cluster.links().heal().unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
}

/// Returns a customer on each shard. They all have the same phone number.
async fn introduce_customers(fixture: &mut ClusterFixture) -> Vec<String> {
    let campaign = TestCampaign::prepare_for(fixture, 1).await;
    fixture.publish("code.yaml", CODE.to_owned()).await;
    let customers: Vec<_> = (0..SHARDS).map(|shard| fixture.new_customer_on(shard)).collect();
    let traits = json!({"phone": CampaignChannel::Sms.address(0)});
    campaign.ingest(customers.iter().map(|customer| identify(customer, "phone", &traits)).collect()).await;
    customers
}

/// Returns the number of a node with that role. The controller usually leads the list too, so it is restarted until the
/// list has a leader of its own, if that is the victim.
async fn find(victim: Victim, fixture: &mut ClusterFixture) -> usize {
    let nodes = fixture.cluster.nodes().len();
    let all_vote = async || {
        let settled = logged(&fixture.cluster, "the voters of the suppression list are settled");
        settled.into_iter().find(|entry| entry["voters"] == nodes)
    };
    eventually("all nodes vote", all_vote).await;
    loop {
        let seen = view(&fixture.cluster, 1).await;
        let leaders = async || {
            let call = async |node: baton_client::Node, request| node.cluster().list_jobs(request).await;
            let jobs = fixture.client.ask(admin::ListJobsRequest {}, call).await.ok()?.jobs;
            let node_of =
                |scope| Some(number_of(&fixture.cluster, &seen, jobs.iter().find(|job| job.scope == scope)?.node));
            node_of("controller").zip(node_of("list-leader"))
        };
        let (controller, list_leader) = eventually("both groups have leaders", leaders).await;
        match victim {
            Victim::Controller => return controller,
            Victim::Other => return (1..=nodes).find(|node| ![controller, list_leader].contains(node)).unwrap(),
            Victim::ListLeader if list_leader != controller => return list_leader,
            Victim::ListLeader => {
                fixture.cluster.node_mut(controller).restart().await.unwrap();
                fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
            }
        }
    }
}

fn is_led_without(cluster: &admin::Cluster, node: u64) -> bool {
    let mut leaders = cluster.shards.iter().map(|shard| shard.leader).chain([cluster.controller]);
    leaders.all(|leader| ![0, node].contains(&leader))
}
