//! The templates of one published set of documents, compiled.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::template::{TemplateContent, TemplateTranslation};
use baton_model::ids::DefinitionsVersion;
use baton_model::language::Language;
use baton_model::selection::FieldSelection;
use baton_model::text_id::TemplateId;
use baton_model::value::Value;
use baton_ports::channel::{RenderError, RenderRequest, RenderedMessage, TemplateVariables};
use baton_ports::preview::MessagePreview;

use crate::compiled_template::{CompiledTemplate, TemplatePart};
use crate::message_builder::MessageBuilder;
use crate::mjml::{self, MjmlShape};
use crate::names::DeclaredNames;
use crate::part::MessagePart;
use crate::reads::TemplateReads;
use crate::render::scope::GlobalVariables;
use crate::sharing::{self, TemplateDependencies, arguments_by_template};
use crate::syntax::node::LiquidBody;
use crate::value::LiquidValue;
use crate::{html, links};

/// A template as its author wrote it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateSource {
    /// Its id.
    pub id: TemplateId,
    /// The default content, for customers whose language has no translation.
    pub content: TemplateContent,
    /// The translations.
    pub languages: BTreeMap<Language, TemplateTranslation>,
    /// The variables that it declares.
    pub variables: BTreeSet<String>,
    /// The literal strings that documents supply for its variables. HTML in them is trusted, while HTML in any other
    /// value is escaped.
    pub trusted_literals: BTreeSet<String>,
}

/// What is wrong with a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{part} of template `{template}`, line {line}, column {column}: {reason}")]
pub struct TemplateCompileError {
    /// The template.
    pub template: TemplateId,
    /// The part, as its field is named, such as `text` or `languages.de.text`.
    pub part: String,
    /// The line within the part, from 1. It is 0 if the part is a block.
    pub line: usize,
    /// In characters, from 1.
    pub column: usize,
    /// What is wrong and what to write instead.
    pub reason: String,
}

/// Every template of one version, ready to render.
#[derive(Debug, Default)]
pub struct TemplateSet {
    pub(crate) templates: BTreeMap<TemplateId, Result<CompiledTemplate, TemplateCompileError>>,
    errors: Vec<TemplateCompileError>,
}

impl TemplateSet {
    /// Compiles and checks a set. A set with [errors](Self::errors) must not be published. One that is already
    /// published is still usable: only messages whose template cannot be parsed fail.
    pub fn compile(sources: impl IntoIterator<Item = TemplateSource>) -> Self {
        let mut set = Self::parse(sources);
        set.errors.extend(check(&set.templates));
        set
    }

    /// Compiles a published set without checking it again.
    pub fn parse(sources: impl IntoIterator<Item = TemplateSource>) -> Self {
        let mut errors = Vec::new();
        let templates =
            sources.into_iter().map(|source| (source.id.clone(), CompiledTemplate::new(source, &mut errors))).collect();
        Self { templates, errors }
    }

    /// Compiles one template of a published set and the templates that it renders, without checking them again.
    pub fn for_template(id: &TemplateId, source: &dyn Fn(&TemplateId) -> Option<TemplateSource>) -> Self {
        let mut set = Self::default();
        let mut next = vec![id.clone()];
        while let Some(id) = next.pop() {
            if !set.templates.contains_key(&id)
                && let Some(source) = source(&id)
            {
                let template = CompiledTemplate::new(source, &mut set.errors);
                next.extend(template.iter().flat_map(included_templates).cloned());
                set.templates.insert(id, template);
            }
        }
        set
    }

    /// Whether the set is complete, and `source` has each of its templates exactly as it was compiled.
    pub fn is_compiled_from(&self, source: &dyn Fn(&TemplateId) -> Option<TemplateSource>) -> bool {
        let is_same = |template: &CompiledTemplate| {
            source(&template.source.id).as_ref() == Some(&template.source)
                && included_templates(template).all(|id| self.templates.contains_key(id))
        };
        !self.templates.is_empty() && self.templates.values().all(|template| template.as_ref().is_ok_and(is_same))
    }

    /// Everything that is wrong with the set.
    pub fn errors(&self) -> &[TemplateCompileError] {
        &self.errors
    }

    /// Renders the requested message.
    pub fn render(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError> {
        self.message_builder(request)?.message(request)
    }

    /// Renders a preview of the requested message, and lists its missing values.
    pub fn preview(&self, request: &RenderRequest) -> Result<MessagePreview, RenderError> {
        Ok(self.message_builder(request)?.preview(request))
    }

    /// The variables that a template may read.
    pub fn reads(&self, template: &TemplateId) -> FieldSelection {
        TemplateReads::with_rendered(template, |id| Some(&self.templates.get(id)?.as_ref().ok()?.reads))
    }

    fn message_builder<'a>(&'a self, request: &'a RenderRequest) -> Result<MessageBuilder<'a>, RenderError> {
        let RenderRequest { version, template, language, unsubscribe, variables, .. } = request;
        match self.templates.get(template) {
            Some(Ok(template)) => {
                let recipient_language = language.as_ref();
                let language = template.language(recipient_language);
                Ok(MessageBuilder {
                    set: self,
                    template,
                    language,
                    recipient_language,
                    unsubscribe: unsubscribe.as_deref(),
                    variables,
                })
            }
            Some(Err(error)) => {
                let part = error.part.clone();
                let reason = error.reason.clone();
                Err(RenderError::Failed { template: template.clone(), part, reason })
            }
            None => Err(unknown_template(template, *version)),
        }
    }

    /// Returns the body that a `render` tag inserts from the template `id`, for the calling template's language and
    /// part.
    pub(crate) fn included_body(
        &self,
        id: &TemplateId,
        language: Option<&Language>,
        part: MessagePart,
    ) -> Option<&LiquidBody> {
        self.templates.get(id)?.as_ref().ok()?.included_body(language, part)
    }

    /// Whether a template always prints `unsubscribe_url` in some language, so that a message without a topic could
    /// never be rendered in it.
    pub fn prints_link(&self, id: &TemplateId) -> bool {
        let Some(Ok(template)) = self.templates.get(id) else { return false };
        template.all_parts().any(|TemplatePart { language, compiled, .. }| {
            let mut seen = BTreeSet::new();
            let mut next = vec![&compiled.body];
            while let Some(body) = next.pop() {
                if links::prints_link(body) {
                    return true;
                }
                let others = links::always_included(body).filter(|id| seen.insert(*id));
                next.extend(others.filter_map(|id| self.included_body(id, language, compiled.part)));
            }
            false
        })
    }
}

/// The templates that any part of this one renders.
fn included_templates(template: &CompiledTemplate) -> impl Iterator<Item = &TemplateId> {
    template.all_parts().flat_map(|part| TemplateDependencies::new(&part.compiled.body).templates())
}

/// Checks the successfully parsed templates for errors that would prevent rendering.
fn check(
    templates: &BTreeMap<TemplateId, Result<CompiledTemplate, TemplateCompileError>>,
) -> Vec<TemplateCompileError> {
    let parts = templates.values().filter_map(|template| template.as_ref().ok()).flat_map(CompiledTemplate::all_parts);
    let parts: Vec<_> = parts.map(|part| (TemplateDependencies::new(&part.compiled.body), part)).collect();
    let shared: BTreeMap<_, _> =
        parts.iter().map(|(needs, part)| ((&part.template.id, part.language, part.compiled.part), needs)).collect();
    let given = arguments_by_template(parts.iter().map(|(needs, _)| needs));
    let mut errors = Vec::new();
    for (needs, TemplatePart { template: owner, language, compiled }) in &parts {
        let part = compiled.part;
        let others = |id: &TemplateId| {
            let other = templates.get(id)?;
            let language = other.as_ref().ok().and_then(|other| other.language(*language));
            Some(part.includable_parts().iter().find_map(|part| shared.get(&(id, language, *part))).copied())
        };
        let nothing = BTreeSet::new();
        let given = given.get(&owner.id).unwrap_or(&nothing);
        let mut faults = compiled.check(DeclaredNames { variables: &owner.variables, arguments: given });
        faults.extend(sharing::check(owner, needs, part, &others));
        if part == MessagePart::Mjml && faults.is_empty() {
            // Without a subject, the template can only be a fragment of another email.
            let shape =
                if owner.content_in(*language).subject.is_some() { MjmlShape::Email } else { MjmlShape::Fragment };
            let bodies = |id: &TemplateId| templates.get(id)?.as_ref().ok()?.included_body(*language, part);
            faults.extend(mjml::check(&compiled.body, &bodies, shape).err());
        }
        errors.extend(faults.into_iter().map(|error| owner.error(*language, part, error)));
    }
    errors
}

fn unknown_template(template: &TemplateId, version: DefinitionsVersion) -> RenderError {
    RenderError::UnknownTemplate { template: template.clone(), version }
}

/// Converts the variables for rendering, and removes any characters that could pass for trusted markup.
/// `language` replaces that of the default content in `message`.
pub(crate) fn roots(variables: &TemplateVariables, language: Option<&str>) -> GlobalVariables {
    let TemplateVariables { customer, event, context, vars, message } = variables;
    let translated = language.map(|language| {
        let mut message = message.clone();
        message.insert("language".to_owned(), Value::from(language));
        message
    });
    let message = translated.as_ref().unwrap_or(message);
    let roots = [("customer", customer), ("event", event), ("context", context), ("vars", vars), ("message", message)];
    let mut values: BTreeMap<_, _> =
        roots.into_iter().map(|(name, fields)| (name, LiquidValue::map(fields, &html::strip_marks))).collect();
    let now = values["message"].field("time");
    values.extend(now.clone().map(|now| ("now", now)));
    GlobalVariables { values, now, prints_times: false }
}

#[cfg(test)]
mod tests;
