//! A node's configuration for event sources: webhook secrets, broker connections, and whether it has a public listener.

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::Arc;

use baton_config::{Config, SigningConfig};
use baton_ports::broker::{Broker, BrokerConnection, BrokerError};
use baton_source::{BrokerKind, BrokerTopic, Source, SourceOrigin, WebhookSignature};

/// A connection to a broker cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("sources.connections.{name}: {reason}")]
pub struct SourceConnectionError {
    /// The connection's name in the configuration.
    pub name: String,
    /// What is wrong, and how to fix it.
    pub reason: String,
}

/// The secrets and broker connections that this node has for sources.
#[derive(Default)]
pub struct SourceCredentials {
    secrets: BTreeMap<String, SigningConfig>,
    brokers: BTreeMap<String, (BrokerKind, Arc<dyn Broker>)>,
    serves_webhooks: bool,
}

impl SourceCredentials {
    /// Reads the credentials from the configuration. `client` creates the client of a broker, which does not connect
    /// yet.
    pub fn from_config(
        config: &Config,
        client: fn(BrokerKind, BrokerConnection) -> Result<Arc<dyn Broker>, BrokerError>,
    ) -> Result<Arc<Self>, SourceConnectionError> {
        let mut brokers = BTreeMap::new();
        for (name, configured) in &config.sources.connections {
            let unusable = |reason| SourceConnectionError { name: name.clone(), reason };
            for (key, file) in configured.files() {
                File::open(file)
                    .map_err(|error| unusable(format!("`{key}`: cannot open {}: {error}", file.display())))?;
            }
            let broker = client(configured.r#type, configured.connection()).map_err(|error| unusable(error.0))?;
            brokers.insert(name.clone(), (configured.r#type, broker));
        }
        Ok(Arc::new(Self {
            secrets: config.sources.secrets.clone(),
            brokers,
            serves_webhooks: config.public.listen.is_some(),
        }))
    }

    /// Returns the secrets that a webhook may be signed with. The error describes a configuration problem.
    pub fn secrets(&self, WebhookSignature { scheme, secret }: &WebhookSignature) -> Result<Vec<&str>, String> {
        let key = format!("`sources.secrets.{secret}`");
        let valid = self.secrets.get(secret).ok_or_else(|| format!("{key} is not configured"))?.valid_secrets();
        if valid.iter().any(|secret| scheme.is_valid_secret(secret)) {
            Ok(valid)
        } else {
            Err(format!("{key} must be `whsec_` followed by base64"))
        }
    }

    /// Returns the broker of a topic. The error describes a configuration problem.
    pub fn broker(&self, BrokerTopic { kind, connection, .. }: &BrokerTopic) -> Result<&Arc<dyn Broker>, String> {
        match self.brokers.get(connection) {
            Some((configured, broker)) if configured == kind => Ok(broker),
            Some((other, _)) => Err(format!("`sources.connections.{connection}` is of type `{}`", other.name())),
            None => Err(format!("`sources.connections.{connection}` is not configured")),
        }
    }

    /// Returns why a source cannot work on this node, if so. A node without a public listener needs no webhook secret.
    pub fn configuration_problem(&self, source: &Source) -> Option<String> {
        match &source.origin {
            _ if source.is_paused => None,
            SourceOrigin::Webhook(signature) => {
                self.secrets(signature.as_ref().filter(|_| self.serves_webhooks)?).err()
            }
            SourceOrigin::Topic(topic) => self.broker(topic).err(),
        }
    }

    /// Returns a publish warning if a source cannot receive events on this node.
    pub(crate) fn warning(&self, source: &Source) -> Option<String> {
        let is_unserved = matches!(source.origin, SourceOrigin::Webhook(_)) && !self.serves_webhooks;
        let problem = self
            .configuration_problem(source)
            .or_else(|| is_unserved.then(|| "`public.listen` is not configured".to_owned()))?;
        Some(format!("source `{}` cannot receive events on this node: {problem}", source.id))
    }
}
