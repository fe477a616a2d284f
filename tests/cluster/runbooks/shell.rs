//! An operator's shell, and the runbooks that are typed into it.
//!
//! A host is a loopback address and a directory. `hosts.sh` has `ssh`, `scp` and `systemctl` for such hosts.

use std::path::{Path, PathBuf};
use std::process::Command;

use baton_providers::sink::SmtpSink;
use serde_json::Value;
use tests::binary::baton;
use tests::page;
use tests::waiting::eventually;

use super::SECURITY;

/// The operator's shell, in a checkout.
pub(super) struct OperatorShell {
    directory: tempfile::TempDir,
    /// The first three numbers of the hosts' addresses.
    pub(super) network: String,
}

impl OperatorShell {
    pub(super) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster");
        std::os::unix::fs::symlink(files, directory.path().join("cluster")).unwrap();
        let [.., high, low] = std::process::id().to_be_bytes();
        Self { directory, network: format!("127.{}.{low}", high.max(1)) }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn runbook(&self, file: &str, heading: &str) -> Runbook<'_> {
        Runbook { shell: self, text: page::section(&page::read(file), heading).to_owned() }
    }

    /// Starts a secured cluster of three nodes, and connects to it.
    pub(super) fn set_up(&self) -> String {
        self.runbook(SECURITY, "Set up a secured cluster").run_blocks()
    }

    /// Starts the mail relay that the nodes are configured with.
    pub(super) async fn start_relay(&self) -> SmtpSink {
        SmtpSink::start(format!("{}.25:2525", self.network).parse().unwrap()).await.unwrap()
    }

    pub(super) fn lose_disk(&self, host: u8) {
        self.run(&format!("ssh root@node-{host}.example.internal 'systemctl stop baton && rm -rf /var/lib/baton'"));
    }

    /// Runs a script that must succeed. Returns its standard output.
    pub(super) fn run(&self, script: &str) -> String {
        self.try_run(script).unwrap_or_else(|output| panic!("{output}\nprinted by:\n{script}"))
    }

    pub(super) fn json(&self, command: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{command} -o json"))).unwrap()
    }

    /// Repeats a command until it prints `expected`, whatever its exit code.
    pub(super) async fn until(&self, command: &str, expected: &str) {
        let output = || self.try_run(command).unwrap_or_else(|output| output);
        eventually(&format!("`{command}` prints `{expected}`"), async || output().contains(expected).then_some(()))
            .await;
    }

    /// Waits for a healthy cluster of this size, for as long as the manual does.
    pub(super) async fn wait_until_healthy(&self, nodes: usize) {
        eventually(&format!("{nodes} nodes are ready"), async || {
            let output = self.run("baton cluster health --wait=2m");
            output.contains(&format!("healthy: {nodes} nodes are ready")).then_some(())
        })
        .await;
    }

    pub(super) fn try_run(&self, script: &str) -> Result<String, String> {
        let script = ["1", "2", "3", "4", "$n"].iter().fold(script.to_owned(), |script, number| {
            script.replace(&format!("node-{number}.example.internal"), &format!("{}.{number}", self.network))
        });
        let path = format!("{}:{}", baton().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("{}\n{script}", include_str!("hosts.sh"))]);
        shell.env_clear().envs([("PATH", &*path), ("NETWORK", &self.network), ("USER", "ada")]);
        let output = shell.env("HOME", self.directory.path()).current_dir(&self.directory).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        if output.status.success() { Ok(printed) } else { Err(printed + &String::from_utf8_lossy(&output.stderr)) }
    }
}

impl Drop for OperatorShell {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.try_run("tail -n 20 hosts/*/log").unwrap_or_else(|output| output));
        }
        // Killed, because a graceful shutdown takes seconds to transfer leadership.
        let _ = self.try_run("for pid in hosts/*/pid; do kill -s KILL -- -$(cat $pid) || true; done");
    }
}

/// A section of the manual.
pub(super) struct Runbook<'s> {
    shell: &'s OperatorShell,
    text: String,
}

impl Runbook<'_> {
    /// Replaces a placeholder or an example value, as the reader would.
    pub(super) fn fill(&mut self, printed: &str, value: &str) -> &Self {
        assert!(self.text.contains(printed), "the runbook lacks `{printed}`");
        self.text = self.text.replace(printed, value);
        self
    }

    /// Skips the steps before `step`.
    pub(super) fn begin_at(&mut self, step: &str) -> &Self {
        self.text.drain(..self.text.find(step).unwrap());
        self
    }

    /// Skips the steps from `step` on.
    pub(super) fn end_before(&mut self, step: &str) -> &Self {
        self.text.truncate(self.text.find(step).unwrap());
        self
    }

    /// Runs all its shell blocks as one script.
    pub(super) fn run_blocks(&self) -> String {
        let blocks = page::blocks(&self.text).into_iter().filter_map(|(kind, block)| (kind == "sh").then_some(block));
        let script = blocks.collect::<Vec<_>>().join("\n");
        assert!(!script.is_empty(), "the runbook has no commands");
        self.shell.run(&script)
    }

    /// Runs the first of its commands that contains `part`.
    pub(super) fn run(&self, part: &str) -> String {
        self.shell.run(self.command(part))
    }

    /// The first of its commands that contains `part`, from a shell block or from the prose.
    pub(super) fn command(&self, part: &str) -> &str {
        let mut spans = self.text.lines().flat_map(|line| line.trim().split('`'));
        let command = spans.find(|span| span.starts_with("baton ") && span.contains(part));
        command.unwrap_or_else(|| panic!("the runbook has no command with `{part}`"))
    }
}
