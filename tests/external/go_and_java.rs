//! Builds the Go and Java examples as `docs/guides/send-events.md` says, and runs them against secured clusters that
//! give each kind of result which must be retried.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, RelayMode, TcpRelay};
use baton_wire::pb::v1 as pb;
use serde_json::Value;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::page;
use tests::waiting::{eventually, eventually_within};
use tokio::process::{Child, Command};
use tokio::time::Instant;

use crate::clients::{EMAIL_FILE, LOGIN_CODE, PREPARE};
use crate::harness::NodeProcess;
use crate::shell::{require, run};
use crate::{Skipped, libraries};

/// The examples give up after a minute.
const RUN_MAX: Duration = Duration::from_mins(1);

pub(crate) async fn go() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let shop = prepare(directory.path(), "go version\nprotoc --version").await?;
    libraries::for_go(&shop).await?;
    Example::build(shop, "Go").await.check().await
}

pub(crate) async fn java() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let probe = "javac -version\ncommand -v grpc_java_plugin\nls /usr/share/java/grpc-netty.jar /usr/share/java/netty-tcnative.jar";
    Example::build(prepare(directory.path(), probe).await?, "Java").await.check().await
}

/// Returns the directory of a new project, if the machine has what `probe` looks for.
async fn prepare(directory: &Path, probe: &str) -> Result<PathBuf, Skipped> {
    require(directory, probe).await?;
    run(directory, PREPARE).await;
    Ok(directory.join("shop"))
}

/// An example that has been built as the program `shop` in its directory.
struct Example {
    directory: PathBuf,
    /// The customer in the page's command.
    customer: String,
    /// What the page says that it prints, up to the id of the message.
    output: String,
}

impl Example {
    async fn build(directory: PathBuf, heading: &str) -> Self {
        let text = page::read("docs/guides/send-events.md");
        let [("sh", copy), ("sh", start), ("text", output)] = page::blocks(page::section(&text, heading))[..] else {
            panic!("{heading}: expected what to copy, how to run it, and what it prints");
        };
        let script = format!("$SOURCES/tests/external/go_and_java/build-{}", heading.to_lowercase());
        run(&directory, &format!("PATH=$PWD/go_modules/usr/bin:$PATH\n{copy}\n\"{script}\"")).await;
        let customer = start.rsplit([' ', '=']).next().unwrap().to_owned();
        Self { directory, customer, output: output.strip_suffix('…').unwrap().to_owned() }
    }

    async fn check(&self) -> Result<String, Skipped> {
        self.needs_no_tls_for_an_unsecured_node().await;
        let mut config = LocalClusterConfig { secured: true, shard_count: 1, ..LocalClusterConfig::new(baton(), 1) };
        // The second event of a call gets `retry`, while the first is accepted.
        config.every_node.settings = format!("actors.customer_queue_max = 1\n{EMAIL_FILE}").parse().unwrap();
        let mut cluster = LocalCluster::start(config).await.unwrap();
        self.repeats_after_retry(&cluster).await;
        self.refuses_wrong_credentials(&cluster).await;
        self.repeats_failed_calls(&mut cluster).await;
        drop(cluster);
        self.repeats_after_unknown().await;
        Ok("it repeated `retry`, `unknown` and failed calls".to_owned())
    }

    async fn needs_no_tls_for_an_unsecured_node(&self) {
        let node = NodeProcess::start_with(EMAIL_FILE).await;
        let caller = TestCaller::new(node.endpoint().to_owned());
        caller.apply(LOGIN_CODE).await;
        self.assert_printed(&self.start(&caller, &self.customer).output().await);
    }

    async fn refuses_wrong_credentials(&self, cluster: &LocalCluster) {
        let admin = TestCaller::admin(cluster, 1);
        let wrong_key = TestCaller { key: Some("baton_wrong".to_owned()), ..admin.clone() };
        let plaintext = TestCaller { endpoint: admin.endpoint.replace("https", "http"), ..admin.clone() };
        for (caller, reason) in [(wrong_key, "unknown API key"), (plaintext, "transport")] {
            let log = self.start(&caller, "eve").end().await.unwrap_err();
            assert!(log.contains(reason) && !log.contains("the call failed"), "{log}");
        }
        self.start(&TestCaller { ca_certificate: None, ..admin }, "eve").until_logged("certifica", 1).await;
    }

    /// A cluster without documents tells callers to wait for a second.
    async fn repeats_after_retry(&self, cluster: &LocalCluster) {
        let admin = TestCaller::admin(cluster, 1);
        let service = admin.with_key("create shop --role ingest").await;
        let program = self.start(&service, &self.customer);
        let elapsed = program.until_logged(&format!("signup-{}: retry: no_documents", self.customer), 5).await;
        assert!(elapsed >= Duration::from_secs(4), "five attempts took {elapsed:?}");
        admin.apply(LOGIN_CODE).await;
        let first = program.output().await;
        self.assert_printed(&first);
        assert_eq!(self.start(&service, &self.customer).output().await, first.replace(" accepted", " duplicate"));
        assert_ingested_once(&admin, &self.customer, &first).await;

        let file = cluster.node(1).home().join("emails.jsonl");
        let read = async || std::fs::read_to_string(&file).ok().filter(|emails| emails.ends_with('\n'));
        let email: Value = eventually("the email is delivered", read).await.parse().unwrap();
        assert_eq!(email["message"]["to"], format!("{}@example.com", self.customer));
        assert!(email.to_string().contains("Your code is 481516."), "{email}");
    }

    /// The node is down at first. Then the key's rate refuses a call that follows another, as `Send` does.
    async fn repeats_failed_calls(&self, cluster: &mut LocalCluster) {
        let admin = TestCaller::admin(cluster, 1);
        let service = admin.with_key("create slow --role ingest --rate 1").await;
        cluster.node_mut(1).kill().await.unwrap();
        let program = self.start(&service, "rita");
        // The pauses begin at 50 ms or more, and double.
        let elapsed = program.until_logged("the call failed", 7).await;
        assert!(elapsed >= Duration::from_millis(3_150), "seven attempts took {elapsed:?}");
        cluster.node_mut(1).start().unwrap();
        assert_ingested_once(&admin, "rita", &program.output().await).await;
    }

    /// A node that has forwarded events to a paused leader cannot tell whether they were accepted.
    async fn repeats_after_unknown(&self) {
        let mut config = LocalClusterConfig {
            secured: true,
            shard_count: 1,
            // The leader must stay in office until the other node has given up on it.
            elections: Some(ElectionTimeouts { heartbeat_ms: 250, election_min_ms: 10_000, election_max_ms: 11_000 }),
            ..LocalClusterConfig::new(baton(), 3)
        };
        config.every_node.settings = EMAIL_FILE.parse().unwrap();
        let mut cluster = LocalCluster::start(config).await.unwrap();
        let admin = TestCaller::admin(&cluster, 1);
        admin.until_settled().await;
        admin.apply(LOGIN_CODE).await;
        // A call that takes seconds to arrive finds the connection to the leader closed, and gets `retry` instead.
        for customer in ["uma", "una", "uta"] {
            let log = self.run_with_paused_leader(&mut cluster, customer).await;
            if log.contains(&format!("signup-{customer}: unknown")) {
                return;
            }
        }
        panic!("no event had the result `unknown`");
    }

    /// Pauses the leader until the program has had its first result, and returns the log up to then.
    async fn run_with_paused_leader(&self, cluster: &mut LocalCluster, customer: &str) -> String {
        let status: Value = TestCaller::admin(cluster, 1).run("cluster status -o json").await.parse().unwrap();
        let mut nodes = status["nodes"].as_array().unwrap().iter();
        let address = &nodes.find(|node| node["id"] == status["shards"][0]["leader"]).unwrap()["address"];
        let leader = (1..=3).find(|&number| *address == cluster.node(number).grpc().to_string()).unwrap();
        let follower = leader % 3 + 1;
        let admin = TestCaller::admin(cluster, follower);

        // The relay holds the program back, so that the pause begins just before the call, however slow the start is.
        let relay = TcpRelay::start(cluster.node(follower).grpc()).unwrap();
        relay.set_both(RelayMode::Hold);
        let relayed = TestCaller { endpoint: format!("https://{}", relay.address()), ..admin.clone() };
        let program = self.start(&relayed, customer);
        eventually("the program connects", async || (relay.counts().forth.held > 0).then_some(())).await;
        cluster.node_mut(leader).pause().await.unwrap();
        relay.set_both(RelayMode::Pass);
        program.until_logged(&format!("signup-{customer}: "), 1).await;
        let log = std::fs::read_to_string(&program.log).unwrap();
        cluster.node_mut(leader).resume().unwrap();
        assert_ingested_once(&admin, customer, &program.output().await).await;
        log
    }

    fn assert_printed(&self, output: &str) {
        assert!(output.strip_prefix(&self.output).is_some_and(|id| id.len() == 32), "{output}");
    }

    fn start(&self, caller: &TestCaller, customer: &str) -> Program {
        let log = self.directory.join(format!("{customer}.log"));
        let started_at = Instant::now();
        let mut command = Command::new(self.directory.join("shop"));
        command.arg(customer).env("BATON_ENDPOINT", &caller.endpoint);
        command.env("BATON_CA", caller.ca_certificate.clone().unwrap_or_default());
        command.env("BATON_KEY", caller.key.clone().unwrap_or_default());
        command.stdout(Stdio::piped()).stderr(File::create(&log).unwrap()).kill_on_drop(true);
        Program { child: command.spawn().unwrap(), log, started_at }
    }
}

/// One run of an example.
struct Program {
    child: Child,
    log: PathBuf,
    started_at: Instant,
}

impl Program {
    /// Waits until `count` lines of its log contain `text`, and returns the time since its start.
    async fn until_logged(&self, text: &str, count: usize) -> Duration {
        eventually_within(RUN_MAX, &format!("{count} lines of the log have `{text}`"), async || {
            let log = std::fs::read_to_string(&self.log).unwrap();
            (log.lines().filter(|line| line.contains(text)).count() >= count).then(|| self.started_at.elapsed())
        })
        .await
    }

    /// The output of a run that must succeed.
    async fn output(self) -> String {
        self.end().await.unwrap_or_else(|log| panic!("the example failed:\n{log}"))
    }

    /// Its output, or its log if it fails.
    async fn end(self) -> Result<String, String> {
        let ended = self.child.wait_with_output().await.unwrap();
        let output = String::from_utf8(ended.stdout).unwrap().trim().to_owned();
        if ended.status.success() { Ok(output) } else { Err(std::fs::read_to_string(self.log).unwrap()) }
    }
}

/// Asserts that the customer has the two events that the program has printed and its `Send`, once and in order.
async fn assert_ingested_once(admin: &TestCaller, customer: &str, output: &str) {
    let lines: Vec<_> = output.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let [(signup, "accepted" | "duplicate"), (order, "accepted" | "duplicate"), (key, message)] = lines[..] else {
        panic!("expected the final results of two events, and a message:\n{output}");
    };
    assert!(message.starts_with("is message "), "{output}");
    let request = pb::TimelineRequest { customer_id: customer.to_owned(), ..Default::default() };
    let timeline = admin.client().ask(request, async |node, request| node.customers().timeline(request).await).await;
    let events = timeline.unwrap().entries.into_iter().rev().filter_map(|entry| entry.event);
    let ids: Vec<_> = events.map(|event| event.message_id).collect();
    assert_eq!(ids, [signup, order, &format!("send:login-code:{key}")]);
}
