//! `baton.v1.DefinitionService`: publishes documents on the leader of the system group. Reads are served locally,
//! because every node has all documents.

mod deleting;
mod preview;
mod publishing;
mod roll_out;
mod test_messages;
mod unseen_edits;

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::definitions::document_source::DocumentSource;
use baton_control::definitions::requests::{
    ApplyReport, ApplyRequest, DeleteSelection, DocumentChange, DocumentView, PublishConsequences, change_to_pb,
    document_to_pb,
};
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_delivery::courier::NodeCourier;
use baton_delivery::items::CatalogItems;
use baton_delivery::links::MessageLinks;
use baton_journey::document::DocumentKind;
use baton_journey::references::{DocumentKey, parse_document_key};
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_ports::clock::Clock;
use baton_ports::errors::DefinitionsError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::forward::Forwarder;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::status::document_errors::document_error_to_pb;
use baton_rpc::status::{RpcError, grpc_response};
use baton_rpc::{method, page};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::definition_service_client::DefinitionServiceClient;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::shards::LocalShards;
use tonic::{Request, Response, Status};

use crate::journeys::JourneyService;

/// The longest name of a tool, because it is stored with each revision. A request with a longer one is refused.
const TOOL_BYTES_MAX: usize = 100;

pub(crate) struct DefinitionService {
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) readiness: Arc<NodeReadiness>,
    pub(crate) shards: Arc<LocalShards>,
    /// Queries all nodes, even for a call that was forwarded to this one.
    pub(crate) journeys: JourneyService,
    pub(crate) items: Arc<CatalogItems>,
    pub(crate) links: MessageLinks,
    pub(crate) courier: NodeCourier,
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::definition_service_server::DefinitionService for DefinitionService {
    async fn apply(
        &self,
        request: Request<pb::ApplyRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ApplyResponse>, Status> {
        grpc_response(async {
            // Waiting for every shard takes as long as the slowest takes to find a leader.
            let deadline = CallDeadline::from_metadata(request.metadata(), SCAN_TIMEOUT_MAX)?;
            let request = request.into_inner();
            let publish = |dry_run| {
                let here = |request| self.publish_here(parse_apply(request, by));
                let request = pb::ApplyRequest { dry_run, ..request.clone() };
                self.forwarder.call_system_leader(deadline, request, here, method!(DefinitionServiceClient::apply))
            };
            if !request.prune {
                return publish(request.dry_run).await;
            }
            // A leader of the last release would delete the documents of every source.
            self.system.check_format(DataFormat::AUTHORSHIP)?;
            let exit = parse_exit_running(request.running)?;
            Ok(pb::ApplyResponse {
                pruned: true,
                ..self.delete_unused(deadline, request.dry_run, exit, publish).await?
            })
        })
        .await
    }

    async fn delete(
        &self,
        request: Request<pb::DeleteDefinitionsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ApplyResponse>, Status> {
        grpc_response(Box::pin(self.delete_named(request, by))).await
    }

    async fn roll_out(
        &self,
        request: Request<pb::RollOutRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::RollOutResponse>, Status> {
        let here = |_, request| self.roll_out_here(request, by);
        self.forwarder.serve_long_call_on_system_leader(request, here, method!(DefinitionServiceClient::roll_out)).await
    }

    async fn validate(&self, request: Request<pb::ValidateRequest>) -> Result<Response<pb::ValidateResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let pb::ValidateRequest { workspace, files, detailed } = request.into_inner();
            check_workspace(workspace)?;
            let request = ApplyRequest { sources: sources(files)?, dry_run: true, ..ApplyRequest::default() };
            self.check_disk()?;
            let outcome = if detailed {
                deadline.run(self.journeys.dry_run(request)).await?
            } else {
                deadline.run(self.journeys.apply(request)).await?
            };
            let response = match outcome {
                Ok(ApplyReport { changed, consequences, .. }) => {
                    let names = pb::ValidateResponse { changed: names(&changed), ..Default::default() };
                    if detailed {
                        pb::ValidateResponse {
                            changes: changed.into_iter().map(change_to_pb).collect(),
                            warnings: warning_texts(&consequences),
                            warning_details: warning_details(&consequences),
                            messages: consequences.messages,
                            ..names
                        }
                    } else {
                        names
                    }
                }
                Err(DefinitionsError::Invalid { faults }) => pb::ValidateResponse {
                    errors: faults.iter().map(document_error_to_pb).collect(),
                    ..Default::default()
                },
                Err(other) => return Err(other.into()),
            };
            Ok(response)
        })
        .await
    }

    async fn get(&self, request: Request<pb::GetDefinitionRequest>) -> Result<Response<pb::Definition>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let pb::GetDefinitionRequest { workspace, kind, id, version } = request.into_inner();
            check_workspace(workspace)?;
            required("kind", &kind, "`Journey`")?;
            required("id", &id, "`welcome`")?;
            let version = (version != 0).then_some(DefinitionsVersion(version));
            let document = deadline.run(self.definitions.view(kind, id, version)).await?;
            Ok(document_to_pb(document?))
        })
        .await
    }

    async fn list(
        &self,
        request: Request<pb::ListDefinitionsRequest>,
    ) -> Result<Response<pb::ListDefinitionsResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let pb::ListDefinitionsRequest { workspace, kind, page_size, page_token, uses } = request.into_inner();
            check_workspace(workspace)?;
            let size = page::size(page_size)?;
            let list = format!("definitions {kind}{uses}");
            let after = page::decode_token(&list, &page_token)?;
            if !kind.is_empty() && DocumentKind::from_name(&kind).is_none() {
                return Err(DefinitionsError::NotFound { kind, id: "*".to_owned() }.into());
            }
            let library = self.definitions.newest();
            let mut names: Vec<_> = if uses.is_empty() {
                library.current().documents.iter().cloned().collect()
            } else {
                let used = parse_document_key(&uses)
                    .ok_or_else(|| invalid_field("uses", "expected a kind and an id, such as `Segment/buyers`"))?;
                library.current().references.dependents().direct(&used).map(|(user, _)| user.clone()).collect()
            };
            names.retain(|name| kind.is_empty() || name.0.name() == kind);
            let next_page_token = keep_page(&mut names, after.as_deref(), size, &list);
            let mut views =
                deadline.run(self.definitions.named_views(names.clone(), library.current().version)).await??;
            let definitions = names.iter().filter_map(|name| views.remove(name)).map(without_text).collect();
            let mut page = pb::ListDefinitionsResponse { definitions, next_page_token };
            for document in &mut page.definitions {
                let Some(key) = DocumentKind::from_name(&document.kind).map(|kind| (kind, document.id.clone())) else {
                    continue;
                };
                document.name = library.current().names.get(&key).cloned().unwrap_or_default();
                document.part_of =
                    library.current().owners.get(&key).map_or_default(|(kind, id)| format!("{kind}/{id}"));
            }
            Ok(page)
        })
        .await
    }

    async fn list_edits(
        &self,
        request: Request<pb::ListEditsRequest>,
    ) -> Result<Response<pb::ListEditsResponse>, Status> {
        grpc_response(Box::pin(self.list_unseen_edits(request))).await
    }

    async fn preview_template(
        &self,
        request: Request<pb::PreviewTemplateRequest>,
    ) -> Result<Response<pb::TemplatePreview>, Status> {
        self.route_template_preview(request).await
    }

    async fn send_test(
        &self,
        request: Request<pb::SendTestRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::SendTestResponse>, Status> {
        grpc_response(Box::pin(self.send_one_test(request, by))).await
    }
}

impl DefinitionService {
    async fn publish_here(&self, request: Result<ApplyRequest, RequestError>) -> Result<pb::ApplyResponse, RpcError> {
        Ok(report_to_pb(self.publish(request?).await?))
    }
}

fn parse_apply(request: pb::ApplyRequest, by: &AuditActor) -> Result<ApplyRequest, RequestError> {
    let pb::ApplyRequest { workspace, files, running, dry_run, no_wait, edited_version, prune, source, tool, .. } =
        request;
    check_workspace(workspace)?;
    let exit = parse_exit_running(running)?;
    if exit && !prune {
        return Err(invalid_field(
            "running",
            "RUNNING_EXIT applies only to deleted journeys: set `prune`, or omit `running`",
        ));
    }
    if prune && source.is_none() {
        return Err(invalid_field(
            "source",
            "is required with `prune`, which deletes only that source's documents: set it, or upgrade the \
             `baton` command",
        ));
    }
    Ok(ApplyRequest {
        source: source.map(|source| DocumentSource::parse(source, &files)).transpose()?,
        tool: parse_tool(tool)?,
        sources: sources(files)?,
        dry_run,
        wait: !no_wait,
        by: by.clone(),
        base_version: edited_version.map(DefinitionsVersion),
        delete: if prune { DeleteSelection::Prune } else { DeleteSelection::Nothing },
        exit,
        let_finish: running == i32::from(pb::Running::Pin),
        ..ApplyRequest::default()
    })
}

fn parse_tool(tool: String) -> Result<String, RequestError> {
    if tool.len() > TOOL_BYTES_MAX {
        return Err(invalid_field("tool", format!("is too long: expected a name of at most {TOOL_BYTES_MAX} bytes")));
    }
    Ok(tool)
}

/// Whether the enrolments of deleted journeys exit.
fn parse_exit_running(running: i32) -> Result<bool, RequestError> {
    let unknown = |_| {
        invalid_field(
            "running",
            format!("{running} is not a value that this release supports: use RUNNING_PIN, or omit the field"),
        )
    };
    Ok(pb::Running::try_from(running).map_err(unknown)? == pb::Running::Exit)
}

pub(crate) fn sources(files: Vec<pb::DocumentFile>) -> Result<Vec<pb::DocumentFile>, RequestError> {
    if files.is_empty() {
        return Err(invalid_field("files", "is empty: send at least one file that contains documents"));
    }
    Ok(files)
}

fn required(field: &'static str, text: &str, example: &str) -> Result<(), RequestError> {
    if text.is_empty() {
        Err(invalid_field(field, format!("is required: expected a value such as {example}")))
    } else {
        Ok(())
    }
}

fn report_to_pb(report: ApplyReport) -> pb::ApplyResponse {
    pb::ApplyResponse {
        version: report.version.0,
        changed: names(&report.changed),
        unchanged_count: u32::try_from(report.unchanged).unwrap_or(u32::MAX),
        pending_shards: report.pending.into_iter().map(|shard| shard.0).collect(),
        warnings: warning_texts(&report.consequences),
        warning_details: warning_details(&report.consequences),
        deleted: report.deleted,
        pruned: false,
        absent_journeys: report.absent.into_iter().map(without_text).collect(),
    }
}

fn without_text(document: DocumentView) -> pb::Definition {
    pb::Definition { text: String::new(), ..document_to_pb(document) }
}

pub(crate) fn warning_texts(consequences: &PublishConsequences) -> Vec<String> {
    consequences.warnings.iter().map(ToString::to_string).collect()
}

pub(crate) fn warning_details(consequences: &PublishConsequences) -> Vec<pb::DocumentError> {
    consequences.warnings.iter().map(document_error_to_pb).collect()
}

fn names(changed: &[DocumentChange]) -> Vec<String> {
    changed.iter().map(|change| change.name.clone()).collect()
}

/// Reduces `names` to the page that follows `after`, ordered by kind and id. Returns the token of the next page.
fn keep_page(names: &mut Vec<DocumentKey>, after: Option<&str>, size: usize, list: &str) -> String {
    fn order((kind, id): &DocumentKey) -> (&str, &str) {
        (kind.name(), id)
    }
    let after = after.and_then(|after| after.split_once('/'));
    names.retain(|name| Some(order(name)) > after);
    names.sort_by(|one, other| order(one).cmp(&order(other)));
    let has_more = names.len() > size;
    names.truncate(size);
    let last = names.last().filter(|_| has_more);
    last.map_or_default(|(kind, id)| page::encode_token(list, &format!("{kind}/{id}")))
}
