//! Audits what support agents do, and exports. Nothing is done or returned without an entry.

use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_model::text_id::CustomerId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::validate_reason;
use baton_rpc::status::RpcError;
use tonic::Request;

/// How the entry of a failed export begins.
pub(crate) const FAILED: &str = "failed";

/// Audits an action of a support agent. The entry names the customer by pseudonym, because an erasure does not change
/// the audit log.
pub(crate) async fn audit_support(
    system: &SystemGroup,
    call: AuditedCall,
    customer: &CustomerId,
    reason: &str,
) -> Result<(), RpcError> {
    let reason = validate_reason(reason.to_owned())?;
    Ok(system.record_audit(call, customer.pseudonym().to_string(), reason).await?)
}

/// The audit entry of one page of an export, which the node that received the call writes.
pub struct ExportAudit<'s> {
    system: &'s SystemGroup,
    /// `None` if another node has forwarded the call.
    call: Option<AuditedCall>,
    subject: String,
}

impl<'s> ExportAudit<'s> {
    /// Notes who requests the export.
    pub fn new<Q>(system: &'s SystemGroup, request: &Request<Q>, action: &str, subject: String) -> Self {
        Self { system, call: AuditActor::from_credential(request).map(|by| AuditedCall::new(action, &by)), subject }
    }

    /// Records the outcome, and then returns it. The entry omits the error, which may name a customer.
    pub async fn record<T, E: From<RpcError>>(self, page: Result<T, E>) -> Result<T, E> {
        let Some(call) = self.call else { return page };
        let outcome = if page.is_ok() { "exported" } else { FAILED };
        let recorded = self.system.record_paged_audit(call, self.subject, outcome).await;
        page.and_then(|page| Ok(recorded.map(|()| page).map_err(RpcError::from)?))
    }
}
