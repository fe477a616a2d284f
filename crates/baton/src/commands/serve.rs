//! `baton serve`

use std::io::ErrorKind;
use std::path::PathBuf;

use baton_config::LoadedConfig;
use baton_control::membership::bootstrap::BootstrapError;
use baton_ctl::{Exit, Failure};
use baton_delivery::providers::ProviderError;
use baton_node::{Birth, Node, StartError};
use serde_json::{Value, json};

use super::config::MEND;

/// A node. Ends in order on Ctrl-C and SIGTERM.
#[derive(Debug, clap::Args)]
pub(crate) struct Serve {
    /// A TOML file; `BATON__SECTION__KEY` in the environment wins over it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// On an empty disk, a new cluster of this one node is born. On any other, this changes nothing
    #[arg(long)]
    init: bool,
    /// Tests only: a file with milliseconds by which the wall clock is wrong, read again and again
    #[arg(long, value_name = "FILE")]
    test_clock_offset: Option<PathBuf>,
}

impl Serve {
    pub(crate) async fn run(self) -> Result<Exit, Failure> {
        let offset = self.test_clock_offset.map(|file| ("clock.test_offset_file", json!(file)));
        let flags: Vec<(&str, Value)> = offset.into_iter().collect();
        let loaded = LoadedConfig::load(self.config.as_deref(), &flags);
        let loaded = loaded.map_err(|error| super::config::refused(&error))?;
        super::start_logs(&loaded.config.telemetry)?;
        loaded.log_warnings();
        super::outlive_file_limits()?;
        let birth = if self.init { Birth::Alone } else { Birth::AsConfigured };
        let started = tokio::select! {
            started = Node::start(loaded.config, birth) => started,
            // It may wait for a cluster to be founded, or to be taken into one.
            asked = super::until_asked_to_stop() => return asked.map(|()| Exit::Done),
        };
        let node = started.map_err(|error| Failure::new(Exit::Failed, super::chain(&error), advice(&error)))?;
        tokio::select! {
            asked = super::until_asked_to_stop() => asked?,
            failure = node.failed() => {
                node.abandon().await;
                let advice = format!("systemd and Kubernetes start it again; if it ends again, {}", remedy(&failure.to_string()));
                return Err(Failure::new(Exit::Failed, format!("this node cannot go on: {failure}"), advice));
            }
        }
        node.stop().await;
        Ok(Exit::Done)
    }
}

/// What to try after an error that does not say it itself.
fn advice(error: &StartError) -> &'static str {
    match error {
        StartError::Provider(ProviderError::File { .. }) => "check the path, and who may write there",
        StartError::Provider(_) | StartError::Join(BootstrapError::Unfit { .. }) => MEND,
        StartError::Join(_) => "fix that, and start the node again",
        StartError::Rpc(_) | StartError::Http(_) | StartError::Port { .. } => {
            "end the program that uses the port, or change `node.grpc`, `node.peer`, `node.http` or `public.listen`"
        }
        StartError::Folder { source, .. } if source.kind() == ErrorKind::WouldBlock => {
            "or give each node on this machine a `storage.dir` of its own"
        }
        StartError::Folder { .. } => "check the path of `storage.dir`, and who may read and write it",
        _ => "",
    }
}

/// What helps a node that could not go on. Error 24 is too many open files.
fn remedy(failure: &str) -> &'static str {
    if failure.contains("(os error 24)") {
        "let it open more files: `ulimit -n`, or LimitNOFILE in its systemd unit"
    } else {
        "free space or replace the disk"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_disk_is_blamed_for_a_limit_on_files() {
        let of = |code| remedy(&std::io::Error::from_raw_os_error(code).to_string());
        assert!(of(24).contains("ulimit"));
        assert!(of(28).contains("free space"));
    }
}
