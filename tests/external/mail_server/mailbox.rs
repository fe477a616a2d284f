//! Exim bounces a newsletter after it has accepted it, and Baton reads the bounces and the replies from Dovecot. Both
//! servers have a certificate of a private CA.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig, ReservedPort};
use baton_model::identity::SUBSCRIBER_PREFIX;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::waiting::now;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

use super::{EximServer, dovecot, read};
use crate::Skipped;
use crate::harness::{eventually, identify, track};

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email, providers: [relay]}
---
{kind: Topic, id: news, default: subscribed}
---
{kind: Template, id: news, subject: News, text: News}
---
{kind: Journey, id: news, category: service, entry: {event: News}, steps: [{id: a, message: {channel: email, template: news, topic: news}}]}
";

/// Exim knows the first two. The third has a full mailbox, and the others do not exist.
const READERS: [&str; 5] = ["ada", "ben", "full", "gone", "lost"];

/// More than Baton reads before it stores its position.
const REPLIES: usize = 60;

pub(crate) async fn it_is_read() -> Result<String, Skipped> {
    let servers = MailServers::start().await?;
    servers.deliver("From: early@example.org\n\nThis was here before Baton.").await;
    let mut config = LocalClusterConfig::temporary(baton(), 3);
    config.shard_count = 2;
    config.every_node.settings = servers.settings("tea-time").parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.apply(DOCUMENTS).await;
    servers.check_provider_test(&caller).await;
    let is_read = async || {
        servers.deliver("From: robot@example.org\nAuto-Submitted: auto-generated\n\nIs anyone there?").await;
        let providers = caller.post("/baton.v1.MessageService/ListProviders", "{}").await;
        providers.body.contains("automatic_sender").then_some(())
    };
    eventually("the mailbox is being read", is_read).await;
    let earlier = servers.files().len();

    send_news(&caller, "1").await;
    servers.run_queue_until(|| servers.files().len() == earlier + 3).await;
    let has_both = |listed: &String| listed.contains("gone@") && listed.contains("lost@");
    eventually("the dead addresses", async || Some(caller.run("suppression list").await).filter(has_both)).await;
    assert_eq!(send_news(&caller, "2").await, ["accepted", "accepted", "accepted", "failed", "failed"]);

    let newsletter = servers.message_ids("ada").remove(0);
    for number in 0..REPLIES {
        let headers = format!("From: ada@example.org\nMessage-ID: <{number}@example.org>\nIn-Reply-To: {newsletter}");
        servers.submit(&format!("{headers}\nSubject: Re: News\n\nQuestion {number}")).await;
    }
    servers.run_queue_until(|| servers.files().len() == earlier + 4 + REPLIES).await;
    eventually("the first reply", async || (!questions(&caller).await.is_empty()).then_some(())).await;
    let jobs: Value = caller.post("/baton.admin.v1.ClusterService/ListJobs", "{}").await.json();
    let job = jobs["jobs"].as_array().unwrap().iter().find(|job| job["name"] == "mailbox").unwrap();
    let reader = usize::try_from(job["node"].as_u64().unwrap()).unwrap();
    cluster.node_mut(reader).kill().await.unwrap();
    let caller = TestCaller::new(cluster.node(reader % 3 + 1).endpoint());
    servers.deliver("From: ada@example.org\nMessage-ID: <last@example.org>\nSubject: Re: News\n\nQuestion last").await;
    let has_last = |texts: &Vec<String>| texts.iter().any(|text| text == "Question last");
    let mut texts = eventually("the last reply", async || Some(questions(&caller).await).filter(has_last)).await;
    assert_eq!(texts.len(), REPLIES + 1, "{texts:?}");
    texts.sort();
    texts.dedup();
    assert_eq!(texts.len(), REPLIES + 1, "{texts:?}");

    cluster.node_mut(reader).start().unwrap();
    cluster.node_mut(reader).wait_until_ready(Duration::from_secs(30)).await.unwrap();
    assert_eq!(caller.run("conversation list").await.lines().count(), 2, "only Ada has written since Baton began");
    let thread: Value = caller.run("conversation show ada -o json").await.parse().unwrap();
    caller.run(&format!("conversation reply ada Gladly --revision {}", thread["conversation"]["revision"])).await;
    servers.run_queue_until(|| servers.emails("ada").contains("Gladly")).await;
    assert!(servers.emails("ada").contains("In-Reply-To: <last@example.org>"));
    let files = servers.files();
    assert!(
        files.len() == earlier + 5 + REPLIES && files.iter().all(|name| !name.contains(":2,") || name.ends_with(":2,"))
    );
    let backup = tempfile::tempdir().unwrap();
    caller.run(&format!("backup {}", backup.path().display())).await;
    servers.deliver("From: erased-later@example.org\n\nErase me.").await;
    let has_written = async || caller.try_run("conversation list").await.ok()?.find("erased-later");
    eventually("the request has arrived", has_written).await;
    caller.run("customer erase erased-later@example.org --reason asked").await;
    let save = async || caller.try_run(&format!("backup {} --supplement", backup.path().display())).await.ok();
    eventually("the erasure is saved", save).await;
    drop(cluster);
    reading_resumes_after_a_restore(&servers, backup.path()).await;
    Ok(format!("2 dead addresses were suppressed, and {} replies arrived once", texts.len()))
}

/// A stranger writes while the new cluster waits for its restore. An earlier email, whose sender may have been erased
/// since, is moved into the folder. The sender of another one was erased after the backup.
async fn reading_resumes_after_a_restore(servers: &MailServers, backup: &Path) {
    let mut config = LocalClusterConfig::new(baton(), 1);
    config.shard_count = 2;
    config.every_node.settings = servers.settings("tea-time").parse().unwrap();
    servers.deliver("From: early-bird@example.org\n\nIs the shop down?").await;
    let moved = servers.exim.directory.path().join("mailboxes/shop/new/moved");
    std::fs::write(&moved, "From: erased@example.org\n\nForget me.").unwrap();
    std::fs::File::open(moved)
        .unwrap()
        .set_modified((now() - SignedDuration::from_hours(2)).try_into().unwrap())
        .unwrap();
    let cluster = LocalCluster::start(config).await.unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    servers.deliver("From: late-bird@example.org\n\nIs it back?").await;
    caller.restore(backup.to_str().unwrap()).await;
    let has_both = |listed: &String| listed.contains("early-bird") && listed.contains("late-bird");
    let listed =
        eventually("both strangers", async || caller.try_run("conversation list").await.ok().filter(has_both)).await;
    assert!(!listed.contains("erased") && !listed.contains(SUBSCRIBER_PREFIX), "{listed}");
    assert_eq!(questions(&caller).await.iter().filter(|text| text.starts_with("Question")).count(), REPLIES + 1);
}

/// Returns the state of each reader's message.
async fn send_news(caller: &TestCaller, id: &str) -> Vec<String> {
    let mut states = Vec::new();
    for reader in READERS {
        let traits = json!({"email": format!("{reader}@example.org")});
        caller.client().ingest(vec![identify(reader, "address", &traits), track(reader, id, "News", &json!({}))]).await;
        let state = async || {
            let listed: Value = caller.run(&format!("message list --customer {reader} -o json")).await.parse().unwrap();
            let state = listed["messages"][0]["state"].as_str()?;
            (!["released", "attempting"].contains(&state)).then(|| state.to_owned())
        };
        states.push(eventually(reader, state).await);
    }
    states
}

/// The texts of Ada's messages, or none while her shard has no leader.
async fn questions(caller: &TestCaller) -> Vec<String> {
    // A reply that is read again adds another report to the timeline.
    let request = json!({"customer_id": "ada", "page_size": 1_000}).to_string();
    let timeline = caller.post("/baton.v1.CustomerService/Timeline", &request).await.json();
    let entries = timeline["entries"].as_array().into_iter().flatten();
    entries.filter_map(|entry| entry["event"]["properties"]["text"].as_str()).map(str::to_owned).collect()
}

struct MailServers {
    exim: EximServer,
    certificates: tempfile::TempDir,
    imap: ReservedPort,
    _dovecot: Child,
}

impl MailServers {
    async fn start() -> Result<Self, Skipped> {
        if !Path::new("/usr/lib/dovecot/imap").exists() {
            return Err(Skipped("there is no Dovecot here: apt-get install dovecot-imapd".to_owned()));
        }
        let certificates = dovecot::issue_certificates();
        let place = certificates.path().display().to_string();
        let exim =
            EximServer::with_config(&format!("CERTIFICATES = {place}\n{}", include_str!("exim-bounces.conf"))).await?;
        let imap = ReservedPort::reserve().unwrap();
        let config = include_str!("dovecot.conf")
            .replace("PORT", &imap.address().port().to_string())
            .replace("FOLDER", &exim.directory.path().display().to_string())
            .replace("CERTIFICATES", &place);
        let path = exim.directory.path().join("dovecot.conf");
        std::fs::write(&path, config).unwrap();
        let dovecot = dovecot::start(&path, imap.address()).await;
        Ok(Self { exim, certificates, imap, _dovecot: dovecot })
    }

    fn settings(&self, password: &str) -> String {
        format!(
            "[delivery.providers.relay]
             type = 'smtp'
             host = '127.0.0.1'
             port = {}
             from = 'shop@shop.example'
             return_path = 'bounces@shop.example'
             ca = '{}/ca.pem'
             imap_host = '127.0.0.1'
             imap_port = {}
             imap_user = 'shop'
             imap_password = '{password}'",
            self.exim.port,
            self.certificates.path().display(),
            self.imap.address().port()
        )
    }

    async fn check_provider_test(&self, caller: &TestCaller) {
        let path = self.certificates.path().join("baton.toml");
        let test = async |password| {
            std::fs::write(&path, self.settings(password)).unwrap();
            caller.try_run(&format!("provider test relay --to ben@example.org --config {}", path.display())).await
        };
        assert!(test("tea-time").await.unwrap().contains("can be read, and has 1 email"));
        assert!(test("coffee").await.unwrap_err().contains("refused the login"));
    }

    fn exim_command(&self) -> Command {
        let mut command = Command::new("/usr/sbin/exim4");
        command.arg("-C").arg(self.exim.directory.path().join("exim.conf"));
        command
    }

    /// Queues an email to the shop.
    async fn submit(&self, email: &str) {
        let arguments = ["-f", "ada@example.org", "shop@shop.example"];
        let mut exim = self.exim_command().args(arguments).stdin(Stdio::piped()).spawn().unwrap();
        exim.stdin.take().unwrap().write_all(email.as_bytes()).await.unwrap();
        assert!(exim.wait().await.unwrap().success());
    }

    async fn deliver(&self, email: &str) {
        let before = self.files().len();
        self.submit(email).await;
        self.run_queue_until(|| self.files().len() > before).await;
    }

    async fn run_queue_until(&self, is_done: impl Fn() -> bool) {
        let run = async || {
            assert!(self.exim_command().arg("-qf").status().await.unwrap().success());
            is_done().then_some(())
        };
        eventually("Exim has delivered", run).await;
    }

    /// The names of the files in the shop's mailbox, which end with their flags.
    fn files(&self) -> Vec<String> {
        let folders =
            ["new", "cur"].map(|name| std::fs::read_dir(self.exim.directory.path().join("mailboxes/shop").join(name)));
        folders.into_iter().flatten().flatten().map(|file| file.unwrap().file_name().into_string().unwrap()).collect()
    }

    fn emails(&self, reader: &str) -> String {
        read(&self.exim.directory.path().join("mailboxes").join(reader)).replace("\n ", " ")
    }

    fn message_ids(&self, reader: &str) -> Vec<String> {
        self.emails(reader).lines().filter_map(|line| line.strip_prefix("Message-ID:")).map(str::to_owned).collect()
    }
}
