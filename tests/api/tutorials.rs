//! Runs the README, the tutorials and some guides as written against `baton dev`, and further CLI commands once each.

mod events_page;

use std::path::Path;
use std::process::Stdio;

use baton_ctl::{ClusterConnection, Endpoints};
use serde_json::Value;
use tempfile::TempDir;
use tests::page;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::{Child, Command};

use crate::harness::{accepted, baton, eventually, identify, track};

const REPOSITORY_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// How the manual begins a call of the JSON API.
const API_CALL: &str = "curl http://127.0.0.1:7400";

/// A `baton dev` node, and the working directory for commands.
struct Terminal {
    directory: TempDir,
    endpoint: String,
    /// The URL of the public listener.
    public: String,
    socket: String,
    _node: Child,
}

impl Terminal {
    /// Runs the command that starts the node, on free ports.
    async fn start(command: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        for name in ["journeys", "examples"] {
            std::os::unix::fs::symlink(Path::new(REPOSITORY_ROOT).join(name), directory.path().join(name)).unwrap();
        }
        let command = format!("exec {command} --grpc 127.0.0.1:0 --http 127.0.0.1:0");
        let mut node = shell(directory.path(), &command).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(node.stdout.take().unwrap()).lines();
        let mut next = async |name: &str| loop {
            let line = lines.next_line().await.unwrap().expect("the node says where it serves");
            if let Some(address) = line.strip_prefix(name) {
                break address.trim().to_owned();
            }
        };
        let endpoint = next("gRPC ").await;
        let public = next("public ").await;
        let socket = next("socket ").await;
        Self { directory, endpoint, public, socket, _node: node }
    }

    /// Starts the node with the `baton dev` command of a page.
    async fn start_for(path: &str) -> Self {
        let text = page::read(path);
        Self::start(text.lines().find(|line| line.starts_with("baton dev")).unwrap()).await
    }

    /// Follows a page block by block, and returns how many delivered messages its `cat` command shows.
    ///
    /// A YAML block that begins with `# NAME` is saved under that name, and a text block quotes the last command's
    /// output. `<ID>` stands for the first message of the last `baton message list`, or the id in the last
    /// response to `curl`.
    async fn follow(&self, path: &str) -> usize {
        let text = page::read(path);
        let mut output = String::new();
        let mut listed = String::new();
        let mut delivered = 0;
        for (language, block) in page::blocks(&text) {
            if language == "text" {
                assert_quoted(path, &output, block);
            } else if let ("yaml", Some(named)) = (language, block.strip_prefix("# ")) {
                std::fs::write(self.directory.path().join(named.lines().next().unwrap()), format!("{block}\n"))
                    .unwrap();
            } else if language == "sh" {
                for command in commands(block) {
                    output = self.run_page_command(&command, &listed).await;
                    if command.starts_with("baton message list") || command.starts_with(API_CALL) {
                        listed.clone_from(&output);
                    } else if command.starts_with("cat ") {
                        delivered = output.lines().count();
                    }
                }
            }
        }
        delivered
    }

    /// Types one command of a page, unless it builds or starts Baton; returns its output.
    async fn run_page_command(&self, command: &str, listed: &str) -> String {
        match command.split(' ').next().unwrap() {
            "grpcurl" if command.ends_with("/Ingest") => {
                self.ingest(command).await;
                String::new()
            }
            "cargo" | "grpcurl" => String::new(),
            _ if command.starts_with("baton dev") => String::new(),
            "cat" => {
                // Without a test clock, no earlier command waits for the delivery.
                eventually("a message is delivered", async || {
                    self.run("baton message list --state accepted").await.contains("accepted").then_some(())
                })
                .await;
                self.run(command).await
            }
            _ if command.starts_with(API_CALL) => {
                let response: Value = listed.parse().unwrap_or_default();
                let id = response["id"].as_str().or(response["message_id"].as_str()).unwrap_or_default();
                let call = format!("curl --silent --show-error --fail {}", self.endpoint);
                self.run(&command.replace(API_CALL, &call).replace("<ID>", id)).await
            }
            _ if command.contains("<ID>") => self.run(&command.replace("<ID>", &id(listed))).await,
            _ => self.run(command).await,
        }
    }

    /// Runs a command that must succeed, and returns its output.
    async fn run(&self, command: &str) -> String {
        let ended = shell(self.directory.path(), command).env("BATON_ENDPOINT", &self.endpoint).output().await.unwrap();
        let complaint = String::from_utf8_lossy(&ended.stderr);
        assert!(ended.status.success(), "{command}: {}: {complaint}", ended.status);
        String::from_utf8(ended.stdout).unwrap()
    }

    /// Sends the request of a `grpcurl` command from the manual, so that the tool need not be installed.
    async fn ingest(&self, command: &str) {
        let request: Value = serde_json::from_str(command.split('\'').nth(1).unwrap()).unwrap();
        let event = |event: &Value| {
            let text = |field: &str| event[field].as_str().unwrap_or_default();
            match event.get("traits") {
                Some(traits) => identify(text("customer_id"), text("message_id"), traits),
                None => track(text("customer_id"), text("message_id"), text("name"), &event["properties"]),
            }
        };
        let events = request["events"].as_array().unwrap().iter().map(event).collect();
        let connection = ClusterConnection::open(&Endpoints { urls: vec![self.endpoint.clone()] }).await.unwrap();
        accepted(&connection, events).await;
    }
}

fn shell(directory: &Path, command: &str) -> Command {
    let binaries = baton().parent().unwrap().display();
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(directory).kill_on_drop(true);
    shell
        .env("PATH", format!("{binaries}:{}", std::env::var("PATH").unwrap()))
        .env("TMPDIR", directory)
        .env("USER", "ops");
    shell
}

/// The commands of a shell block. One continues on the next line after a backslash and within quotes.
fn commands(block: &str) -> Vec<String> {
    let mut commands = Vec::new();
    let mut open = String::new();
    for line in block.lines().filter(|line| !line.is_empty()) {
        open.push_str(line);
        if open.ends_with('\\') || open.matches('\'').count() % 2 == 1 {
            open.push('\n');
        } else {
            commands.push(std::mem::take(&mut open));
        }
    }
    commands
}

/// Checks that the output contains what a page quotes of it. Column widths do not matter, and `…` marks an omission.
fn assert_quoted(path: &str, output: &str, quoted: &str) {
    let plain = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let plain_output = plain(output);
    for part in quoted.split(['\n', '…']).map(|part| plain(part.trim_matches(','))) {
        assert!(plain_output.contains(&part), "{path}: `{part}` is not in\n{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn quickstart_works_as_written() {
    let path = "docs/getting-started/quickstart.md";
    let terminal = Terminal::start_for(path).await;
    assert_eq!(terminal.follow(path).await, 1);
    run_remaining_commands(&terminal).await;
    // These pages use the journeys and customers of the quickstart.
    terminal.follow("docs/guides/statistics.md").await;
    terminal.follow("docs/guides/privacy.md").await;
    the_privacy_requests_took_effect(&terminal).await;
    terminal.follow("docs/guides/merge.md").await;
    assert!(terminal.run("baton customer get anonymous:v7").await.contains("grace-old"));
}

/// The privacy guide exports and erases Ada, allows her id again, and erases Cem and Dana by file.
async fn the_privacy_requests_took_effect(terminal: &Terminal) {
    for file in ["ada.json", "ada-events.jsonl"] {
        let exported = std::fs::read_to_string(terminal.directory.path().join(file)).unwrap();
        assert!(exported.contains("ada@example.com") && exported.contains("Order Completed"), "{file}: {exported}");
    }
    assert_eq!(terminal.run("cat erasures.jsonl").await.lines().count(), 3);
    // Exit code 4 means "not found".
    for customer in ["ada", "cem", "dana"] {
        terminal.run(&format!("baton customer get {customer}; test $? = 4")).await;
    }
    let entries = terminal.run("baton suppression list ada@example.com").await;
    assert!(entries.contains("(erased)") && !entries.contains("ada@example.com"), "{entries}");

    terminal.run("baton event send ada --trait plan=free").await;
    let returned = terminal.run("baton customer get ada").await;
    assert!(returned.contains("denied") && !returned.contains("ada@example.com"), "{returned}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_readme_and_the_tutorials_deliver_their_messages() {
    let pages = [
        ("README.md", 1),
        ("docs/getting-started/first-journey.md", 3),
        ("docs/guides/transactional-message.md", 1),
        ("docs/guides/bookings.md", 2),
        ("docs/guides/saas.md", 3),
        ("docs/guides/services.md", 0),
        ("docs/guides/newsletter.md", 1),
        ("docs/guides/recipient-pages.md", 1),
        ("docs/guides/message-options.md", 1),
        ("docs/guides/event-names.md", 0),
        ("docs/guides/staging.md", 1),
        ("docs/guides/ab-test.md", 2),
        ("docs/guides/measures.md", 0),
    ];
    for (path, delivered) in pages {
        let terminal = Terminal::start_for(path).await;
        assert_eq!(terminal.follow(path).await, delivered, "{path}");
    }
}

/// The id of the first message of a table.
fn id(table: &str) -> String {
    table.lines().nth(1).unwrap().split_whitespace().next().unwrap().to_owned()
}

async fn run_remaining_commands(terminal: &Terminal) {
    let check = async |command: &str, expected: &str| {
        let output = terminal.run(command).await;
        assert!(output.contains(expected), "{command} does not say `{expected}`:\n{output}");
    };
    check("baton validate -f journeys/", "valid: 0 documents are new or changed").await;
    check("baton apply -f journeys/", "nothing changed").await;
    check("baton apply journeys/", "nothing changed").await;
    check("baton get Journey welcome", "id: welcome").await;
    check("baton list Journey", "win-back").await;

    check("baton customer get ada", "ada@example.com").await;
    check("baton customer pause ada --reason holiday", "ada is paused").await;
    check("baton customer get ada", "by ops").await;
    check("baton customer resume ada", "ada was resumed").await;
    check("baton customer timeline ada", "ops resumed the customer").await;

    let sent = terminal.run("baton message list --customer ada --state accepted").await;
    check(&format!("baton message report ada {} opened", id(&sent)), "report accepted").await;
    check("baton customer timeline ada", "was reported as opened").await;
    check("baton cluster status", "ready").await;
    check("baton cluster settings", "fallback_time_zone").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dev_node_logs_in_to_a_real_provider_with_its_password() {
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = relay.local_addr().unwrap().port();
    let file = tempfile::NamedTempFile::new().unwrap();
    let settings = format!(
        "[delivery]\nchannels.email.providers = ['relay']\n[delivery.providers.relay]\ntype = 'smtp'\nhost = '127.0.0.1'\n\
         port = {port}\nsecurity = 'plaintext'\nfrom = 'shop@shop.example'\nuser = 'shop'\npassword = 'hunter2'"
    );
    std::fs::write(&file, settings).unwrap();
    let command = format!("baton dev --providers {}", file.path().display());
    let terminal = Terminal::start(&command).await;
    terminal.run(&format!("{command} --smtp 127.0.0.1:1 2>&1 | grep 'cannot be used with'")).await;
    let code = "{kind: Template, id: code, send: {channel: email}, subject: S, text: T}";
    terminal.run(&format!("echo '{{kind: Channel, id: email, type: email}}\n---\n{code}' | baton apply -f -")).await;
    terminal.run("baton message send ada code --idempotency-key 1 --trait email=ada@example.org").await;

    let mut stream = BufReader::new(relay.accept().await.unwrap().0);
    let mut commands = String::new();
    for reply in ["220 hi\r\n", "250-relay\r\n250 AUTH PLAIN\r\n"] {
        stream.write_all(reply.as_bytes()).await.unwrap();
        stream.read_line(&mut commands).await.unwrap();
    }
    // The user and the password, in Base64.
    assert!(commands.contains("AUTH PLAIN AHNob3AAaHVudGVyMg=="), "{commands}");
}
