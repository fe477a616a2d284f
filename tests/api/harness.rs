//! Fixtures and helpers for the API tests.

mod answers;
mod documents;
mod ingress;
mod life;
mod node;
mod secured;
mod sinks;
mod smtp_server;

pub(crate) use baton_local_cluster::get;

pub(crate) use answers::{accepted, ingest, result};
pub(crate) use documents::{apply, files};
pub(crate) use ingress::{IngressFixture, gzip};
pub(crate) use life::{FullTimeline, read_timeline};
pub(crate) use node::{FILE_SINK, NodeProcess};
pub(crate) use secured::{TestEventStream, start_secured};
pub(crate) use sinks::TestSinks;
pub(crate) use smtp_server::ScriptedSmtpServer;
pub(crate) use tests::binary::baton;
pub(crate) use tests::events::{identify, track};
pub(crate) use tests::waiting::eventually;
