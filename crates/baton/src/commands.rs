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
use baton_ctl::{CliError, CliExit};
use baton_telemetry::log::{self, LogConfig, LogFormat};
use baton_telemetry::trace::TraceExporter;
use tokio::signal::unix::{SignalKind, signal};

/// Starts logging on standard error.
fn start_logs(telemetry: &TelemetryConfig) -> Result<(), CliError> {
    log::redact_panics();
    log::start(&log_config(telemetry)).map_err(|error| config::refused(&error))
}

/// Starts exporting traces, if that is configured.
fn start_traces(node: &Config) -> Result<Option<TraceExporter>, CliError> {
    let start = |endpoint| {
        TraceExporter::start(endpoint, node.telemetry.trace_ratio, AdvertisedAddresses::from_config(node).peer)
    };
    node.telemetry
        .otlp_endpoint
        .as_deref()
        .filter(|_| !TraceExporter::is_disabled())
        .map(start)
        .transpose()
        .map_err(|error| config::refused(&error))
}

fn log_config(telemetry: &TelemetryConfig) -> LogConfig {
    let format = if telemetry.json { LogFormat::Json } else { LogFormat::Text };
    LogConfig { filter: telemetry.filter.clone(), format, ..LogConfig::default() }
}

/// The signal for exceeding the file size limit (`ulimit -f`, a quota). Unhandled, it kills the process. If it is
/// handled, the write fails as on a full disk.
const SIGXFSZ: i32 = 25;

/// Makes the file size limit fail a write instead of killing the process.
fn ignore_file_size_signal() -> Result<(), CliError> {
    // The handler stays installed after the listener is dropped.
    let registered = signal(SignalKind::from_raw(SIGXFSZ)).map(drop);
    registered.map_err(|error| CliError::new(CliExit::Failed, format!("cannot listen for signals: {error}"), ""))
}

/// Waits for Ctrl-C, or a stop signal from a service manager.
pub(crate) async fn wait_for_stop_signal() -> Result<(), CliError> {
    let failed = |error| CliError::new(CliExit::Failed, format!("cannot listen for signals: {error}"), "");
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    tokio::select! {
        registered = tokio::signal::ctrl_c() => registered.map_err(failed),
        _ = terminate.recv() => Ok(()),
    }
}

/// An error with everything that caused it, in one line.
fn error_chain(error: &dyn std::error::Error) -> String {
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
