//! `baton serve`

use std::io::{self, ErrorKind, IsTerminal, Write};
use std::path::{Path, PathBuf};

use baton_config::LoadedConfig;
use baton_control::access::SOCKET_FILE;
use baton_control::membership::bootstrap::BootstrapError;
use baton_control::membership::identity::NodeIdentity;
use baton_ctl::{CliError, CliExit, ClusterConnection, Endpoints, FirstContext, ProcessEnv};
use baton_delivery::providers::ProviderSetupError;
use baton_node::{BootstrapMode, FatalNodeError, RunningNode, StartError};
use serde_json::{Value, json};

use super::config::FIX_ADVICE;

/// Run a Baton node.
#[derive(Debug, clap::Args)]
pub(crate) struct ServeArgs {
    /// Path to the TOML configuration file; `BATON__SECTION__KEY` environment variables override it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Initialise a single-node cluster if the data directory is empty
    ///
    /// The cluster is secured, and gets a CA and an admin API key, which is saved in a context. A later start only
    /// creates that key again, if the cluster has no API key at all.
    #[arg(long)]
    init: bool,
    /// Run as a node of `baton dev --nodes`
    #[arg(long, hide = true)]
    temporary: bool,
    /// File with a wall clock offset in milliseconds, which is re-read continually (for tests only)
    #[arg(long, value_name = "FILE")]
    test_clock_offset: Option<PathBuf>,
}

impl ServeArgs {
    pub(crate) async fn run(self, process_env: &ProcessEnv) -> Result<CliExit, CliError> {
        let offset = self.test_clock_offset.map(|file| ("clock.test_offset_file", json!(file)));
        let flags: Vec<(&str, Value)> = offset.into_iter().collect();
        let loaded = LoadedConfig::load(self.config.as_deref(), &flags);
        let mut loaded = loaded.map_err(|error| super::config::refused(&error))?;
        loaded.config.cluster.is_temporary = self.temporary;
        super::start_logs(&loaded.config.telemetry)?;
        let _exporter = super::start_traces(&loaded.config)?;
        loaded.log_warnings();
        super::ignore_file_size_signal()?;
        let bootstrap_mode = if self.init { BootstrapMode::SingleNode } else { BootstrapMode::AsConfigured };
        let directory = loaded.config.storage.dir.clone();
        let identity = NodeIdentity::read(&directory);
        let is_first_start = matches!(identity, Ok(None));
        let has_cluster_ca = identity.is_ok_and(|identity| identity.is_some_and(|it| it.cluster_ca.is_some()));
        let started = tokio::select! {
            started = RunningNode::start(loaded.config, bootstrap_mode) => started,
            // Starting may take indefinitely, while the node waits to be initialised or to join a cluster.
            signalled = super::wait_for_stop_signal() => return signalled.map(|()| CliExit::Success),
        };
        let node =
            started.map_err(|error| CliError::new(CliExit::Failed, super::error_chain(&error), advice(&error)))?;
        let welcome = async {
            if self.init
                && (is_first_start || has_cluster_ca)
                && let Err(error) = welcome(&directory, is_first_start, process_env).await
            {
                tracing::warn!("cannot prepare the first login: {}; {}", error.message, FirstContext::ADVICE);
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = welcome => {}
            signalled = super::wait_for_stop_signal() => signalled?,
            failure = node.failed() => {
                node.abandon().await;
                let advice = if let FatalNodeError::OutdatedPeer(refusal) = &failure {
                    format!(
                        "until then, start this node with the release of the others. If it has only just joined, you \
                         can run `baton cluster remove {}` instead",
                        refusal.this_node
                    )
                } else {
                    let fix = fatal_error_advice(&failure.to_string());
                    format!("restart the node, as systemd and Kubernetes do; if it fails again, {fix}")
                };
                return Err(CliError::new(CliExit::Failed, format!("this node cannot continue: {failure}"), advice));
            }
        }
        node.stop().await;
        Ok(CliExit::Success)
    }
}

/// Saves a context for a cluster that is new or has no API key. Only a terminal gets a login link, because any other
/// output may be a log.
async fn welcome(directory: &Path, is_first_start: bool, process_env: &ProcessEnv) -> Result<(), CliError> {
    let socket = Endpoints { urls: vec![format!("unix:{}", directory.join(SOCKET_FILE).display())] };
    let socket = ClusterConnection::open(&socket).await?;
    if !is_first_start && !FirstContext::is_missing(&socket).await {
        return Ok(());
    }
    let Some(context) = FirstContext::create(&socket, process_env).await? else { return Ok(()) };
    tracing::info!("{}", context.describe());
    if io::stdout().is_terminal() {
        let link = context.login_link(process_env).await?;
        // The terminal may have been closed.
        let _ = writeln!(io::stdout(), "\nLog in to the console with this link, which works once:\n\n  {link}\n");
    }
    Ok(())
}

/// Returns advice for a start-up error whose message has none.
fn advice(error: &StartError) -> &'static str {
    match error {
        StartError::Provider(ProviderSetupError::File { .. }) => "check the path and its write permissions",
        StartError::Provider(_) | StartError::Join(BootstrapError::InvalidConfig { .. }) => FIX_ADVICE,
        StartError::Join(_) => "fix the problem and start the node again",
        StartError::Rpc(_) | StartError::Http(_) | StartError::Port { .. } => {
            "stop the program that uses the port, or change `node.grpc`, `node.peer`, `node.http` or `public.listen`"
        }
        StartError::Directory { source, .. } if source.kind() == ErrorKind::WouldBlock => {
            "stop the other node, or give each node on this machine its own `storage.dir`"
        }
        StartError::Directory { .. } => "check the path and the permissions of `storage.dir`",
        _ => "",
    }
}

/// Returns advice for a fatal error of a running node. OS error 24 is "too many open files".
fn fatal_error_advice(failure: &str) -> &'static str {
    if failure.contains("(os error 24)") {
        "raise its open file limit with `ulimit -n`, or with LimitNOFILE in its systemd unit"
    } else {
        "free up disk space or replace the disk"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_file_limit_is_not_reported_as_a_full_disk() {
        let of = |code| fatal_error_advice(&io::Error::from_raw_os_error(code).to_string());
        assert!(of(24).contains("ulimit"));
        assert!(of(28).contains("disk space"));
    }
}
