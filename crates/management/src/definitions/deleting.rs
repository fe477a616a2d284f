//! Deleting documents. The leader of the system group checks them against the other documents. Only the node that
//! receives the call can ask all shards, so it checks them against running enrolments and pending messages.

use baton_control::definitions::requests::{ApplyRequest, DeleteSelection};
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::JourneyId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::definition_service_client::DefinitionServiceClient;
use tonic::Request;

use super::{DefinitionService, parse_exit_running, parse_tool};

/// The most names in one call: as many documents as a set can have.
const NAMES_MAX: usize = 2_000;

impl DefinitionService {
    pub(super) async fn delete_named(
        &self,
        request: Request<pb::DeleteDefinitionsRequest>,
        by: &AuditActor,
    ) -> Result<pb::ApplyResponse, RpcError> {
        let deadline = CallDeadline::from_metadata(request.metadata(), SCAN_TIMEOUT_MAX)?;
        let request = request.into_inner();
        let publish = |dry_run| {
            let here = |request| self.publish_here(parse(request, by));
            let request = pb::DeleteDefinitionsRequest { dry_run, ..request.clone() };
            self.forwarder.call_system_leader(deadline, request, here, method!(DefinitionServiceClient::delete))
        };
        self.delete_unused(deadline, request.dry_run, parse_exit_running(request.running)?, publish).await
    }

    /// Calls `publish` as a dry run to learn what it deletes, and then for real unless enrolments or pending messages
    /// need any of that.
    pub(super) async fn delete_unused<P: Future<Output = Result<pb::ApplyResponse, RpcError>>>(
        &self,
        deadline: CallDeadline,
        dry_run: bool,
        exit: bool,
        publish: impl Fn(bool) -> P,
    ) -> Result<pb::ApplyResponse, RpcError> {
        if !self.forwarder.may_forward() {
            return publish(dry_run).await;
        }
        let planned = publish(true).await?;
        let deleted: Vec<String> = planned.deleted.iter().map(|deleted| deleted.name.clone()).collect();
        let mut steps = Vec::new();
        if !deleted.is_empty() {
            let stats = self.journeys.enrolments(deadline, &pb::GetStatsRequest::default()).await?;
            steps = stats.steps;
            let enrolled = steps.iter().filter(|step| step.live > 0).map(|step| (&step.journey, step.version));
            // A retry or a resend outlives its enrolment.
            let sending = stats.versions.iter().filter(|it| it.pending_message_count > 0);
            let running = enrolled
                .chain(sending.map(|it| (&it.journey, it.version)))
                .filter(|(journey, _)| {
                    !planned.deleted.iter().any(|it| (exit || it.enrolments_exit) && it.name == name_of(journey))
                })
                .filter_map(|(journey, version)| Some((JourneyId::new(journey).ok()?, DefinitionsVersion(version))))
                .collect();
            deadline.run(self.definitions.check_unused(deleted, running)).await??;
        }
        let mut response = if dry_run { planned } else { publish(false).await? };
        for deleted in &mut response.deleted {
            deleted.enrolment_count =
                steps.iter().filter(|step| name_of(&step.journey) == deleted.name).map(|step| step.live).sum();
        }
        Ok(response)
    }
}

fn name_of(journey: &str) -> String {
    format!("Journey/{journey}")
}

fn parse(request: pb::DeleteDefinitionsRequest, by: &AuditActor) -> Result<ApplyRequest, RequestError> {
    let pb::DeleteDefinitionsRequest { workspace, names, running, dry_run, no_wait, tool, .. } = request;
    check_workspace(workspace)?;
    if !(1..=NAMES_MAX).contains(&names.len()) {
        return Err(invalid_field(
            "names",
            format!("has {} entries: expected 1 to {NAMES_MAX} names such as `Journey/welcome`", names.len()),
        ));
    }
    let split = |name: &String| {
        let (kind, id) = name.split_once('/').filter(|(kind, id)| !kind.is_empty() && !id.is_empty())?;
        Some((kind.to_owned(), id.to_owned()))
    };
    let names = names.iter().map(split).collect::<Option<_>>();
    let names =
        names.ok_or_else(|| invalid_field("names", "each name must be a kind and an id, such as `Journey/welcome`"))?;
    let exit = parse_exit_running(running)?;
    Ok(ApplyRequest {
        dry_run,
        wait: !no_wait,
        by: by.clone(),
        tool: parse_tool(tool)?,
        delete: DeleteSelection::Named(names),
        exit,
        let_finish: running == i32::from(pb::Running::Pin),
        ..ApplyRequest::default()
    })
}
