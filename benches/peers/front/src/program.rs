//! The program around a peer.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;

use anyhow::ensure;
use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use crate::event::Event;
use crate::place::Place;
use crate::post::Post;
use crate::server::Server;
use crate::service;

/// Something that takes events.
pub trait Peer: Send + Sync + Sized + 'static {
    /// The most servers that it can consist of.
    const NODES_MAX: u16 = 1;

    /// Starts the servers, on what is in the folder, and waits until they serve.
    fn start(place: &Place, post: Post) -> impl Future<Output = anyhow::Result<(Self, Vec<Server>)>>;

    /// Takes events; returns, once all of them are durable, of each whether it is new. An error says that nothing is
    /// known.
    fn take(&self, events: Vec<Event>) -> impl Future<Output = anyhow::Result<Vec<bool>>> + Send;
}

/// A peer of Baton behind the part of Baton's API that `baton bench` uses.
#[derive(Debug, Parser)]
struct Options {
    #[command(flatten)]
    place: Place,
}

/// Runs a peer until somebody ends it. Says on a line of its own when it serves.
pub async fn run<P: Peer>() -> anyhow::Result<()> {
    let Options { mut place } = Options::parse();
    ensure!((1..=P::NODES_MAX).contains(&place.nodes), "`--nodes` is 1 to {} for this peer", P::NODES_MAX);
    place.prepare()?;
    let mut crash = signal(SignalKind::user_defined1())?;
    let mut end = signal(SignalKind::terminate())?;
    let (peer, mut servers) = P::start(&place, Post::to(place.sink.clone())).await?;
    let serving = service::serve(Arc::new(peer), place.port);
    // After a crash whoever started this may not listen any more.
    let _ = writeln!(std::io::stdout(), "serving on http://127.0.0.1:{}", place.port);
    tokio::select! {
        ended = serving => ended,
        _ = end.recv() => Ok(()),
        ended = tokio::signal::ctrl_c() => Ok(ended?),
        _ = crash.recv() => {
            for server in &mut servers {
                server.kill()?;
            }
            // From here on nothing of this process is left but its number.
            let program = std::env::current_exe()?;
            let mut arguments: Vec<_> = std::env::args_os().skip(1).collect();
            arguments.extend((!place.recovers).then(|| "--recovers".into()));
            Err(Command::new(program).args(arguments).exec().into())
        }
    }
}
