//! `baton-local-cluster`: runs a cluster on this machine for experiments.
//!
//! It starts the nodes, prints their addresses, and executes commands from standard input. Ctrl-C or `quit` shuts the
//! nodes down gracefully; a second Ctrl-C kills them.

mod arguments;
mod command;
mod console;
mod table;

use std::io::{self, Write};
use std::process::ExitCode;

use baton_local_cluster::LocalCluster;
use clap::Parser;
use tokio::signal::unix::{Signal, SignalKind, signal};

use arguments::LocalClusterArgs;
use console::CommandPrompt;

#[tokio::main]
async fn main() -> ExitCode {
    match run(&LocalClusterArgs::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // A failure to write to stderr cannot be reported.
            let _ = writeln!(io::stderr(), "{error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &LocalClusterArgs) -> Result<(), Box<dyn std::error::Error>> {
    let config = arguments.config()?;
    let mut signals =
        Signals { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? };
    let mut cluster = tokio::select! {
        cluster = LocalCluster::start(config) => cluster?,
        () = signals.any() => return Ok(()),
    };
    table::show(&mut cluster, arguments.output).await?;
    let played = tokio::select! {
        played = CommandPrompt::open(arguments.output).run(&mut cluster) => played,
        () = signals.any() => Ok(()),
    };
    tokio::select! {
        stopped = cluster.stop() => stopped?,
        // A second signal kills the nodes without waiting.
        () = signals.any() => {}
    }
    Ok(played?)
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    async fn any(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
