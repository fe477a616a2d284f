//! The brokers that sources read: Kafka (librdkafka, with the feature `kafka`) and NATS `JetStream`.
//!
//! Nothing connects before it is asked for something.

mod connection;
#[cfg(feature = "kafka")]
mod kafka;
mod nats;

use std::sync::Arc;

use baton_ports::broker::{Broker, BrokerError};

pub use connection::{Connection, Login, Mechanism, Tls};

/// A Kafka cluster; an error if this program was built without it.
pub fn kafka(connection: &Connection) -> Result<Arc<dyn Broker>, BrokerError> {
    #[cfg(feature = "kafka")]
    return kafka::Kafka::new(connection).map(|kafka| Arc::new(kafka) as _);
    #[cfg(not(feature = "kafka"))]
    Err(BrokerError(format!(
        "this program cannot reach {}, it was built without Kafka: build it with `--features kafka`",
        connection.servers.join(", ")
    )))
}

/// A NATS cluster.
pub fn nats(connection: Connection) -> Arc<dyn Broker> {
    Arc::new(nats::Nats::new(connection))
}
