//! Delivers the messages that this node's shards have decided to send.
//!
//! * [`providers`] builds the providers from the node's configuration.
//! * [`courier`] makes the last checks before each request, such as the suppression list.
//! * [`provider_health`], [`delivery_health`] and [`reputation`] track failures, delays, bounces and complaints.
//! * [`links`] and [`tracked_links`] sign the links in messages, and [`items`] looks up catalog items.
//!
//! Shard actors use this crate through the `Courier`, `Items` and `UnsubscribeLinks` ports. It must not depend on
//! `baton-api` or `baton-ingress`.

pub mod courier;
pub mod delivery_health;
pub mod inbound;
pub mod items;
pub mod links;
pub mod provider_health;
pub mod providers;
pub mod reputation;
pub mod tracked_links;
