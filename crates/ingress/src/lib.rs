//! Handles the input that does not arrive over gRPC.
//!
//! * [`intake`] accepts events from the Segment-compatible API.
//! * [`sources`] accepts webhooks and reads from Kafka and NATS.
//! * [`callbacks`] processes delivery reports and replies from providers.
//! * [`preferences`] and [`tracking`] handle the unsubscribe and tracking links in messages.
//!
//! `baton-http` and `baton-brokers` supply the requests and records through ports, so this crate must not depend on
//! them directly. It applies the resulting changes through the node's own API.

pub mod callbacks;
pub mod holders;
pub mod intake;
pub mod preferences;
mod retries;
pub mod sources;
pub mod surveys;
pub mod tracking;
