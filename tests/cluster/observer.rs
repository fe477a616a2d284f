//! A campaign under faults, judged from outside: only by what the providers received and what the API answered.
//! Meanwhile, recipients opt out, are erased, [sign in](merges), and join and leave an [ad audience](sync).
//!
//! A feature that adds a way to opt out adds a [`OptOutRoute`](opt_outs::OptOutRoute). One that adds a promise adds a
//! check to [`verdict`].

mod campaign;
mod codes;
mod feed;
mod grey_faults;
mod growth;
mod logins;
mod merges;
mod opt_outs;
mod outcomes;
mod providers;
mod skew;
mod sync;
mod verdict;

use std::time::Duration;

use baton_local_cluster::LocalClusterConfig;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::track;
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};

use self::campaign::{BUDGETED, CampaignChannel, TestCampaign};
use self::providers::CampaignProviders;
use self::verdict::FaultPeriods;
use crate::fixture::{ClusterFixture, READY_MAX};

/// Long enough for the other nodes to elect new leaders and to send.
const FAULT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread")]
async fn no_message_is_lost_or_doubled_and_every_opt_out_holds_under_load() {
    Box::pin(observe(|_| {}, async |fixture, _| disturb(fixture).await)).await.finish().await;
}

/// Runs and judges the campaign.
async fn observe(
    configure: impl FnOnce(&mut LocalClusterConfig),
    disturb: impl AsyncFnOnce(&mut ClusterFixture, &CampaignProviders) -> FaultPeriods,
) -> ClusterFixture {
    let providers = CampaignProviders::start().await;
    let mut fixture = ClusterFixture::start_with(|config| {
        providers.configure(config);
        configure(config);
    })
    .await;
    let campaign = TestCampaign::prepare(&fixture, &providers).await;
    sync::prepare(&campaign, &providers.ads).await;
    codes::upload(&campaign).await;
    let consumer = feed::TestFeedConsumer::start(&campaign).await;
    let launch_and_disturb = async {
        campaign.launch().await;
        disturb(&mut fixture, &providers).await
    };
    let (opt_outs, merges, (), faults) = tokio::join!(
        opt_outs::run(&campaign, &providers),
        merges::run(&campaign, &providers),
        sync::run(&campaign, &providers),
        launch_and_disturb
    );
    let mut violations = opt_outs::untried(&opt_outs);
    violations.extend(faults.undisturbed("merges", merges.iter().map(|merge| &merge.lasted)));
    let erasures = opt_outs.iter().filter(|opt_out| opt_out.route.erases());
    violations.extend(faults.undisturbed("erasures", erasures.map(|erasure| &erasure.lasted)));
    for medium in CampaignChannel::ALL {
        let account = campaign.report(medium).await;
        violations.extend(verdict::find_violations(medium, &providers.arrivals(medium), &account, &opt_outs, &faults));
    }
    violations.extend(merges::find_violations(&merges, &campaign, &providers).await);
    violations.extend(opt_outs::revived(&opt_outs, &campaign).await);
    violations.extend(check_budget(&campaign, &providers).await);
    violations.extend(codes::find_violations(&campaign, &providers).await);
    violations.extend(sync::find_violation(&campaign, &providers.ads).await);
    violations.extend(consumer.violations(&campaign).await);
    assert!(violations.is_empty(), "{violations:#?}");
    fixture
}

/// The provider gets no more than the budget pays for, and the faults leave little of it unspent.
async fn check_budget(campaign: &TestCampaign, providers: &CampaignProviders) -> Option<String> {
    let has_ended = async || {
        let stats: Value =
            campaign.operator.try_run("journey stats paid --by step -o json").await.ok()?.parse().unwrap();
        let rows = stats["rows"].as_array()?;
        rows.iter().all(|row| row["underway"] == 0 && (row["step"] != "spread" || row["waiting"] == 0)).then_some(())
    };
    eventually("every message is sent or refused by the budget", has_ended).await;
    let requests = providers.paid_requests();
    println!("{requests} requests were made from a budget for {BUDGETED}");
    (!(BUDGETED * 4 / 5..=BUDGETED).contains(&requests))
        .then(|| format!("{requests} requests from a budget for {BUDGETED}"))
}

/// Kills, pauses, partitions and restarts the node that leads the most shards.
async fn disturb(fixture: &mut ClusterFixture) -> FaultPeriods {
    let busiest = async |fixture: &mut ClusterFixture| {
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
        sleep(FAULT / 2).await;
        fixture.wait_for_agreed_leaders().await.busiest().0
    };
    let last = async || {
        let began = Instant::now();
        sleep(FAULT).await;
        began..Instant::now()
    };
    let node = busiest(fixture).await;
    fixture.cluster.node_mut(node).kill().await.unwrap();
    let kill = last().await;
    fixture.cluster.node_mut(node).start().unwrap();

    let node = busiest(fixture).await;
    fixture.cluster.node_mut(node).pause().await.unwrap();
    let paused_at = Instant::now();
    sleep(FAULT).await;
    fixture.cluster.node_mut(node).resume().unwrap();
    let pause = paused_at..Instant::now();

    let node = busiest(fixture).await;
    fixture.cluster.links().isolate(node).await;
    let partition = last().await;
    fixture.cluster.links().heal().unwrap();

    let node = busiest(fixture).await;
    fixture.cluster.node_mut(node).stop().await.unwrap();
    fixture.cluster.node_mut(node).start().unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    // A graceful restart is not a crash, so it must leave no outcome unknown.
    FaultPeriods { crashes: vec![kill, pause.clone(), partition], pause }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_stays_in_flight_while_its_shard_changes_leader() {
    // Longer than a new leader waits for a node that is silent.
    check_message_in_flight(Duration::from_secs(20), false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_stays_in_flight_while_its_replica_moves_away() {
    // Longer than a stopping node waits for its attempts.
    check_message_in_flight(Duration::from_secs(25), true).await;
}

/// Checks that a message is sent once if its shard gets another leader before the provider has responded.
async fn check_message_in_flight(latency: Duration, moves_replica: bool) {
    let providers = CampaignProviders::with_latency(latency).await;
    let mut fixture = ClusterFixture::start_with(|config| {
        config.nodes += usize::from(moves_replica);
        providers.configure(config);
    })
    .await;
    let campaign = TestCampaign::prepare_for(&fixture, 1).await;
    let customer = campaign::customer(0);
    fixture.client.ingest(vec![track(&customer, "sale", "Sale", &json!({}))]).await;
    eventually("the request has arrived", async || providers.arrivals(CampaignChannel::Sms).pop()).await;

    let shard = crate::fixture::shard_of(&customer);
    let before = fixture.wait_for_agreed_leaders().await;
    let operator = &campaign.operator;
    let status: Value = serde_json::from_str(&operator.run("cluster status -o json").await).unwrap();
    let leader = &status["shards"][shard as usize]["leader"];
    let replicas = status["shards"][shard as usize]["replicas"].as_array().unwrap();
    let mut others = status["nodes"].as_array().unwrap().iter().map(|node| &node["id"]).filter(|id| *id != leader);
    let other = others.find(|id| !moves_replica || !replicas.contains(id)).unwrap();
    let command = if moves_replica { format!("move {shard} --from {leader}") } else { format!("transfer {shard}") };
    operator.run(&format!("cluster {command} --to {other} --wait=60s")).await;
    assert!(fixture.wait_for_agreed_leaders().await.epoch(shard) > before.epoch(shard));

    let request = pb::ListMessagesRequest { customer_id: customer, channel: "sms".to_owned(), ..Default::default() };
    let state = eventually("the message has ended", async || {
        let listed = fixture.client.ask(request.clone(), async |node, request| node.messages().list(request).await);
        Some(listed.await.ok()?.messages.pop()?.state).filter(|state| state != "attempting")
    });
    assert_eq!((state.await.as_str(), providers.arrivals(CampaignChannel::Sms).len()), ("accepted", 1));
}

const CODE: &str = "{kind: Journey, id: code, category: transactional, entry: {event: code}, \
    steps: [{id: send, message: {channel: sms, template: sale}}]}";

/// Starts a journey, and returns the state of its message once it has ended or has waited for [`FAULT`].
async fn state_after(node: &TestCaller, customer: &str, event: &str, journey: &str) -> String {
    let client = node.client();
    let end = Instant::now() + FAULT;
    assert!(client.ingest(vec![track(customer, event, event, &json!({}))]).await.iter().all(campaign::is_acknowledged));
    let customer_id = customer.to_owned();
    let journey = journey.to_owned();
    let request = pb::ListMessagesRequest { customer_id, journey, ..Default::default() };
    eventually("the message is listed", async || {
        let listed = client.ask(request.clone(), async |node, request| node.messages().list(request).await);
        let state = listed.await.ok()?.messages.pop()?.state;
        (Instant::now() > end || !["released", "attempting"].contains(&state.as_str())).then_some(state)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_node_respects_opt_outs_from_its_downtime() {
    const RECIPIENTS: usize = 12;
    let providers = CampaignProviders::start().await;
    let mut fixture = ClusterFixture::start_with(|config| providers.configure(config)).await;
    let campaign = TestCampaign::prepare_for(&fixture, RECIPIENTS).await;
    fixture.cluster.node_mut(3).kill().await.unwrap();
    for recipient in 0..RECIPIENTS {
        let stop = format!("message opt-out {} --stop", CampaignChannel::Sms.address(recipient));
        eventually("it is acknowledged", async || campaign.operator.try_run(&stop).await.ok()).await;
    }
    fixture.cluster.node_mut(3).start().unwrap();
    fixture.wait_for_even_leadership().await;
    fixture.publish("code.yaml", CODE.to_owned()).await;
    for recipient in 0..RECIPIENTS {
        assert_eq!(state_after(&campaign.operator, &campaign::customer(recipient), "code", "code").await, "failed");
    }
    assert!(providers.arrivals(CampaignChannel::Sms).is_empty());
}
