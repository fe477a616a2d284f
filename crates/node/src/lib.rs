//! The one place where everything is wired: configuration, clocks, storage, groups, actors, servers.
//!
//! Nothing outside this crate reads a clock, draws a random number or looks at the environment.

mod access;
mod background;
mod balancer;
mod birth;
mod callbacks;
pub mod clock;
pub mod config;
mod console;
mod courier;
mod definitions;
mod delivery_health;
mod diagnostics;
mod event_warnings;
mod failure;
mod gateway;
pub mod identity;
mod incarnations;
mod intake;
mod items;
mod leadership;
mod links;
mod node;
mod observer;
mod operations;
mod other_replicas;
mod peer_watch;
mod places;
mod preferences;
mod provider_health;
mod providers;
mod readiness;
mod reputation;
mod routing;
mod rule_health;
mod settings;
mod shards;
mod sickness;
mod sole_writer;
mod sources;
mod start_error;
mod suppression;
mod system;
mod timed_disk;
mod tracking;
mod upgrade;
mod vitals;

pub use access::SOCKET_FILE;
pub use birth::Birth;
pub use definitions::LoadDefinitionsError;
pub use failure::NodeFailure;
pub use incarnations::{BeginError, WrongDisk};
pub use node::Node;
pub use providers::{ProviderError, Trial, Tried};
pub use start_error::StartError;
