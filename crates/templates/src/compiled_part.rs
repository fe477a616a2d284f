//! Compiles, checks and renders one part of a message, such as its sender, subject or body.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use baton_mail::html_to_text;

use crate::constants;
use crate::error::{ERRORS_MAX, LiquidError};
use crate::html;
use crate::layout::{self, HtmlBody, HtmlFrame};
use crate::links;
use crate::mailbox::mailbox;
use crate::mjml;
use crate::names::{self, DeclaredNames};
use crate::output::BoundedOutput;
use crate::part::MessagePart;
use crate::render::scope::GlobalVariables;
use crate::render::{LiquidRenderer, RenderPartError, TemplateLookup};
use crate::syntax::node::{LiquidBody, LiquidNode};
use crate::syntax::parser::LiquidParser;

/// The maximum size of a rendered body, beyond which rendering fails. Email clients already truncate messages near 100
/// KiB.
pub(crate) const BODY_BYTES_MAX: usize = 512 * 1024;

/// The maximum size of a rendered single-line part, such as a subject or a push title. RFC 5322 allows 998 bytes per
/// line.
pub(crate) const LINE_BYTES_MAX: usize = 900;

/// The most bytes of a part as it is written. A longer one is refused at publish.
pub(crate) const SOURCE_BYTES_MAX: usize = 256 * 1024;

const NO_PARAMETER: &str =
    "the parameter is empty, which providers reject: add some text, or give its variable a `default`";

#[derive(Debug)]
pub(crate) struct CompiledPart {
    pub(crate) part: MessagePart,
    pub(crate) body: LiquidBody,
    /// A syntax error that prevents publishing, but not rendering.
    tolerated: Option<LiquidError>,
    source_bytes: usize,
}

impl CompiledPart {
    /// Parses the Liquid source of a part.
    pub(crate) fn new(part: MessagePart, source: &str) -> Result<Self, LiquidError> {
        if source.len() > SOURCE_BYTES_MAX {
            return Err(LiquidError::new(0, format!("the content is longer than {SOURCE_BYTES_MAX} bytes")));
        }
        // A panic in the parser must fail only this template, not the call that publishes it.
        let read = || LiquidParser::parse(source, part.is_markup());
        let (body, tolerated) = catch_unwind(read)
            .unwrap_or_else(|_| Err(LiquidError::new(0, "internal error while parsing the template")))?;
        Ok(Self { part, body, tolerated, source_bytes: source.len() })
    }

    /// Returns the errors that can be found without a customer, in source order.
    pub(crate) fn check(&self, declared: DeclaredNames<'_>) -> Vec<LiquidError> {
        let mut errors: Vec<LiquidError> = self.tolerated.iter().cloned().collect();
        names::check(&self.body, declared, &mut errors);
        if self.part.is_inherited() || self.part == MessagePart::Subject {
            links::reject_unsubscribe_link(&self.body, &mut errors);
        }
        constants::check(&self.body, self.source_bytes, self.part.is_markup(), &mut errors);
        if self.part.is_mailbox() {
            errors.extend(check_mailbox(&self.body).err());
        }
        let is_blank = |node: &LiquidNode| matches!(node, LiquidNode::Text { text, .. } if parameter(text).is_none());
        if matches!(self.part, MessagePart::Parameter(_)) && self.body.nodes.iter().all(is_blank) {
            errors.push(LiquidError::new(0, NO_PARAMETER));
        }
        errors.sort_by_key(|error| error.at);
        errors.truncate(ERRORS_MAX);
        errors
    }

    /// Renders the part. For a preview, `missing_names` collects missing values, and their names are printed instead.
    /// An empty mailbox counts as absent.
    pub(crate) fn render(
        &self,
        roots: &GlobalVariables,
        shared: &TemplateLookup<'_>,
        mut missing_names: Option<&mut Vec<String>>,
    ) -> Result<String, RenderPartError> {
        let text = self.run_liquid(roots, shared, missing_names.as_deref_mut())?.finish();
        self.finish(text, missing_names.is_some_and(|missing_names| !missing_names.is_empty()))
    }

    /// Renders an HTML or MJML part like [`Self::render`], but shares the work with other recipients. `literals` are
    /// the strings that documents supply for the template's variables. `with_text` also derives the plain text.
    pub(crate) fn render_html(
        &self,
        roots: &GlobalVariables,
        shared: &TemplateLookup<'_>,
        literals: &BTreeSet<String>,
        with_text: bool,
    ) -> Result<HtmlBody, RenderPartError> {
        let output = self.run_liquid(roots, shared, None)?;
        let frame = HtmlFrame::new(&output, self.part == MessagePart::Mjml, literals);
        if let Some(body) = frame.and_then(|(frame, values)| layout::fill(&frame, &values, with_text)) {
            return Ok(body);
        }
        let html = self.finish(output.finish(), false)?;
        Ok(HtmlBody { text: with_text.then(|| html_to_text(&html)), html: html.into() })
    }

    fn run_liquid(
        &self,
        roots: &GlobalVariables,
        shared: &TemplateLookup<'_>,
        missing_names: Option<&mut Vec<String>>,
    ) -> Result<BoundedOutput, RenderPartError> {
        let mut out = BoundedOutput::new(self.part.bytes_max());
        let render = || LiquidRenderer::new(roots, shared, self.part, missing_names).render(&self.body, &mut out);
        // A panic in the renderer must fail only this message, not the shard that sends it.
        let rendered = catch_unwind(AssertUnwindSafe(render));
        rendered
            .unwrap_or_else(|_| Err(RenderPartError::Other("internal error while rendering the template".to_owned())))
            .map_err(unmark_error)?;
        Ok(out)
    }

    /// Converts the output of Liquid to the form of this part. `has_holes` says that a preview lacks values.
    fn finish(&self, text: String, has_holes: bool) -> Result<String, RenderPartError> {
        match self.part {
            MessagePart::Subject
            | MessagePart::Header(_)
            | MessagePart::FileUrl(_)
            | MessagePart::FileName(_)
            | MessagePart::Utm(_) => Ok(one_line(&text)),
            // An unusable copy must not cost the customer their email.
            MessagePart::Cc(_) | MessagePart::Bcc(_) => Ok(copies(&one_line(&text)).join("\n")),
            MessagePart::From | MessagePart::ReplyTo => {
                let line = one_line(&text);
                if line.is_empty() || has_holes {
                    Ok(line)
                } else {
                    mailbox(&line).map_err(|error| RenderPartError::Other(error.to_string()))
                }
            }
            MessagePart::Text => Ok(text),
            MessagePart::Html => {
                Some(html::finish(&text)).filter(|html| html.len() <= BODY_BYTES_MAX).ok_or(RenderPartError::TooLong)
            }
            MessagePart::Mjml => mjml::html(&html::finish(&text)),
            MessagePart::Parameter(_) => {
                parameter(&text).ok_or_else(|| RenderPartError::Other(NO_PARAMETER.to_owned()))
            }
        }
    }
}

/// The valid mailboxes in a list that commas or semicolons separate. A name with a comma loses its first part, but
/// copies have no names.
fn copies(line: &str) -> Vec<String> {
    /// Prevents a trait or an event property from turning one email into a bulk send.
    const COPIES_MAX: usize = 10;
    line.split([',', ';']).filter_map(|one| mailbox(one.trim()).ok()).take(COPIES_MAX).collect()
}

/// Rejects a mailbox that is invalid for every customer. The literal text may contain at most one `<`.
fn check_mailbox(body: &LiquidBody) -> Result<(), LiquidError> {
    let texts = body.nodes.iter().filter_map(|node| match node {
        LiquidNode::Text { text, .. } => Some(text.as_str()),
        _ => None,
    });
    let texts: Vec<&str> = texts.collect();
    let line = one_line(&texts.concat());
    let is_whole = texts.len() == body.nodes.len();
    if is_whole && line.is_empty() {
        return Err(LiquidError::new(
            0,
            "the field is empty: add an address such as `Shop <hello@shop.example>`, or remove the field",
        ));
    }
    if line.matches('<').count() > 1 {
        return Err(LiquidError::new(0, "expected one address, found several"));
    }
    if is_whole { mailbox(&line).map(drop).map_err(|error| LiquidError::new(0, error.to_string())) } else { Ok(()) }
}

/// Converts the internal marks for trusted HTML in an error back to the characters that the author wrote.
fn unmark_error(failure: RenderPartError) -> RenderPartError {
    match failure {
        RenderPartError::Other(reason) => RenderPartError::Other(html::plain(&reason).into_owned()),
        failure => failure,
    }
}

/// Replaces line breaks and other control characters with a space, because a line break would end an email header.
fn one_line(text: &str) -> String {
    let words = text.split(char::is_control).map(str::trim).filter(|words| !words.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

/// Normalises a parameter of a provider template to one line without tabs or repeated spaces. Returns `None` if it is
/// empty, which providers reject.
fn parameter(text: &str) -> Option<String> {
    let is_gap = |char: char| char.is_control() || matches!(char, ' ' | '\u{2028}' | '\u{2029}');
    let words: Vec<&str> = text.split(is_gap).filter(|word| !word.trim().is_empty()).collect();
    (!words.is_empty()).then(|| words.join(" "))
}

#[cfg(test)]
mod tests;
