//! Renders one message from the parts of a template in one language, and the customer's variables.

mod footer;
mod options;

use std::collections::BTreeMap;

use baton_journey::template::{ProviderTemplateDocument, TemplateContent};
use baton_mail::html_to_text;
use baton_model::language::Language;
use baton_model::text_id::TemplateId;
use baton_model::value::Value;
use baton_ports::channel::{
    EmailMessage, HostedTemplate, MessageFormat, RenderError, RenderRequest, RenderedMessage, ShortMessage,
    TemplateVariables,
};
use baton_ports::preview::{MessagePreview, PreviewProblem};

use crate::compiled_template::{CompiledTemplate, TemplatePart};
use crate::html;
use crate::layout::HtmlBody;
use crate::locale::message_language;
use crate::names::LINK;
use crate::part::MessagePart;
use crate::render::RenderPartError;
use crate::render::scope::GlobalVariables;
use crate::set::{TemplateSet, roots};
use crate::value::LiquidValue;

const NO_LINK: &str =
    "has no value: it is set only for messages with a topic, and only if `public.url` is configured on the nodes";
const NO_SUBJECT: &str = "an email needs a subject; add `subject` to the template";

pub(crate) struct MessageBuilder<'a> {
    pub(crate) set: &'a TemplateSet,
    pub(crate) template: &'a CompiledTemplate,
    /// The translation to use, or `None` for the default content.
    pub(crate) language: Option<&'a Language>,
    /// The recipient's own language, whose region determines how dates and numbers are written.
    pub(crate) recipient_language: Option<&'a Language>,
    /// The unsubscribe URL.
    pub(crate) unsubscribe: Option<&'a str>,
    pub(crate) variables: &'a TemplateVariables,
}

impl MessageBuilder<'_> {
    /// Renders the message. Fails if it prints a missing value.
    pub(crate) fn message(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError> {
        let roots = self.roots();
        let subject = self.render(MessagePart::Subject, &roots, None)?;
        let mut text = self.render(MessagePart::Text, &roots, None)?;
        let to = request.to.clone();
        let MessageFormat::Email { from } = &request.form else {
            if text.is_none() {
                text = self.render_html(&self.html_roots(self.roots()))?.and_then(|body| body.text);
            }
            let body = text.unwrap_or_default();
            let data = self.variables.vars.clone();
            let parameters = MessagePart::all(self.content()).filter(|part| matches!(part, MessagePart::Parameter(_)));
            let parameters = parameters.filter_map(|part| self.render(part, &roots, None).transpose());
            let hosted_template = self.provider_template(parameters.collect::<Result<_, _>>()?);
            return Ok(RenderedMessage::Note(ShortMessage { to, title: subject, body, data, hosted_template }));
        };
        let subject = subject.ok_or_else(|| self.failed(MessagePart::Subject, NO_SUBJECT.to_owned()))?;
        let shared = &self.template.source.content;
        let mut options = BTreeMap::new();
        for part in MessagePart::options(shared) {
            if !is_unused(part, &options) {
                options.extend(self.render(part, &roots, None)?.map(|text| (part, text)));
            }
        }
        let (extras, tags) = options::assemble(&shared.email, &options, &to);
        let sender = self.render(MessagePart::From, &roots, None)?.filter(|from| !from.is_empty());
        let reply_to = self.render(MessagePart::ReplyTo, &roots, None)?.filter(|reply_to| !reply_to.is_empty());
        let (html, derived_text) =
            self.render_html(&self.html_roots(roots))?.map(|body| (body.html, body.text)).unzip();
        Ok(RenderedMessage::Email(EmailMessage {
            from: sender.or_else(|| from.clone()),
            reply_to,
            to,
            unsubscribe: request.unsubscribe.clone(),
            subject,
            text: text.or(derived_text.flatten()).map(|text| footer::in_text(request, tags.in_text(text))),
            html: html.map(|html| footer::in_html(request, tags.in_html(html))),
            extras: Box::new(extras),
        }))
    }

    /// Renders a preview, which tolerates missing values.
    pub(crate) fn preview(&self, request: &RenderRequest) -> MessagePreview {
        let RenderRequest { form, to, .. } = request;
        let is_email = matches!(form, MessageFormat::Email { .. });
        let roots = self.roots();
        let html_roots = self.html_roots(self.roots());
        let mut preview = MessagePreview { language: self.language.cloned(), ..MessagePreview::default() };
        let shared = &self.template.source.content;
        let mut parameters = Vec::new();
        let mut options = BTreeMap::new();
        let derives_text = self.content().derives_text;
        let is_needed = |part: &MessagePart| part.is_in(is_email) || (derives_text && part.is_markup());
        let inherited = MessagePart::options(shared).filter(|_| self.language.is_some());
        for part in MessagePart::all(self.content()).chain(inherited).filter(is_needed) {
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
                Ok(None) if is_email && part == MessagePart::Subject => Err(NO_SUBJECT.to_owned()),
                Ok(text) => Ok(text.filter(|text| !part.is_mailbox() || !text.is_empty())),
                Err(error) => Err(reason(error)),
            };
            let text = text.unwrap_or_else(|reason| {
                preview.problems.push(hole(String::new(), reason));
                None
            });
            match part {
                MessagePart::From => preview.from = text,
                MessagePart::ReplyTo => preview.reply_to = text,
                MessagePart::Subject => preview.subject = text,
                MessagePart::Text => preview.text = text,
                MessagePart::Html | MessagePart::Mjml => preview.html = preview.html.or(text),
                MessagePart::Parameter(_) => parameters.push(text.unwrap_or_default()),
                _ => options.extend(text.map(|text| (part, text))),
            }
        }
        let (extras, tags) = options::assemble(&shared.email, &options, to);
        let text = if derives_text { preview.html.as_deref().map(html_to_text) } else { preview.text };
        let text = text.map(|text| footer::in_text(request, tags.in_text(text)));
        let html = preview
            .html
            .filter(|_| is_email)
            .map(|html| footer::in_html(request, tags.in_html(html.into())).to_string());
        MessagePreview {
            text,
            html,
            hosted_template: self.provider_template(parameters).filter(|_| !is_email),
            extras,
            ..preview
        }
    }

    /// Returns the provider-side template with its rendered values, if this template names one.
    fn provider_template(&self, values: Vec<String>) -> Option<HostedTemplate> {
        let ProviderTemplateDocument { name, language, parameters, image, links } =
            self.content().provider_template.as_ref()?;
        let mut values = values.into_iter();
        Some(HostedTemplate {
            name: name.clone(),
            language: language.clone(),
            parameters: values.by_ref().take(parameters.len()).collect(),
            image: image.as_ref().and_then(|_| values.next()),
            links: links.iter().map(|link| link.button).zip(values).collect(),
        })
    }

    fn content(&self) -> &TemplateContent {
        self.template.source.content_in(self.language)
    }

    /// Renders one part. Returns `None` if the template lacks it.
    fn render(
        &self,
        part: MessagePart,
        roots: &GlobalVariables,
        missing_names: Option<&mut Vec<String>>,
    ) -> Result<Option<String>, RenderError> {
        let Some(TemplatePart { compiled, .. }) = self.template.part(self.language, part) else { return Ok(None) };
        let shared = |id: &TemplateId| self.set.included_body(id, self.language, part);
        compiled.render(roots, &shared, missing_names).map(Some).map_err(|failure| self.part_error(part, failure))
    }

    /// Renders the HTML body. Returns `None` if the template has none.
    fn render_html(&self, roots: &GlobalVariables) -> Result<Option<HtmlBody>, RenderError> {
        let part = if self.content().mjml.is_some() { MessagePart::Mjml } else { MessagePart::Html };
        let Some(TemplatePart { compiled, .. }) = self.template.part(self.language, part) else { return Ok(None) };
        let shared = |id: &TemplateId| self.set.included_body(id, self.language, part);
        let rendered =
            compiled.render_html(roots, &shared, &self.template.source.trusted_literals, self.content().derives_text);
        rendered.map(Some).map_err(|failure| self.part_error(part, failure))
    }

    fn part_error(&self, part: MessagePart, failure: RenderPartError) -> RenderError {
        let template = self.template.source.id.clone();
        let path = self.path(part);
        match failure {
            RenderPartError::Missing(variable) if variable == LINK => {
                RenderError::Failed { template, part: path, reason: format!("`{LINK}` {NO_LINK}") }
            }
            RenderPartError::Missing(variable) => {
                let customer = self.customer().to_owned();
                RenderError::MissingVariable { template, part: path, variable, customer }
            }
            RenderPartError::TooLong => RenderError::TooLong { template, part: path, bytes_max: part.bytes_max() },
            RenderPartError::Other(reason) => RenderError::Failed { template, part: path, reason },
        }
    }

    /// Returns the path of the part in the template's document.
    fn path(&self, part: MessagePart) -> String {
        let language = self.template.part(self.language, part).map_or(self.language, |part| part.language);
        self.template.source.path(language, part)
    }

    fn customer(&self) -> &str {
        self.variables.customer.get("id").and_then(Value::as_str).unwrap_or_default()
    }

    fn roots(&self) -> GlobalVariables {
        let default = self.variables.message.get("language").and_then(Value::as_str).unwrap_or_default();
        let language = self.recipient_language.map(|recipient| {
            message_language(self.language.map(Language::to_string).as_deref().unwrap_or(default), recipient)
        });
        let mut roots = roots(self.variables, language.as_deref());
        roots.prints_times =
            self.template.reads.prints_times(|id| Some(&self.set.templates.get(id)?.as_ref().ok()?.reads));
        roots.values.extend(self.unsubscribe.iter().map(|url| (LINK, LiquidValue::text(html::strip_marks(url)))));
        roots
    }

    /// Returns the variables for an HTML part, in which literal strings from documents are not escaped.
    fn html_roots(&self, mut roots: GlobalVariables) -> GlobalVariables {
        let written = &self.template.source.trusted_literals;
        let text =
            |text: &str| if written.contains(text) { html::mark_authored(text) } else { html::strip_marks(text) };
        roots.values.insert("vars", LiquidValue::map(&self.variables.vars, &text));
        roots
    }

    fn failed(&self, part: MessagePart, reason: String) -> RenderError {
        RenderError::Failed { template: self.template.source.id.clone(), part: self.path(part), reason }
    }
}

/// Whether a part is the name of an attachment without a URL.
fn is_unused(part: MessagePart, rendered: &BTreeMap<MessagePart, String>) -> bool {
    matches!(
        part,
        MessagePart::FileName(index) if rendered.get(&MessagePart::FileUrl(index)).is_none_or(String::is_empty)
    )
}

/// Returns the error's message without the name of the part, which is reported separately.
fn reason(error: RenderError) -> String {
    match error {
        RenderError::Failed { reason, .. } => reason,
        RenderError::TooLong { bytes_max, .. } => format!("the rendered content is longer than {bytes_max} bytes"),
        error => error.to_string(),
    }
}

#[cfg(test)]
mod tests;
