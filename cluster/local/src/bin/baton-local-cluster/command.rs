//! Parses the interactive commands, one per line.

use std::str::FromStr;

/// Shown by `help` and by `--help`.
pub(crate) const HELP: &str = "\
Commands to type while the cluster runs, one per line:
  status                 show the nodes and the traffic between them
  kill N                 kill node N, as in a crash
  stop N                 shut node N down gracefully
  restart N              restart node N, killing it first if it is running
  pause N | resume N     suspend or resume the process of node N
  cut A B                refuse connections between A and B
  isolate N              refuse connections between node N and all other nodes
  silence A B            drop traffic from A to B, but not from B to A
  slow A B MS            delay traffic between A and B by MS milliseconds in each direction
  heal                   remove all cuts, silences and delays
  quit                   shut all nodes down gracefully";

/// A command from standard input. Nodes are numbered from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PromptCommand {
    Status,
    Kill(usize),
    Stop(usize),
    Restart(usize),
    Pause(usize),
    Resume(usize),
    Cut(usize, usize),
    Isolate(usize),
    Silence(usize, usize),
    Slow { one: usize, other: usize, milliseconds: u64 },
    Heal,
    Help,
    Quit,
}

impl PromptCommand {
    /// The nodes it names.
    pub(crate) fn nodes(self) -> Vec<usize> {
        match self {
            Self::Kill(node)
            | Self::Stop(node)
            | Self::Restart(node)
            | Self::Pause(node)
            | Self::Resume(node)
            | Self::Isolate(node) => vec![node],
            Self::Cut(one, other) | Self::Silence(one, other) | Self::Slow { one, other, .. } => vec![one, other],
            Self::Status | Self::Heal | Self::Help | Self::Quit => vec![],
        }
    }
}

impl FromStr for PromptCommand {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = |word: &str| word.parse().map_err(|_| format!("`{word}` is not a node number"));
        Ok(match *words.as_slice() {
            ["status"] => Self::Status,
            ["kill", node] => Self::Kill(number(node)?),
            ["stop", node] => Self::Stop(number(node)?),
            ["restart", node] => Self::Restart(number(node)?),
            ["pause", node] => Self::Pause(number(node)?),
            ["resume", node] => Self::Resume(number(node)?),
            ["cut", one, other] => Self::Cut(number(one)?, number(other)?),
            ["isolate", node] => Self::Isolate(number(node)?),
            ["silence", from, to] => Self::Silence(number(from)?, number(to)?),
            ["slow", one, other, milliseconds] => Self::Slow {
                one: number(one)?,
                other: number(other)?,
                milliseconds: milliseconds
                    .parse()
                    .map_err(|_| format!("`{milliseconds}` is not a number of milliseconds"))?,
            },
            ["heal"] => Self::Heal,
            ["help"] => Self::Help,
            ["quit" | "exit"] => Self::Quit,
            _ => return Err(format!("unknown command `{}`: type `help` for a list", line.trim())),
        })
    }
}

#[cfg(test)]
mod tests;
