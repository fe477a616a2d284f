//! Writes `tracing` logs to standard error. Standard output is reserved for the results of commands.

mod panics;
mod recent;
mod repeats;

use tracing::Subscriber;
use tracing_subscriber::fmt::{MakeWriter, layer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::{EnvFilter, Layer, registry};

pub use self::panics::redact_panics;
use self::recent::RECENT;
pub use self::recent::recent;
use self::repeats::RepeatFilter;

/// The logging settings.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogConfig {
    /// Comma-separated levels or `module=level` pairs, as in `info,openraft=warn`.
    pub filter: String,
    /// The output format.
    pub format: LogFormat,
    /// Whether the text format uses colours.
    pub colour: bool,
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line, for log stores.
    Json,
}

impl Default for LogConfig {
    fn default() -> Self {
        Self { filter: "info".to_owned(), format: LogFormat::Text, colour: false }
    }
}

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The filter cannot be read.
    #[error("telemetry.filter is `{filter}`: expected a comma-separated list of levels or `module=level` pairs")]
    Filter {
        /// The configured filter.
        filter: String,
        /// The parse error.
        #[source]
        source: tracing_subscriber::filter::ParseError,
    },
    /// Logging has already been started in this process.
    #[error("logging has already been started in this process")]
    Started,
}

/// Starts logging for the whole process. Call it once, from the program.
pub fn start(config: &LogConfig) -> Result<(), LogError> {
    let subscriber = subscriber(config, std::io::stderr)?;
    tracing::subscriber::set_global_default(subscriber).map_err(|_| LogError::Started)
}

/// Validates a configuration like [`start`], without starting to log.
pub fn check(config: &LogConfig) -> Result<(), LogError> {
    subscriber(config, std::io::sink).map(drop)
}

/// Builds the subscriber that [`start`] installs, writing to `writer`.
fn subscriber<W>(config: &LogConfig, writer: W) -> Result<Box<dyn Subscriber + Send + Sync>, LogError>
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let filter = EnvFilter::builder()
        .parse(&config.filter)
        .map_err(|source| LogError::Filter { filter: config.filter.clone(), source })?;
    let kept = layer().json().flatten_event(true).with_span_list(false).with_writer(&RECENT);
    // Drop lines that cannot be written. Reporting the failure on standard error would panic if that is full, and kill
    // the actor or task that logged.
    let shown = layer().with_writer(writer).log_internal_errors(false);
    let shown = match config.format {
        LogFormat::Text => shown.with_ansi(config.colour).boxed(),
        LogFormat::Json => shown.json().flatten_event(true).with_current_span(true).with_span_list(false).boxed(),
    };
    Ok(Box::new(registry().with(filter).with(shown).with(kept).with(RepeatFilter::default())))
}

#[cfg(test)]
mod tests;
