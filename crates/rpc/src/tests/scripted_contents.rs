//! A gateway without inboxes and catalogs. They are tested on real nodes.

use std::time::Duration;

use baton_model::ids::SendId;
use baton_model::inbox::InboxMessage;
use baton_model::send::Send;
use baton_model::text_id::{CatalogId, CustomerId, ItemId};
use baton_ports::gateway::{
    AskError, Catalogs, ClusterError, InboxAct, InboxHolder, InboxKeyError, Inboxes, ItemChange, ItemPage, Uploaded,
};
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::scripted::Scripted;

impl Inboxes for Scripted {
    fn key(&self, _: &CustomerId, _: Duration, _: Option<&str>) -> Result<(String, Timestamp), AskError> {
        Err(AskError::Unknown)
    }

    fn holder(&self, _: &str) -> Result<InboxHolder, InboxKeyError> {
        Err(InboxKeyError::Unknown)
    }

    fn inbox(
        &self,
        _: InboxHolder,
        _: Vec<(SendId, InboxAct)>,
    ) -> BoxFuture<'_, Result<Vec<(Send, InboxMessage)>, AskError>> {
        unreachable!("nobody has a key")
    }
}

impl Catalogs for Scripted {
    fn check(&self, catalog: &CatalogId) -> Result<(), AskError> {
        Err(AskError::NotFound { what: "catalog", id: catalog.to_string() })
    }

    fn upload(&self, _: CatalogId, _: Vec<(ItemId, ItemChange)>) -> BoxFuture<'_, Result<Uploaded, ClusterError>> {
        unreachable!("there is no catalog")
    }

    fn items(&self, _: CatalogId, _: Option<ItemId>, _: usize) -> BoxFuture<'_, Result<ItemPage, ClusterError>> {
        unreachable!("there is no catalog")
    }
}
