//! Rolls out the winner of an A/B test, by publishing a changed journey.

use baton_api::not_found::no_journey;
use baton_control::definitions::requests::ApplyRequest;
use baton_journey::changes::{RollOutError, roll_out};
use baton_journey::document::DocumentKind;
use baton_model::text_id::JourneyId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;

use super::{DefinitionService, report_to_pb, required};
use crate::patch::patch;

impl DefinitionService {
    /// Must run on the leader of the system group.
    pub(super) async fn roll_out_here(
        &self,
        request: pb::RollOutRequest,
        by: &AuditActor,
    ) -> Result<pb::RollOutResponse, RpcError> {
        let pb::RollOutRequest { workspace, journey, experiment, variant, keep_control, dry_run, .. } = request;
        check_workspace(workspace)?;
        required("variant", &variant, "`voucher`")?;
        if !(0.0..1.0).contains(&keep_control) {
            return Err(invalid_field(
                "keep_control",
                "is invalid: expected a number from 0 to less than 1, such as 0.1",
            )
            .into());
        }
        let id = JourneyId::new(&journey).map_err(|error| invalid_field("journey", error))?;
        let library = self.definitions.newest();
        let compiled = library.current().journeys.get(&id).ok_or_else(|| no_journey(&library, &id))?;
        let edited = Some(library.current().version);
        let published = self.definitions.view(DocumentKind::Journey.name().to_owned(), journey, edited).await?;
        let text =
            roll_out(&published.text, compiled, &experiment, &variant, keep_control).map_err(|error| match error {
                RollOutError::UnknownExperiment(_) => invalid_field("experiment", error),
                RollOutError::NotEditable(_) => invalid_field("journey", error),
            })?;
        let patch = patch(&[(&published, &text)]);
        let sources = vec![published.with_text(&text)];
        let request = ApplyRequest {
            sources,
            dry_run,
            wait: true,
            by: by.clone(),
            tool: "a roll-out".to_owned(),
            base_version: edited,
            ..ApplyRequest::default()
        };
        Ok(pb::RollOutResponse { applied: Some(report_to_pb(self.publish(request).await?)), patch })
    }
}
