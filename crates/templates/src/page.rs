//! One message being written: from the parts of a template in one language, and what is known of the customer.

mod options;

use std::collections::BTreeMap;

use baton_journey::template::{Held, Texts};
use baton_model::language::Language;
use baton_model::text_id::TemplateId;
use baton_model::value::Value as Plain;
use baton_ports::channel::{
    EmailMessage, HostedTemplate, MessageFormat, RenderError, RenderRequest, RenderedMessage, ShortMessage,
    TemplateVariables,
};
use baton_ports::preview::{MessagePreview, PreviewProblem};

use crate::html;
use crate::names::LINK;
use crate::part::Part;
use crate::parts::{PartOf, Template};
use crate::render::Failure;
use crate::render::scope::Roots;
use crate::set::{TemplateSet, roots};
use crate::value::Value;

const NO_LINK: &str =
    "has no value: it is set only for messages with a topic, and only if `public.url` is configured on the nodes";
const NO_SUBJECT: &str = "an email needs a subject; add `subject` to the template";

pub(crate) struct Page<'a> {
    pub(crate) set: &'a TemplateSet,
    pub(crate) template: &'a Template,
    /// The language whose texts it takes.
    pub(crate) language: Option<&'a Language>,
    /// Where the customer unsubscribes.
    pub(crate) unsubscribe: Option<&'a str>,
    pub(crate) variables: &'a TemplateVariables,
}

impl Page<'_> {
    /// The message, if nothing is missing.
    pub(crate) fn message(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError> {
        let roots = self.roots();
        let subject = self.render(Part::Subject, &roots, None)?;
        let text = self.render(Part::Text, &roots, None)?;
        let to = request.to.clone();
        let MessageFormat::Email { from } = &request.form else {
            let body = text.unwrap_or_default();
            let data = self.variables.vars.clone();
            let parameters = Part::all(self.texts()).filter(|part| matches!(part, Part::Parameter(_)));
            let parameters = parameters.filter_map(|part| self.render(part, &roots, None).transpose());
            let held = self.held(parameters.collect::<Result<_, _>>()?);
            return Ok(RenderedMessage::Note(ShortMessage { to, title: subject, body, data, hosted_template: held }));
        };
        let subject = subject.ok_or_else(|| self.failed(Part::Subject, NO_SUBJECT.to_owned()))?;
        let html = if self.texts().mjml.is_some() { Part::Mjml } else { Part::Html };
        let shared = &self.template.source.texts;
        let mut options = BTreeMap::new();
        for part in Part::options(shared) {
            if !is_unused(part, &options) {
                options.extend(self.render(part, &roots, None)?.map(|text| (part, text)));
            }
        }
        let (extras, tags) = options::assemble(&shared.email, &options, &to);
        Ok(RenderedMessage::Email(EmailMessage {
            from: self.render(Part::From, &roots, None)?.filter(|from| !from.is_empty()).or_else(|| from.clone()),
            reply_to: self.render(Part::ReplyTo, &roots, None)?.filter(|reply_to| !reply_to.is_empty()),
            to,
            unsubscribe: request.unsubscribe.clone(),
            subject,
            text: text.map(|text| tags.in_text(text)),
            html: self.render(html, &self.html_roots(roots), None)?.map(|html| tags.in_html(html)),
            extras: Box::new(extras),
        }))
    }

    /// The message, whatever is missing.
    pub(crate) fn preview(&self, RenderRequest { form, to, .. }: &RenderRequest) -> MessagePreview {
        let is_mail = matches!(form, MessageFormat::Email { .. });
        let roots = self.roots();
        let html_roots = self.html_roots(self.roots());
        let mut preview = MessagePreview { language: self.language.cloned(), ..MessagePreview::default() };
        let shared = &self.template.source.texts;
        let mut parameters = Vec::new();
        let mut options = BTreeMap::new();
        let inherited = Part::options(shared).filter(|_| self.language.is_some());
        for part in Part::all(self.texts()).chain(inherited).filter(|part| part.is_in(is_mail)) {
            if is_unused(part, &options) {
                continue;
            }
            let path = self.path(part);
            let mut missing = Vec::new();
            let hole = |variable, reason| PreviewProblem { part: path.clone(), variable, reason };
            let rendered = self.render(part, if part.is_markup() { &html_roots } else { &roots }, Some(&mut missing));
            let no_value = |name: &str| match name {
                LINK => NO_LINK.to_owned(),
                _ => format!("has no value for customer `{}`", self.customer()),
            };
            preview.problems.extend(missing.into_iter().map(|name| hole(name.clone(), no_value(&name))));
            let text = match rendered {
                Ok(None) if is_mail && part == Part::Subject => Err(NO_SUBJECT.to_owned()),
                Ok(text) => Ok(text.filter(|text| !part.is_mailbox() || !text.is_empty())),
                Err(error) => Err(reason(error)),
            };
            let text = text.unwrap_or_else(|reason| {
                preview.problems.push(hole(String::new(), reason));
                None
            });
            match part {
                Part::From => preview.from = text,
                Part::ReplyTo => preview.reply_to = text,
                Part::Subject => preview.subject = text,
                Part::Text => preview.text = text,
                Part::Html | Part::Mjml => preview.html = preview.html.or(text),
                Part::Parameter(_) => parameters.push(text.unwrap_or_default()),
                _ => options.extend(text.map(|text| (part, text))),
            }
        }
        let (extras, tags) = options::assemble(&shared.email, &options, to);
        let text = preview.text.map(|text| tags.in_text(text));
        let html = preview.html.map(|html| tags.in_html(html));
        MessagePreview { text, html, hosted_template: self.held(parameters).filter(|_| !is_mail), extras, ..preview }
    }

    /// The template that a provider holds, if this one names one.
    fn held(&self, parameters: Vec<String>) -> Option<HostedTemplate> {
        let Held { name, language, .. } = self.texts().held.as_ref()?;
        Some(HostedTemplate { name: name.clone(), language: language.clone(), parameters })
    }

    fn texts(&self) -> &Texts {
        self.template.source.texts_in(self.language)
    }

    /// A part, if the template has it.
    fn render(
        &self,
        part: Part,
        roots: &Roots,
        holes: Option<&mut Vec<String>>,
    ) -> Result<Option<String>, RenderError> {
        let Some(PartOf { compiled, .. }) = self.template.part(self.language, part) else { return Ok(None) };
        let shared = |id: &TemplateId| self.set.shared(id, self.language, part);
        let rendered = compiled.render(roots, &shared, holes).map_err(|failure| {
            let template = self.template.source.id.clone();
            let path = self.path(part);
            match failure {
                Failure::Missing(variable) if variable == LINK => {
                    RenderError::Failed { template, part: path, reason: format!("`{LINK}` {NO_LINK}") }
                }
                Failure::Missing(variable) => {
                    let customer = self.customer().to_owned();
                    RenderError::MissingVariable { template, part: path, variable, customer }
                }
                Failure::TooLong => RenderError::TooLong { template, part: path, bytes_max: part.bytes_max() },
                Failure::Other(reason) => RenderError::Failed { template, part: path, reason },
            }
        });
        rendered.map(Some)
    }

    /// Where the part stands in the document.
    fn path(&self, part: Part) -> String {
        let language = self.template.part(self.language, part).map_or(self.language, |part| part.language);
        self.template.source.path(language, part)
    }

    fn customer(&self) -> &str {
        self.variables.customer.get("id").and_then(Plain::as_str).unwrap_or_default()
    }

    fn roots(&self) -> Roots {
        let mut roots = roots(self.variables);
        roots.values.extend(self.unsubscribe.iter().map(|url| (LINK, Value::text(html::cleaned(url)))));
        roots
    }

    /// In HTML, texts that documents give a variable keep their markup.
    fn html_roots(&self, mut roots: Roots) -> Roots {
        let written = &self.template.source.written;
        let text = |text: &str| if written.contains(text) { html::written(text) } else { html::cleaned(text) };
        roots.values.insert("vars", Value::map(&self.variables.vars, &text));
        roots
    }

    fn failed(&self, part: Part, reason: String) -> RenderError {
        RenderError::Failed { template: self.template.source.id.clone(), part: self.path(part), reason }
    }
}

/// Whether a part is the name of an attachment without a URL.
fn is_unused(part: Part, rendered: &BTreeMap<Part, String>) -> bool {
    matches!(part, Part::FileName(place) if rendered.get(&Part::FileUrl(place)).is_none_or(String::is_empty))
}

/// Without the part, which is told beside it.
fn reason(error: RenderError) -> String {
    match error {
        RenderError::Failed { reason, .. } => reason,
        RenderError::TooLong { bytes_max, .. } => format!("the rendered content is longer than {bytes_max} bytes"),
        error => error.to_string(),
    }
}

#[cfg(test)]
mod tests;
