//! A compiled template: its default parts (subject, body and so on), and those of each translation.

use std::collections::BTreeMap;

use baton_journey::references::DocumentLocation;
use baton_journey::template::TemplateContent;
use baton_journey::text::path::DocumentPath;
use baton_model::language::Language;

use crate::compiled_part::CompiledPart;
use crate::error::LiquidError;
use crate::part::MessagePart;
use crate::reads::TemplateReads;
use crate::set::{TemplateCompileError, TemplateSource};
use crate::syntax::node::LiquidBody;

type Parts = BTreeMap<MessagePart, CompiledPart>;

#[derive(Debug)]
pub(crate) struct CompiledTemplate {
    pub(crate) source: TemplateSource,
    parts: Parts,
    languages: BTreeMap<Language, Parts>,
    pub(crate) reads: TemplateReads,
}

/// One part of a template.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TemplatePart<'a> {
    pub(crate) template: &'a TemplateSource,
    pub(crate) language: Option<&'a Language>,
    pub(crate) compiled: &'a CompiledPart,
}

impl<'a> TemplatePart<'a> {
    /// The part as its author wrote it.
    pub(crate) fn source(self) -> &'a str {
        self.compiled.part.source_in(self.template.content_in(self.language)).unwrap_or_default()
    }

    /// Where a byte of the source is in the document.
    pub(crate) fn location(self, byte: usize) -> DocumentLocation {
        if let Some(field) = self.template.origin(self.language, self.compiled.part, byte) {
            return DocumentLocation { path: DocumentPath::root().join(field), in_text: None };
        }
        let path = DocumentPath::root().join(&self.template.path(self.language, self.compiled.part));
        DocumentLocation { path, in_text: Some(LiquidError::new(byte, "").line_and_column(self.source())) }
    }
}

impl CompiledTemplate {
    /// Compiles every part. Appends all parse errors to `errors`, and returns the first.
    pub(crate) fn new(
        source: TemplateSource,
        errors: &mut Vec<TemplateCompileError>,
    ) -> Result<Self, TemplateCompileError> {
        let known = errors.len();
        let mut compile = |language: Option<&Language>, content: &TemplateContent| -> Parts {
            let mut parts = Parts::new();
            for (part, text) in MessagePart::all(content).filter_map(|part| Some((part, part.source_in(content)?))) {
                match CompiledPart::new(part, text) {
                    Ok(compiled) => drop(parts.insert(part, compiled)),
                    Err(fault) => errors.push(source.error(language, part, fault)),
                }
            }
            parts
        };
        let parts = compile(None, &source.content);
        let languages = source.languages.iter();
        let languages: BTreeMap<_, _> = languages
            .map(|(language, variant)| (language.clone(), compile(Some(language), &variant.content)))
            .collect();
        let compiled = languages.values().chain([&parts]).flat_map(Parts::values);
        let reads = TemplateReads::from_bodies(compiled.map(|compiled| &compiled.body));
        match errors.get(known) {
            Some(error) => Err(error.clone()),
            None => Ok(Self { source, parts, languages, reads }),
        }
    }

    /// Returns the language of the closest translation, or `None` to use the default content.
    pub(crate) fn language(&self, wanted: Option<&Language>) -> Option<&Language> {
        let nearest =
            wanted.filter(|_| !self.languages.is_empty())?.nearest(|language| self.languages.contains_key(language))?;
        self.languages.get_key_value(&nearest).map(|(language, _)| language)
    }

    /// Returns a part in one of the template's languages. Inherited parts, such as the sender, fall back to the default
    /// content.
    pub(crate) fn part(&self, language: Option<&Language>, part: MessagePart) -> Option<TemplatePart<'_>> {
        let own = language.and_then(|language| self.languages.get_key_value(language));
        let own = own.and_then(|(language, parts)| Some((Some(language), parts.get(&part)?)));
        let untranslated = || Some((None, self.parts.get(&part)?));
        let found = if language.is_some() && !part.is_inherited() { own } else { own.or_else(untranslated) };
        found.map(|(language, compiled)| TemplatePart { template: &self.source, language, compiled })
    }

    /// All parts in all languages.
    pub(crate) fn all_parts(&self) -> impl Iterator<Item = TemplatePart<'_>> {
        let owner = &self.source;
        let untranslated = self.parts.values().map(|compiled| (None, compiled));
        let by_language = self.languages.iter();
        let by_language =
            by_language.flat_map(|(language, parts)| parts.values().map(move |compiled| (Some(language), compiled)));
        untranslated.chain(by_language).map(move |(language, compiled)| TemplatePart {
            template: owner,
            language,
            compiled,
        })
    }

    /// Returns the body to insert when another template renders this one in its `part`, in the language `wanted`.
    pub(crate) fn included_body(&self, wanted: Option<&Language>, part: MessagePart) -> Option<&LiquidBody> {
        let language = self.language(wanted);
        part.includable_parts().iter().find_map(|part| self.part(language, *part)).map(|part| &part.compiled.body)
    }
}

impl TemplateSource {
    /// Returns the content of a translation, or else the default content.
    pub(crate) fn content_in(&self, language: Option<&Language>) -> &TemplateContent {
        language.and_then(|language| self.languages.get(language)).map_or(&self.content, |variant| &variant.content)
    }

    /// The path of a part in its document, such as `languages.de.subject`.
    pub(crate) fn path(&self, language: Option<&Language>, part: MessagePart) -> String {
        match language.and_then(|language| self.languages.get(language)) {
            Some(variant) => format!("languages.{}.{}", variant.name, part.field(&variant.content)),
            None => part.field(&self.content),
        }
    }

    pub(crate) fn error(
        &self,
        language: Option<&Language>,
        part: MessagePart,
        error: LiquidError,
    ) -> TemplateCompileError {
        if let Some(field) = self.origin(language, part, error.at) {
            return TemplateCompileError {
                template: self.id.clone(),
                part: field.to_owned(),
                line: 0,
                column: 0,
                reason: error.reason,
            };
        }
        let (line, column) = error.line_and_column(part.source_in(self.content_in(language)).unwrap_or_default());
        TemplateCompileError {
            template: self.id.clone(),
            part: self.path(language, part),
            line,
            column,
            reason: error.reason,
        }
    }

    /// The field that a byte of a part comes from, if the part is derived from blocks.
    fn origin(&self, language: Option<&Language>, part: MessagePart, byte: usize) -> Option<&str> {
        let origin = self.content_in(language).origins.iter().rfind(|origin| match part {
            MessagePart::Text => origin.text_start <= byte,
            MessagePart::Mjml => origin.mjml_start <= byte,
            _ => false,
        });
        Some(&origin?.field)
    }
}
