//! What documents of kind `Source` name and the operator has: secrets of webhooks, and connections to brokers.

use std::collections::BTreeMap;
use std::path::PathBuf;

use baton_ports::broker::{BrokerConnection, BrokerLogin, BrokerTls, SaslMechanism};
use baton_providers::Secret;
use baton_source::BrokerKind;
use serde::{Deserialize, Serialize};

use super::address::host_and_port;
use super::delivery::{masked, masked_if_there};
use super::error::ConfigError;

/// The `sources` section.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourcesConfig {
    /// By the name that `webhook.secret` says.
    pub secrets: BTreeMap<String, SigningConfig>,
    /// By the name that `kafka.connection` or `nats.connection` says.
    pub connections: BTreeMap<String, ConnectionConfig>,
}

/// What a sender signs with.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SigningConfig {
    /// As the sender shows it.
    #[serde(serialize_with = "masked")]
    pub secret: Secret,
    /// Another one that is valid, while the sender changes from one to the other.
    #[serde(default, serialize_with = "masked_if_there")]
    pub previous: Option<Secret>,
}

/// A cluster of brokers.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConnectionConfig {
    /// What it speaks.
    pub r#type: BrokerKind,
    /// Some of its brokers, as `host:port`.
    pub servers: Vec<String>,
    /// How the way there is protected.
    #[serde(default)]
    pub security: BrokerSecurity,
    /// Whom to trust instead of the machine's authorities. PEM.
    #[serde(rename(deserialize = "ca"))]
    pub authority: Option<PathBuf>,
    /// What Baton shows; with `key`. PEM.
    pub certificate: Option<PathBuf>,
    /// Its private key. PEM.
    pub key: Option<PathBuf>,
    /// Who logs in; with `password`.
    pub user: Option<String>,
    /// And with what.
    #[serde(default, serialize_with = "masked_if_there")]
    pub password: Option<Secret>,
    /// Kafka: how; `plain` if left out.
    pub mechanism: Option<SaslMechanism>,
    /// Kafka: the consumer group that is named; `baton` if left out.
    pub group: Option<String>,
    /// NATS: a token in place of a user.
    #[serde(default, serialize_with = "masked_if_there")]
    pub token: Option<Secret>,
    /// NATS: a `.creds` file in place of a user.
    pub credentials: Option<PathBuf>,
}

/// How the way to a broker is protected.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BrokerSecurity {
    /// By TLS.
    #[default]
    Tls,
    /// Not at all.
    Plaintext,
}

impl SourcesConfig {
    /// Refuses what would never work.
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        for (name, signing) in &self.secrets {
            if signing.secret.expose().trim().is_empty() {
                return Err(ConfigError::new(
                    format!("sources.secrets.{name}.secret"),
                    "is empty: expected the sender's signing secret",
                ));
            }
        }
        self.connections.iter().try_for_each(|(name, connection)| {
            let fault = connection.fault();
            fault.map_or(Ok(()), |(key, what)| Err(ConfigError::new(format!("sources.connections.{name}.{key}"), what)))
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
    /// Those that are valid.
    pub fn valid(&self) -> Vec<&str> {
        [Some(&self.secret), self.previous.as_ref()].into_iter().flatten().map(Secret::expose).collect()
    }
}

impl ConnectionConfig {
    /// As the adapters take it.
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
    fn fault(&self) -> Option<(&'static str, String)> {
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
        fault.or_else(|| self.servers.iter().find_map(|server| Some(("servers", host_and_port(server).err()?))))
    }
}
