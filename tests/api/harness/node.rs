//! Runs `baton serve` as a child process, in its own directory and on free ports.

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
use tests::caller::TestCaller;

/// What every node of these tests is configured with: few shards and short elections, so that starting takes little,
/// and checkpoints often enough to happen during a test.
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

/// Delivers the channel `app` into the file that [`NodeProcess::sink`] names.
pub(crate) const FILE_SINK: &str = r#"
[delivery.providers.file]
type = "file"
path = "sends.jsonl"
[delivery.channels.app]
providers = ["file"]
"#;

/// The name of the log file.
const LOG: &str = "node.log";

/// A running node. Its directory is kept if the test fails.
pub(crate) struct NodeProcess {
    directory: TempDir,
    launcher: Vec<String>,
    /// Whether its next start has `--temporary`, so that it takes events without documents. A *gated* node does not.
    pub(crate) is_temporary: bool,
    process: Process,
}

struct Process {
    child: Child,
    http: SocketAddr,
    connection: ClusterConnection,
    endpoint: String,
}

impl NodeProcess {
    /// Starts a new node with the file sink.
    pub(crate) async fn start() -> Self {
        Self::start_with(FILE_SINK).await
    }

    /// Starts a new node. `sections` is appended to the common configuration, which ends inside `[storage]`.
    pub(crate) async fn start_with(sections: &str) -> Self {
        Self::start_in(Self::directory(), Vec::new(), sections).await
    }

    /// The same for a node that waits for documents or a restore, as in production.
    pub(crate) async fn start_gated(sections: &str) -> Self {
        let directory = Self::directory();
        std::fs::write(directory.path().join("node.toml"), format!("{CONFIG}{sections}")).unwrap();
        Self::open_gated(directory).await
    }

    /// Starts a node of a cluster of its own, with the file sink, a public listener and a test clock that starts at
    /// `now`. `settings` are further lines of its configuration.
    pub(crate) async fn with_test_clock(shard_count: u32, now: &str, settings: &str) -> Self {
        Self::open(Self::directory_with_test_clock(shard_count, now, settings)).await
    }

    /// Creates a directory with the configuration of [`Self::with_test_clock`].
    pub(crate) fn directory_with_test_clock(shard_count: u32, now: &str, settings: &str) -> TempDir {
        let directory = Self::directory();
        let config = format!(
            "node = {{grpc = '127.0.0.1:0', peer = '127.0.0.1:0', http = '127.0.0.1:0'}}\n\
             public.listen = '127.0.0.1:0'\ntelemetry.json = true\nstorage.dir = 'data'\n\
             cluster.shard_count = {shard_count}\nclock.test_start = '{now}'\n{settings}\n{FILE_SINK}"
        );
        std::fs::write(directory.path().join("node.toml"), config).unwrap();
        directory
    }

    /// Creates a temporary directory for a node.
    pub(crate) fn directory() -> TempDir {
        tempfile::Builder::new().prefix("baton-api-").tempdir().unwrap()
    }

    /// Starts a new node in the given directory. `launcher` is a wrapper command that executes `baton` in its own
    /// process, or empty for none.
    pub(crate) async fn start_in(directory: TempDir, launcher: Vec<String>, sections: &str) -> Self {
        std::fs::write(directory.path().join("node.toml"), format!("{CONFIG}{sections}")).unwrap();
        let process = Process::start(directory.path(), &launcher, true).await;
        Self { directory, launcher, is_temporary: true, process }
    }

    /// Starts a new node, and kills it once its data directory has `files` files and directories. Returns `false` if it
    /// began serving first.
    pub(crate) async fn start_and_kill(directory: &TempDir, files: usize) -> bool {
        std::fs::write(directory.path().join("node.toml"), format!("{CONFIG}{FILE_SINK}")).unwrap();
        let data = directory.path().join("data");
        let (mut child, log) = launch(directory.path(), &[], true);
        let killed = loop {
            if count_files(&data) >= files {
                break true;
            }
            if std::fs::read_to_string(&log).unwrap().lines().any(|line| addresses(line).is_some()) {
                break false;
            }
        };
        child.kill().await.unwrap();
        killed
    }

    /// Starts a node in a directory that has a `node.toml`, and possibly data.
    pub(crate) async fn open(directory: TempDir) -> Self {
        let process = Process::start(directory.path(), &[], true).await;
        Self { directory, launcher: Vec::new(), is_temporary: true, process }
    }

    /// The same without `--temporary`.
    pub(crate) async fn open_gated(directory: TempDir) -> Self {
        let process = Process::start(directory.path(), &[], false).await;
        Self { directory, launcher: Vec::new(), is_temporary: false, process }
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

    /// Restores a backup or an archive, and releases the cluster. Returns the JSON output of the restore.
    pub(crate) async fn restore(&self, arguments: &str) -> Value {
        TestCaller::new(self.endpoint().to_owned()).restore(&format!("{arguments} -o json")).await.parse().unwrap()
    }

    /// Where health and metrics are served.
    pub(crate) fn http(&self) -> SocketAddr {
        self.process.http
    }

    /// The file into which the file sink writes.
    pub(crate) fn sink(&self) -> PathBuf {
        self.directory.path().join("sends.jsonl")
    }

    /// What it has logged, one JSON object a line.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join(LOG)).unwrap()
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
    pub(crate) fn has_exited(&mut self) -> bool {
        self.process.child.try_wait().unwrap().is_some()
    }

    /// Shuts the node down gracefully, and asserts that it exits successfully.
    pub(crate) async fn stop(&mut self) {
        // The shell's built-in command, because minimal systems have no `kill` program.
        let kill = format!("kill -TERM {}", self.process_id());
        assert!(Command::new("sh").args(["-c", &kill]).status().await.unwrap().success());
        let status = self.process.child.wait().await.unwrap();
        assert!(status.success(), "the node ended with {status}");
    }

    /// Restarts the node on its existing data.
    pub(crate) async fn start_again(&mut self) {
        self.process = Process::start(self.directory.path(), &self.launcher, self.is_temporary).await;
    }

    /// Runs a CLI command against the node.
    pub(crate) async fn command(&self, args: &[&str]) -> Output {
        self.spawn_command(args).wait_with_output().await.unwrap()
    }

    /// Starts a CLI command against the node, without waiting for it.
    pub(crate) fn spawn_command(&self, args: &[&str]) -> Child {
        let mut command = Command::new(baton());
        command.args(args).args(["--endpoint", &self.process.endpoint, "--output", "json"]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap()
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.directory.disable_cleanup(true);
            eprintln!("the node's directory is kept: {}", self.directory.path().display());
        }
    }
}

impl Process {
    /// Starts the binary and waits until it is ready.
    async fn start(directory: &Path, launcher: &[String], is_temporary: bool) -> Self {
        let written = std::fs::read(directory.join(LOG)).map_or(0, |log| log.len());
        let (mut child, log_path) = launch(directory, launcher, is_temporary);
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

/// Starts the binary, appending to the existing log.
fn launch(directory: &Path, launcher: &[String], is_temporary: bool) -> (Child, PathBuf) {
    let log_path = directory.join(LOG);
    let log = OpenOptions::new().create(true).append(true).open(&log_path).unwrap();
    let args = launcher.iter().map(OsStr::new).chain([baton().as_os_str()]).collect::<Vec<_>>();
    let mut command = Command::new(args[0]);
    command.args(&args[1..]).args(["serve", "--init", "--config", "node.toml"]).current_dir(directory);
    command.args(is_temporary.then_some("--temporary"));
    command.env("BATON__NODE__INSECURE_PLAINTEXT", "true");
    // Marketing email needs a public URL. An empty section `[public]` starts a node without one.
    let config = std::fs::read_to_string(directory.join("node.toml")).unwrap_or_default();
    if !["public.url", "[public]", "public = "].iter().any(|key| config.contains(key)) {
        command.env("BATON__PUBLIC__URL", "https://links.example");
    }
    let child = command.stdout(log.try_clone().unwrap()).stderr(log).kill_on_drop(true).spawn().unwrap();
    (child, log_path)
}

/// Counts files and directories recursively.
fn count_files(directory: &Path) -> usize {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| 1 + count_files(&entry.path())).sum()
}

async fn connect(endpoint: &str) -> ClusterConnection {
    ClusterConnection::open(&Endpoints { urls: vec![endpoint.to_owned()] }).await.unwrap()
}

/// Parses the node's addresses from a log line, if it announces them.
fn addresses(line: &str) -> Option<(SocketAddr, SocketAddr)> {
    let line: Value = serde_json::from_str(line).ok()?;
    let address = |field: &str| line[field].as_str()?.parse().ok();
    (line["message"] == "the node is listening").then_some(())?;
    Some((address("grpc")?, address("http")?))
}
