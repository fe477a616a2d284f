//! `baton.v1.ContactService`. The node that takes the call records the opt-outs and finds each contact's customer. The
//! leaders of the shards then [update] those customers.

mod earlier_pairs;
mod matching;
mod opt_outs;
mod request;
mod scans;
mod update;

use baton_control::suppression::imports::ImportEffect;
use baton_control::system::audit::AuditedCall;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::method;
use baton_rpc::request::check_workspace;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1::contact_service_client::ContactServiceClient;
use baton_wire::pb::v1::{self as pb, ContactChange};
use futures::FutureExt as _;
use tonic::{Request, Response, Status};

use self::matching::ContactMatch;
use self::request::{ParsedContact, parse_consent, use_sms_answers};
use crate::customers::CustomerService;
use crate::customers::addresses::AddressHolders;
use crate::suppressions::import::import_name;

/// How often an alias is followed. A longer chain exists only during a merge, so the caller can try again.
const REFERRALS_MAX: usize = 4;

/// How many customers of a batch or a page are read or merged at once.
const CALLS_AT_ONCE: usize = 32;

pub(crate) struct ContactService(pub(crate) CustomerService);

#[baton_macros::grpc_service]
impl pb::contact_service_server::ContactService for ContactService {
    async fn import(
        &self,
        request: Request<pb::ImportContactsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ImportContactsResponse>, Status> {
        let deadline = self.0.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        if self.0.forwarder.may_forward() {
            grpc_response(self.coordinate(request.into_inner(), by, deadline)).await
        } else {
            grpc_response(self.update_here(request.get_ref())).await
        }
    }

    async fn undo_import(
        &self,
        request: Request<pb::UndoContactImportRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::UndoContactImportResponse>, Status> {
        let cursor = self.cursor(&request.get_ref().page_token)?;
        let here = |request| self.undo_here(request, cursor.clone(), by);
        self.0
            .forwarder
            .serve_on_shard_leader(cursor.shard, request, here, method!(ContactServiceClient::undo_import))
            .await
    }

    async fn list_pairs(
        &self,
        request: Request<pb::ListPairsRequest>,
    ) -> Result<Response<pb::ListPairsResponse>, Status> {
        let cursor = self.cursor(&request.get_ref().page_token)?;
        let here = |_| self.pairs_here(cursor.clone());
        self.0
            .forwarder
            .serve_on_shard_leader(cursor.shard, request, here, method!(ContactServiceClient::list_pairs))
            .await
    }
}

impl ContactService {
    async fn coordinate(
        &self,
        mut request: pb::ImportContactsRequest,
        by: &AuditActor,
        deadline: CallDeadline,
    ) -> Result<pb::ImportContactsResponse, RpcError> {
        check_workspace(request.workspace)?;
        request.name = import_name(&request.name)?;
        let is_for_sms = use_sms_answers(&mut request, &self.0.definitions.newest().current().taxonomy);
        let consent = parse_consent(&request, self.0.definitions.newest().current())?;
        if request.contacts.iter().any(|contact| contact.subscribed) {
            request.purposes = consent.purposes.iter().map(ToString::to_string).collect();
            request.topics = consent.topics.iter().map(ToString::to_string).collect();
        }

        let mut results = vec![pb::ContactResult::default(); request.contacts.len()];
        let mut matches = Vec::new();
        for (index, contact) in std::mem::take(&mut request.contacts).into_iter().enumerate() {
            match ParsedContact::parse(&contact, &request, &self.0.list) {
                Ok(parsed) => matches.push(ContactMatch {
                    index,
                    contact,
                    parsed,
                    holders: AddressHolders::default(),
                    subscriber: None,
                    has_opted_in: false,
                    result: pb::ContactResult::default(),
                }),
                Err(error) => results[index] = skipped(error.to_string()),
            }
        }
        if !request.dry_run {
            if self.0.customers.readiness.disk_is_low() {
                return Err(ClusterError::unavailable("the disk is almost full").into());
            }
            self.0
                .system
                .record_paged_audit(AuditedCall::new("customer import", by), request.name.clone(), "imported")
                .await?;
        }
        // First, so that no contact is ever subscribed without their opt-out.
        let opt_outs = matches.iter().flat_map(|one| Self::stated_opt_outs(&one.parsed, &request)).collect();
        let effects = self.0.list.import(opt_outs, &request.name, request.dry_run).await.map_err(ClusterError::from)?;

        self.match_customers(&mut matches, &request, deadline).boxed().await?;
        let mut followed = self.update_customers(&mut matches, &request, deadline).boxed().await?;
        followed += self.update_other_holders(&mut matches, &request, deadline).boxed().await?;
        for ContactMatch { index, result, .. } in matches {
            results[index] = result;
        }
        let count = |wanted| effects.iter().map(|effect| u32::from(*effect == wanted)).sum();
        Ok(pb::ImportContactsResponse {
            results,
            purposes: request.purposes,
            topics: request.topics,
            suppressed: count(ImportEffect::Activated) + followed,
            lifts_kept: count(ImportEffect::LiftKept),
            is_for_sms,
        })
    }

    /// Returns the result of each contact, and the number of entries that the leaders added to the suppression list.
    /// Each leader handles its own customers, and names the primary of an alias.
    async fn update_everywhere(
        &self,
        mut contacts: Vec<pb::Contact>,
        mut request: pb::ImportContactsRequest,
        deadline: CallDeadline,
    ) -> Result<(Vec<pb::ContactResult>, u32), RpcError> {
        let mut suppressed = 0;
        let mut results = vec![pb::ContactResult::default(); contacts.len()];
        for _ in 0..=REFERRALS_MAX + contacts.len() / PAGE_SIZE_MAX {
            let open: Vec<_> = (0..results.len())
                .filter(|index| results[*index].change() == ContactChange::Unspecified)
                .take(PAGE_SIZE_MAX)
                .collect();
            if open.is_empty() {
                return Ok((results, suppressed));
            }
            request.contacts = open.iter().map(|index| contacts[*index].clone()).collect();
            let merge = |parts: Vec<pb::ImportContactsResponse>| {
                suppressed += parts.iter().map(|part| part.suppressed).sum::<u32>();
                for (index, result) in parts.into_iter().flat_map(|part| open.iter().zip(part.results)) {
                    if !result.customer_id.is_empty() {
                        contacts[*index].customer_id.clone_from(&result.customer_id);
                        results[*index] = result;
                    }
                }
                Ok(pb::ImportContactsResponse::default())
            };
            let there = method!(ContactServiceClient::import);
            self.0.forwarder.query_all_leaders(deadline, &request, self.update_here(&request), there, merge).await?;
        }
        Err(ClusterError::unavailable("a shard is busy, or its leader is changing").into())
    }
}

fn skipped(problem: String) -> pb::ContactResult {
    pb::ContactResult { change: ContactChange::Skipped.into(), problem, ..Default::default() }
}
