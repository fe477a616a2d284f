//! Identifies who makes a change: the name that the caller gives, plus the credential that they authenticated with.
//!
//! The audit log and other records take an [`AuditActor`], which cannot be built from a request's fields alone, so a
//! caller cannot forge the credential.

use std::fmt;
use std::sync::Arc;

use baton_model::ids::NodeId;
use baton_model::text_id::Owner;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::peer::v1 as peer;
use baton_wire::pb::v1 as pb;
use tonic::Request;

use crate::request::{RequestError, invalid_field};
use crate::server::admitted_call::AdmittedCall;

const NAME_CHARS_MAX: usize = 200;

/// The author of a change: an authenticated caller such as `ada (key deploy)`, or a component of Baton.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditActor(String);

/// A request with a `by` field, in which the caller gives their name.
pub trait AttributedRequest {
    /// Whether a caller without a credential must give a name.
    const REQUIRES_NAME: bool;

    /// Returns the request's `by` field.
    fn by(&mut self) -> Result<&mut String, RequestError>;
}

impl AuditActor {
    /// Identifies the caller of a request. Also writes the name and credential back to the `by` field, so that the next
    /// node sees both if the call is forwarded.
    pub fn from_request<Q: AttributedRequest>(request: &mut Request<Q>) -> Result<Self, RequestError> {
        let admitted = request.extensions().get::<Arc<AdmittedCall>>().cloned();
        Self::from_field(request.get_mut().by()?, admitted.as_deref(), Q::REQUIRES_NAME)
    }

    /// Identifies the caller of a request that has no `by` field. Returns `None` if a node made or forwarded the call.
    pub fn from_credential<Q>(request: &Request<Q>) -> Option<Self> {
        Self::from_field(&mut String::new(), Some(request.extensions().get::<Arc<AdmittedCall>>()?), false).ok()
    }

    /// Names a component of Baton that acts without a request.
    pub fn component(name: &'static str) -> Self {
        Self(name.to_owned())
    }

    /// Names a node that acts without a request.
    pub fn node(node: NodeId) -> Self {
        Self(format!("node {node}"))
    }

    /// Returns the name as it is recorded.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Converts the name to the type stored in a customer's records, which has a lower length limit.
    pub fn owner(&self) -> Result<Owner, RequestError> {
        Owner::new(&self.0).map_err(|error| invalid_field("by", error))
    }

    /// Appends the caller's credential to `by`, and validates the length. `admitted` is `None` for a call from another
    /// node, which has already appended the credential.
    fn from_field(by: &mut String, admitted: Option<&AdmittedCall>, is_required: bool) -> Result<Self, RequestError> {
        if let Some(admitted) = admitted {
            *by = with_credential(by, admitted.principal.credential());
        }
        match by.chars().count() {
            0 if is_required => {
                Err(invalid_field("by", "is required: specify the person or service that makes this request"))
            }
            0 => Ok(Self::default()),
            1..=NAME_CHARS_MAX => Ok(Self(by.clone())),
            _ => {
                Err(invalid_field("by", format!("is too long: expected a name of at most {NAME_CHARS_MAX} characters")))
            }
        }
    }
}

/// A caller with neither a name nor a credential.
impl Default for AuditActor {
    fn default() -> Self {
        Self::component("somebody")
    }
}

impl fmt::Display for AuditActor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns `name (credential)`. If the name imitates a credential, its parentheses become square brackets. A long name
/// is truncated so that the credential always fits.
fn with_credential(name: &str, credential: Option<String>) -> String {
    let is_imitation = ["(key", "(user", "(socket"].iter().any(|start| name.contains(start));
    let name = if is_imitation { name.replace('(', "[").replace(')', "]") } else { name.to_owned() };
    let Some(credential) = credential.map(|credential| format!(" ({credential})")) else { return name };
    let name = &name[..name.floor_char_boundary(Owner::BYTES_MAX.saturating_sub(credential.len()))];
    format!("{name}{credential}").trim_start().to_owned()
}

macro_rules! attributed {
    (requires_name: $requires_name:literal; $($request:ty,)*) => {
        $(impl AttributedRequest for $request {
            const REQUIRES_NAME: bool = $requires_name;

            fn by(&mut self) -> Result<&mut String, RequestError> {
                Ok(&mut self.by)
            }
        })*
    };
}

attributed! {
    requires_name: true;
    pb::AbandonListsRequest, pb::AddSuppressionRequest, pb::AllowCustomerRequest, pb::ControlSyncRequest,
    pb::ConversationAction,
    pb::CreateConsumerRequest,
    pb::DeleteConsumerRequest,
    pb::ResetConsumerRequest,
    pb::SkipChangeRequest,
    pb::CreateProposalRequest,
    pb::DecideApprovalRequest, pb::DecideProposalRequest, pb::DropMessageRequest, pb::EndJourneyRequest,
    pb::EraseCustomerRequest, pb::ExportSuppressionsRequest, pb::ImportSuppressionsRequest,
    pb::DeleteImageRequest, pb::DeletePoolRequest, pb::ImportContactsRequest, pb::UndoContactImportRequest, pb::UndoSuppressionImportRequest,
    pb::LiftSuppressionRequest, pb::MergeCustomersRequest, pb::PauseCustomerRequest, pb::ResendMessageRequest,
    pb::RestoreFitRequest, pb::ResumeCustomerRequest, pb::RetryMessageRequest, pb::SaveDraftRequest,
    pb::StartExportRequest, pb::UpdateContactRequest,
    admin::AdvanceClockRequest, admin::ApplyPlanRequest, admin::CancelOperationRequest, admin::CloseClusterRequest,
    admin::CreateKeyRequest, admin::DecommissionRequest, admin::DrainRequest, admin::InitRequest,
    admin::MoveReplicaRequest, admin::PauseBalancerRequest, admin::PinLeaderRequest, admin::RebuildShardRequest,
    admin::RebuildSystemRequest, admin::SplitShardsRequest,
    admin::RecommissionRequest, admin::ReleaseShardRequest, admin::RemoveNodeRequest, admin::RenewJoinTokenRequest,
    admin::BeginRestoreRequest, admin::ReleaseRestoreRequest, admin::RequestBaseRequest,
    admin::RestorePieceRequest, admin::ResumeBalancerRequest, admin::RevokeKeyRequest, admin::RotateKeyRequest,
    admin::SetKillSwitchRequest, admin::SetMaintenanceRequest, admin::SetSettingsRequest,
    admin::SetThrottlesRequest, admin::StartScrubRequest, admin::TransferLeaderRequest,
    peer::SupportAction, peer::TakeOverRequest, peer::TestMessage,
}

attributed! {
    requires_name: false;
    pb::ApplyRequest, pb::DeleteDefinitionsRequest, pb::RollOutRequest,
    pb::ChangeBroadcastRequest, pb::SendTestRequest,
    pb::ListConversationsRequest,
}

impl AttributedRequest for pb::SetOptOutRequest {
    const REQUIRES_NAME: bool = true;

    fn by(&mut self) -> Result<&mut String, RequestError> {
        let opt_out = self.opt_out.as_mut();
        Ok(&mut opt_out.ok_or_else(|| invalid_field("opt_out", "is required: specify `stopped` and `by`"))?.by)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_imitate_or_displace_the_credential() {
        let with_key = |name: &str| with_credential(name, Some("key ci".to_owned()));
        assert_eq!(with_key("ada (support)"), "ada (support) (key ci)");
        assert_eq!(with_key(""), "(key ci)");
        assert_eq!(with_key("ada (key admin)"), "ada [key admin] (key ci)");
        assert_eq!(with_key(&"ä".repeat(64)), format!("{} (key ci)", "ä".repeat(59)));
        assert_eq!(with_credential("ada (key admin)", None), "ada [key admin]");
    }
}
