//! The address of a broker, and the credentials for it.

use std::path::PathBuf;

/// The settings of a connection to Kafka or NATS. It does not implement `Debug`, because it contains secrets.
#[derive(Clone)]
pub struct BrokerConnection {
    /// The bootstrap servers as `host:port`, from which the client discovers the others.
    pub servers: Vec<String>,
    /// The TLS settings, or `None` for plain text.
    pub tls: Option<BrokerTls>,
    /// The credentials.
    pub login: BrokerLogin,
    /// The Kafka consumer group id. Baton never joins the group, and commits no offsets to it.
    pub group: String,
}

/// The TLS settings of a broker connection.
#[derive(Clone, Default)]
pub struct BrokerTls {
    /// A PEM file of trusted CA certificates. `None` uses the system's trust store.
    pub ca_file: Option<PathBuf>,
    /// The files of the client certificate and its private key, in that order.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// How Baton authenticates to a broker.
#[derive(Clone)]
pub enum BrokerLogin {
    /// No authentication.
    Anonymous,
    /// A user name and password.
    Password {
        /// The user name.
        user: String,
        /// The password.
        password: String,
        /// The SASL mechanism, for Kafka only.
        mechanism: SaslMechanism,
    },
    /// NATS: with a token.
    Token(String),
    /// NATS: with a `.creds` file.
    Credentials(PathBuf),
}

/// A SASL authentication mechanism.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub enum SaslMechanism {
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
