//! `baton serve` as a child process, in a folder of its own, on free ports.

use std::ffi::OsStr;
use std::fs::OpenOptions;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use baton_ctl::{ClusterConnection, Endpoints};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::{eventually, get};
use tests::binary::baton;

/// What every node of these tests is configured with: few shards and short elections, so that starting takes little, and
/// checkpoints often enough to happen during a test.
const CONFIG: &str = r#"
[node]
grpc = "127.0.0.1:0"
peer = "127.0.0.1:0"
http = "127.0.0.1:0"
[cluster]
id = "ba70ba70ba70ba70ba70ba70ba70ba70"
shard_count = 4
[raft]
heartbeat_ms = 50
election_min_ms = 150
election_max_ms = 250
[telemetry]
json = true
[storage]
dir = "data"
checkpoint_seconds = 2
"#;

/// Delivers the channel `app` into the file that [`Node::sink`] names.
pub(crate) const FILE_SINK: &str = r#"
[delivery.providers.file]
type = "file"
path = "sends.jsonl"
[delivery.channels.app]
providers = ["file"]
"#;

/// What a node logs to.
const LOG: &str = "node.log";

/// A running node. Dropped in a test that fails, it leaves its folder behind.
pub(crate) struct Node {
    folder: TempDir,
    launcher: Vec<String>,
    process: Process,
}

struct Process {
    child: Child,
    http: SocketAddr,
    connection: ClusterConnection,
    endpoint: String,
}

impl Node {
    /// Starts a new node with the file sink.
    pub(crate) async fn start() -> Self {
        Self::start_with(FILE_SINK).await
    }

    /// Starts a new node; `sections` of its configuration come on top of what all have, which ends with `[storage]`.
    pub(crate) async fn start_with(sections: &str) -> Self {
        Self::start_in(Self::folder(), Vec::new(), sections).await
    }

    /// Starts a node of a cluster of its own, with the file sink, a public listener and a test clock that starts at
    /// `now`. `settings` are further lines of its configuration.
    pub(crate) async fn with_test_clock(shard_count: u32, now: &str, settings: &str) -> Self {
        let folder = Self::folder();
        let config = format!(
            "node = {{grpc = '127.0.0.1:0', peer = '127.0.0.1:0', http = '127.0.0.1:0'}}\n\
             public.listen = '127.0.0.1:0'\ntelemetry.json = true\nstorage.dir = 'data'\n\
             cluster.shard_count = {shard_count}\nclock.test_start = '{now}'\n{settings}\n{FILE_SINK}"
        );
        std::fs::write(folder.path().join("node.toml"), config).unwrap();
        Self::open(folder).await
    }

    /// A folder for a node.
    pub(crate) fn folder() -> TempDir {
        tempfile::Builder::new().prefix("baton-api-").tempdir().unwrap()
    }

    /// Starts a new node in `folder`, by the words of a command that runs another one in its own process; no words run it as
    /// it is.
    pub(crate) async fn start_in(folder: TempDir, launcher: Vec<String>, sections: &str) -> Self {
        std::fs::write(folder.path().join("node.toml"), format!("{CONFIG}{sections}")).unwrap();
        let process = Process::start(folder.path(), &launcher).await;
        Self { folder, launcher, process }
    }

    /// Starts a new node in `folder` and kills it as soon as there are so many files and folders in its data folder. `false` if it served
    /// before that.
    pub(crate) async fn begin_in(folder: &TempDir, files: usize) -> bool {
        std::fs::write(folder.path().join("node.toml"), format!("{CONFIG}{FILE_SINK}")).unwrap();
        let data = folder.path().join("data");
        let (mut child, log) = launch(folder.path(), &[]);
        let killed = loop {
            if count(&data) >= files {
                break true;
            }
            if std::fs::read_to_string(&log).unwrap().lines().any(|line| addresses(line).is_some()) {
                break false;
            }
        };
        child.kill().await.unwrap();
        killed
    }

    /// Starts a node in a folder that has its configuration, `node.toml`, and maybe its data.
    pub(crate) async fn open(folder: TempDir) -> Self {
        let process = Process::start(folder.path(), &[]).await;
        Self { folder, launcher: Vec::new(), process }
    }

    /// A connection; clones share it.
    pub(crate) fn connection(&self) -> &ClusterConnection {
        &self.process.connection
    }

    /// A connection of its own.
    pub(crate) async fn another_connection(&self) -> ClusterConnection {
        connect(&self.process.endpoint).await
    }

    /// Where gRPC is served.
    pub(crate) fn endpoint(&self) -> &str {
        &self.process.endpoint
    }

    /// Where health and metrics are served.
    pub(crate) fn http(&self) -> SocketAddr {
        self.process.http
    }

    /// The file into which the file sink writes.
    pub(crate) fn sink(&self) -> PathBuf {
        self.folder.path().join("sends.jsonl")
    }

    /// What it has logged, one JSON object a line.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.folder.path().join(LOG)).unwrap()
    }

    /// Kills the node as a power cut would kill its process: no handler runs.
    pub(crate) async fn kill(&mut self) {
        self.process.child.kill().await.unwrap();
    }

    /// The id of its process.
    pub(crate) fn process_id(&self) -> u32 {
        self.process.child.id().unwrap()
    }

    /// Whether its process has ended, as one does whose disk failed.
    pub(crate) fn has_ended(&mut self) -> bool {
        self.process.child.try_wait().unwrap().is_some()
    }

    /// Asks the node to end and waits until it has; it must say that all went well.
    pub(crate) async fn stop(&mut self) {
        // The shell's built-in command, because minimal systems have no `kill` program.
        let kill = format!("kill -TERM {}", self.process_id());
        assert!(Command::new("sh").args(["-c", &kill]).status().await.unwrap().success());
        let status = self.process.child.wait().await.unwrap();
        assert!(status.success(), "the node ended with {status}");
    }

    /// Starts the node again on what it left.
    pub(crate) async fn start_again(&mut self) {
        self.process = Process::start(self.folder.path(), &self.launcher).await;
    }

    /// Runs a verb of the command line against the node.
    pub(crate) async fn command(&self, words: &[&str]) -> Output {
        self.begin(words).wait_with_output().await.unwrap()
    }

    /// Begins a verb of the command line against the node.
    pub(crate) fn begin(&self, words: &[&str]) -> Child {
        let mut command = Command::new(baton());
        command.args(words).args(["--endpoint", &self.process.endpoint, "--output", "json"]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap()
    }
}

impl Drop for Node {
    #[expect(clippy::print_stderr, reason = "a failing test says where to look")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.folder.disable_cleanup(true);
            eprintln!("the folder of the node is kept: {}", self.folder.path().display());
        }
    }
}

impl Process {
    /// Starts the binary and waits until it is ready.
    async fn start(folder: &Path, launcher: &[String]) -> Self {
        let written = std::fs::read(folder.join(LOG)).map_or(0, |log| log.len());
        let (mut child, log_path) = launch(folder, launcher);
        let (grpc, http) = eventually("the node is listening", async || {
            let log = std::fs::read(&log_path).unwrap();
            let served = String::from_utf8_lossy(&log[written..]).lines().find_map(addresses);
            if let (None, Some(status)) = (served, child.try_wait().unwrap()) {
                panic!("the node ended with {status}; its log is\n{}", String::from_utf8_lossy(&log[written..]));
            }
            served
        })
        .await;
        eventually("the node is ready", async || get(http, "/readyz").await.ok().filter(|answer| answer.status == 200))
            .await;
        let endpoint = format!("http://{grpc}");
        let connection = connect(&endpoint).await;
        Self { child, http, connection, endpoint }
    }
}

/// Starts the binary. What it logs comes after what the one before has logged.
fn launch(folder: &Path, launcher: &[String]) -> (Child, PathBuf) {
    let log_path = folder.join(LOG);
    let log = OpenOptions::new().create(true).append(true).open(&log_path).unwrap();
    let words = launcher.iter().map(OsStr::new).chain([baton().as_os_str()]).collect::<Vec<_>>();
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).args(["serve", "--init", "--config", "node.toml"]).current_dir(folder);
    let child = command.stdout(log.try_clone().unwrap()).stderr(log).kill_on_drop(true).spawn().unwrap();
    (child, log_path)
}

/// How many files and folders there are below a folder, however deep.
fn count(folder: &Path) -> usize {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| 1 + count(&entry.path())).sum()
}

async fn connect(endpoint: &str) -> ClusterConnection {
    ClusterConnection::open(&Endpoints { urls: vec![endpoint.to_owned()] }).await.unwrap()
}

/// The addresses, if that is the line of the log that tells them.
fn addresses(line: &str) -> Option<(SocketAddr, SocketAddr)> {
    let line: Value = serde_json::from_str(line).ok()?;
    let address = |field: &str| line[field].as_str()?.parse().ok();
    (line["message"] == "the node is listening").then_some(())?;
    Some((address("grpc")?, address("http")?))
}
