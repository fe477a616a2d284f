//! Reads the responses of paged calls, and applies `--limit` for commands that print lists.

use std::fmt::Display;

use baton_client::Node;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use serde_json::{Map, Value, json};
use tonic::{Request, Response, Status};

use crate::{CliError, ClusterConnection};

/// The number of entries requested per call.
pub(super) const PAGE_SIZE: i32 = 500;

/// The request of a call that responds one page at a time and is safe to retry.
pub(super) trait PagedRequest: Clone {
    type Page;
    async fn call(node: Node, request: Request<Self>) -> Result<Response<Self::Page>, Status>;
    fn set_token(&mut self, token: String);
    fn next_token(page: &Self::Page) -> &str;
}

macro_rules! paged_calls {
    ($($service:ident.$method:ident($request:ty) -> $page:ty $(, token in $field:ident)?;)*) => {
        $(impl PagedRequest for $request {
            type Page = $page;
            async fn call(node: Node, request: Request<Self>) -> Result<Response<$page>, Status> {
                node.$service().$method(request).await
            }
            fn set_token(&mut self, token: String) {
                self$(.$field.get_or_insert_default())?.page_token = token;
            }
            fn next_token(page: &$page) -> &str {
                &page.next_page_token
            }
        })*
    };
}

paged_calls! {
    approvals.list(pb::ListApprovalsRequest) -> pb::ListApprovalsResponse;
    backups.restore_erasures(admin::RestoreErasuresRequest) -> admin::RestoreErasuresResponse;
    catalogs.list(pb::ListItemsRequest) -> pb::ListItemsResponse;
    cluster.get_audit_log(admin::GetAuditLogRequest) -> admin::AuditLog;
    contacts.list_pairs(pb::ListPairsRequest) -> pb::ListPairsResponse;
    contacts.undo_import(pb::UndoContactImportRequest) -> pb::UndoContactImportResponse;
    conversations.list(pb::ListConversationsRequest) -> pb::ListConversationsResponse;
    customers.export(pb::ExportCustomerRequest) -> pb::ExportCustomerResponse;
    customers.list_erasures(pb::ListErasuresRequest) -> pb::ListErasuresResponse;
    customers.list_members(pb::ListMembersRequest) -> pb::ListMembersResponse;
    customers.search(pb::SearchCustomersRequest) -> pb::SearchCustomersResponse;
    customers.timeline(pb::TimelineRequest) -> pb::TimelineResponse;
    definitions.list(pb::ListDefinitionsRequest) -> pb::ListDefinitionsResponse;
    definitions.list_edits(pb::ListEditsRequest) -> pb::ListEditsResponse;
    journeys.get_audience(pb::GetAudienceRequest) -> pb::Audience;
    journeys.simulate(pb::SimulateRequest) -> pb::SimulateResponse;
    messages.list(pb::ListMessagesRequest) -> pb::ListMessagesResponse;
    suppressions.export(pb::ExportSuppressionsRequest) -> pb::ListSuppressionsResponse, token in filter;
    suppressions.list(pb::ListSuppressionsRequest) -> pb::ListSuppressionsResponse;
    suppressions.undo_import(pb::UndoSuppressionImportRequest) -> pb::UndoSuppressionImportResponse;
    syncs.list_refused(pb::ListRefusedRequest) -> pb::ListRefusedResponse;
}

/// The pages of one call, fetched on demand from the first page on.
pub(super) struct Pages<'a, Q> {
    connection: &'a ClusterConnection,
    customer: Option<&'a str>,
    /// The request of the latest page. Changes to it apply from the next page on.
    pub(super) request: Q,
    /// `None` after the last page.
    next_token: Option<String>,
}

impl<'a, Q: PagedRequest> Pages<'a, Q> {
    pub(super) fn new(connection: &'a ClusterConnection, request: Q) -> Self {
        Self { connection, customer: None, request, next_token: Some(String::new()) }
    }

    /// Like [`Self::new`], but calls the leader of the customer's shard first.
    pub(super) fn for_customer(connection: &'a ClusterConnection, customer: &'a str, request: Q) -> Self {
        Self { customer: Some(customer), ..Self::new(connection, request) }
    }

    /// Fetches the next page, or returns `None` after the last one.
    pub(super) async fn try_next(&mut self) -> Result<Option<Q::Page>, CliError> {
        let Some(token) = self.next_token.clone() else { return Ok(None) };
        self.request.set_token(token);
        let page = match self.customer {
            Some(customer) => self.connection.client().ask_about(customer, self.request.clone(), Q::call).await?,
            None => self.connection.client().ask(self.request.clone(), Q::call).await?,
        };
        self.next_token = Some(Q::next_token(&page).to_owned()).filter(|token| !token.is_empty());
        Ok(Some(page))
    }

    /// Collects the `entries` of each page, up to the limit. Also returns whether the list is incomplete.
    pub(super) async fn collect<T>(
        mut self,
        limit: &LimitArgs,
        mut entries: impl FnMut(Q::Page) -> Vec<T>,
    ) -> Result<(Vec<T>, bool), CliError> {
        let mut all = Vec::new();
        while !limit.is_reached_by(all.len())
            && let Some(page) = self.try_next().await?
        {
            all.extend(entries(page));
        }
        let fetched = all.len();
        limit.truncate_if_reached(&mut all);
        let is_truncated = all.len() < fetched || self.next_token.is_some();
        Ok((all, is_truncated))
    }
}

/// The `--limit` option. Its default keeps a long list from flooding the terminal.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct LimitArgs {
    /// Maximum number of results to show; 0 shows all
    #[arg(long, value_name = "COUNT", default_value_t = 1_000)]
    limit: usize,
}

impl LimitArgs {
    /// Whether this number of entries reaches the limit.
    pub(super) fn is_reached_by(&self, entries: usize) -> bool {
        self.limit > 0 && entries >= self.limit
    }

    /// Truncates `entries` to the limit. Returns whether the limit was reached.
    pub(super) fn truncate_if_reached<T>(&self, entries: &mut Vec<T>) -> bool {
        let is_reached = self.is_reached_by(entries.len());
        if is_reached {
            entries.truncate(self.limit);
        }
        is_reached
    }

    /// Returns the note to print below a truncated list.
    pub(super) fn note(&self, is_truncated: bool, what: impl Display) -> String {
        if !is_truncated {
            return String::new();
        }
        format!("\nlist of {what} truncated to the first {}; use --limit 0 to show all", self.limit)
    }
}

/// Returns the size of the next page, or `None` once `fetched` entries reach the `limit`, of which 0 means no limit.
/// Pages of this size never exceed the limit, so the last token continues right after the last entry.
pub(super) fn next_page_size(limit: usize, fetched: usize) -> Option<i32> {
    let missing = if limit == 0 { usize::MAX } else { limit.saturating_sub(fetched) };
    i32::try_from(missing.min(PAGE_SIZE_MAX)).ok().filter(|size| *size > 0)
}

/// A list as one JSON object, so that it can grow further fields.
pub(super) fn list(name: &str, entries: impl IntoIterator<Item = Value>, is_truncated: bool) -> Value {
    let mut object = Map::new();
    object.insert(name.to_owned(), entries.into_iter().collect());
    if is_truncated {
        object.insert("truncated".to_owned(), json!(true));
    }
    object.into()
}
