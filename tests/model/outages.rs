//! Sends receipts through a provider that fails, stalls, refuses and recovers at random.
//!
//! The provider has no idempotency key, and keeps a ledger of what it did with each order. Once it has recovered, every
//! accepted order must have been delivered, or have a message whose state tells the truth about it. This run needs the
//! real clock, because timeouts, back-off and probes do.

mod provider;

use std::collections::BTreeMap;

use baton_client::Answer;
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use fastrand::Rng;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::waiting::eventually_within;

use self::provider::{Fate, Mood, Provider};
use crate::node::WAIT_MAX;

const DOCUMENTS: &str = "
{kind: Channel, id: sms, type: sms, providers: [sms]}
---
{kind: Template, id: receipt, text: 'order_{{ event.properties.order }}_'}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Sold, key: event.properties.order},
 steps: [{id: send, message: {channel: sms, template: receipt}}]}
";

const CUSTOMERS: usize = 40;

/// More orders than a customer has places, so that some must wait for one.
const BURST: usize = 200;

/// The most attempts of one message that may time out.
const TIMEOUTS_MAX: usize = 3;

/// What happens while the provider is in one mood.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Incident {
    Nothing,
    Burst,
    Crash,
    KillSwitch,
}

/// Runs the phases of one seed, and panics at a difference.
pub(crate) async fn run(seed: u64) {
    let mut rng = Rng::with_seed(seed);
    let provider = Provider::start().await;
    let mut cluster = start_cluster(&provider).await;
    let cli = TestCaller::new(cluster.node(1).endpoint());
    cli.apply(DOCUMENTS).await;
    let profile = |number| identify(&format!("c{number}"), "traits", &json!({"phone": format!("+14152{number:06}")}));
    accept(&cli, (0..CUSTOMERS).map(profile).collect()).await;

    // The customer of each order.
    let mut orders = Vec::new();
    for (mood, incident) in plan(&mut rng) {
        println!("{mood:?}, {incident:?}");
        provider.set(mood);
        let first = orders.len();
        orders.extend((0..rng.usize(15..30)).map(|_| rng.usize(..CUSTOMERS)));
        match incident {
            Incident::Burst => orders.extend([rng.usize(..CUSTOMERS); BURST]),
            Incident::KillSwitch => drop(cli.run("cluster kill-switch --channel sms --reason test --by model").await),
            Incident::Nothing | Incident::Crash => {}
        }
        let sale =
            |order: usize| track(&format!("c{}", orders[order]), &order.to_string(), "Sold", &json!({"order": order}));
        accept(&cli, (first..orders.len()).map(sale).collect()).await;
        match incident {
            Incident::Crash => {
                let node = cluster.node_mut(1);
                node.kill().await.unwrap();
                provider.note_interruption();
                node.start().unwrap();
                node.wait_until_ready(WAIT_MAX).await.unwrap();
            }
            Incident::KillSwitch => {
                provider.note_interruption();
                cli.run("cluster kill-switch --channel sms --off --by model").await;
            }
            Incident::Nothing | Incident::Burst => {}
        }
        eventually_within(WAIT_MAX, "the mood has had its effect", async || provider.has_shown_mood().then_some(()))
            .await;
    }

    provider.set(Mood::Up);
    let has_ended = |message: &pb::Message| ["accepted", "failed", "dead", "unknown"].contains(&message.state.as_str());
    let all_ended =
        async || Some(messages(&cli).await).filter(|all| all.len() >= orders.len() && all.iter().all(has_ended));
    let messages = eventually_within(2 * WAIT_MAX, "every order has a message that has ended", all_ended).await;
    let ledger = provider.ledger();
    for customer in 0..CUSTOMERS {
        let own = orders.iter().enumerate().filter(|(_, buyer)| **buyer == customer);
        let fates: Vec<_> = own.map(|(order, _)| ledger.get(&order).map_or(&[][..], Vec::as_slice)).collect();
        let shown: Vec<_> = messages.iter().filter(|message| message.customer_id == format!("c{customer}")).collect();
        check(&fates, &shown);
    }
}

/// Every mood and every incident occurs once. After two in three moods, the provider recovers before the next.
fn plan(rng: &mut Rng) -> Vec<(Mood, Incident)> {
    let mut moods = Mood::BAD;
    rng.shuffle(&mut moods);
    let mut incidents = vec![Incident::Burst, Incident::Crash, Incident::KillSwitch];
    incidents.resize(moods.len(), Incident::Nothing);
    rng.shuffle(&mut incidents);
    let recovery = (Mood::Up, Incident::Nothing);
    moods
        .into_iter()
        .zip(incidents)
        .flat_map(|phase| [Some(phase), (rng.u8(..3) > 0).then_some(recovery)])
        .flatten()
        .collect()
}

/// Compares what the provider did with each of a customer's orders with the states of their messages.
fn check(fates: &[&[Fate]], messages: &[&pb::Message]) {
    let last = |fates: &[Fate]| fates.iter().copied().rfind(|fate| *fate != Fate::Interrupted);
    let ending_in = |fate| fates.iter().filter(move |fates| last(fates) == Some(fate));
    let mut states = BTreeMap::<&str, usize>::new();
    for message in messages {
        *states.entry(&message.state).or_default() += 1;
    }
    let state = |name| states.get(name).copied().unwrap_or_default();
    let facts = format!("the provider's ledger has {fates:?}, and the messages are {states:?}");
    assert_eq!(messages.len(), fates.len(), "an order has one message: {facts}");
    assert_eq!(state("accepted"), ending_in(Fate::Accepted).count(), "{facts}");
    // A refusal after an unknown outcome leaves the message unknown.
    assert_eq!(state("failed") + state("unknown"), ending_in(Fate::Refused).count(), "{facts}");
    let undelivered = ending_in(Fate::Refused).filter(|fates| !fates.iter().any(|fate| fate.is_delivered()));
    assert!(state("failed") <= undelivered.count(), "a failed message has not arrived: {facts}");
    let timeouts = |fates: &[Fate]| fates.iter().filter(|fate| **fate == Fate::DeliveredLate).count();
    let timed_out = ending_in(Fate::DeliveredLate).filter(|fates| timeouts(fates) >= TIMEOUTS_MAX);
    assert_eq!(state("dead"), timed_out.count(), "{facts}");
    for attempts in fates.iter().flat_map(|fates| fates.split(|fate| *fate == Fate::Interrupted)) {
        let earlier = attempts.split_last().map_or(attempts, |(_, earlier)| earlier);
        assert!(timeouts(earlier) < TIMEOUTS_MAX && !earlier.contains(&Fate::Accepted), "too many copies: {facts}");
    }
}

async fn start_cluster(provider: &Provider) -> LocalCluster {
    let mut config = LocalClusterConfig { shard_count: 2, ..LocalClusterConfig::new(tests::binary::baton(), 1) };
    let settings = format!(
        "delivery.retry_wait_ms = 50
         delivery.retry_wait_max_ms = 500
         delivery.providers.sms = {{type = 'http', recipe = 'twilio', endpoint = '{}', account = 'AC1', token = 'secret', \
           from = '+15017250604', timeout_seconds = 1}}",
        provider.origin()
    );
    config.every_node.settings = settings.parse().unwrap();
    LocalCluster::start(config).await.unwrap()
}

async fn accept(cli: &TestCaller, events: Vec<pb::Event>) {
    let answers = cli.client().ingest(events).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
}

async fn messages(cli: &TestCaller) -> Vec<pb::Message> {
    let client = cli.client();
    let mut request = pb::ListMessagesRequest { journey: "receipt".to_owned(), page_size: 500, ..Default::default() };
    let mut all = Vec::new();
    loop {
        let page =
            client.ask(request.clone(), async |node, request| node.messages().list(request).await).await.unwrap();
        all.extend(page.messages);
        if page.next_page_token.is_empty() {
            return all;
        }
        request.page_token = page.next_page_token;
    }
}
