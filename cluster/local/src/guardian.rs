//! The guardian: a shell that kills the nodes if this process dies without stopping them.
//!
//! This process writes the full list of live process ids to a pipe whenever the list changes. The pipe closes however
//! this process ends, and the shell then kills the last list that it read. An id cannot be reused until its process is
//! reaped, and it is removed from the list right after that.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The guardian's script. It ignores termination signals, on which this process shuts the nodes down gracefully.
const SCRIPT: &str = r#"
trap '' HUP INT TERM
alive=
while read -r line; do alive=$line; done
[ -z "$alive" ] || kill -KILL $alive
"#;

#[derive(Debug)]
pub(crate) struct Guardian {
    shell: Child,
    watch_list: Mutex<WatchList>,
}

/// The ids of the live processes, and the pipe to the shell.
#[derive(Debug)]
struct WatchList {
    alive: BTreeSet<u32>,
    /// `None` once the guardian is being dropped.
    pipe: Option<ChildStdin>,
}

impl Guardian {
    pub(crate) fn start() -> io::Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // Its own process group protects the guardian from signals to this process's group.
        let mut shell = command.process_group(0).spawn()?;
        let pipe = shell.stdin.take();
        Ok(Self { shell, watch_list: Mutex::new(WatchList { alive: BTreeSet::new(), pipe }) })
    }

    /// Registers a process to be killed when this one ends.
    pub(crate) fn watch(&self, id: u32) -> io::Result<()> {
        let mut watch_list = self.watch_list();
        watch_list.alive.insert(id);
        watch_list.send()
    }

    /// Unregisters a process that has been reaped.
    pub(crate) fn forget(&self, id: u32) {
        let mut watch_list = self.watch_list();
        if watch_list.alive.remove(&id) {
            // If the shell is gone, it cannot kill the wrong process either.
            let _ = watch_list.send();
        }
    }

    fn watch_list(&self) -> MutexGuard<'_, WatchList> {
        self.watch_list.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Guardian {
    fn drop(&mut self) {
        drop(self.watch_list().pipe.take());
        // The shell exits at the end of its input. It does not matter if it was killed earlier.
        let _ = self.shell.wait();
    }
}

impl WatchList {
    /// Writes the ids as one line, which is short enough for an atomic pipe write.
    fn send(&mut self) -> io::Result<()> {
        let Some(pipe) = &mut self.pipe else { return Ok(()) };
        let ids: Vec<String> = self.alive.iter().map(u32::to_string).collect();
        pipe.write_all(format!("{}\n", ids.join(" ")).as_bytes())
    }
}
