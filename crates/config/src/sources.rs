//! The `sources` section: the webhook secrets and broker connections that `Source` documents refer to by name.

use std::collections::BTreeMap;
use std::path::PathBuf;

use baton_ports::broker::{BrokerConnection, BrokerLogin, BrokerTls, SaslMechanism};
use baton_providers::Secret;
use baton_source::BrokerKind;
use serde::{Deserialize, Serialize};

use super::address::host_and_port;
use super::delivery::{masked, masked_if_set};
use super::error::NodeConfigError;

/// The `sources` section.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourcesConfig {
    /// The signing secrets, by the name in a source's `webhook.secret`.
    pub secrets: BTreeMap<String, SigningConfig>,
    /// The broker connections, by the name in a source's `kafka.connection` or `nats.connection`.
    pub connections: BTreeMap<String, ConnectionConfig>,
}

/// The secret with which a webhook's sender signs its requests.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SigningConfig {
    /// The secret, as the sender displays it.
    #[serde(serialize_with = "masked")]
    pub secret: Secret,
    /// A second valid secret, during a rotation.
    #[serde(default, serialize_with = "masked_if_set")]
    pub previous: Option<Secret>,
}

/// A cluster of brokers.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConnectionConfig {
    /// The type of broker.
    pub r#type: BrokerKind,
    /// Some of its brokers, as `host:port`.
    pub servers: Vec<String>,
    /// How the connection is protected.
    #[serde(default)]
    pub security: BrokerSecurity,
    /// A PEM file with the CAs to trust instead of the system's.
    #[serde(rename = "ca")]
    pub authority: Option<PathBuf>,
    /// A PEM file with Baton's client certificate. Requires `key`.
    pub certificate: Option<PathBuf>,
    /// A PEM file with the certificate's private key.
    pub key: Option<PathBuf>,
    /// The user name. Requires `password`.
    pub user: Option<String>,
    /// The password of `user`.
    #[serde(default, serialize_with = "masked_if_set")]
    pub password: Option<Secret>,
    /// Kafka: the SASL mechanism, `plain` by default.
    pub mechanism: Option<SaslMechanism>,
    /// Kafka: the consumer group, `baton` by default.
    pub group: Option<String>,
    /// NATS: a token in place of a user.
    #[serde(default, serialize_with = "masked_if_set")]
    pub token: Option<Secret>,
    /// NATS: a `.creds` file in place of a user.
    pub credentials: Option<PathBuf>,
}

/// How the connection to a broker is protected.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BrokerSecurity {
    /// TLS.
    #[default]
    Tls,
    /// No encryption.
    Plaintext,
}

impl SourcesConfig {
    /// Rejects settings that could never work.
    pub(super) fn check(&self) -> Result<(), NodeConfigError> {
        for (name, signing) in &self.secrets {
            if signing.secret.expose().trim().is_empty() {
                return Err(NodeConfigError::new(
                    format!("sources.secrets.{name}.secret"),
                    "is empty: expected the sender's signing secret",
                ));
            }
        }
        self.connections.iter().try_for_each(|(name, connection)| {
            let fault = connection.first_problem();
            fault.map_or(Ok(()), |(key, what)| {
                Err(NodeConfigError::new(format!("sources.connections.{name}.{key}"), what))
            })
        })
    }

    /// Every secret, by the path of its key below the section.
    pub fn secrets(&self) -> Vec<([&str; 3], &Secret)> {
        let signing = self.secrets.iter().flat_map(|(name, signing)| {
            [
                (["secrets", name, "secret"], Some(&signing.secret)),
                (["secrets", name, "previous"], signing.previous.as_ref()),
            ]
        });
        let logins = self.connections.iter().flat_map(|(name, to)| {
            [
                (["connections", name, "password"], to.password.as_ref()),
                (["connections", name, "token"], to.token.as_ref()),
            ]
        });
        signing.chain(logins).filter_map(|(path, secret)| Some((path, secret?))).collect()
    }
}

impl SigningConfig {
    /// Returns the current secret, and the previous one if it is set.
    pub fn valid_secrets(&self) -> Vec<&str> {
        [Some(&self.secret), self.previous.as_ref()].into_iter().flatten().map(Secret::expose).collect()
    }
}

impl ConnectionConfig {
    /// Converts the settings for the broker adapters.
    pub fn connection(&self) -> BrokerConnection {
        let Self { servers, security, authority, certificate, key, user, password, mechanism, group, .. } =
            self.clone();
        let login = match (user.zip(password), &self.token, &self.credentials) {
            (Some((user, password)), ..) => BrokerLogin::Password {
                user,
                password: password.expose().to_owned(),
                mechanism: mechanism.unwrap_or_default(),
            },
            (None, Some(token), _) => BrokerLogin::Token(token.expose().to_owned()),
            (None, None, Some(file)) => BrokerLogin::Credentials(file.clone()),
            (None, None, None) => BrokerLogin::Anonymous,
        };
        let tls =
            (security == BrokerSecurity::Tls).then(|| BrokerTls { ca_file: authority, identity: certificate.zip(key) });
        BrokerConnection { servers, tls, login, group: group.unwrap_or_else(|| "baton".to_owned()) }
    }

    /// The files that it names, each with its key.
    pub fn files(&self) -> impl Iterator<Item = (&'static str, &PathBuf)> {
        let Self { authority, certificate, key, credentials, .. } = self;
        let files = [("ca", authority), ("certificate", certificate), ("key", key), ("credentials", credentials)];
        files.into_iter().filter_map(|(key, file)| Some((key, file.as_ref()?)))
    }

    /// The first key that is wrong, and why.
    fn first_problem(&self) -> Option<(&'static str, String)> {
        let is_kafka = self.r#type == BrokerKind::Kafka;
        let is_plain = self.security == BrokerSecurity::Plaintext;
        let logins = [self.user.is_some(), self.token.is_some(), self.credentials.is_some()];
        let faults = [
            ("servers", self.servers.is_empty(), "is empty: expected a list such as `[\"host:port\"]`"),
            (
                "servers",
                self.servers.iter().any(|server| server.contains('@')),
                "contains credentials: move them to `user` and `password`",
            ),
            (
                "password",
                self.user.is_some() != self.password.is_some(),
                "and `user` must be set together: set both or neither",
            ),
            (
                "key",
                self.certificate.is_some() != self.key.is_some(),
                "and `certificate` must be set together: set both or neither",
            ),
            (
                "security",
                is_plain && (self.authority.is_some() || self.key.is_some()),
                "is `plaintext`, but certificates are configured: set it to `tls`",
            ),
            ("token", is_kafka && self.token.is_some(), "applies only to NATS: use `user` and `password`"),
            ("credentials", is_kafka && self.credentials.is_some(), "applies only to NATS: use `user` and `password`"),
            (
                "mechanism",
                self.mechanism.is_some() && !(is_kafka && self.user.is_some()),
                "applies only to a Kafka connection with a `user`: remove it",
            ),
            ("group", !is_kafka && self.group.is_some(), "applies only to Kafka: remove it"),
            (
                "user",
                logins.into_iter().filter(|is_there| *is_there).count() > 1,
                "cannot be combined with `token` or `credentials`: set only one of the three",
            ),
        ];
        let fault = faults.into_iter().find(|(_, is_wrong, _)| *is_wrong).map(|(key, _, what)| (key, what.to_owned()));
        fault.or_else(|| {
            self.servers.iter().find_map(|server| Some(("servers", host_and_port(server).err()?.to_string())))
        })
    }
}
