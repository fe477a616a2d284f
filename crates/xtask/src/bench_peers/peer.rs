//! Runs a system that Baton is compared with. Its data is below `target`, and dropping its handle stops it.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, bail, ensure};

use super::subject::BenchSubject;

/// The first port of the peer: a few after it are for its servers.
const PORT: u16 = 7510;

/// Where `baton bench` listens for messages.
const SINK_PORT: u16 = 7509;

/// The directory for all files of the peers.
const DIRECTORY: &str = "target/peers";

pub struct PeerProcess {
    child: Child,
}

impl PeerProcess {
    /// Starts the peer, and waits until it serves requests.
    pub fn start(root: &Path, programs: &Path, program: &str, subject: &BenchSubject) -> anyhow::Result<Self> {
        let directory = root.join(DIRECTORY);
        let mut command = Command::new(programs.join(program));
        command.args(["--port", &PORT.to_string(), "--sink", &format!("http://127.0.0.1:{SINK_PORT}/")]);
        command.args(["--nodes", &subject.nodes.to_string()]).arg("--folder").arg(&directory).args(subject.options);
        if let Some(package) = subject.package {
            command.arg("--programs").arg(install(root, &directory.join("npm"), package)?);
        }
        let log = directory.join("front.log");
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(&log)?);
        let mut child = command.spawn().with_context(|| format!("{program} cannot be started"))?;
        let first_line = BufReader::new(child.stdout.take().context("it has an output")?).lines().next();
        if first_line.is_none() {
            child.wait()?;
            let why = fs::read_to_string(&log)?;
            // With RUST_BACKTRACE set, a long backtrace follows the message.
            bail!("{}", why.split("Stack backtrace").next().unwrap_or_default().trim());
        }
        Ok(Self { child })
    }

    /// Returns the arguments that point `baton bench` at this peer.
    pub fn arguments(&self, sends: bool) -> Vec<OsString> {
        let id = self.child.id();
        // The command waits for the server to exit, so that a response from before the crash is not mistaken for a
        // recovery.
        let crash = format!(
            "server=$(cat /proc/{id}/task/*/children) && kill -USR1 {id} && while kill -0 $server; do sleep 0.01; done 2> /dev/null"
        );
        let mut arguments = vec![
            "--endpoint".to_owned(),
            format!("http://127.0.0.1:{PORT}"),
            "--process".to_owned(),
            id.to_string(),
            "--crash-with".to_owned(),
            crash,
        ];
        if sends {
            arguments.extend(["--sink".to_owned(), format!("127.0.0.1:{SINK_PORT}")]);
        }
        arguments.into_iter().map(OsString::from).collect()
    }
}

impl Drop for PeerProcess {
    /// Shuts the peer down gracefully, so that it stops its servers.
    fn drop(&mut self) {
        // Both calls fail only if the peer has already exited.
        let _ = Command::new("kill").arg(self.child.id().to_string()).status();
        let _ = self.child.wait();
    }
}

/// Installs a server's npm package unless it is present, and returns the directory with its programs.
fn install(root: &Path, directory: &Path, package: &str) -> anyhow::Result<PathBuf> {
    let programs = directory.join("node_modules").join(package).join("bin");
    if programs.is_dir() {
        return Ok(programs);
    }
    fs::create_dir_all(directory)?;
    fs::copy(root.join("benches/peers/restate/package.json"), directory.join("package.json"))?;
    println!("installing {package} below {DIRECTORY}");
    let mut npm = Command::new("npm");
    let installed = npm.args(["install", "--no-audit", "--no-fund", "--silent"]).current_dir(directory).status();
    ensure!(installed.context("npm is missing: install Node.js")?.success(), "npm cannot install {package}");
    ensure!(programs.is_dir(), "{package} is not for this machine: npm left it out");
    Ok(programs)
}
