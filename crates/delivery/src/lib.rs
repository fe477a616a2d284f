//! Sending messages from this node: its configured providers and their health, the last checks before a request, links and catalog items.
//!
//! The actors of shards reach it through the ports `Courier`, `Items` and `UnsubscribeLinks`.

pub mod courier;
pub mod delivery_health;
pub mod items;
pub mod links;
pub mod provider_health;
pub mod providers;
pub mod reputation;
pub mod tracked_links;
