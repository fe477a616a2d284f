//! Tests the `baton-local-cluster` binary: its output, its commands, and that no node outlives it.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use baton_local_cluster::{BINARY_VARIABLE, binary_under_test};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(30);

struct Program {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    directory: tempfile::TempDir,
}

impl Program {
    /// Starts the program with one node, and also returns the status that it prints first.
    fn start() -> (Self, Value) {
        static BINARY: OnceLock<PathBuf> = OnceLock::new();
        let binary = BINARY.get_or_init(|| {
            binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref()).unwrap()
        });
        let directory = tempfile::tempdir().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_baton-local-cluster"));
        command.args(["--nodes", "1", "--shards", "2", "-o", "json", "--keep"]).arg(directory.path());
        command.arg("--baton").arg(binary).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let stdin = child.stdin.take().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let mut program = Self { child, stdin, stdout, directory };
        let shown = program.read();
        (program, shown)
    }

    fn read(&mut self) -> Value {
        let mut line = String::new();
        self.stdout.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?}"))
    }

    fn execute(&mut self, line: &str) -> Value {
        writeln!(self.stdin, "{line}").unwrap();
        self.read()
    }

    fn signal(&self, name: &str) {
        let script = format!("kill -{name} {}", self.child.id());
        assert!(Command::new("sh").args(["-c", &script]).status().unwrap().success());
    }
}

impl Drop for Program {
    /// When a test fails: the guardian of the program ends its nodes.
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn process(view: &Value) -> Option<u64> {
    view["nodes"][0]["process"].as_u64()
}

fn exists(process: u64) -> bool {
    // An orphan that is never reaped remains as a zombie, which counts as gone.
    let stat = std::fs::read_to_string(Path::new("/proc").join(process.to_string()).join("stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with('Z'))
}

fn is_soon_gone(process: u64) -> bool {
    let end = Instant::now() + TIMEOUT;
    while exists(process) && Instant::now() < end {
        std::thread::sleep(Duration::from_millis(5));
    }
    !exists(process)
}

#[test]
fn commands_from_stdin_are_executed() {
    let (mut program, shown) = Program::start();
    let first = process(&shown).unwrap();
    assert!(exists(first));
    assert!(shown["nodes"][0]["grpc"].as_str().unwrap().starts_with("http://127.0.0.1:"));
    let table = [
        ("pause 1", true, "done"),
        ("resume 1", true, "done"),
        ("kill 1", true, "done"),
        ("kill 1", false, "node 1 is not running: restart it first"),
        ("kill 2", false, "node 2 does not exist: expected 1 to 1"),
        ("cut 1 1", false, "a node has no link to itself: specify two different nodes"),
        ("dance", false, "unknown command `dance`: type `help` for a list"),
    ];
    for (line, is_done, said) in table {
        let answer = program.execute(line);
        assert_eq!((answer["done"].as_bool(), answer["said"].as_str()), (Some(is_done), Some(said)), "{line}");
    }
    let status = program.execute("status");
    assert_eq!((process(&status), &status["nodes"][0]["is_ready"]), (None, &Value::Bool(false)));
    assert_eq!(program.execute("restart 1")["said"], "done");
    let status = program.execute("status");
    let second = process(&status).unwrap();
    assert!(second != first && exists(second) && status["nodes"][0]["is_ready"] == true, "{status}");
    writeln!(program.stdin, "quit").unwrap();
    assert!(program.child.wait().unwrap().success());
    assert!(!exists(second));
    assert!(program.directory.path().join("node-1.log").is_file());
}

#[test]
fn signal_shuts_the_node_down_gracefully() {
    for name in ["INT", "TERM"] {
        let (mut program, shown) = Program::start();
        program.signal(name);
        assert!(program.child.wait().unwrap().success(), "{name}");
        assert!(!exists(process(&shown).unwrap()), "{name}");
    }
}

/// A paused node would die without the guardian, too: the system hangs up on stopped processes whose parent is gone.
#[test]
fn a_program_that_is_killed_leaves_no_node() {
    for paused in [false, true] {
        let (mut program, shown) = Program::start();
        if paused {
            program.execute("pause 1");
        }
        program.signal("KILL");
        program.child.wait().unwrap();
        assert!(is_soon_gone(process(&shown).unwrap()), "paused: {paused}");
    }
}
