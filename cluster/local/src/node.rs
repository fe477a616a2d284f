//! Controls the process of one node. Its addresses, directory and configuration stay the same across restarts.

use std::fs::OpenOptions;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use rustix::process::Signal;

use crate::error::LocalNodeError;
use crate::guardian::Guardian;
use crate::port::ReservedPort;
use crate::probe;
use crate::process::ChildProcess;

/// The timeout for a graceful shutdown, which checkpoints all shards on a possibly busy disk.
const STOP_MAX: Duration = Duration::from_secs(30);

/// How much of a log an error shows. The rest is in the file.
const TAIL_LINES_MAX: usize = 20;

/// The most bytes read from the end of the log.
const TAIL_BYTES_MAX: usize = 8 * 1024;

/// Environment variables that nodes must not inherit, because they would override each node's generated settings with
/// the same value.
const REMOVED_VARIABLES: [&str; 12] = [
    "BATON__CLUSTER__ID",
    "BATON__CLUSTER__JOIN_TOKEN",
    "BATON__CLUSTER__SEEDS",
    "BATON__NODE__ADVERTISE_GRPC",
    "BATON__NODE__ADVERTISE_PEER",
    "BATON__NODE__DIAL",
    "BATON__NODE__GRPC",
    "BATON__NODE__HTTP",
    "BATON__NODE__PEER",
    "BATON__NODE__ZONE",
    "BATON__PUBLIC__LISTEN",
    "BATON__STORAGE__DIR",
];

/// A node of a [`LocalCluster`](crate::LocalCluster). Dropped, its process is killed.
#[derive(Debug)]
pub struct LocalNode {
    number: usize,
    grpc: ReservedPort,
    http: ReservedPort,
    peer: ReservedPort,
    launch: LaunchSpec,
    guardian: Arc<Guardian>,
    process: Option<ChildProcess>,
}

/// How to start a node's process.
#[derive(Debug)]
pub(crate) struct LaunchSpec {
    pub(crate) binary: PathBuf,
    pub(crate) arguments: Vec<String>,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) home: PathBuf,
    pub(crate) log: PathBuf,
    pub(crate) has_tls: bool,
}

/// The ports of a node.
#[derive(Debug)]
pub(crate) struct NodePorts {
    pub(crate) grpc: ReservedPort,
    pub(crate) http: ReservedPort,
    pub(crate) peer: ReservedPort,
}

impl LocalNode {
    pub(crate) fn new(number: usize, ports: NodePorts, launch: LaunchSpec, guardian: Arc<Guardian>) -> Self {
        let NodePorts { grpc, http, peer } = ports;
        Self { number, grpc, http, peer, launch, guardian, process: None }
    }

    /// Returns the node's number, counted from 1.
    pub fn number(&self) -> usize {
        self.number
    }

    /// Returns the address of the gRPC API.
    pub fn grpc(&self) -> SocketAddr {
        self.grpc.address()
    }

    /// Returns the gRPC URL for `--endpoint`.
    pub fn endpoint(&self) -> String {
        format!("{}://{}", if self.launch.has_tls { "https" } else { "http" }, self.grpc())
    }

    /// Returns the admin socket's address for `--endpoint`.
    pub fn socket(&self) -> String {
        format!("unix:{}", self.home().join("data/admin.sock").display())
    }

    /// Returns the address that serves health checks and metrics.
    pub fn http(&self) -> SocketAddr {
        self.http.address()
    }

    /// Where it listens for its peers, who may come through a relay.
    pub fn peer(&self) -> SocketAddr {
        self.peer.address()
    }

    /// Returns the node's working directory, which contains `data`.
    pub fn home(&self) -> &Path {
        &self.launch.home
    }

    /// Its log, of all runs.
    pub fn log(&self) -> &Path {
        &self.launch.log
    }

    /// The end of its log.
    pub fn log_tail(&self) -> String {
        let bytes = std::fs::read(self.log()).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(TAIL_BYTES_MAX)..]);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(TAIL_LINES_MAX)..].join("\n")
    }

    /// The id of its process, while it runs.
    pub fn process_id(&mut self) -> Option<u32> {
        self.is_running().then(|| self.process.as_ref().map(ChildProcess::id))?
    }

    /// Returns whether the process is alive, even if paused.
    pub fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| matches!(process.exit_status(), Ok(None)))
    }

    /// Starts the process on its existing data, unless it is running. Does not wait until it is ready.
    pub fn start(&mut self) -> Result<(), LocalNodeError> {
        if !self.is_running() {
            self.process = Some(self.spawn().map_err(|source| self.system_error("started", source))?);
        }
        Ok(())
    }

    /// `kill -9`, as a crash of the machine would end it. Returns when it is gone.
    pub async fn kill(&mut self) -> Result<(), LocalNodeError> {
        let process = self.running()?;
        let killed = match process.kill() {
            Ok(()) => process.wait().await.map(drop),
            error => error,
        };
        killed.map_err(|source| self.system_error("killed", source))?;
        self.process = None;
        Ok(())
    }

    /// Shuts the node down gracefully (SIGTERM) and waits. A paused node is resumed so that it can handle the signal.
    pub async fn stop(&mut self) -> Result<ExitStatus, LocalNodeError> {
        self.request_stop()?;
        self.wait_until_stopped().await
    }

    /// Suspends the process (SIGSTOP) and waits until it has stopped. Its connections stay open.
    pub async fn pause(&mut self) -> Result<(), LocalNodeError> {
        let paused = self.running()?.pause().await;
        paused.map_err(|source| self.system_error("paused", source))
    }

    /// Resumes the process (SIGCONT).
    pub fn resume(&mut self) -> Result<(), LocalNodeError> {
        let resumed = self.running()?.signal(Signal::CONT);
        resumed.map_err(|source| self.system_error("resumed", source))
    }

    /// Kills it if it runs, and starts it again. Does not wait until it is ready.
    pub async fn restart(&mut self) -> Result<(), LocalNodeError> {
        if self.is_running() {
            self.kill().await?;
        }
        self.start()
    }

    /// Requests `/readyz` once. No response within a second, as from a paused node, counts as not ready.
    pub async fn is_ready(&self) -> bool {
        matches!(probe::get_with_timeout(self.http(), "/readyz").await, Ok(response) if response.status == 200)
    }

    /// Waits until `/readyz` succeeds.
    pub async fn wait_until_ready(&mut self, max: Duration) -> Result<(), LocalNodeError> {
        self.wait_for("/readyz", "ready", max).await
    }

    /// Starts a graceful shutdown without waiting for it.
    pub(crate) fn request_stop(&mut self) -> Result<(), LocalNodeError> {
        let process = self.running()?;
        let result = process.signal(Signal::TERM).and_then(|()| process.signal(Signal::CONT));
        result.map_err(|source| self.system_error("stopped", source))
    }

    /// Waits for the process to exit after `request_stop`.
    pub(crate) async fn wait_until_stopped(&mut self) -> Result<ExitStatus, LocalNodeError> {
        let process = self.process.as_mut().ok_or(LocalNodeError::NotRunning { number: self.number })?;
        let Ok(ended) = tokio::time::timeout(STOP_MAX, process.wait()).await else {
            return Err(self.timeout_error("stopped", STOP_MAX, "it is still running after SIGTERM".to_owned()));
        };
        let status = ended.map_err(|source| self.system_error("stopped", source))?;
        self.process = None;
        Ok(status)
    }

    /// Waits until `/livez` answers, ready or not.
    pub(crate) async fn wait_until_alive(&mut self, max: Duration) -> Result<(), LocalNodeError> {
        self.wait_for("/livez", "alive", max).await
    }

    async fn wait_for(&mut self, path: &str, awaited: &'static str, max: Duration) -> Result<(), LocalNodeError> {
        let mut detail = "no response".to_owned();
        let result = tokio::time::timeout(max, self.poll_until_ok(path, &mut detail)).await;
        result.unwrap_or_else(|_| Err(self.timeout_error(awaited, max, detail)))
    }

    async fn poll_until_ok(&mut self, path: &str, detail: &mut String) -> Result<(), LocalNodeError> {
        loop {
            let process = self.process.as_mut().ok_or(LocalNodeError::NotRunning { number: self.number })?;
            if let Ok(Some(status)) = process.exit_status() {
                self.process = None;
                let number = self.number;
                let log = self.log().to_path_buf();
                let tail = self.log_tail();
                return Err(LocalNodeError::Exited { number, status, log, tail });
            }
            match probe::get_with_timeout(self.http(), path).await {
                Ok(response) if response.status == 200 => return Ok(()),
                Ok(response) => *detail = format!("{path} returned {} {}", response.status, response.body),
                Err(error) => *detail = format!("{path}: {error}"),
            }
            tokio::time::sleep(probe::POLL_INTERVAL).await;
        }
    }

    fn running(&mut self) -> Result<&mut ChildProcess, LocalNodeError> {
        let number = self.number;
        let is_running = self.is_running();
        self.process.as_mut().filter(|_| is_running).ok_or(LocalNodeError::NotRunning { number })
    }

    fn spawn(&self) -> io::Result<ChildProcess> {
        let launch = &self.launch;
        std::fs::create_dir_all(&launch.home)?;
        let log = OpenOptions::new().create(true).append(true).open(&launch.log)?;
        let mut command = Command::new(&launch.binary);
        command.args(&launch.arguments).current_dir(&launch.home);
        for variable in REMOVED_VARIABLES {
            command.env_remove(variable);
        }
        command.envs(launch.environment.iter().cloned());
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        ChildProcess::start(command, &self.guardian)
    }

    fn system_error(&self, action: &'static str, source: io::Error) -> LocalNodeError {
        LocalNodeError::System { number: self.number, action, source }
    }

    fn timeout_error(&self, awaited: &'static str, waited: Duration, detail: String) -> LocalNodeError {
        let number = self.number;
        let log = self.log().to_path_buf();
        let tail = self.log_tail();
        LocalNodeError::TimedOut { number, awaited, waited, detail, log, tail }
    }
}
