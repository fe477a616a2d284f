//! `baton.v1.DraftService`. The leader of the system group answers all calls, and compares revisions while it is the
//! sole writer.

use baton_model::access::{AccessRequirement, Role};
use baton_model::printable::one_line;
use baton_ports::errors::{ClusterError, DefinitionsError};
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::RpcError;
use baton_storage::records::drafts;
use baton_wire::credential::principal;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::draft_service_client::DraftServiceClient;
use baton_wire::proposal::{decode, encode};
use tonic::{Request, Response, Status};

use crate::definitions::DefinitionService;

/// Every node stores all drafts, and each save writes a whole one. A save that exceeds one of these limits is refused.
const DRAFTS_MAX: usize = 200;
const FILES_MAX: usize = 50;
const BYTES_MAX: usize = 256 << 10;
const NAME_BYTES_MAX: usize = 200;

const TITLE_CHARS_MAX: usize = 100;

/// When no more drafts fit, a new one replaces the oldest, provided that it has not been saved for this long.
const ABANDONED_AFTER_DAYS: i64 = 30;

pub(crate) struct DraftService(pub(crate) DefinitionService);

#[baton_macros::grpc_service]
impl pb::draft_service_server::DraftService for DraftService {
    async fn list(&self, request: Request<pb::ListDraftsRequest>) -> Result<Response<pb::ListDraftsResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_| async {
            self.catch_up().await?;
            Ok(pb::ListDraftsResponse { drafts: self.all().await? })
        };
        self.0.forwarder.serve_on_system_leader(request, here, method!(DraftServiceClient::list)).await
    }

    async fn get(&self, request: Request<pb::GetDraftRequest>) -> Result<Response<pb::Draft>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |pb::GetDraftRequest { name, .. }| async move {
            self.catch_up().await?;
            Ok(self.stored(&name).await?.ok_or(DefinitionsError::NotFound { kind: "Draft".to_owned(), id: name })?)
        };
        self.0.forwarder.serve_on_system_leader(request, here, method!(DraftServiceClient::get)).await
    }

    async fn save(
        &self,
        request: Request<pb::SaveDraftRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Draft>, Status> {
        request.get_mut().protect_others |= !AdmittedCall::allows(&request, AccessRequirement::OneOf(&[Role::Author]));
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request| self.save_here(request, by);
        self.0.forwarder.serve_on_system_leader(request, here, method!(DraftServiceClient::save)).await
    }
}

impl DraftService {
    /// Waits until this node has applied all earlier writes. A newly elected leader may still lack the last save that
    /// its predecessor acknowledged.
    async fn catch_up(&self) -> Result<(), ClusterError> {
        self.0.system.writer().await.map(drop).map_err(ClusterError::unavailable)
    }

    async fn all(&self) -> Result<Vec<pb::Draft>, ClusterError> {
        let summary =
            |row: Vec<u8>| decode(&row).map(|it| pb::Draft { files: Vec::new(), previous_files: Vec::new(), ..it });
        let all: Result<Result<_, _>, _> =
            self.0.system.read(move |records| drafts::all(records).map(|row| row.map(summary)).collect()).await;
        all.map_err(ClusterError::unavailable)?.map_err(ClusterError::unavailable)
    }

    async fn stored(&self, name: &str) -> Result<Option<pb::Draft>, RpcError> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(invalid_field(
                "name",
                format!("expected 1 to {NAME_BYTES_MAX} bytes, such as `Journey/welcome`"),
            )
            .into());
        }
        let name = name.to_owned();
        let row =
            self.0.system.read(move |records| drafts::read(records, &name)).await.map_err(ClusterError::unavailable)?;
        Ok(row.map(|row| decode(&row)).transpose().map_err(ClusterError::unavailable)?)
    }

    async fn save_here(&self, request: pb::SaveDraftRequest, by: &AuditActor) -> Result<pb::Draft, RpcError> {
        let pb::SaveDraftRequest { name, revision, files, base_version, protect_others, .. } = request;
        let editor = by.to_string();
        check_size(&files)?;
        if !files.is_empty() {
            self.0.check_disk()?;
        }
        let mut writer = self.0.system.writer().await.map_err(ClusterError::unavailable)?;
        let before = self.stored(&name).await?.unwrap_or_default();
        // This also handles the retry of a save whose response was lost.
        if before.files == files && (files.is_empty() || before.base_version == base_version) {
            return Ok(before);
        }
        if before.revision != revision {
            return Err(
                DefinitionsError::DraftChanged { editor: (before.revision > 0).then_some(before.editor) }.into()
            );
        }
        let has_other_editors = revision > 0 && !is_own(&before, by);
        if protect_others && has_other_editors && files.is_empty() {
            return Err(ClusterError::refused(
                "somebody else has worked on this draft, so only an `author` can delete it",
            )
            .into());
        }
        let abandoned = if revision == 0 { self.draft_to_evict(protect_others.then_some(by)).await? } else { None };
        // A draft that is deleted and created again must not repeat a revision.
        let revision = self.0.clock.wall_now().as_microsecond().unsigned_abs().max(revision + 1);
        let update_time = Some(instant::to_pb(self.0.clock.now()));
        // Otherwise two saves would remove the other person's version just as a deletion would.
        let keeps_previous = protect_others && has_other_editors && principal(&before.editor) == principal(&editor);
        let previous_files = if keeps_previous { before.previous_files } else { before.files };
        let draft = pb::Draft {
            name,
            revision,
            files,
            base_version,
            editor,
            update_time,
            previous_files,
            has_other_editors,
            title: one_line(&request.title, TITLE_CHARS_MAX),
        };
        let row = drafts::write(&draft.name, (!draft.files.is_empty()).then(|| encode(&draft)));
        let rows = abandoned.map(|name| drafts::write(&name, None)).into_iter().chain([row]).collect();
        writer.write(rows, writer.version()).await.map_err(ClusterError::unavailable)?;
        Ok(draft)
    }

    /// The name of the draft that must make room for a new one, if any must.
    async fn draft_to_evict(&self, only_of: Option<&AuditActor>) -> Result<Option<String>, ClusterError> {
        let all = self.all().await?;
        if all.len() < DRAFTS_MAX {
            return Ok(None);
        }
        let limit = self.0.clock.now().as_second() - ABANDONED_AFTER_DAYS * 86_400;
        let replaceable = all.into_iter().filter(|draft| only_of.is_none_or(|by| is_own(draft, by)));
        match replaceable.map(|draft| (draft.update_time.unwrap_or_default().seconds, draft.name)).min() {
            Some((saved, name)) if saved <= limit => Ok(Some(name)),
            _ => Err(ClusterError::refused(format!(
                "{DRAFTS_MAX} drafts exist, all saved in the last {ABANDONED_AFTER_DAYS} days: publish or discard some of them"
            ))),
        }
    }
}

fn check_size(files: &[pb::DocumentFile]) -> Result<(), RequestError> {
    if files.len() > FILES_MAX || files.iter().map(|file| file.name.len() + file.text.len()).sum::<usize>() > BYTES_MAX
    {
        return Err(invalid_field(
            "files",
            format!("a draft can have {FILES_MAX} files with {} KiB in total", BYTES_MAX >> 10),
        ));
    }
    Ok(())
}

fn is_own(draft: &pb::Draft, by: &AuditActor) -> bool {
    !draft.has_other_editors && principal(&draft.editor) == principal(by.as_str())
}
