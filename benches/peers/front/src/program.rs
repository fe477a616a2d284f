//! The main loop of a peer's process.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;

use anyhow::ensure;
use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use crate::event::Event;
use crate::options::PeerOptions;
use crate::server::Server;
use crate::service;
use crate::sink::SinkClient;

/// A system that Baton is compared with.
pub trait Peer: Send + Sync + Sized + 'static {
    /// The most servers that it can consist of.
    const NODES_MAX: u16 = 1;

    /// Starts the servers on the data directory, and waits until they are ready.
    fn start(options: &PeerOptions, post: SinkClient) -> impl Future<Output = anyhow::Result<(Self, Vec<Server>)>>;

    /// Stores the events durably, and returns whether each was new. After an error, their outcome is unknown.
    fn ingest(&self, events: Vec<Event>) -> impl Future<Output = anyhow::Result<Vec<bool>>> + Send;
}

/// A peer of Baton behind the part of Baton's API that `baton bench` uses.
#[derive(Debug, Parser)]
struct Cli {
    #[command(flatten)]
    options: PeerOptions,
}

/// Runs a peer until SIGTERM or Ctrl-C. Prints a line when it is ready.
pub async fn run<P: Peer>() -> anyhow::Result<()> {
    let Cli { mut options } = Cli::parse();
    ensure!((1..=P::NODES_MAX).contains(&options.nodes), "`--nodes` is 1 to {} for this peer", P::NODES_MAX);
    options.prepare()?;
    let mut crash = signal(SignalKind::user_defined1())?;
    let mut end = signal(SignalKind::terminate())?;
    let (peer, mut servers) = P::start(&options, SinkClient::new(options.sink.clone())).await?;
    let serving = service::serve(Arc::new(peer), options.port);
    // After a crash, the parent process may have closed the pipe.
    let _ = writeln!(std::io::stdout(), "serving on http://127.0.0.1:{}", options.port);
    tokio::select! {
        ended = serving => ended,
        _ = end.recv() => Ok(()),
        ended = tokio::signal::ctrl_c() => Ok(ended?),
        _ = crash.recv() => {
            for server in &mut servers {
                server.kill()?;
            }
            // `exec` discards this process's memory, and keeps its id.
            let program = std::env::current_exe()?;
            let mut arguments: Vec<_> = std::env::args_os().skip(1).collect();
            arguments.extend((!options.recovers).then(|| "--recovers".into()));
            Err(Command::new(program).args(arguments).exec().into())
        }
    }
}
