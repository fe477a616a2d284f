//! Lists the edits that a source of documents has not seen, from this node's copy of the documents.

use baton_control::definitions::document_source::DocumentSource;
use baton_model::format::DataFormat;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::page;
use baton_rpc::request::check_workspace;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use tonic::Request;

use super::DefinitionService;

/// The name of the list in its page tokens.
const LIST: &str = "edits";

impl DefinitionService {
    pub(super) async fn list_unseen_edits(
        &self,
        request: Request<pb::ListEditsRequest>,
    ) -> Result<pb::ListEditsResponse, RpcError> {
        let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
        let pb::ListEditsRequest { workspace, source, names, page_size, page_token } = request.into_inner();
        check_workspace(workspace)?;
        let source = DocumentSource::parse(source.unwrap_or_default(), &[])?;
        let size = page::size(page_size)?;
        let after = page::decode_token(LIST, &page_token)?;
        self.system.check_format(DataFormat::AUTHORSHIP)?;
        let version = self.definitions.version();
        let edits = self.definitions.unseen_edits(source, names.into_iter().collect(), version, after, size + 1);
        let mut edits = deadline.run(edits).await??;
        let has_more = edits.len() > size;
        edits.truncate(size);
        let last = edits.last().and_then(|last| last.edit.as_ref()).filter(|_| has_more);
        let next_page_token =
            last.map_or_default(|last| page::encode_token(LIST, &format!("{}/{}", last.kind, last.id)));
        Ok(pb::ListEditsResponse { edits, next_page_token, version: version.0 })
    }
}
