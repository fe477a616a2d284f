//! Reports the documents that need something which this node's configuration lacks, and the stored ones that a publish
//! would refuse.

use baton_journey::document::{Document, DocumentKind};
use baton_journey::publish::stored_refusals;
use baton_journey::text::path::DocumentPath;
use baton_model::diagnostic::DiagnosticCode;
use baton_ports::errors::DocumentDiagnostic;

use super::{CompiledDocuments, DefinitionStore, to_diagnostic};
use crate::settings::history_retention;

impl DefinitionStore {
    /// Describes the stored messages that this node does not send, because of an obstacle to opting out.
    pub fn withheld_messages(&self) -> Vec<String> {
        self.newest().current().withheld_messages(self.has_links, self.clock.now())
    }

    /// Describes the stored documents that would lose a message, or send a wrong one.
    pub fn stored_refusals(&self) -> Vec<String> {
        let history = history_retention(self.system.topology().cluster.as_ref());
        stored_refusals(self.newest().current(), history, self.clock.now())
    }

    pub(super) fn configuration_warnings(
        &self,
        compiled: &CompiledDocuments,
        affected_documents: &[Document],
    ) -> Vec<DocumentDiagnostic> {
        let CompiledDocuments { definitions, templates, .. } = compiled;
        let mut warnings = Vec::new();
        let mut warn = |kind: DocumentKind, id: &str, message: String| {
            let document = affected_documents.iter().find(|document| document.kind == kind && document.id == id);
            warnings.extend(document.map(|document| {
                to_diagnostic(&document.diagnostic(DiagnosticCode::NotConfigured, &DocumentPath::root(), message))
            }));
        };
        if !self.has_links {
            let until = "until `public.url` is configured on the nodes";
            let failing: Vec<_> =
                definitions.templates.keys().filter(|id| templates.prints_link(id)).map(ToString::to_string).collect();
            if let Some(first) = failing.first() {
                warn(
                    DocumentKind::Template,
                    first,
                    format!(
                        "`unsubscribe_url` is used by `{}`: these messages will fail {until}",
                        failing.join("`, `")
                    ),
                );
            }
            for (id, _) in definitions.templates.iter().filter(|(_, template)| template.tracking.is_some()) {
                warn(DocumentKind::Template, id.as_str(), format!("`{id}` will not be tracked {until}"));
            }
            for (id, journey) in &definitions.journeys {
                for (step, _) in
                    journey.messages().filter(|(_, message)| message.question.is_some() || message.confirm.is_some())
                {
                    warn(
                        DocumentKind::Journey,
                        id.as_str(),
                        format!("`{id}/{step}` has no links to answer or confirm {until}"),
                    );
                }
            }
        }
        for (id, sync) in definitions.syncs.iter().filter(|(_, sync)| !self.providers.contains(&sync.target.provider)) {
            warn(
                DocumentKind::Sync,
                id.as_str(),
                format!(
                    "sync `{id}` will fail, because provider `{}` is not configured: add it to `delivery.providers`, or set `to` to one of `{}`",
                    sync.target.provider,
                    self.providers.join("`, `")
                ),
            );
        }
        for (id, source) in &definitions.event_sources {
            if let Some(message) = self.credentials.warning(source) {
                warn(DocumentKind::Source, id.as_str(), message);
            }
        }
        warnings
    }
}
