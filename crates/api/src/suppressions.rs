//! `baton.v1.SuppressionService`, answered by the leader of the system group. A request is recorded in the audit log
//! before it is carried out.

mod changes;
pub(crate) mod import;
pub(crate) mod list;

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_model::audit::AuditChange;
use baton_model::printable::one_line;
use baton_model::suppression::{DestinationAddress, SUPPRESSIBLE_KINDS, SuppressionCause, SuppressionScope};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{
    RequestError, check_workspace, invalid_field, parse_optional_id, parse_optional_timestamp, validate_reason,
};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::suppression_service_client::SuppressionServiceClient;
use baton_worker::health::readiness::NodeReadiness;
use tonic::{Request, Response, Status};

use self::changes::{LiftRequest, NewSuppression};

/// The most bytes of an address, and of the id of a statement.
const TEXT_BYTES_MAX: usize = 256;

/// How much is kept of a reason.
const DETAIL_CHARS_MAX: usize = 200;

pub(crate) struct SuppressionService {
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) readiness: Arc<NodeReadiness>,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::suppression_service_server::SuppressionService for SuppressionService {
    async fn list(
        &self,
        request: Request<pb::ListSuppressionsRequest>,
    ) -> Result<Response<pb::ListSuppressionsResponse>, Status> {
        self.forwarder
            .serve_on_system_leader(
                request,
                |request| self.page(request, None),
                method!(SuppressionServiceClient::list),
            )
            .await
    }

    async fn add(
        &self,
        request: Request<pb::AddSuppressionRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::AddSuppressionResponse>, Status> {
        let here = |pb::AddSuppressionRequest { workspace, suppression, .. }| async move {
            check_workspace(workspace)?;
            let entry = parse(
                suppression.ok_or_else(|| invalid_field("suppression", "is required: specify at least `address`"))?,
            )?;
            Ok(pb::AddSuppressionResponse { changed: self.add_entry(entry, by).await? })
        };
        self.forwarder.serve_on_system_leader(request, here, method!(SuppressionServiceClient::add)).await
    }

    async fn lift(
        &self,
        request: Request<pb::LiftSuppressionRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::LiftSuppressionResponse>, Status> {
        let here = |request| async move {
            Ok(pb::LiftSuppressionResponse { changed: self.lift_entries(parse_lift(request, by)?).await? })
        };
        self.forwarder.serve_on_system_leader(request, here, method!(SuppressionServiceClient::lift)).await
    }

    async fn import(
        &self,
        request: Request<pb::ImportSuppressionsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ImportSuppressionsResponse>, Status> {
        self.forwarder
            .serve_on_system_leader(
                request,
                |request| self.import_here(request, by),
                method!(SuppressionServiceClient::import),
            )
            .await
    }

    async fn undo_import(
        &self,
        request: Request<pb::UndoSuppressionImportRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::UndoSuppressionImportResponse>, Status> {
        self.forwarder
            .serve_on_system_leader(
                request,
                |request| self.undo_here(request, by),
                method!(SuppressionServiceClient::undo_import),
            )
            .await
    }

    async fn export(
        &self,
        request: Request<pb::ExportSuppressionsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ListSuppressionsResponse>, Status> {
        let here = |pb::ExportSuppressionsRequest { filter, .. }| async move {
            let filter = filter.unwrap_or_default();
            let exported_by = filter.page_token.is_empty().then_some(by);
            self.page(filter, exported_by).await
        };
        self.forwarder.serve_on_system_leader(request, here, method!(SuppressionServiceClient::export)).await
    }
}

impl SuppressionService {
    fn destinations(&self, RawAddress { text, kind }: &RawAddress) -> Vec<DestinationAddress> {
        let kinds = match kind {
            Some(kind) => vec![*kind],
            None if text.contains('@') => vec![ChannelKind::Email],
            None => vec![ChannelKind::Sms, ChannelKind::Whatsapp],
        };
        kinds.into_iter().filter_map(|kind| self.list.destination(kind, text, &Fields::new())).collect()
    }

    async fn audit_list(&self, verb: &str, by: &AuditActor, changes: Vec<AuditChange>) -> Result<(), ClusterError> {
        let noted = self.system.write_audit_entry(audited_call(verb, by), changes).await;
        noted.map_err(ClusterError::unavailable)
    }
}

/// The id of a statement; `None` for a new one.
pub(crate) fn statement_id(id: String) -> Result<Option<String>, RequestError> {
    if id.len() > TEXT_BYTES_MAX {
        return Err(invalid_field("id", format!("is {} bytes long, but the limit is {TEXT_BYTES_MAX}", id.len())));
    }
    Ok(Some(id).filter(|id| !id.is_empty()))
}

/// An address as a person wrote it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct RawAddress {
    text: String,
    /// The type of channel. `None` if it is to be inferred from the address.
    kind: Option<ChannelKind>,
}

fn parse(suppression: pb::Suppression) -> Result<NewSuppression, RequestError> {
    let pb::Suppression { address, channel_type, cause, scope, time, id, detail, .. } = suppression;
    let cause = parse_cause(&cause)?.unwrap_or(SuppressionCause::Manual);

    Ok(NewSuppression {
        address: parse_address(address, &channel_type)?,
        cause,
        scope: parse_scope(&scope)?.unwrap_or(cause.default_scope()),
        at: parse_optional_timestamp("time", time)?,
        id: statement_id(id)?,
        detail: one_line(&detail, DETAIL_CHARS_MAX),
    })
}

fn parse_lift(request: pb::LiftSuppressionRequest, by: &AuditActor) -> Result<LiftRequest, RequestError> {
    let pb::LiftSuppressionRequest { workspace, address, channel_type, cause, scope, reason, customer_id, id, .. } =
        request;
    check_workspace(workspace)?;
    Ok(LiftRequest {
        address: parse_address(address, &channel_type)?,
        cause: parse_cause(&cause)?,
        scope: parse_scope(&scope)?,
        customer: parse_optional_id("customer_id", &customer_id, CustomerId::new)?,
        id: statement_id(id)?,
        by: by.clone(),
        reason: one_line(&validate_reason(reason)?, DETAIL_CHARS_MAX),
    })
}

fn parse_address(text: String, channel_type: &str) -> Result<RawAddress, RequestError> {
    if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX || text.trim().contains(char::is_control) {
        return Err(invalid_field(
            "address",
            format!("must be one line of 1 to {TEXT_BYTES_MAX} bytes, such as `ada@example.org`"),
        ));
    }
    Ok(RawAddress { text, kind: parse_kind(channel_type)? })
}

fn parse_kind(name: &str) -> Result<Option<ChannelKind>, RequestError> {
    one_of("channel_type", name, &SUPPRESSIBLE_KINDS, ChannelKind::name)
}

fn parse_cause(name: &str) -> Result<Option<SuppressionCause>, RequestError> {
    one_of("cause", name, &SuppressionCause::ALL, SuppressionCause::name)
}

fn one_of<T: Copy>(
    field: &'static str,
    written: &str,
    all: &[T],
    name: fn(T) -> &'static str,
) -> Result<Option<T>, RequestError> {
    let known = all.iter().copied().find(|one| name(*one).eq_ignore_ascii_case(written));
    if known.is_none() && !written.is_empty() {
        let names: Vec<&str> = all.iter().copied().map(name).collect();
        return Err(invalid_field(
            field,
            format!("unknown value `{}`: expected one of {}", one_line(written, 40), names.join(", ")),
        ));
    }
    Ok(known)
}

fn parse_scope(written: &str) -> Result<Option<SuppressionScope>, RequestError> {
    let invalid = |error| invalid_field("scope", error);
    Ok(Some(match (written, written.split_once(':')) {
        ("", _) => return Ok(None),
        ("everything", _) => SuppressionScope::Everything,
        ("marketing", _) => SuppressionScope::Marketing,
        (_, Some(("topic", topic))) => SuppressionScope::Topic(topic.parse().map_err(invalid)?),
        (_, Some(("purpose", purpose))) => SuppressionScope::Purpose(purpose.parse().map_err(invalid)?),
        _ => {
            let instead = "expected `everything`, `marketing`, `topic:ID` or `purpose:ID`";
            return Err(invalid_field("scope", format!("unknown value `{}`: {instead}", one_line(written, 40))));
        }
    }))
}

fn audited_call(verb: &str, by: &AuditActor) -> AuditedCall {
    AuditedCall::new(format!("suppression {verb}"), by)
}
