//! Clients for the message brokers that sources read from: Kafka and NATS `JetStream`.
//!
//! [`kafka()`] and [`nats()`] turn a [`BrokerConnection`] into an implementation of the [`Broker`] port, which connects
//! on first use. Kafka support uses librdkafka and requires the `kafka` feature.
//!
//! Of Baton's crates, this one may depend only on `baton-model` and `baton-ports`. Only `baton-node` depends on it, so
//! enabling the feature rebuilds little.

#[cfg(feature = "kafka")]
mod kafka;
mod nats;

use std::sync::Arc;
use std::time::Duration;

use baton_ports::broker::{Broker, BrokerConnection, BrokerError};

/// How long a broker may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a fetch waits for a first record.
const FETCH_WAIT: Duration = Duration::from_millis(200);

/// Creates a Kafka client. Fails if the program was built without the `kafka` feature.
pub fn kafka(connection: &BrokerConnection) -> Result<Arc<dyn Broker>, BrokerError> {
    #[cfg(feature = "kafka")]
    return kafka::KafkaBroker::new(connection).map(|kafka| Arc::new(kafka) as _);
    #[cfg(not(feature = "kafka"))]
    Err(BrokerError(format!(
        "cannot connect to {}: this binary was built without Kafka support; rebuild it with `--features kafka`",
        connection.servers.join(", ")
    )))
}

/// Creates a NATS client.
pub fn nats(connection: BrokerConnection) -> Arc<dyn Broker> {
    Arc::new(nats::NatsBroker::new(connection))
}
