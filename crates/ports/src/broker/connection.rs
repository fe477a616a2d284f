//! The address of a broker, and the credentials for it.

use std::path::PathBuf;

/// One connection. It has no `Debug`, for the sake of its secrets.
#[derive(Clone)]
pub struct Connection {
    /// As `host:port`. They tell of the others.
    pub servers: Vec<String>,
    /// Without it everything goes in plain text.
    pub tls: Option<Tls>,
    /// Who asks.
    pub login: Login,
    /// Kafka: the consumer group that is named. It is never joined, and has no offsets.
    pub group: String,
}

/// Whom to trust, and what to show.
#[derive(Clone, Default)]
pub struct Tls {
    /// A file of PEM; without one, the authorities of the machine.
    pub authority: Option<PathBuf>,
    /// The files of a client's certificate and of its key.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// How Baton logs in.
#[derive(Clone)]
pub enum Login {
    /// It does not.
    Anonymous,
    /// As a user.
    Password {
        /// Who.
        user: String,
        /// With what.
        password: String,
        /// Kafka: by which.
        mechanism: Mechanism,
    },
    /// NATS: with a token.
    Token(String),
    /// NATS: with a `.creds` file.
    Credentials(PathBuf),
}

/// A mechanism of SASL.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub enum Mechanism {
    /// `FORMAT_PLAIN`.
    #[default]
    #[serde(rename = "plain")]
    Plain,
    /// `SCRAM-SHA-256`.
    #[serde(rename = "scram_sha_256")]
    ScramSha256,
    /// `SCRAM-SHA-512`.
    #[serde(rename = "scram_sha_512")]
    ScramSha512,
}
