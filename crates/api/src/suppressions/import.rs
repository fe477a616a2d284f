//! Imports entries into the suppression list, and undoes imports.

use baton_control::suppression::imports::{ImportEffect, UndoProgress};
use baton_model::audit::AuditChange;
use baton_model::printable::one_line;
use baton_model::suppression::SuppressionScope;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::page;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, validate_reason};
use baton_rpc::status::RpcError;
use baton_storage::records::suppression_list::ListKey;
use baton_wire::pb::v1 as pb;

use super::{SuppressionService, TEXT_BYTES_MAX, parse};

impl SuppressionService {
    pub(super) async fn import_here(
        &self,
        request: pb::ImportSuppressionsRequest,
        by: &AuditActor,
    ) -> Result<pb::ImportSuppressionsResponse, RpcError> {
        let pb::ImportSuppressionsRequest { workspace, suppressions, name, dry_run, .. } = request;
        check_workspace(workspace)?;
        let name = import_name(&name)?;
        let mut response = pb::ImportSuppressionsResponse::default();
        let mut accepted = Vec::new();
        for (index, suppression) in (0..).zip(suppressions) {
            let statements = parse(suppression).map_err(|error| error.to_string()).and_then(|entry| {
                response.warnings.extend(self.unknown_topic(&entry.scope));
                self.statements(entry, &name, by).map_err(|message| format!("address: {message}"))
            });
            match statements {
                Ok(statements) => accepted.push(statements),
                Err(message) => response.rejected.push(pb::RejectedSuppression { index, message }),
            }
        }
        response.warnings.dedup();
        if !dry_run {
            if self.readiness.disk_is_low() {
                return Err(ClusterError::unavailable("the disk is almost full").into());
            }
            self.audit_import(&name, by).await?;
        }
        let mut effects =
            self.list.import(accepted.concat(), &name, dry_run).await.map_err(ClusterError::from)?.into_iter();
        // A phone number has a statement for each type of channel.
        for effect in accepted.iter().filter_map(|statements| effects.by_ref().take(statements.len()).max()) {
            response.changed += u32::from(effect == ImportEffect::Activated);
            response.lifts_kept += u32::from(effect == ImportEffect::LiftKept);
        }
        Ok(response)
    }

    pub(super) async fn undo_here(
        &self,
        request: pb::UndoSuppressionImportRequest,
        by: &AuditActor,
    ) -> Result<pb::UndoSuppressionImportResponse, RpcError> {
        check_workspace(request.workspace)?;
        let name = import_name(&request.name)?;
        let reason = validate_reason(request.reason)?;
        let verb = format!("undo {name}");
        let after = page::decode_token(&verb, &request.page_token)?
            .map(|key| key.parse().map_err(|_| page::invalid_token()))
            .transpose()?;
        if after.is_none() {
            self.audit_list(&verb, by, vec![AuditChange { what: name.clone(), before: String::new(), after: reason }])
                .await?;
        }
        let UndoProgress { removed, kept, next } =
            self.list.undo_import(&name, after.map(ListKey)).await.map_err(ClusterError::from)?;
        let next_page_token = next.map_or_default(|key| page::encode_token(&verb, &key.0.to_string()));
        Ok(pb::UndoSuppressionImportResponse { removed, kept, next_page_token })
    }

    fn unknown_topic(&self, scope: &SuppressionScope) -> Option<String> {
        let SuppressionScope::Topic(topic) = scope else { return None };
        let library = self.definitions.newest();
        let taxonomy = &library.current().taxonomy;
        let is_known = taxonomy.topics.contains_key(topic) || taxonomy.is_topic_on_channel(topic.as_str());
        (!is_known).then(|| format!("the topic `{topic}` is not published, so its entries stop no message yet"))
    }
}

pub(crate) fn import_name(name: &str) -> Result<String, RequestError> {
    if name.is_empty() || name.len() > TEXT_BYTES_MAX {
        return Err(invalid_field(
            "name",
            format!("must be 1 to {TEXT_BYTES_MAX} bytes long: specify the name of the file"),
        ));
    }
    Ok(one_line(name, TEXT_BYTES_MAX))
}
