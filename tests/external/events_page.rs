//! Installs the programs of `docs/guides/send-events.md` exactly as they are written, and runs them twice against a
//! node that does not accept all events at once.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use baton_local_cluster::{Config, LocalCluster};
use baton_wire::json::from_pb;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::Caller;
use tests::page;
use tokio::process::Command;

use crate::Skipped;
use crate::harness::{FILE_SINK, Node, life};

/// A registry that has not sent two small packages by then sends none.
const INSTALL_MAX: Duration = Duration::from_mins(3);

/// The second event of a customer in a call is refused: the programs must send it again.
const BUSY: &str = "[actors]\ncustomer_queue_max = 1\n";

/// One of the languages.
struct Language {
    /// The heading.
    name: &'static str,
    /// What the machine must have.
    programs: &'static [&'static str],
    /// Whose events its program sends.
    customer: &'static str,
}

pub(crate) async fn node_js() -> Result<String, Skipped> {
    check(Language { name: "Node.js", programs: &["node", "npm"], customer: "nora" }).await
}

pub(crate) async fn python() -> Result<String, Skipped> {
    check(Language { name: "Python", programs: &["python3"], customer: "petra" }).await
}

async fn check(Language { name, programs, customer }: Language) -> Result<String, Skipped> {
    for program in programs {
        let asked = Command::new(program).arg("--version").output().await;
        asked.map_err(|error| Skipped(format!("{program} does not run: {error}")))?;
    }
    let text = page::read("docs/guides/send-events.md");
    let [("sh", prepare)] = page::blocks(page::section(&text, "Prerequisites"))[..] else {
        panic!("the prerequisites create the directory for the programs")
    };
    let [("sh", install), (language, program), ("sh", run), ("text", output)] =
        page::blocks(page::section(&text, name))[..]
    else {
        panic!("{name}: what to install, a program, how to run it, and what it prints");
    };
    let folder = tempfile::tempdir().unwrap();
    let sources = folder.path().join("baton");
    std::fs::create_dir(&sources).unwrap();
    let contract = concat!(env!("CARGO_MANIFEST_DIR"), "/../proto");
    assert!(shell(&sources, &format!("cp -r '{contract}' .")).await.status.success());
    let installed = tokio::time::timeout(INSTALL_MAX, shell(&sources, &format!("{prepare}\n{install}"))).await;
    let installed = installed.map_err(|_| Skipped(format!("nothing is installed within {INSTALL_MAX:?}")))?;
    if !installed.status.success() {
        return Err(Skipped(format!("`{install}` says: {}", said(&installed.stderr))));
    }

    let node = Node::start_with(&format!("{FILE_SINK}{BUSY}")).await;
    let address = node.endpoint().trim_start_matches("http://");
    assert!(program.contains("127.0.0.1:7400"), "{name}: the program calls the node of `baton dev`");
    let file = program.lines().next().unwrap().split(' ').next_back().unwrap();
    std::fs::write(folder.path().join("shop").join(file), program.replace("127.0.0.1:7400", address)).unwrap();
    let run = format!("{prepare}\n{run}");
    let first = answers(&shell(&sources, &run).await);
    assert!(first.iter().any(|line| line.ends_with(" retry")), "{name}: nothing was sent again: {first:?}");
    assert_eq!(for_good(&first), output.lines().collect::<Vec<_>>(), "{name}");
    let repeated = output.replace(" accepted", " duplicate");
    let second = answers(&shell(&sources, &run).await);
    assert_eq!(for_good(&second), repeated.lines().collect::<Vec<_>>(), "{name}: again");

    knows(&node, customer, output).await;

    let _closed = close(&folder.path().join("shop"), file, (language, program), &text).await;
    let with_a_key = answers(&shell(&sources, &format!("export BATON_KEY=$(cat ../shop/shop.key)\n{run}")).await);
    assert_eq!(for_good(&with_a_key), output.lines().collect::<Vec<_>>(), "{name}: with a key");
    Ok(format!("{} events, {} answers", output.lines().count(), first.len()))
}

/// Starts a closed cluster, and changes the program in `shop` for it as the page says.
async fn close(shop: &Path, file: &str, (language, program): (&str, &str), text: &str) -> LocalCluster {
    let cluster =
        LocalCluster::start(Config { closed: true, shard_count: 1, ..Config::new(baton(), 1) }).await.unwrap();
    std::fs::copy(cluster.authority().unwrap(), shop.join("ca.pem")).unwrap();
    std::fs::write(shop.join("shop.key"), Caller::admin(&cluster, 1).does("key create shop --role ingest").await)
        .unwrap();
    let blocks = page::blocks(page::section(text, "TLS and API keys"));
    let (_, with_a_key) = blocks.iter().find(|(of, _)| *of == language).unwrap();
    let open = program.lines().find(|line| line.contains("127.0.0.1:7400")).unwrap();
    let address = format!("localhost:{}", cluster.node(1).grpc().port());
    std::fs::write(shop.join(file), program.replace(open, &with_a_key.replace("baton.shop.example:7400", &address)))
        .unwrap();
    cluster
}

/// The node knows what the program said of its customer, in that order.
async fn knows(node: &Node, customer: &str, output: &str) {
    let asked = node.command(&["customer", "get", customer]).await;
    let profile: Value = serde_json::from_slice(&asked.stdout).unwrap();
    assert_eq!(profile["traits"]["email"], format!("{customer}@example.com"), "{profile}");
    let life = life(node.connection(), customer).await;
    let sent: Vec<&str> = output.lines().map(|line| line.split(' ').next().unwrap()).collect();
    assert_eq!(life.message_ids().collect::<Vec<_>>(), sent);
    let order = from_pb(life.entries[1].event.as_ref().unwrap());
    assert_eq!(order["name"], "Order Completed");
    let properties = &order["properties"];
    assert_eq!((&properties["total"], &properties["items"]), (&json!(42.5), &json!([{"sku": "tea", "quantity": 2}])));
}

/// Types commands in a folder. The first that fails is the last.
async fn shell(folder: &Path, commands: &str) -> Output {
    let mut shell = Command::new("sh");
    shell.args(["-e", "-c", commands]).current_dir(folder).kill_on_drop(true).output().await.unwrap()
}

/// The lines that a program printed, which must have ended well.
fn answers(output: &Output) -> Vec<String> {
    assert!(output.status.success(), "{}: {}", output.status, said(&output.stderr));
    said(&output.stdout).lines().map(str::to_owned).collect()
}

fn for_good(answers: &[String]) -> Vec<&str> {
    answers.iter().map(String::as_str).filter(|line| !line.ends_with(" retry")).collect()
}

fn said(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim().to_owned()
}
