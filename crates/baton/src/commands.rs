//! The commands that need more than the API, one file each. The verbs over the API are in `baton-ctl`.

pub(crate) mod bench;
pub(crate) mod completions;
pub(crate) mod config;
pub(crate) mod demo;
pub(crate) mod dev;
pub(crate) mod init;
pub(crate) mod provider;
pub(crate) mod schema;
pub(crate) mod serve;
pub(crate) mod test;
pub(crate) mod validate;

use baton_config::address::AdvertisedAddresses;
use baton_config::{Config, TelemetryConfig};
use baton_ctl::{Exit, Failure};
use baton_telemetry::log::{self, LogConfig, LogFormat};
use baton_telemetry::trace::Exporter;
use tokio::signal::unix::{SignalKind, signal};

/// Starts logging on standard error.
fn start_logs(telemetry: &TelemetryConfig) -> Result<(), Failure> {
    log::redact_panics();
    log::start(&logs(telemetry)).map_err(|error| config::refused(&error))
}

/// Starts exporting traces, if that is configured.
fn start_traces(node: &Config) -> Result<Option<Exporter>, Failure> {
    let start =
        |endpoint| Exporter::start(endpoint, node.telemetry.trace_ratio, AdvertisedAddresses::from_config(node).peer);
    node.telemetry
        .otlp_endpoint
        .as_deref()
        .filter(|_| !Exporter::is_disabled())
        .map(start)
        .transpose()
        .map_err(|error| config::refused(&error))
}

/// How a node logs.
fn logs(telemetry: &TelemetryConfig) -> LogConfig {
    let format = if telemetry.json { LogFormat::Json } else { LogFormat::Text };
    LogConfig { filter: telemetry.filter.clone(), format, ..LogConfig::default() }
}

/// The signal that a process gets when a file may not grow any more (`ulimit -f`, a quota). It ends a process that does not hear
/// it; one that does is told by the write itself, as of any other full disk.
const SIGXFSZ: i32 = 25;

/// From now on a limit on the size of files is an error of a write, and not the end of the process.
fn outlive_file_limits() -> Result<(), Failure> {
    // What is heard here once is never the end again, also when nobody listens any more.
    let heard = signal(SignalKind::from_raw(SIGXFSZ)).map(drop);
    heard.map_err(|error| Failure::new(Exit::Failed, format!("cannot listen for signals: {error}"), ""))
}

/// Waits until somebody wants the program to end: Ctrl-C, or a service manager.
pub(crate) async fn until_asked_to_stop() -> Result<(), Failure> {
    let failed = |error| Failure::new(Exit::Failed, format!("cannot listen for signals: {error}"), "");
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    tokio::select! {
        heard = tokio::signal::ctrl_c() => heard.map_err(failed),
        _ = terminate.recv() => Ok(()),
    }
}

/// An error with everything that caused it, in one line.
fn chain(error: &dyn std::error::Error) -> String {
    let mut parts = vec![error.to_string()];
    let mut cause = error.source();
    while let Some(error) = cause {
        let part = error.to_string();
        if parts.last() != Some(&part) {
            parts.push(part);
        }
        cause = error.source();
    }
    parts.join(": ")
}
