//! A node to test against, and the few words in which tests speak to it.

mod answers;
mod closed;
mod documents;
mod life;
mod node;
mod relay;
mod shop;
mod sinks;

pub(crate) use baton_local_cluster::get;

pub(crate) use answers::{accepted, ingest, result};
pub(crate) use closed::{Stream, closed};
pub(crate) use documents::{apply, files};
pub(crate) use life::{Life, life};
pub(crate) use node::{FILE_SINK, Node};
pub(crate) use relay::Relay;
pub(crate) use shop::{Shop, gzip};
pub(crate) use sinks::Sinks;
pub(crate) use tests::binary::baton;
pub(crate) use tests::events::{identify, track};
pub(crate) use tests::waiting::eventually;
