//! `baton feed read`, which acknowledges a batch only once the next program has it.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::process::Stdio;
use std::time::Duration;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;
use tokio::io::{AsyncWriteExt, Interest};
use tokio::net::unix::pipe;
use tokio::process::Command;
use tokio::time::{Instant, timeout};

use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// How often a pipe is checked for unread bytes.
const PIPE_POLL_EVERY: Duration = Duration::from_millis(10);

/// After this long, the command says why it is waiting. Its caller may be waiting for it to end before reading.
const PIPE_NOTICE_AFTER: Duration = Duration::from_secs(10);

const NOT_ACKNOWLEDGED: &str = "the last batch was not acknowledged, and will be delivered again";

/// Print a consumer's changes.
#[derive(Debug, clap::Args)]
pub struct FeedReadArgs {
    /// Name of the consumer
    name: String,
    /// Keep waiting for further changes
    #[arg(long, short)]
    follow: bool,
    /// Do not acknowledge, so that the changes are delivered again
    #[arg(long, conflicts_with = "follow")]
    peek: bool,
    /// Run this command with each batch as its standard input, and acknowledge the batch only if it succeeds
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl FeedReadArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let mut changes = client.changes(&self.name, None);
        let mut request = pb::ReadFeedRequest { consumer: self.name.clone(), ..Default::default() };
        loop {
            let batch = if self.peek {
                client.ask(request.clone(), async |node, request| node.feed().read(request).await).await?
            } else {
                changes.next().await?
            };
            let lines: String = batch.changes.iter().map(|change| json::from_pb(change).to_string() + "\n").collect();
            match self.pass_on(&lines).await {
                Ok(()) => changes.acknowledge().await?,
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                    if !self.peek {
                        // Standard error may be the same pipe.
                        let _ = writeln!(io::stderr(), "warning: the pipe was closed; {NOT_ACKNOWLEDGED}");
                    }
                    break;
                }
                Err(error) => {
                    let message = format!("cannot pass on the changes: {error}");
                    return Err(CliError::new(CliExit::Failed, message, NOT_ACKNOWLEDGED));
                }
            }
            if batch.caught_up && !self.follow {
                break;
            }
            request.cursor = batch.cursor;
        }
        Ok(CommandOutput::new(serde_json::Value::Null, ""))
    }

    async fn pass_on(&self, lines: &str) -> io::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        if let Some((program, arguments)) = self.command.split_first() {
            let ran = run_with_input(Command::new(program).args(arguments), lines).await;
            return ran.map_err(|error| io::Error::other(format!("`{}` failed: {error}", program.display())));
        }
        io::stdout().write_all(lines.as_bytes())?;
        if self.peek { Ok(()) } else { wait_until_read().await }
    }
}

async fn run_with_input(command: &mut Command, input: &str) -> io::Result<()> {
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let written = child.stdin.take().expect("it is piped").write_all(input.as_bytes()).await;
    let status = child.wait().await?;
    if status.success() { written } else { Err(io::Error::other(status.to_string())) }
}

/// If standard output is a pipe, waits until its other end has read everything. Fails if that end is closed first.
async fn wait_until_read() -> io::Result<()> {
    if FileType::from_raw_mode(fstat(io::stdout())?.st_mode) != FileType::Fifo {
        return Ok(());
    }
    // Nothing is written through this, so the pipe can stay in blocking mode.
    let pipe = pipe::Sender::from_owned_fd_unchecked(io::stdout().as_fd().try_clone_to_owned()?)?;
    let mut is_closed = false;
    let mut notice_at = Some(Instant::now() + PIPE_NOTICE_AFTER);
    while ioctl_fionread(&pipe)? > 0 {
        if is_closed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        if notice_at.take_if(|at| Instant::now() >= *at).is_some() {
            let _ = writeln!(io::stderr(), "waiting until the changes have been read from the pipe");
        }
        if let Ok(ready) = timeout(PIPE_POLL_EVERY, pipe.ready(Interest::ERROR)).await {
            is_closed = ready?.is_error();
        }
    }
    Ok(())
}
