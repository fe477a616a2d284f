//! What the core needs from the world, as narrow traits: an ordered record store, channels to deliver on, clocks.
//!
//! Adapters implement them; `node` wires them together. Nothing here names a framework.

pub mod attempts;
pub mod broker;
pub mod callbacks;
pub mod channel;
pub mod clock;
pub mod courier;
pub mod errors;
pub mod events;
pub mod gatekeeper;
pub mod inbox;
pub mod intake;
pub mod items;
pub mod preferences;
pub mod preview;
pub mod public_paths;
pub mod readiness;
pub mod record_store;
pub mod replica;
pub mod routing;
pub mod tracker;
pub mod webhooks;
