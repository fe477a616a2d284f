//! `baton.v1.ContactService`. The node that takes the call records the opt-outs and finds each contact's customer. The
//! leaders of the shards then [update] those customers.

mod request;
mod update;

use baton_control::suppression::imports::ImportEffect;
use baton_control::system::audit::AuditedCall;
use baton_model::format::DataFormat;
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionStatement};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::method;
use baton_rpc::request::check_workspace;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1::contact_service_client::ContactServiceClient;
use baton_wire::pb::v1::{self as pb, ContactChange};
use tonic::{Request, Response, Status};

use self::request::{ParsedContact, parse_consent};
use crate::customers::CustomerService;
use crate::customers::addresses::AddressHolders;
use crate::suppressions::import::import_name;

/// How often an alias is followed. A longer chain exists only during a merge, so the caller can try again.
const REFERRALS_MAX: usize = 4;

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
}

impl ContactService {
    async fn coordinate(
        &self,
        mut request: pb::ImportContactsRequest,
        by: &AuditActor,
        deadline: CallDeadline,
    ) -> Result<pb::ImportContactsResponse, RpcError> {
        check_workspace(request.workspace)?;
        self.0.system.check_format(DataFormat::CONTACT_IMPORTS)?;
        request.name = import_name(&request.name)?;
        let consent = parse_consent(&request, self.0.definitions.newest().current())?;
        if !consent.is_empty() {
            request.purposes = consent.purposes.iter().map(ToString::to_string).collect();
            request.topics = consent.topics.iter().map(ToString::to_string).collect();
        }

        let mut results = vec![pb::ContactResult::default(); request.contacts.len()];
        let mut valid = Vec::new();
        for (index, contact) in request.contacts.iter().enumerate() {
            match ParsedContact::parse(contact) {
                Ok(contact) => valid.push((index, contact)),
                Err(error) => results[index] = skipped(error.to_string()),
            }
        }
        if !request.dry_run {
            self.0.system.record_paged_audit(AuditedCall::new("customer import", by), request.name.clone()).await?;
        }
        // First, so that no contact is ever subscribed without their opt-out.
        let causes = valid.iter().flat_map(|(_, contact)| contact.opt_outs.iter().map(move |cause| (contact, *cause)));
        let opt_outs = causes
            .filter_map(|(contact, cause)| self.opt_out(contact.email.as_str(), cause, contact, &request))
            .collect();
        let effects = self.0.list.import(opt_outs, &request.name, request.dry_run).await.map_err(ClusterError::from)?;

        let holders = self.find(&valid, &request, deadline).await?;
        for ((index, parsed), holders) in valid.iter().zip(&holders) {
            if let Err(problem) = choose_customer(&mut request.contacts[*index], parsed, holders) {
                results[*index] = skipped(problem);
            }
        }
        let followed = self.update_everywhere(&mut request, &mut results, deadline).await?;
        for ((index, _), holders) in valid.iter().zip(&holders) {
            if results[*index].change() == ContactChange::NotFound
                && let Some(holder) = holders.identified().next()
            {
                results[*index].problem = format!(
                    "customer `{holder}` has this address: merge them into the row's id first, or remove the id"
                );
            }
        }
        let count = |wanted| effects.iter().map(|effect| u32::from(*effect == wanted)).sum();
        Ok(pb::ImportContactsResponse {
            results,
            purposes: request.purposes,
            topics: request.topics,
            suppressed: count(ImportEffect::Activated) + followed,
            lifts_kept: count(ImportEffect::LiftKept),
        })
    }

    /// The customers who have each contact's address. For a contact without an id, those who had it are the next best
    /// match.
    async fn find(
        &self,
        valid: &[(usize, ParsedContact)],
        request: &pb::ImportContactsRequest,
        deadline: CallDeadline,
    ) -> Result<Vec<AddressHolders>, RpcError> {
        let addresses: Vec<_> = valid.iter().map(|(_, contact)| contact.email.clone()).collect();
        let mut all = self.0.holders(&addresses, true, deadline).await?;
        let id_of = |position: usize| request.contacts[valid[position].0].customer_id.as_str();
        let is_clear = |position: &usize| match &all[*position].0[..] {
            [] => true,
            [only] => ["", only.as_str()].contains(&id_of(*position)),
            _ => false,
        };
        let unclear: Vec<_> = (0..all.len()).filter(|position| !is_clear(position)).collect();
        if !unclear.is_empty() {
            let addresses: Vec<_> = unclear.iter().map(|position| addresses[*position].clone()).collect();
            for (position, current) in unclear.into_iter().zip(self.0.holders(&addresses, false, deadline).await?) {
                if current.identified().next().is_some() || !id_of(position).is_empty() {
                    all[position] = current;
                }
            }
        }
        Ok(all)
    }

    fn opt_out(
        &self,
        email: &str,
        cause: SuppressionCause,
        contact: &ParsedContact,
        request: &pb::ImportContactsRequest,
    ) -> Option<SuppressionStatement> {
        Some(SuppressionStatement {
            address: self.0.list.destination(ChannelKind::Email, email, &Fields::new())?.address,
            action: SuppressionAction::Suppress(cause, cause.default_scope()),
            at: contact.opt_out_time,
            id: request.name.clone(),
            by: request.by.clone(),
            detail: "imported with the contact".to_owned(),
        })
    }

    /// Fills the results that are still empty. Each leader handles its own customers, and names the primary of an
    /// alias. Returns the number of entries that the leaders added to the suppression list.
    async fn update_everywhere(
        &self,
        request: &mut pb::ImportContactsRequest,
        results: &mut [pb::ContactResult],
        deadline: CallDeadline,
    ) -> Result<u32, RpcError> {
        let mut suppressed = 0;
        let mut contacts = std::mem::take(&mut request.contacts);
        for _ in 0..=REFERRALS_MAX {
            let open: Vec<_> =
                (0..results.len()).filter(|index| results[*index].change() == ContactChange::Unspecified).collect();
            if open.is_empty() {
                return Ok(suppressed);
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
            self.0
                .forwarder
                .query_all_leaders(
                    deadline,
                    &*request,
                    self.update_here(request),
                    method!(ContactServiceClient::import),
                    merge,
                )
                .await?;
        }
        Err(ClusterError::unavailable("a shard is busy, or its leader is changing").into())
    }
}

/// A contact matches by id, or else by address. A second customer with the same address would get every message again.
fn choose_customer(contact: &mut pb::Contact, parsed: &ParsedContact, holders: &AddressHolders) -> Result<(), String> {
    let holders: Vec<_> = holders.identified().collect();
    match holders[..] {
        _ if !contact.customer_id.is_empty() => contact.update_only |= !holders.is_empty(),
        [] => parsed.email.as_str().clone_into(&mut contact.customer_id),
        [holder] => contact.customer_id = holder.to_string(),
        [one, other, ..] => {
            return Err(format!(
                "the customers `{one}` and `{other}` share this address: merge them, or give the row an id"
            ));
        }
    }
    CustomerId::new(&contact.customer_id).map(drop).map_err(|error| error.to_string())
}

fn skipped(problem: String) -> pb::ContactResult {
    pb::ContactResult { change: ContactChange::Skipped.into(), problem, ..Default::default() }
}
