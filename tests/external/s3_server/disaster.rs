//! Three nodes and their disks are destroyed during a broadcast, while recipients opt out, are merged and are erased.
//! The restore from the encrypted archive in a bucket is killed twice. It is judged from outside: by what the API had
//! acknowledged, and by what the provider received.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_client::Answer;
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::pb::admin::v1::GetClusterRequest;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use jiff::Timestamp;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::{eventually, now};
use tokio::process::Command;
use tokio::time::sleep;

use super::{S3Server, SECRET};
use crate::Skipped;

/// The first half may act, and the others only receive.
const CUSTOMERS: usize = 1_000;

const RECIPIENT: &str = "age17tq07squ76ga6cllhnsv5464cet7crwjcc2f45eu9kcf6uy8496qffq8e2";
const IDENTITY: &str = "AGE-SECRET-KEY-1CA5SN2FWHEV6JN8LCKJ03DD9F76GZP9EQDW8TCF85GDS8GP6WW6QJN6JLE";

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email, providers: [out], at_most_once: true}
---
{kind: Topic, id: offers, default: subscribed}
---
{kind: Template, id: sale, subject: sale, text: Sale}
---
{kind: Template, id: probe, subject: probe, text: Probe}
---
{kind: Segment, id: everybody, rule: customer.traits.plan == 'free'}
---
{kind: Journey, id: probe, category: service, topic: offers, entry: {event: Probe}, steps: [{id: send, message: {channel: email, template: probe}}]}";

const SALE: &str = "{kind: Journey, id: sale, category: service, topic: offers, \
    entry: {schedule: {at: now, audience: {segment: everybody}}}, steps: [{id: send, message: {channel: email, template: sale}}]}";

/// The customer and subject of each request to the provider.
type ProviderRequests = Arc<Mutex<Vec<(String, String)>>>;

#[derive(Debug, Clone, Copy, PartialEq)]
enum CustomerAction {
    Event,
    Unsubscribe,
    Suppress,
    Erase,
    Merge,
}

const ACTIONS: [CustomerAction; 5] = [
    CustomerAction::Event,
    CustomerAction::Unsubscribe,
    CustomerAction::Suppress,
    CustomerAction::Erase,
    CustomerAction::Merge,
];

pub(crate) async fn run() -> Result<String, Skipped> {
    let server = S3Server::start().await?;
    let received = ProviderRequests::default();
    let provider = provider(Arc::clone(&received)).await;
    let acknowledged = run_and_destroy(start(&server, &provider, 4, 5).await, &received).await;
    let failed_at = now();

    let mut cluster = start(&server, &provider, 3, 500).await;
    let before: BTreeSet<_> = received.lock().unwrap().drain(..).map(|(customer, _)| customer).collect();
    let operator = TestCaller::new(cluster.node(2).endpoint());
    let identity = server.directory.path().join("identity.txt");
    std::fs::write(&identity, IDENTITY).unwrap();
    let restore = format!("restore s3://shop/archive --concurrency 1 --identity {}", identity.display());
    interrupt(command_for(&server, &operator, &restore), &mut cluster).await;
    let restored = command(&server, &operator, &restore).await;
    let moment: Timestamp = restored["restored_time"].as_str().unwrap().parse().unwrap();
    let released = command(&server, &operator, &format!("cluster release --failed-at {failed_at} --yes")).await;
    assert_eq!(released["warning"], Value::Null);

    let states = states(&operator).await;
    for customer in (CUSTOMERS / 2..CUSTOMERS).map(customer) {
        let state = states.get(&customer).map(String::as_str);
        assert!(
            state == Some("unknown") || (state == Some("accepted") && before.contains(&customer)),
            "{customer}: {state:?}"
        );
    }
    assert!(["accepted", "unknown"].iter().all(|wanted| states.values().any(|state| state == wanted)), "{states:?}");
    let kept: Vec<_> = acknowledged.into_iter().filter(|(_, at)| *at < moment).map(|(number, _)| number).collect();
    assert!(kept.len() >= 2 * ACTIONS.len(), "{kept:?}");
    for number in &kept {
        check(&operator, *number, &received).await;
    }
    assert!(received.lock().unwrap().iter().all(|(_, subject)| subject == "probe"), "the broadcast was repeated");

    let (unknown, _) = states.iter().rfind(|(_, state)| *state == "unknown").unwrap();
    operator.run(&format!("message resend --state unknown --customer {unknown} --reason restored")).await;
    eventually("it is resent", async || {
        received.lock().unwrap().contains(&(unknown.clone(), "sale".to_owned())).then_some(())
    })
    .await;
    operator.run("cluster check").await;
    Ok(format!("{} acts were kept, and {:#} were lost", kept.len(), failed_at.duration_since(moment)))
}

/// Kills a restore once it has begun to write, and a node with it.
async fn interrupt(mut restore: Command, cluster: &mut LocalCluster) {
    let client = TestCaller::new(cluster.node(2).endpoint()).client();
    let mut restore = restore.stdout(Stdio::null()).spawn().unwrap();
    let status = async || {
        let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
        client.ask(GetClusterRequest {}, call).await.unwrap()
    };
    // The command runs in short slices, so that it cannot finish between two looks.
    let slice = format!("kill -CONT {0} && sleep 0.02 && kill -STOP {0}", restore.id().unwrap());
    let mut slices_since_begin = 0;
    while slices_since_begin < 2 {
        slices_since_begin += u32::from(status().await.restore_source.is_some());
        assert_eq!(restore.try_wait().unwrap(), None, "the restore ended before it was killed");
        assert!(Command::new("sh").args(["-c", &slice]).status().await.unwrap().success());
    }
    restore.kill().await.unwrap();
    cluster.node_mut(1).kill().await.unwrap();
    cluster.node_mut(1).start().unwrap();
    let status = status().await;
    assert!(status.restore_source.is_some() && status.catch_up.is_none(), "{status:?}");
}

async fn start(server: &S3Server, provider: &FakeHttpServer, shard_count: u32, per_second: u32) -> LocalCluster {
    let mut config = LocalClusterConfig {
        shard_count,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::new(baton(), 3)
    };
    let settings = format!(
        "archive = {{location = 's3://shop/archive', interval_seconds = 2, recipients = ['{RECIPIENT}']}}
        delivery.providers.out = {{type = 'webhook', url = '{}', secret = 'whsec_{}', per_second = {per_second}}}",
        provider.origin(),
        "eHh4".repeat(8)
    );
    config.every_node.settings = settings.parse().unwrap();
    config.every_node.environment = environment(server);
    LocalCluster::start(config).await.unwrap()
}

/// Returns when each customer's action was acknowledged.
async fn run_and_destroy(mut cluster: LocalCluster, received: &ProviderRequests) -> Vec<(usize, Timestamp)> {
    let operator = TestCaller::new(cluster.node(2).endpoint());
    operator.apply(DOCUMENTS).await;
    let profile = |id: String| identify(&id, "joined", &json!({"email": format!("{id}@example.org"), "plan": "free"}));
    operator.client().ingest((0..CUSTOMERS).map(customer).map(profile).collect()).await;
    operator.until_archived().await;
    // Other leaders continue the archive.
    cluster.node_mut(1).kill().await.unwrap();
    operator.until_archived().await;
    cluster.node_mut(1).start().unwrap();
    cluster.wait_until_ready(Duration::from_mins(1)).await.unwrap();
    operator.apply(SALE).await;

    let acknowledged = Mutex::new(Vec::new());
    let acts = join_all((0..ACTIONS.len()).map(async |first| {
        for number in (first..CUSTOMERS / 2).step_by(ACTIONS.len()) {
            if act(&operator, number).await {
                acknowledged.lock().unwrap().push((number, now()));
            }
            sleep(Duration::from_millis(500)).await;
        }
        std::future::pending::<()>().await;
    }));
    let disaster = async {
        let is_under_way =
            || received.lock().unwrap().len() >= 10 && acknowledged.lock().unwrap().len() >= 4 * ACTIONS.len();
        eventually("the campaign is under way", async || is_under_way().then_some(())).await;
        operator.until_archived().await;
        sleep(Duration::from_secs(1)).await;
        join_all(cluster.nodes_mut().iter_mut().map(async |node| node.kill().await.unwrap())).await;
    };
    futures::future::select(Box::pin(acts), Box::pin(disaster)).await;
    acknowledged.into_inner().unwrap()
}

async fn act(operator: &TestCaller, number: usize) -> bool {
    let id = customer(number);
    let ingest = async |event| matches!(operator.client().ingest(vec![event]).await[0], Answer::Accepted(_));
    let does = async |command: String| operator.try_run(&format!("{command} --reason asked")).await.is_ok();
    match ACTIONS[number % ACTIONS.len()] {
        action @ (CustomerAction::Event | CustomerAction::Unsubscribe) => ingest(event_for(action, &id)).await,
        CustomerAction::Suppress => does(format!("suppression add {id}@example.org")).await,
        CustomerAction::Erase => does(format!("customer erase {id}")).await,
        CustomerAction::Merge => {
            let request =
                json!({"from_customer_id": id, "customer_id": format!("{id}-main"), "by": "sam", "reason": "twice"});
            ingest(identify(&format!("{id}-main"), "main", &json!({}))).await
                && operator.post("/baton.v1.CustomerService/Merge", &request.to_string()).await.status == 200
        }
    }
}

fn event_for(action: CustomerAction, customer: &str) -> pb::Event {
    if action == CustomerAction::Unsubscribe {
        track(customer, "act", "Subscription Changed", &json!({"topic": "offers", "status": "unsubscribed"}))
    } else {
        track(customer, "act", "Viewed", &json!({}))
    }
}

/// Asserts that the customer's action took effect, and that they get another message only if they may be contacted.
async fn check(operator: &TestCaller, number: usize, received: &ProviderRequests) {
    let act = ACTIONS[number % ACTIONS.len()];
    let id = customer(number);
    let person = if act == CustomerAction::Merge { format!("{id}-main") } else { id.clone() };
    let client = operator.client();
    let is_settled = async || {
        let request = pb::GetCustomerRequest { customer_id: id.clone(), ..Default::default() };
        let known = client.ask(request, async |node, request| node.customers().get(request).await).await;
        known
            .map_or(act == CustomerAction::Erase, |known| {
                known.customer_id == person && known.pending_messages.is_empty()
            })
            .then_some(())
    };
    eventually(&id, &is_settled).await;
    let answers = client.ingest(vec![event_for(act, &id), track(&id, "probe", "Probe", &json!({}))]).await;
    assert_eq!(
        matches!(answers[0], Answer::Duplicate),
        matches!(act, CustomerAction::Event | CustomerAction::Unsubscribe),
        "{id}: {answers:?}"
    );
    eventually(&id, &is_settled).await;
    let is_contacted = received.lock().unwrap().iter().any(|(customer, _)| *customer == person);
    assert_eq!(is_contacted, matches!(act, CustomerAction::Event | CustomerAction::Merge), "{id}: {act:?}");
}

/// The state of each customer's message of the broadcast.
async fn states(operator: &TestCaller) -> BTreeMap<String, String> {
    let listed: Value =
        operator.run(&format!("message list --journey sale --limit {} -o json", 2 * CUSTOMERS)).await.parse().unwrap();
    let state =
        |message: &Value| ["customer_id", "state"].map(|field| message[field].as_str().unwrap().to_owned()).into();
    listed["messages"].as_array().unwrap().iter().map(state).collect()
}

async fn command(server: &S3Server, operator: &TestCaller, words: &str) -> Value {
    let output = command_for(server, operator, words).output().await.unwrap();
    assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn command_for(server: &S3Server, operator: &TestCaller, words: &str) -> Command {
    let mut command = Command::new(baton());
    command.args(words.split(' ')).args(["--endpoint", &operator.endpoint, "-o", "json"]).envs(environment(server));
    command.kill_on_drop(true);
    command
}

async fn provider(received: ProviderRequests) -> FakeHttpServer {
    FakeHttpServer::start(move |request| {
        let body: Value = serde_json::from_slice(&request.body).unwrap();
        let fields = [&body["data"]["customer_id"], &body["data"]["message"]["subject"]];
        received.lock().unwrap().push(fields.map(|field| field.as_str().unwrap().to_owned()).into());
        FakeResponse { status: 200, ..FakeResponse::default() }
    })
    .await
}

fn environment(server: &S3Server) -> BTreeMap<String, String> {
    let bundle = server.directory.path().join("cert.pem");
    [
        ("AWS_ACCESS_KEY_ID", "baton"),
        ("AWS_SECRET_ACCESS_KEY", SECRET),
        ("AWS_ENDPOINT_URL", &server.endpoint),
        ("AWS_CA_BUNDLE", bundle.to_str().unwrap()),
        ("NO_PROXY", "*"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into()
}

fn customer(number: usize) -> String {
    format!("c{number:04}")
}
