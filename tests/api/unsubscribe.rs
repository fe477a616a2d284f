//! Tests unsubscribe links in email headers and bodies, as used by email clients, recipients and link scanners.

use std::net::SocketAddr;
use std::path::PathBuf;

use baton_local_cluster::{LocalCluster, LocalClusterConfig, ProbeResponse, get};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::curl::public_address;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::harness::{NodeProcess, TestSinks, accepted, apply, baton, eventually, identify, read_timeline, track};

const URL: &str = "https://news.shop.example/mail";

/// Where the pages of a node are served, and under which URL a proxy has them.
const PUBLIC: &str = "[public]\nlisten = \"127.0.0.1:0\"\nurl = \"https://news.shop.example/mail/\"\n";

const ONE_CLICK: &str = "List-Unsubscribe=One-Click";

const DOCUMENTS: &str = "
kind: Channel
id: email
type: email
---
{kind: Topic, id: offers, default: subscribed, name: Tea & offers, description: Each Friday}
---
{kind: Topic, id: news, default: unsubscribed}
---
kind: Template
id: offer
subject: An offer
text: \"No more of it: {{ unsubscribe_url }}\"
---
kind: Journey
id: offers
category: service
topic: offers
entry: {event: Asked}
steps:
  - {id: offer, message: {channel: email, template: offer}}
";

fn log(node: &NodeProcess) -> PathBuf {
    node.sink().with_file_name("node.log")
}

/// Where its pages are served.
fn pages(node: &NodeProcess) -> SocketAddr {
    public_address(&log(node))
}

/// The path of a link, behind the URL under which customers reach the pages.
fn path(link: &str) -> &str {
    link.strip_prefix(URL).unwrap_or_else(|| panic!("{link} is not below {URL}"))
}

async fn post(address: SocketAddr, path: &str, form: &str) -> ProbeResponse {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let kind = "Content-Type: application/x-www-form-urlencoded";
    let head = format!("POST {path} HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n{kind}");
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{form}", form.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    ProbeResponse { status: head.split(' ').nth(1).unwrap().parse().unwrap(), body: body.to_owned() }
}

/// What the customer has stated about topics: `offers unsubscribed by …`.
async fn subscription_statements(node: &NodeProcess) -> Vec<String> {
    let request = pb::GetCustomerRequest { customer_id: "ada@shop.example".to_owned(), ..Default::default() };
    let customer = node.connection().customers().get(request).await.unwrap().into_inner();
    let statement = |one: pb::Statement| format!("{} {} by {}", one.subject, one.value, one.source);
    customer.subscriptions.into_iter().map(statement).collect()
}

/// Waits for the customer's only finished message that is not in `known`.
async fn next_message(node: &NodeProcess, known: &[String]) -> pb::Message {
    eventually("the message has ended", async || {
        let request = pb::ListMessagesRequest { customer_id: "ada@shop.example".to_owned(), ..Default::default() };
        let listed = node.connection().messages().list(request).await.unwrap().into_inner().messages;
        let ended = |message: &pb::Message| !["released", "attempting"].contains(&message.state.as_str());
        listed.into_iter().find(|message| !known.contains(&message.id) && ended(message))
    })
    .await
}

/// Sends an email, and returns its id and the link that both its headers and its body contain.
async fn send_email(node: &NodeProcess, sinks: &TestSinks) -> (String, String) {
    let traits = json!({"email": "ada@shop.example"});
    let events =
        vec![identify("ada@shop.example", "who", &traits), track("ada@shop.example", "one", "Asked", &json!({}))];
    accepted(node.connection(), events).await;
    let message = next_message(node, &[]).await;
    assert_eq!(message.state, "accepted", "{message:?}");
    let receipt = sinks.email.receipts().get(message.id.parse().unwrap()).unwrap();
    let mail = String::from_utf8(receipt.body.unwrap().to_vec()).unwrap();
    let header = |name: &str| mail.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default().trim();
    assert_eq!(header("List-Unsubscribe-Post: "), ONE_CLICK, "{mail}");
    let link = header("List-Unsubscribe: ").strip_prefix('<').and_then(|link| link.strip_suffix('>'));
    let link = link.unwrap_or_else(|| panic!("the link is on one line in\n{mail}")).to_owned();
    // Undo quoted-printable line wrapping.
    let text = mail.replace("=\r\n", "");
    assert!(text.contains(&format!("No more of it: {link}")), "{mail}");
    assert!(!link.contains("shop.example/mail/unsubscribe/ada"), "{link}");
    (message.id, link)
}

async fn assert_altered_links_fail(at: SocketAddr, link: &str) {
    let forged = format!("{}{}", &link[..link.len() - 1], if link.ends_with('A') { 'Q' } else { 'A' });
    for wrong in [&link[..link.len() - 4], &forged, "/unsubscribe/ada@shop.example"] {
        let answers = (get(at, wrong).await.unwrap().status, post(at, wrong, ONE_CLICK).await.status);
        assert_eq!(answers, (404, 404), "{wrong}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_click_unsubscribes_but_a_get_or_altered_link_does_not() {
    let sinks = TestSinks::start().await;
    let sections = format!("{PUBLIC}{}", sinks.sections("app"));
    let mut node = NodeProcess::start_with(&sections).await;
    apply(&node, DOCUMENTS).await;
    let (sent, link) = send_email(&node, &sinks).await;
    let at = pages(&node);
    let link = path(&link);

    let page = get(at, link).await.unwrap();
    assert_eq!(page.status, 200);
    for shown in ["Unsubscribe from “Tea &amp; offers”", "Each Friday", "News", "value=\"offers\" checked"] {
        assert!(page.body.contains(shown), "{shown} is missing in\n{}", page.body);
    }
    assert_altered_links_fail(at, link).await;
    assert_eq!(subscription_statements(&node).await, [""; 0], "no subscription has changed");

    for _ in 0..2 {
        let done = post(at, link, ONE_CLICK).await;
        assert_eq!((done.status, done.body.as_str()), (200, "Unsubscribed from Tea & offers.\n"));
    }
    let unsubscribed = ["offers unsubscribed by unsubscribe link"];
    assert_eq!(subscription_statements(&node).await, unsubscribed);
    let events = read_timeline(node.connection(), "ada@shop.example").await;
    let statements = events.message_ids().filter(|id| id.starts_with("unsubscribed offers"));
    assert_eq!(statements.count(), 1, "the second time changed nothing");
    accepted(node.connection(), vec![track("ada@shop.example", "two", "Asked", &json!({}))]).await;
    let message = next_message(&node, &[sent]).await;
    assert_eq!((message.state.as_str(), message.reason.as_str()), ("dropped", "unsubscribed"), "{message:?}");

    // The link outlives the process, and the customer may change their mind as often as they like.
    node.stop().await;
    node.start_again().await;
    let at = pages(&node);
    for _ in 0..2 {
        let page = post(at, link, "shown=offers&shown=news&topic=offers&topic=news&wish=ticked").await;
        assert!(page.status == 200 && page.body.contains("Your preferences have been saved"), "{}", page.body);
        let subscribed = ["news", "offers"].map(|topic| format!("{topic} subscribed by preference page"));
        assert!(subscription_statements(&node).await.ends_with(&subscribed));
        assert_eq!(post(at, link, "wish=all").await.status, 200);
        assert_eq!(
            subscription_statements(&node).await,
            ["*", "news", "offers"].map(|topic| format!("{topic} unsubscribed by preference page"))
        );
    }

    // The link also survives a backup and restore.
    let directory = tempfile::tempdir().unwrap();
    let backup = directory.path().join("backup").display().to_string();
    assert!(node.command(&["backup", &backup]).await.status.success());
    let restored = NodeProcess::start_with(&sections).await;
    assert_eq!(
        get(public_address(&log(&restored)), link).await.unwrap().status,
        404,
        "another cluster has another key"
    );
    restored.restore(&backup).await;
    let done = eventually("the link works", async || {
        let done = post(public_address(&log(&restored)), link, "shown=news&topic=news&wish=ticked").await;
        (done.status == 200).then_some(done)
    });
    assert!(done.await.body.contains("value=\"news\" checked"));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_public_url_messages_have_no_link_and_publish_warns() {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&format!("[public]{}", sinks.sections("app"))).await;
    let files = crate::harness::files(DOCUMENTS);
    let request = pb::ApplyRequest { files, ..Default::default() };
    let applied = node.connection().definitions().apply(request).await.unwrap().into_inner();
    assert!(applied.warnings.iter().any(|warning| warning.contains("`public.url`")), "{:?}", applied.warnings);
    let events = vec![
        identify("ada@shop.example", "who", &json!({"email": "ada@shop.example"})),
        track("ada@shop.example", "one", "Asked", &json!({})),
    ];
    accepted(node.connection(), events).await;
    let message = next_message(&node, &[]).await;
    assert!(message.state == "render_error" && message.detail.contains("`public.url`"), "{message:?}");

    let without_topic = DOCUMENTS.replace("topic: offers\n", "");
    let request = pb::ApplyRequest { files: crate::harness::files(&without_topic), ..Default::default() };
    let refused = node.connection().definitions().apply(request).await.unwrap_err();
    assert!(format!("{refused:?}").contains("add a `topic`"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_serves_the_links_of_all() {
    let sinks = TestSinks::start().await;
    let mut config = LocalClusterConfig::temporary(baton(), 2);
    config.shard_count = 4;
    config.every_node.settings =
        format!("telemetry = {{json = true}}\n{PUBLIC}{}", sinks.sections("app")).parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let endpoints = baton_ctl::Endpoints { urls: cluster.endpoints() };
    let connection = baton_ctl::ClusterConnection::open(&endpoints).await.unwrap();
    let request = pb::ApplyRequest { files: crate::harness::files(DOCUMENTS), ..Default::default() };
    connection.definitions().apply(request).await.unwrap();
    for number in 0..8 {
        let customer = format!("ada-{number}");
        let traits = json!({"email": format!("{customer}@shop.example")});
        accepted(&connection, vec![identify(&customer, "who", &traits), track(&customer, "one", "Asked", &json!({}))])
            .await;
    }
    let mails = eventually("all mails are there", async || {
        let receipts = sinks.email.receipts();
        let mails = receipts.send_ids().into_iter().map(|send| receipts.get(send).unwrap().body.unwrap());
        Some(mails.collect::<Vec<_>>()).filter(|mails| mails.len() == 8)
    })
    .await;
    let nodes = [1, 2].map(|number| public_address(cluster.node(number).log()));
    for mail in mails {
        let mail = String::from_utf8(mail.to_vec()).unwrap();
        let link =
            mail.lines().find_map(|line| line.strip_prefix("List-Unsubscribe: <")?.trim().strip_suffix('>')).unwrap();
        let done = post(nodes[0], path(link), ONE_CLICK).await;
        assert_eq!((done.status, done.body.as_str()), (200, "Unsubscribed from Tea & offers.\n"));
        let page = get(nodes[1], path(link)).await.unwrap();
        assert!(
            page.status == 200 && page.body.contains("You are not subscribed to “Tea &amp; offers”"),
            "{}",
            page.body
        );
    }
    cluster.stop().await.unwrap();
}
