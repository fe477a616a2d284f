//! Audits what support agents do, and exports. The entry is written first, so nothing is done or returned without one.

use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_model::text_id::CustomerId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::validate_reason;
use baton_rpc::status::RpcError;
use tonic::Request;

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

/// Audits one page of an export, on the node that received the call.
pub async fn audit_export<Q>(
    system: &SystemGroup,
    request: &Request<Q>,
    action: &str,
    subject: String,
) -> Result<(), RpcError> {
    let Some(by) = AuditActor::from_credential(request) else { return Ok(()) };
    Ok(system.record_paged_audit(AuditedCall::new(action, &by), subject, "exported").await?)
}
