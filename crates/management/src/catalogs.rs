//! `baton.v1.CatalogService`: uploads and lists catalog items, on the leader of the system group.

pub mod changes;

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::system::SystemGroup;
use baton_jobs::unknown_id_error;
use baton_model::text_id::{CatalogId, ItemId};
use baton_model::value::EncodedFields;
use baton_ports::errors::ClusterError;
use baton_rpc::forward::Forwarder;
use baton_rpc::request::{check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_rpc::{method, page};
use baton_storage::records::{item_count, items};
use baton_wire::fields;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::catalog_service_client::CatalogServiceClient;
use baton_worker::health::readiness::NodeReadiness;
use tonic::{Request, Response, Status};

use self::changes::{ItemChange, merge};

/// The bytes at which a page of items ends.
const PAGE_BYTES_MAX: usize = 1 << 20;

pub(crate) struct CatalogService {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) readiness: Arc<NodeReadiness>,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::catalog_service_server::CatalogService for CatalogService {
    async fn upload(
        &self,
        request: Request<pb::UploadItemsRequest>,
    ) -> Result<Response<pb::UploadItemsResponse>, Status> {
        self.forwarder
            .serve_on_system_leader(request, |request| self.upload_here(request), method!(CatalogServiceClient::upload))
            .await
    }

    async fn list(&self, request: Request<pb::ListItemsRequest>) -> Result<Response<pb::ListItemsResponse>, Status> {
        self.forwarder
            .serve_on_system_leader(request, |request| self.list_here(request), method!(CatalogServiceClient::list))
            .await
    }
}

impl CatalogService {
    async fn upload_here(&self, request: pb::UploadItemsRequest) -> Result<pb::UploadItemsResponse, RpcError> {
        let pb::UploadItemsRequest { workspace, catalog, items, replace_fields, removed } = request;
        let catalog = self.catalog(workspace, &catalog)?;
        if items.len() + removed.len() > PAGE_SIZE_MAX {
            return Err(invalid_field(
                "items",
                format!(
                    "too many entries: `items` and `removed` may have at most {PAGE_SIZE_MAX} together; split them \
                     across several requests"
                ),
            )
            .into());
        }
        let mut changes = Vec::new();
        let mut indexes = Vec::new();
        let mut rejected = Vec::new();
        for (index, item) in (0..).zip(&items) {
            match parse_change(item, replace_fields) {
                Ok(change) => {
                    changes.push(change);
                    indexes.push(index);
                }
                Err(message) => rejected.push(pb::RejectedItem { index, message }),
            }
        }
        // An invalid id cannot name a stored item, so there is nothing to remove.
        changes.extend(removed.iter().filter_map(|id| Some((id.parse().ok()?, ItemChange::Remove))));
        if self.readiness.disk_is_low() {
            return Err(ClusterError::unavailable("the disk is almost full").into());
        }
        let mut writer = self.system.writer().await.map_err(ClusterError::unavailable)?;
        let merged = self.system.read(move |records| merge(records, &catalog, changes));
        let (entries, uploaded) = merged.await.map_err(ClusterError::unavailable)?;
        for writes in entries {
            writer.write(writes, writer.version()).await.map_err(ClusterError::unavailable)?;
        }
        let refused = uploaded.rejected.into_iter();
        rejected
            .extend(refused.filter_map(|(at, message)| Some(pb::RejectedItem { index: *indexes.get(at)?, message })));
        rejected.sort_by_key(|item| item.index);
        Ok(pb::UploadItemsResponse { item_count: u32::try_from(uploaded.count).unwrap_or(u32::MAX), rejected })
    }

    async fn list_here(&self, request: pb::ListItemsRequest) -> Result<pb::ListItemsResponse, RpcError> {
        let catalog = self.catalog(request.workspace, &request.catalog)?;
        let list = format!("items {catalog}");
        let after =
            page::decode_token(&list, &request.page_token)?.map(|id| id.parse().map_err(|_| page::invalid_token()));
        let after: Option<ItemId> = after.transpose()?;
        let limit = page::size(request.page_size)?;
        let read = self.system.read(move |records| {
            let item_count = u32::try_from(item_count(records, &catalog)?).unwrap_or(u32::MAX);
            let mut page = pb::ListItemsResponse { item_count, ..Default::default() };
            let mut weight = 0;
            for item in items(records, &catalog, after.as_ref()) {
                if let Some(last) = page.items.last().filter(|_| page.items.len() == limit || weight > PAGE_BYTES_MAX) {
                    page.next_page_token = page::encode_token(&list, &last.id);
                    break;
                }
                let (id, encoded) = item?;
                weight += encoded.weight();
                page.items.push(to_pb(&id, &encoded));
            }
            Ok(page)
        });
        Ok(read.await.map_err(ClusterError::unavailable)?)
    }

    /// Parses a catalog id, and checks that the catalog is published.
    fn catalog(&self, workspace: u32, id: &str) -> Result<CatalogId, RpcError> {
        check_workspace(workspace)?;
        let catalog: CatalogId = id.parse().map_err(|error| invalid_field("catalog", error))?;
        let library = self.definitions.newest();
        let known: Vec<&str> = library.current().catalogs.keys().map(CatalogId::as_str).collect();
        if known.contains(&catalog.as_str()) {
            Ok(catalog)
        } else {
            Err(unknown_id_error("catalog", catalog.as_str(), &known).into())
        }
    }
}

fn parse_change(item: &pb::Item, replaces: bool) -> Result<(ItemId, ItemChange), String> {
    let id = ItemId::new(&item.id).map_err(|error| error.to_string())?;
    let encoded = match (item.fields_json.as_str(), &item.fields) {
        ("", None) => Ok(EncodedFields::default()),
        ("", Some(object)) => fields::pack(object),
        (text, _) => fields::pack_json(text),
    };
    let fields = encoded.map_err(|error| error.to_string())?.to_fields();
    Ok((id, if replaces { ItemChange::Replace(fields) } else { ItemChange::Merge(fields) }))
}

fn to_pb(id: &ItemId, encoded: &EncodedFields) -> pb::Item {
    let all = encoded.to_fields();
    pb::Item { id: id.to_string(), fields: Some(fields::to_pb(&all)), fields_json: fields::exact_text(&all) }
}
