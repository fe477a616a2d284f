//! Reads commands from standard input and executes them.

use std::io::{self, BufRead, Write};
use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalNodeError, RelayMode};
use serde_json::json;
use tokio::sync::mpsc;

use crate::arguments::ClusterOutputFormat;
use crate::command::{HELP, PromptCommand};
use crate::table;

/// The number of input lines to buffer before the reader blocks.
const LINES_MAX: usize = 16;

/// How long a restarted node may take; commands wait meanwhile.
const READY_MAX: Duration = Duration::from_mins(1);

pub(crate) struct CommandPrompt {
    lines: mpsc::Receiver<String>,
    output: ClusterOutputFormat,
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
enum CommandError {
    #[error("node {number} does not exist: expected 1 to {nodes}")]
    NoNode { number: usize, nodes: usize },
    #[error("a node has no link to itself: specify two different nodes")]
    NoLink,
    #[error(transparent)]
    Node(#[from] LocalNodeError),
    #[error("cannot heal a link: {0}")]
    Heal(#[source] io::Error),
    #[error("cannot write the output: {0}")]
    Output(#[source] io::Error),
}

impl CommandPrompt {
    /// Starts a thread that reads lines. It ends with the process, because a read cannot be cancelled.
    pub(crate) fn open(output: ClusterOutputFormat) -> Self {
        let (sender, lines) = mpsc::channel(LINES_MAX);
        std::thread::spawn(move || {
            for line in io::stdin().lock().lines().map_while(Result::ok) {
                if sender.blocking_send(line).is_err() {
                    return;
                }
            }
        });
        Self { lines, output }
    }

    /// Executes commands until `quit`. At the end of input, the cluster runs until a signal stops it.
    pub(crate) async fn run(mut self, cluster: &mut LocalCluster) -> io::Result<()> {
        while let Some(line) = self.lines.recv().await {
            if line.trim().is_empty() {
                continue;
            }
            match line.parse() {
                Ok(PromptCommand::Quit) => return Ok(()),
                Ok(command) => match self.execute(cluster, command).await {
                    Ok(()) => {}
                    Err(CommandError::Output(error)) => return Err(error),
                    Err(refusal) => self.print_result(false, &refusal.to_string())?,
                },
                Err(error) => self.print_result(false, &error)?,
            }
        }
        std::future::pending().await
    }

    async fn execute(&self, cluster: &mut LocalCluster, command: PromptCommand) -> Result<(), CommandError> {
        check(cluster, command)?;
        let links = cluster.links();
        match command {
            PromptCommand::Status => return table::show(cluster, self.output).await.map_err(CommandError::Output),
            PromptCommand::Help => return self.print_result(true, HELP).map_err(CommandError::Output),
            PromptCommand::Kill(node) => cluster.node_mut(node).kill().await?,
            PromptCommand::Stop(node) => drop(cluster.node_mut(node).stop().await?),
            PromptCommand::Restart(node) => {
                cluster.node_mut(node).restart().await?;
                cluster.node_mut(node).wait_until_ready(READY_MAX).await?;
            }
            PromptCommand::Pause(node) => cluster.node_mut(node).pause().await?,
            PromptCommand::Resume(node) => cluster.node_mut(node).resume()?,
            PromptCommand::Cut(one, other) => links.separate(one, other).await,
            PromptCommand::Isolate(node) => links.isolate(node).await,
            PromptCommand::Silence(from, to) => links.silence(from, to),
            PromptCommand::Slow { one, other, milliseconds } => {
                let delay = RelayMode::Delay(Duration::from_millis(milliseconds));
                links.one_way(one, other, delay);
                links.one_way(other, one, delay);
            }
            PromptCommand::Heal => links.heal().map_err(CommandError::Heal)?,
            PromptCommand::Quit => {}
        }
        self.print_result(true, "done").map_err(CommandError::Output)
    }

    fn print_result(&self, is_done: bool, text: &str) -> io::Result<()> {
        let mut out = io::stdout().lock();
        match self.output {
            ClusterOutputFormat::Table => writeln!(out, "{text}"),
            ClusterOutputFormat::Json => writeln!(out, "{}", json!({"done": is_done, "said": text})),
        }
    }
}

/// Checks that the command's nodes and link exist.
fn check(cluster: &LocalCluster, command: PromptCommand) -> Result<(), CommandError> {
    let named = command.nodes();
    let nodes = cluster.nodes().len();
    if let Some(number) = named.iter().copied().find(|number| !(1..=nodes).contains(number)) {
        return Err(CommandError::NoNode { number, nodes });
    }
    if matches!(named.as_slice(), [one, other] if one == other) {
        return Err(CommandError::NoLink);
    }
    Ok(())
}
