//! Configures a librdkafka client, and explains its errors.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use baton_model::printable::one_line;
use baton_ports::broker::{BrokerConnection, BrokerError, BrokerLogin, SaslMechanism};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::{ClientConfig, ClientContext};

/// The length to which librdkafka's error messages are truncated.
const REASON_CHARS_MAX: usize = 400;

/// The limit of errors drained at once. A client produces a few per second.
const ERRORS_MAX: usize = 1_000;

/// Fixed settings, named as in librdkafka's `CONFIGURATION.md`.
const SETTINGS: [(&str, &str); 11] = [
    ("client.id", "baton"),
    ("isolation.level", "read_committed"),
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    // Deleted records must be counted as lost, not skipped silently.
    ("auto.offset.reset", "error"),
    ("allow.auto.create.topics", "false"),
    ("check.crcs", "true"),
    ("enable.metrics.push", "false"),
    ("socket.keepalive.enable", "true"),
    // The prefetch buffer of one partition. By default, the client would wait a second whenever it is full.
    ("queued.max.messages.kbytes", "2048"),
    ("fetch.queue.backoff.ms", "20"),
];

pub(super) fn config(connection: &BrokerConnection) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", connection.servers.join(",")).set_log_level(RDKafkaLogLevel::Warning);
    for (name, value) in SETTINGS {
        config.set(name, value);
    }
    let mut protocol = if connection.tls.is_some() { "ssl" } else { "plaintext" }.to_owned();
    if let BrokerLogin::Password { user, password, mechanism } = &connection.login {
        let mechanism = match mechanism {
            SaslMechanism::Plain => "PLAIN",
            SaslMechanism::ScramSha256 => "SCRAM-SHA-256",
            SaslMechanism::ScramSha512 => "SCRAM-SHA-512",
        };
        config.set("sasl.mechanisms", mechanism).set("sasl.username", user).set("sasl.password", password);
        protocol.insert_str(0, "sasl_");
    }
    config.set("security.protocol", protocol);
    let tls = connection.tls.clone().unwrap_or_default();
    let (certificate, key) = tls.identity.unzip();
    for (name, file) in [("ca", tls.ca_file), ("certificate", certificate), ("key", key)] {
        if let Some(file) = file {
            config.set(format!("ssl.{name}.location"), file.to_string_lossy());
        }
    }
    config
}

/// Explains why a client cannot be created. librdkafka's own error quotes the setting's value, which may be a secret.
pub(super) fn creation_error(error: &KafkaError) -> BrokerError {
    match error {
        KafkaError::ClientConfig(_, _, name, _) => BrokerError(format!("librdkafka rejected the value of `{name}`")),
        other => BrokerError(other.to_string()),
    }
}

pub(super) struct KafkaClient {
    pub(super) consumer: BaseConsumer<ErrorListener>,
}

/// Keeps the last cause that librdkafka gave: its errors say only that a broker cannot be reached, not why.
#[derive(Default)]
pub(super) struct ErrorListener {
    cause: Mutex<Option<String>>,
}

impl ClientContext for ErrorListener {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, message: &str) {
        tracing::debug!(facility, message, "librdkafka");
    }

    fn error(&self, error: KafkaError, reason: &str) {
        if error.rdkafka_error_code() != Some(RDKafkaErrorCode::AllBrokersDown) {
            *self.cause.lock().unwrap_or_else(PoisonError::into_inner) = Some(one_line(reason, REASON_CHARS_MAX));
        }
    }
}

impl ConsumerContext for ErrorListener {}

impl KafkaClient {
    pub(super) fn new(config: &ClientConfig) -> Result<Self, BrokerError> {
        config
            .create_with_context(ErrorListener::default())
            .map(|consumer| Self { consumer })
            .map_err(|error| creation_error(&error))
    }

    /// Polls the pending errors of a client that reads no records.
    pub(super) fn drain_errors(&self) {
        for _ in 0..ERRORS_MAX {
            if self.consumer.poll(Duration::from_millis(1)).is_none() {
                return;
            }
        }
    }

    pub(super) fn explain(&self, topic: &str, error: &KafkaError) -> BrokerError {
        let cause = self.consumer.context().cause.lock().unwrap_or_else(PoisonError::into_inner).clone();
        BrokerError(match (error.rdkafka_error_code(), cause) {
            (Some(RDKafkaErrorCode::UnknownTopicOrPartition | RDKafkaErrorCode::UnknownTopic), _) => {
                format!("topic `{topic}` does not exist")
            }
            (Some(RDKafkaErrorCode::TopicAuthorizationFailed), _) => {
                format!("this user is not authorised to read topic `{topic}`")
            }
            (_, Some(cause)) => cause,
            (_, None) => error.to_string(),
        })
    }
}
