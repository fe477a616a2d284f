//! `baton.v1.CodeService`: uploads single-use codes, and lists and deletes their pools, on the leader of the system
//! group.

use std::collections::BTreeMap;

use baton_control::system::audit::AuditedCall;
use baton_model::codes::{CODES_MAX, parse_code};
use baton_model::format::DataFormat;
use baton_model::text_id::PoolId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::method;
use baton_rpc::request::{check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::codes::{self, CodePool};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::code_service_client::CodeServiceClient;
use tonic::{Request, Response, Status};

use crate::definitions::DefinitionService;

/// The most pools, because each upload reads them all. Beyond it, deleted pools are forgotten, and then new ones
/// refused.
const POOLS_MAX: usize = 1_000;

pub(crate) struct CodeService(pub(crate) DefinitionService);

#[baton_macros::grpc_service]
impl pb::code_service_server::CodeService for CodeService {
    async fn upload(
        &self,
        request: Request<pb::UploadCodesRequest>,
    ) -> Result<Response<pb::UploadCodesResponse>, Status> {
        let here = |request| self.upload_here(request);
        self.0.forwarder.serve_on_system_leader(request, here, method!(CodeServiceClient::upload)).await
    }

    async fn list(&self, request: Request<pb::ListPoolsRequest>) -> Result<Response<pb::ListPoolsResponse>, Status> {
        let here = |request| self.list_here(request);
        self.0.forwarder.serve_on_system_leader(request, here, method!(CodeServiceClient::list)).await
    }

    async fn delete(
        &self,
        request: Request<pb::DeletePoolRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::DeletePoolResponse>, Status> {
        let here = |request| self.delete_here(request, by);
        self.0.forwarder.serve_on_system_leader(request, here, method!(CodeServiceClient::delete)).await
    }
}

impl CodeService {
    async fn upload_here(&self, request: pb::UploadCodesRequest) -> Result<pb::UploadCodesResponse, RpcError> {
        let id = Self::pool_id(request.workspace, &request.pool)?;
        if !(1..=PAGE_SIZE_MAX).contains(&request.codes.len()) {
            let message = format!("expected 1 to {PAGE_SIZE_MAX} codes: split more across several requests");
            return Err(invalid_field("codes", message).into());
        }
        let parse = |(index, code): (usize, &String)| {
            parse_code(code).map(str::to_owned).map_err(|why| invalid_field("codes", format!("entry {index}: {why}")))
        };
        let new_codes = request.codes.iter().enumerate().map(parse).collect::<Result<Vec<_>, _>>()?;
        self.0.check_disk()?;
        let system = &self.0.system;
        let mut writer = system.writer().await.map_err(ClusterError::unavailable)?;
        let mut forgotten_pools = Vec::new();
        while let Some(deleted) = pool_to_forget(self.pools().await?, &id, new_codes.len() as u64)? {
            system.check_format(DataFormat::SPENT_CODES)?;
            forgotten_pools.push(deleted.record.id.to_string());
            forgotten_pools.dedup();
            let writes =
                system.read(move |records| deleted.forget(records)).await.map_err(ClusterError::unavailable)?;
            writer.write(writes, writer.version()).await.map_err(ClusterError::unavailable)?;
        }
        let upload = system.read(move |records| {
            let mut pool = CodePool::read(records, &id)?;
            let before = pool.available();
            let writes = pool.add(records, &new_codes)?;
            Ok((pool.available() - before, pool, writes))
        });
        let (added, pool, writes) = upload.await.map_err(ClusterError::unavailable)?;
        writer.write(writes, writer.version()).await.map_err(ClusterError::unavailable)?;
        let templates = self.users().remove(&pool.record.id).unwrap_or_default();
        let added = added.try_into().unwrap_or(u32::MAX);
        Ok(pb::UploadCodesResponse { pool: Some(to_pb(&pool, templates)), added, forgotten_pools })
    }

    async fn list_here(&self, request: pb::ListPoolsRequest) -> Result<pb::ListPoolsResponse, RpcError> {
        check_workspace(request.workspace)?;
        let mut users = self.users();
        let mut pools = Vec::new();
        for pool in self.pools().await?.iter().filter(|pool| pool.record.deleted_at.is_none()) {
            pools.push(to_pb(pool, users.remove(&pool.record.id).unwrap_or_default()));
        }
        let without_upload =
            |(id, templates): (PoolId, _)| pb::CodePool { id: id.to_string(), templates, ..Default::default() };
        pools.extend(users.into_iter().map(without_upload));
        pools.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(pb::ListPoolsResponse { pools })
    }

    async fn delete_here(
        &self,
        request: pb::DeletePoolRequest,
        by: &AuditActor,
    ) -> Result<pb::DeletePoolResponse, RpcError> {
        let id = Self::pool_id(request.workspace, &request.pool)?;
        if let Some(template) = self.users().get(&id).and_then(|templates| templates.first()) {
            let message = format!("the template `{template}` uses the pool: change or delete that first");
            return Err(ClusterError::refused(message).into());
        }
        if !self.pools().await?.iter().any(|pool| pool.record.id == id && pool.record.deleted_at.is_none()) {
            return Ok(pb::DeletePoolResponse { deleted: false });
        }
        let system = &self.0.system;
        let call = AuditedCall::new(format!("code delete {id}"), by);
        system.write_audit_entry(call, Vec::new()).await.map_err(ClusterError::unavailable)?;
        loop {
            let mut writer = system.writer().await.map_err(ClusterError::unavailable)?;
            let id = id.clone();
            let at = self.0.clock.now();
            let step = system.read(move |records| {
                let mut pool = CodePool::read(records, &id)?;
                Ok((pool.delete(records, at)?, pool.available()))
            });
            let (writes, available) = step.await.map_err(ClusterError::unavailable)?;
            writer.write(writes, writer.version()).await.map_err(ClusterError::unavailable)?;
            if available == 0 {
                return Ok(pb::DeletePoolResponse { deleted: true });
            }
        }
    }

    fn pool_id(workspace: u32, id: &str) -> Result<PoolId, RpcError> {
        check_workspace(workspace)?;
        Ok(id.parse().map_err(|error| invalid_field("pool", error))?)
    }

    async fn pools(&self) -> Result<Vec<CodePool>, ClusterError> {
        self.0.system.read(codes::pools).await.map_err(ClusterError::unavailable)
    }

    /// Returns the published templates that use each pool.
    fn users(&self) -> BTreeMap<PoolId, Vec<String>> {
        let mut users = BTreeMap::<_, Vec<_>>::new();
        for template in self.0.definitions.newest().current().templates.values() {
            for (_, pool) in template.codes() {
                let templates = users.entry(pool.clone()).or_default();
                templates.push(template.id.to_string());
                templates.dedup();
            }
        }
        users
    }
}

/// Returns the pool that was deleted first, if `count` more codes for the pool `id` would exceed a limit.
fn pool_to_forget(pools: Vec<CodePool>, id: &PoolId, count: u64) -> Result<Option<CodePool>, ClusterError> {
    let stored: u64 = pools.iter().map(|pool| pool.record.uploaded).sum();
    let others = pools.iter().filter(|pool| pool.record.id != *id).count();
    if stored + count <= CODES_MAX && others < POOLS_MAX {
        return Ok(None);
    }
    let deleted = pools.into_iter().filter(|pool| pool.record.deleted_at.is_some());
    let message = format!("a cluster stores at most {CODES_MAX} codes in {POOLS_MAX} pools: delete a pool first");
    deleted.min_by_key(|pool| pool.record.deleted_at).map(Some).ok_or_else(|| ClusterError::refused(message))
}

fn to_pb(pool: &CodePool, templates: Vec<String>) -> pb::CodePool {
    pb::CodePool {
        id: pool.record.id.to_string(),
        available: pool.available(),
        given: pool.record.given,
        retired: pool.retired(),
        templates,
    }
}
