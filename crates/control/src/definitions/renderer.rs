//! Renders messages with the templates of their version. A template is compiled when it is first needed, and versions
//! in which it is the same share it.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use baton_journey::library::DefinitionsLibrary;
use baton_model::conversation::AGENT_REPLY_ID;
use baton_model::ids::DefinitionsVersion;
use baton_model::selection::FieldSelection;
use baton_model::text_id::TemplateId;
use baton_model::value::Fields;
use baton_ports::channel::{
    EmailExtras, EmailMessage, MessageFormat, MessageRenderer, RenderError, RenderRequest, RenderedMessage,
    ShortMessage,
};
use baton_templates::TemplateSet;

use super::template_sources::template_source;

/// One template's compiled form in each version of the documents.
type TemplateVersions = BTreeMap<DefinitionsVersion, Arc<TemplateSet>>;

/// The compiled templates of the versions that are in memory.
pub(super) struct VersionedRenderer {
    library: Arc<RwLock<Arc<DefinitionsLibrary>>>,
    compiled: RwLock<BTreeMap<TemplateId, TemplateVersions>>,
}

impl VersionedRenderer {
    pub(super) fn new(library: Arc<RwLock<Arc<DefinitionsLibrary>>>) -> Self {
        Self { library, compiled: RwLock::default() }
    }

    /// Drops the templates of the versions that `library` has unloaded.
    pub(super) fn retain_loaded(&self, library: &DefinitionsLibrary) {
        self.compiled.write().unwrap_or_else(PoisonError::into_inner).retain(|_, versions| {
            versions.retain(|version, _| library.is_loaded(*version));
            !versions.is_empty()
        });
    }

    fn compiled(&self, id: &TemplateId, version: DefinitionsVersion) -> Result<Arc<TemplateSet>, RenderError> {
        let neighbours: Vec<Arc<TemplateSet>> =
            match self.compiled.read().unwrap_or_else(PoisonError::into_inner).get(id) {
                Some(versions) if versions.contains_key(&version) => return Ok(Arc::clone(&versions[&version])),
                Some(versions) => {
                    let around = [versions.range(..version).next_back(), versions.range(version..).next()];
                    around.into_iter().flatten().map(|(_, set)| Arc::clone(set)).collect()
                }
                None => Vec::new(),
            };
        let library = Arc::clone(&self.library.read().unwrap_or_else(PoisonError::into_inner));
        let loaded = library.load(version).inspect_err(|error| tracing::error!(%error, "failed to render a message"));
        let definitions = loaded.ok().flatten().ok_or(RenderError::UnknownVersion { version })?;
        let source = |id: &TemplateId| template_source(definitions, id);
        let shared = neighbours.into_iter().find(|set| set.is_compiled_from(&source));
        let set = shared.unwrap_or_else(|| Arc::new(TemplateSet::for_template(id, &source)));
        let mut compiled = self.compiled.write().unwrap_or_else(PoisonError::into_inner);
        compiled.entry(id.clone()).or_default().insert(version, Arc::clone(&set));
        Ok(set)
    }
}

impl MessageRenderer for VersionedRenderer {
    fn variables_used(&self, version: DefinitionsVersion, template: &TemplateId) -> FieldSelection {
        if template.as_str() == AGENT_REPLY_ID {
            let mut reads = FieldSelection::default();
            reads.add(["context"]);
            return reads;
        }
        self.compiled(template, version).map_or(FieldSelection::All, |set| set.reads(template))
    }

    fn render(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError> {
        if request.template.as_str() == AGENT_REPLY_ID {
            return Ok(render_reply(request));
        }
        self.compiled(&request.template, request.version)?.render(request)
    }
}

/// Renders a support agent's reply from the properties of its event. The text is never interpreted as a template.
fn render_reply(request: &RenderRequest) -> RenderedMessage {
    let property = |name: &str| Some(request.variables.context.get(name)?.as_str()?.to_owned());
    let to = request.to.clone();
    if matches!(request.form, MessageFormat::Note) {
        return RenderedMessage::Note(ShortMessage {
            to,
            title: None,
            body: property("text").unwrap_or_default(),
            data: Fields::new(),
            hosted_template: None,
        });
    }
    let headers = [("In-Reply-To", "in_reply_to"), ("References", "references")]
        .into_iter()
        .filter_map(|(header, name)| Some((header.to_owned(), property(name)?)));
    RenderedMessage::Email(EmailMessage {
        from: property("from"),
        reply_to: property("reply_to"),
        to,
        unsubscribe: None,
        subject: property("subject").unwrap_or_default(),
        text: property("text"),
        html: None,
        extras: Box::new(EmailExtras { headers: headers.collect(), ..EmailExtras::default() }),
    })
}
