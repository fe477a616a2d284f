//! Tests delivery to Debian's Exim, configured to greylist, close idle connections, respond slowly and reject one
//! recipient. Each email arrives once, or its message has the reason why not.

mod dovecot;
mod invoice;
pub(crate) mod mailbox;
pub(crate) mod oauth;

use std::path::{Path, PathBuf};
use std::process::Stdio;

use baton_local_cluster::ReservedPort;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::Skipped;
use crate::harness::{NodeProcess, accepted, apply, eventually, identify, track};

/// Exim's configuration.
const CONFIG: &str = include_str!("mail_server/exim.conf");

/// Longer than Baton waits for a connection, and far less than RFC 5321 has us wait for a greeting.
const GREETING_DELAY: &str = "6s";

/// The valid recipients. They outnumber the consecutive failures after which Baton treats a relay as broken.
const CUSTOMERS: [&str; 6] = ["ada", "ben", "cleo", "dan", "eve", "finn"];

/// The recipient whom the server rejects.
const GONE: &str = "gone";

const DOCUMENTS: &str = "
kind: Channel
id: email
type: email
---
kind: Template
id: letter
subject: Letter {{ event.properties.number }}
text: Dear {{ customer.id }}
---
kind: Journey
id: letters
category: transactional
entry: {event: Wrote, key: event.properties.number}
reentry: {max_concurrent: 5}
steps:
  - {id: letter, message: {channel: email, template: letter}}
";

pub(crate) async fn each_email_arrives_once_or_fails_with_a_reason() -> Result<String, Skipped> {
    let server = EximServer::start().await?;
    let files = invoice::FileServer::start().await;
    let node = NodeProcess::start_with(&(server.sections() + &files.section())).await;
    apply(&node, DOCUMENTS).await;

    write(&node, 1, CUSTOMERS.into_iter().chain([GONE])).await;
    for customer in CUSTOMERS {
        wait_for_messages(&node, customer, 1, "accepted").await;
    }
    let refused = wait_for_messages(&node, GONE, 1, "failed").await.to_string();
    assert!(refused.contains("550 5.1.1 <gone@example.org>: no such user"), "{refused}");
    let log = server.log();
    assert!(log.contains("451 4.7.1 greylisted") && !log.contains("relay not permitted"), "{log}");

    eventually("the server has closed all idle connections", async || server.has_closed_all().then_some(())).await;
    write(&node, 2, CUSTOMERS).await;
    for customer in CUSTOMERS {
        wait_for_messages(&node, customer, 2, "accepted").await;
        let mails = eventually("both are delivered", async || {
            let mails = server.mailbox(customer);
            (mails.len() >= 2).then_some(mails)
        })
        .await;
        let subjects: Vec<&str> = mails.iter().map(|mail| header(mail, "Subject")).collect();
        assert_eq!(subjects, ["Letter 1", "Letter 2"], "each once: {mails:?}");
        assert_eq!(header(&mails[1], "X-Baton-Attempt"), "1", "a connection that was closed is no attempt");
    }
    invoice::arrives_intact(&node, &server, &files).await;
    assert_eq!(server.mailbox(GONE), Vec::<String>::new());
    let answer = node.command(&["cluster", "health"]).await;
    assert!(answer.status.success(), "the relay works: {}", String::from_utf8_lossy(&answer.stdout));
    Ok(format!("{} mails arrived once, one says why not", 2 * CUSTOMERS.len()))
}

/// Triggers an email to each of these customers.
async fn write(node: &NodeProcess, number: u32, customers: impl IntoIterator<Item = &'static str>) {
    for customer in customers {
        let traits = json!({"email": format!("{customer}@example.org")});
        let wrote = track(customer, &format!("letter-{number}"), "Wrote", &json!({"number": number}));
        accepted(node.connection(), vec![identify(customer, &format!("traits-{number}"), &traits), wrote]).await;
    }
}

/// Waits until that many messages of a customer are in a state, and gives what `message list` says of them.
async fn wait_for_messages(node: &NodeProcess, customer: &str, count: usize, state: &str) -> Value {
    eventually(&format!("{count} of {customer} {state}"), async || {
        let answer = node.command(&["message", "list", "--customer", customer, "--state", state]).await;
        let listed: Value = serde_json::from_slice(&answer.stdout).unwrap();
        (listed["messages"].as_array().unwrap().len() == count).then_some(listed)
    })
    .await
}

/// The first header of that name.
fn header<'m>(mail: &'m str, name: &str) -> &'m str {
    let value = |line: &'m str| line.strip_prefix(name)?.strip_prefix(": ");
    mail.lines().find_map(value).unwrap_or_default()
}

/// A running Exim with its own directory.
pub(crate) struct EximServer {
    pub(crate) directory: tempfile::TempDir,
    pub(crate) port: u16,
    _process: Child,
    _reserved: ReservedPort,
}

impl EximServer {
    pub(crate) async fn start() -> Result<Self, Skipped> {
        Self::with_config(CONFIG).await
    }

    async fn with_config(config: &str) -> Result<Self, Skipped> {
        let exim = PathBuf::from("/usr/sbin/exim4");
        if !exim.exists() {
            return Err(Skipped("there is no Exim here: apt-get install exim4-daemon-light".to_owned()));
        }
        let directory = tempfile::Builder::new().prefix("baton-exim-").tempdir().unwrap();
        // Exim serves with this configuration for root alone, and then works as a user of its own.
        let prepare =
            "test $(id -u) = 0 && chmod 755 . && mkdir spool log mailboxes && chown Debian-exim spool log mailboxes";
        let prepared = Command::new("sh").args(["-c", prepare]).current_dir(directory.path()).output().await.unwrap();
        if !prepared.status.success() {
            let output = String::from_utf8_lossy(&prepared.stderr).trim().to_owned();
            return Err(Skipped(format!("Exim takes a configuration from root alone; {output}")));
        }
        let reserved = ReservedPort::reserve().unwrap();
        let port = reserved.address().port();
        let path = directory.path().join("exim.conf");
        let own = format!("FOLDER = {}\nPORT = {port}\nGREETING = {GREETING_DELAY}\n", directory.path().display());
        std::fs::write(&path, own + config).unwrap();
        let mut command = Command::new(exim);
        command.arg("-C").arg(&path).arg("-bdf").stdin(Stdio::null()).kill_on_drop(true);
        let server = Self { port, _process: command.spawn().unwrap(), _reserved: reserved, directory };
        eventually("the mail server serves", async || server.log().contains("listening").then_some(())).await;
        Ok(server)
    }

    /// Returns node configuration that delivers email to this server, with short retry delays.
    fn sections(&self) -> String {
        format!(
            "
[delivery]
retry_wait_ms = 250
[delivery.providers.relay]
type = \"smtp\"
host = \"127.0.0.1\"
port = {}
security = \"plaintext\"
from = \"Shop <shop@shop.example>\"
[delivery.channels.email]
providers = [\"relay\"]
",
            self.port
        )
    }

    fn log(&self) -> String {
        read(&self.directory.path().join("log/main"))
    }

    /// Returns whether all connections are closed, at least one of them for being idle.
    fn has_closed_all(&self) -> bool {
        let log = self.log();
        let count = |what: &str| log.lines().filter(|line| line.contains(what)).count();
        let silent = count("SMTP command timeout on connection");
        // Exim drops a connection for too many RSETs after it has greylisted many recipients.
        let otherwise = count(" lost D=") + count(" closed by ") + count(" dropped: ");
        silent > 0 && count("connection count =") == silent + otherwise
    }

    /// What is in the mailbox of a customer.
    fn mailbox(&self, customer: &str) -> Vec<String> {
        let mailbox = read(&self.directory.path().join("mailboxes").join(customer));
        format!("\n{mailbox}").split("\nFrom shop@shop.example ").skip(1).map(str::to_owned).collect()
    }
}

fn read(file: &Path) -> String {
    std::fs::read_to_string(file).unwrap_or_default()
}
