//! The templates of one published set of documents, compiled.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::template::{Texts, Variant};
use baton_model::ids::DefinitionsVersion;
use baton_model::language::Language;
use baton_model::selection::FieldSelection;
use baton_model::text_id::TemplateId;
use baton_ports::channel::{RenderError, RenderRequest, RenderedMessage, TemplateVariables};
use baton_ports::preview::MessagePreview;

use crate::mjml::{self, Shape};
use crate::names::Declared;
use crate::page::Page;
use crate::part::Part;
use crate::parts::{PartOf, Template};
use crate::reads::Reads;
use crate::render::scope::Roots;
use crate::sharing::{self, Needs, given};
use crate::syntax::node::Body;
use crate::value::Value;
use crate::{html, links};

/// A template as its author wrote it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateSource {
    /// Its id.
    pub id: TemplateId,
    /// For everybody in whose language there are no others.
    pub texts: Texts,
    /// By language.
    pub languages: BTreeMap<Language, Variant>,
    /// The variables that it declares.
    pub variables: BTreeSet<String>,
    /// Texts that documents give its variables as they are. Markup in them is their author's, that in any other value is escaped.
    pub written: BTreeSet<String>,
}

/// What is wrong with a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{part} of template `{template}`, line {line}, column {column}: {reason}")]
pub struct CompileError {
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
    pub(crate) templates: BTreeMap<TemplateId, Result<Template, CompileError>>,
    errors: Vec<CompileError>,
}

impl TemplateSet {
    /// Compiles a set. What has [errors](Self::errors) is not to be published; a set that is published already can be used all the same: a
    /// message whose template cannot be read fails, the others go out.
    pub fn compile(sources: impl IntoIterator<Item = TemplateSource>) -> Self {
        let mut set = Self::parse(sources);
        set.errors.extend(check(&set.templates));
        set
    }

    /// Compiles a published set without checking it again.
    pub fn parse(sources: impl IntoIterator<Item = TemplateSource>) -> Self {
        let mut errors = Vec::new();
        let templates =
            sources.into_iter().map(|source| (source.id.clone(), Template::new(source, &mut errors))).collect();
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
                let template = Template::new(source, &mut set.errors);
                next.extend(template.iter().flat_map(rendered).cloned());
                set.templates.insert(id, template);
            }
        }
        set
    }

    /// Whether the set is complete, and `source` has each of its templates exactly as it was compiled.
    pub fn is_compiled_from(&self, source: &dyn Fn(&TemplateId) -> Option<TemplateSource>) -> bool {
        let is_same = |template: &Template| {
            source(&template.source.id).as_ref() == Some(&template.source)
                && rendered(template).all(|id| self.templates.contains_key(id))
        };
        !self.templates.is_empty() && self.templates.values().all(|template| template.as_ref().is_ok_and(is_same))
    }

    /// Everything that is wrong with the set.
    pub fn errors(&self) -> &[CompileError] {
        &self.errors
    }

    /// Renders the message that `request` asks for.
    pub fn render(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError> {
        self.page(request)?.message(request)
    }

    /// The message that `request` asks for, with everything that is missing.
    pub fn preview(&self, request: &RenderRequest) -> Result<MessagePreview, RenderError> {
        Ok(self.page(request)?.preview(request))
    }

    /// The variables that a template may read.
    pub fn reads(&self, template: &TemplateId) -> FieldSelection {
        Reads::with_rendered(template, |id| Some(&self.templates.get(id)?.as_ref().ok()?.reads))
    }

    fn page<'a>(&'a self, request: &'a RenderRequest) -> Result<Page<'a>, RenderError> {
        let RenderRequest { version, template, language, unsubscribe, variables, .. } = request;
        match self.templates.get(template) {
            Some(Ok(template)) => {
                let language = template.language(language.as_ref());
                Ok(Page { set: self, template, language, unsubscribe: unsubscribe.as_deref(), variables })
            }
            Some(Err(error)) => {
                let part = error.part.clone();
                let reason = error.reason.clone();
                Err(RenderError::Failed { template: template.clone(), part, reason })
            }
            None => Err(unknown_template(template, *version)),
        }
    }

    /// What a template renders of another one, in its own language.
    pub(crate) fn shared(&self, id: &TemplateId, language: Option<&Language>, part: Part) -> Option<&Body> {
        self.templates.get(id)?.as_ref().ok()?.shared(language, part)
    }

    /// Whether a template prints `unsubscribe_url` in each message of a language, so that one without a topic can never be written.
    pub fn prints_link(&self, id: &TemplateId) -> bool {
        let Some(Ok(template)) = self.templates.get(id) else { return false };
        template.all().any(|PartOf { language, compiled, .. }| {
            let mut seen = BTreeSet::new();
            let mut next = vec![&compiled.body];
            while let Some(body) = next.pop() {
                if links::prints_link(body) {
                    return true;
                }
                let others = links::rendered(body).filter(|id| seen.insert(*id));
                next.extend(others.filter_map(|id| self.shared(id, language, compiled.part)));
            }
            false
        })
    }
}

/// The templates that any part of this one renders.
fn rendered(template: &Template) -> impl Iterator<Item = &TemplateId> {
    template.all().flat_map(|part| Needs::new(&part.compiled.body).templates())
}

/// What those templates that can be read would never render.
fn check(templates: &BTreeMap<TemplateId, Result<Template, CompileError>>) -> Vec<CompileError> {
    let parts = templates.values().filter_map(|template| template.as_ref().ok()).flat_map(Template::all);
    let parts: Vec<_> = parts.map(|part| (Needs::new(&part.compiled.body), part)).collect();
    let shared: BTreeMap<_, _> =
        parts.iter().map(|(needs, part)| ((&part.of.id, part.language, part.compiled.part), needs)).collect();
    let given = given(parts.iter().map(|(needs, _)| needs));
    let mut errors = Vec::new();
    for (needs, PartOf { of, language, compiled }) in &parts {
        let part = compiled.part;
        let others = |id: &TemplateId| {
            let other = templates.get(id)?;
            let language = other.as_ref().ok().and_then(|other| other.language(*language));
            Some(part.shared().iter().find_map(|part| shared.get(&(id, language, *part))).copied())
        };
        let nothing = BTreeSet::new();
        let given = given.get(&of.id).unwrap_or(&nothing);
        let mut faults = compiled.check(Declared { variables: &of.variables, given });
        faults.extend(sharing::check(of, needs, part, &others));
        if part == Part::Mjml && faults.is_empty() {
            // Without a subject it is never a mail by itself.
            let shape = if of.texts_in(*language).subject.is_some() { Shape::Mail } else { Shape::Piece };
            let bodies = |id: &TemplateId| templates.get(id)?.as_ref().ok()?.shared(*language, part);
            faults.extend(mjml::check(&compiled.body, &bodies, shape).err());
        }
        errors.extend(faults.into_iter().map(|fault| of.error(*language, part, fault)));
    }
    errors
}

fn unknown_template(template: &TemplateId, version: DefinitionsVersion) -> RenderError {
    RenderError::UnknownTemplate { template: template.clone(), version }
}

/// What a template sees, without anything that would pass for an author's markup.
pub(crate) fn roots(variables: &TemplateVariables) -> Roots {
    let TemplateVariables { customer, event, context, vars, message } = variables;
    let roots = [("customer", customer), ("event", event), ("context", context), ("vars", vars), ("message", message)];
    let mut values: BTreeMap<_, _> =
        roots.into_iter().map(|(name, fields)| (name, Value::map(fields, &html::cleaned))).collect();
    let now = values["message"].field("time");
    values.extend(now.clone().map(|now| ("now", now)));
    Roots { values, now }
}

#[cfg(test)]
mod tests;
