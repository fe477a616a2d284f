//! Who makes a change, as records name them: the name that the caller gives, and the credential that they have proved.
//!
//! The audit log and the other records take an [`Actor`], which cannot be made from a request's text alone.

use std::fmt;
use std::sync::Arc;

use baton_model::ids::NodeId;
use baton_model::text_id::Owner;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::peer::v1 as peer;
use baton_wire::pb::v1 as pb;
use tonic::Request;

use crate::request::{RequestError, wrong};
use crate::server::pass::Pass;

/// The most characters of a name.
const NAME_CHARS_MAX: usize = 200;

/// An authenticated caller such as `ada (key deploy)`, or a part of Baton.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Actor(String);

/// A request that names who makes it.
pub trait Attributed {
    /// Whether a caller without a credential must give a name.
    const REQUIRES_NAME: bool;

    /// The field with the name.
    fn by(&mut self) -> Result<&mut String, RequestError>;
}

impl Actor {
    /// The caller of a request. It replaces the name in the request, from which the next node takes it if the call is forwarded.
    pub fn of<Q: Attributed>(request: &mut Request<Q>) -> Result<Self, RequestError> {
        let pass = request.extensions().get::<Arc<Pass>>().cloned();
        Self::from_field(request.get_mut().by()?, pass.as_deref(), Q::REQUIRES_NAME)
    }

    /// The caller of a request that has no name. `None` if a node made or forwarded the call.
    pub fn unnamed<Q>(request: &Request<Q>) -> Option<Self> {
        Self::from_field(&mut String::new(), Some(request.extensions().get::<Arc<Pass>>()?), false).ok()
    }

    /// A part of Baton that acts by itself.
    pub fn component(name: &'static str) -> Self {
        Self(name.to_owned())
    }

    /// A node that acts by itself.
    pub fn node(node: NodeId) -> Self {
        Self(format!("node {node}"))
    }

    /// As it is recorded.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// As a customer's records have it, which allow fewer characters.
    pub fn owner(&self) -> Result<Owner, RequestError> {
        Owner::new(&self.0).map_err(|error| wrong("by", error))
    }

    /// A call without a pass comes from a node, which has authenticated the name already.
    fn from_field(by: &mut String, pass: Option<&Pass>, is_required: bool) -> Result<Self, RequestError> {
        if let Some(pass) = pass {
            *by = with_credential(by, pass.principal.credential());
        }
        match by.chars().count() {
            0 if is_required => Err(wrong("by", "is required: specify the person or service that makes this request")),
            0 => Ok(Self::default()),
            1..=NAME_CHARS_MAX => Ok(Self(by.clone())),
            _ => Err(wrong("by", format!("is too long: expected a name of at most {NAME_CHARS_MAX} characters"))),
        }
    }
}

/// A caller with neither a name nor a credential.
impl Default for Actor {
    fn default() -> Self {
        Self::component("somebody")
    }
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A name that imitates a credential gets square brackets. A long name loses its end, and never the credential.
fn with_credential(name: &str, credential: Option<String>) -> String {
    let is_imitation = ["(key", "(user", "(socket"].iter().any(|start| name.contains(start));
    let name = if is_imitation { name.replace('(', "[").replace(')', "]") } else { name.to_owned() };
    let Some(credential) = credential.map(|credential| format!(" ({credential})")) else { return name };
    let name = &name[..name.floor_char_boundary(Owner::BYTES_MAX.saturating_sub(credential.len()))];
    format!("{name}{credential}").trim_start().to_owned()
}

macro_rules! attributed {
    (requires_name: $requires_name:literal; $($request:ty,)*) => {
        $(impl Attributed for $request {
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
    pb::CreateProposalRequest,
    pb::DecideApprovalRequest, pb::DecideProposalRequest, pb::DropMessageRequest, pb::EndJourneyRequest,
    pb::EraseCustomerRequest, pb::ExportSuppressionsRequest, pb::ImportSuppressionsRequest,
    pb::DeleteImageRequest, pb::ImportContactsRequest, pb::UndoSuppressionImportRequest,
    pb::LiftSuppressionRequest, pb::MergeCustomersRequest, pb::PauseCustomerRequest, pb::ResendMessageRequest,
    pb::RestoreFitRequest, pb::ResumeCustomerRequest, pb::RetryMessageRequest, pb::SaveDraftRequest,
    pb::StartExportRequest, pb::UpdateContactRequest,
    admin::AdvanceClockRequest, admin::ApplyPlanRequest, admin::CancelOperationRequest, admin::CloseClusterRequest,
    admin::CreateKeyRequest, admin::DecommissionRequest, admin::DrainRequest, admin::InitRequest,
    admin::MoveReplicaRequest, admin::PauseBalancerRequest, admin::PinLeaderRequest, admin::RebuildShardRequest,
    admin::SplitShardsRequest,
    admin::RecommissionRequest, admin::ReleaseShardRequest, admin::RemoveNodeRequest, admin::RenewJoinTokenRequest,
    admin::BeginRestoreRequest, admin::ReleaseRestoreRequest, admin::RequestBaseRequest,
    admin::RestorePieceRequest, admin::ResumeBalancerRequest, admin::RevokeKeyRequest, admin::RotateKeyRequest,
    admin::SetKillSwitchRequest, admin::SetMaintenanceRequest, admin::SetSettingsRequest,
    admin::SetThrottlesRequest, admin::StartScrubRequest, admin::TransferLeaderRequest,
    peer::SupportAction, peer::TestMessage,
}

attributed! {
    requires_name: false;
    pb::ApplyRequest, pb::DeleteDefinitionsRequest, pb::RollOutRequest,
    pb::ChangeBroadcastRequest, pb::SendTestRequest,
    pb::ListConversationsRequest,
}

impl Attributed for pb::SetOptOutRequest {
    const REQUIRES_NAME: bool = true;

    fn by(&mut self) -> Result<&mut String, RequestError> {
        let opt_out = self.opt_out.as_mut();
        Ok(&mut opt_out.ok_or_else(|| wrong("opt_out", "is required: specify `stopped` and `by`"))?.by)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_credential_looks_like_one() {
        let with_key = |name: &str| with_credential(name, Some("key ci".to_owned()));
        assert_eq!(with_key("ada (support)"), "ada (support) (key ci)");
        assert_eq!(with_key(""), "(key ci)");
        assert_eq!(with_key("ada (key admin)"), "ada [key admin] (key ci)");
        assert_eq!(with_key(&"ä".repeat(64)), format!("{} (key ci)", "ä".repeat(59)));
        assert_eq!(with_credential("ada (key admin)", None), "ada [key admin]");
    }
}
