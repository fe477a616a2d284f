//! Delivers the messages that this node's shards have decided to send.
//!
//! * [`providers`] builds the providers from the node's configuration.
//! * [`courier`] makes the last checks before each request, such as the suppression list.
//! * [`provider_health`] and [`delivery_health`] track failures and delays.
//! * [`stops`] applies the kill switches that Baton turns on when messages do not arrive.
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
pub mod stops;
pub mod tracked_links;
