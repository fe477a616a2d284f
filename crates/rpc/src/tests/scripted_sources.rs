//! A gateway without sources. They are tested on real nodes.

use baton_model::text_id::SourceId;
use baton_ports::gateway::{AddressBook, AskError, SimulateError, SourceView, Sources, Trial, Tried};
use futures::FutureExt;
use futures::future::{BoxFuture, err, ok};

use super::scripted::Scripted;

impl Sources for Scripted {
    fn list(&self, _: Option<SourceId>) -> BoxFuture<'_, Result<Vec<SourceView>, AskError>> {
        ok(Vec::new()).boxed()
    }

    fn try_payload<'a>(&'a self, _: Trial, _: &'a dyn AddressBook) -> BoxFuture<'a, Result<Tried, SimulateError>> {
        err(AskError::NotFound { what: "source", id: String::new() }.into()).boxed()
    }
}
