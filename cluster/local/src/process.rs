//! A child process that never outlives its owner. Its id is not used after it is reaped, so no signal reaches another
//! process.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::guardian::Guardian;

/// How often to check whether the process has exited or stopped.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(crate) struct ChildProcess {
    child: Child,
    guardian: Arc<Guardian>,
}

impl ChildProcess {
    /// Starts it in a process group of its own: Ctrl-C of a terminal reaches the launcher alone.
    pub(crate) fn start(mut command: Command, guardian: &Arc<Guardian>) -> io::Result<Self> {
        let child = command.process_group(0).spawn()?;
        let process = Self { child, guardian: Arc::clone(guardian) };
        process.guardian.watch(process.id())?;
        Ok(process)
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns `None` while the process is running.
    pub(crate) fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        let ended = self.child.try_wait()?;
        if ended.is_some() {
            self.guardian.forget(self.id());
        }
        Ok(ended)
    }

    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.exit_status()? {
                return Ok(status);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Ends it as a crash would: no handler runs. Returns before it is gone; nothing happens if it has ended.
    pub(crate) fn kill(&mut self) -> io::Result<()> {
        self.child.kill()
    }

    /// Sends a signal, unless the process has exited.
    pub(crate) fn signal(&mut self, signal: Signal) -> io::Result<()> {
        if self.exit_status()?.is_none() {
            kill_process(Pid::from_child(&self.child), signal)?;
        }
        Ok(())
    }

    /// Suspends the process and waits until all its threads have stopped. On a busy machine, they keep running for a
    /// while after the signal.
    pub(crate) async fn pause(&mut self) -> io::Result<()> {
        self.signal(Signal::STOP)?;
        // `NOWAIT` leaves the stopped state observable, so a second pause does not wait for ever.
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        while self.exit_status()?.is_none() && waitid(WaitId::Pid(Pid::from_child(&self.child)), options)?.is_none() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

impl Drop for ChildProcess {
    /// Waits until it is gone, so that its files and ports are free.
    fn drop(&mut self) {
        // Both fail only when it was reaped before.
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.guardian.forget(self.id());
    }
}
