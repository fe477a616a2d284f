//! Fixtures and helpers for the API tests.

mod documents;
mod ingest;
mod ingress;
mod node;
mod secured;
mod sinks;
mod smtp_server;
mod timeline;

pub(crate) use baton_local_cluster::get;

pub(crate) use documents::{apply, files};
pub(crate) use ingest::{accepted, ingest, result};
pub(crate) use ingress::{IngressFixture, gzip};
pub(crate) use node::{FILE_SINK, NodeProcess};
pub(crate) use secured::{TestEventStream, start_secured, start_secured_and_gated, start_with_certificate_files};
pub(crate) use sinks::TestSinks;
pub(crate) use smtp_server::ScriptedSmtpServer;
pub(crate) use tests::binary::baton;
pub(crate) use tests::events::{identify, track};
pub(crate) use tests::waiting::eventually;
pub(crate) use timeline::{FullTimeline, read_timeline};
