//! The server of a peer: a child process, which gets no signals of the terminal and is killed when it is dropped.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};

/// How long a server may take to serve.
const START_MAX: Duration = Duration::from_secs(60);

/// The interval between checks of whether a server is ready, or has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Limits the wait for killed processes to 5 s, which only a process that hangs in the kernel exceeds.
const EXIT_POLLS_MAX: u32 = 250;

/// A running server.
#[derive(Debug)]
pub struct Server {
    child: Child,
    log: PathBuf,
}

/// The system user for a server that refuses to run as root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct User {
    id: u32,
    group: u32,
}

impl User {
    /// Looks up the user `name`. Returns `None` if this process does not run as root.
    pub fn instead_of_root(name: &str) -> anyhow::Result<Option<Self>> {
        let status = fs::read_to_string("/proc/self/status")?;
        let own = status.lines().find_map(|line| line.strip_prefix("Uid:")).unwrap_or_default();
        if own.split_whitespace().next() != Some("0") {
            return Ok(None);
        }
        let users = fs::read_to_string("/etc/passwd")?;
        let user = users.lines().find(|line| line.split(':').next() == Some(name));
        let mut fields = user.with_context(|| format!("there is no user `{name}`"))?.split(':').skip(2);
        let mut number = || fields.next().and_then(|field| field.parse().ok()).context("/etc/passwd cannot be read");
        Ok(Some(Self { id: number()?, group: number()? }))
    }

    /// Makes the user the owner of a directory.
    pub fn own(self, directory: &Path) -> io::Result<()> {
        chown(directory, Some(self.id), Some(self.group))
    }

    /// Lets the user run a command.
    pub fn run(self, command: &mut Command) {
        command.uid(self.id).gid(self.group);
    }
}

impl Server {
    /// Starts the server, with its output appended to `log`. If it cannot start, the error includes `install_hint`.
    pub fn start(mut command: Command, log: &Path, install_hint: &str) -> anyhow::Result<Self> {
        let output = File::options().create(true).append(true).open(log)?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).process_group(0);
        let program = command.get_program().to_string_lossy().into_owned();
        let child = command.spawn().with_context(|| format!("{program} does not start; {install_hint}"))?;
        Ok(Self { child, log: log.to_path_buf() })
    }

    /// Waits until it serves.
    pub async fn wait_until(&mut self, mut serves: impl AsyncFnMut() -> bool) -> anyhow::Result<()> {
        let began = tokio::time::Instant::now();
        while !serves().await {
            if self.child.try_wait()?.is_some() || began.elapsed() > START_MAX {
                bail!("the server did not become ready; see {}", self.log.display());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Ends it as a crash would, with the processes that it started; returns once none of them holds memory any more.
    pub(crate) fn kill(&mut self) -> io::Result<()> {
        if self.child.try_wait()?.is_some() {
            return Ok(());
        }
        let id = self.child.id();
        // Stop the server first, so that it cannot start more children.
        signal("STOP", &[id])?;
        let children = children(id);
        signal("KILL", &children)?;
        for _ in 0..EXIT_POLLS_MAX {
            if !children.iter().copied().any(is_alive) {
                break;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        self.child.kill()?;
        self.child.wait().map(drop)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It fails only if the server is gone.
        let _ = self.kill();
    }
}

/// The standard library sends no signals but SIGKILL, and that only to its own children.
fn signal(name: &str, processes: &[u32]) -> io::Result<()> {
    if processes.is_empty() {
        return Ok(());
    }
    let ids = processes.iter().map(u32::to_string);
    // One that has ended meanwhile needs no signal.
    Command::new("sh").args(["-c", "kill -s \"$0\" \"$@\"", name]).args(ids).stderr(Stdio::null()).status().map(drop)
}

fn children(process: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let lists = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    lists.flat_map(|list| list.split_whitespace().filter_map(|id| id.parse().ok()).collect::<Vec<_>>()).collect()
}

/// Whether the process exists and is not a zombie. In `stat`, the state follows the name in parentheses.
fn is_alive(process: u32) -> bool {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, state)| !state.starts_with(['Z', 'X']))
}
