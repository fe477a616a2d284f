//! Rewrites YAML syntax errors for document authors, who may not know the parser's terms, such as "scalar" and "flow
//! mapping".

use serde_saphyr::granit_parser::ErrorKind;
use serde_saphyr::{Error, ExternalMessageSource, UserMessageFormatter};

use crate::text::look_alikes::{advice_for_line, value_starts};

/// An error message with its 1-based line and column.
pub(super) struct SyntaxExplanation {
    pub(super) line: usize,
    pub(super) column: usize,
    pub(super) message: String,
}

/// Explains a parser error in `text`.
pub(super) fn explain_error(error: &Error, text: &str) -> SyntaxExplanation {
    let at = error.location().map_or((1, 1), |at| (at.line(), at.column()));
    let site =
        ErrorSite::new(text, usize::try_from(at.0).unwrap_or(1).max(1), usize::try_from(at.1).unwrap_or(1).max(1));
    let explanation = site.unclosed_quote(error).or_else(|| site.likely_cause(error));
    explanation.unwrap_or_else(|| {
        let message = message(error.without_snippet(), &site);
        SyntaxExplanation { line: site.line, column: site.column, message }
    })
}

/// Where the parser detected an error.
struct ErrorSite<'t> {
    text: &'t str,
    line: usize,
    column: usize,
    line_text: &'t str,
}

impl<'t> ErrorSite<'t> {
    fn new(text: &'t str, line: usize, column: usize) -> Self {
        Self { text, line, column, line_text: text.lines().nth(line - 1).unwrap_or_default() }
    }

    /// Looks for a cause that the parser's error does not reveal: a look-alike character on this or the previous line,
    /// unquoted Liquid, or a previous line that lacks its colon.
    fn likely_cause(&self, error: &Error) -> Option<SyntaxExplanation> {
        let lines = self.text.lines().zip(1..).take(self.line - 1);
        let before = lines.filter(|(line, _)| !line.trim().is_empty()).last();
        let look_alike = |(line, number): (&str, usize)| {
            let (at, message) = advice_for_line(line)?;
            Some(SyntaxExplanation { line: number, column: 1 + line[..at].chars().count(), message })
        };
        let template = || {
            let is_template = |(_, value): &(usize, &str)| ["{{", "{%"].iter().any(|sign| value.starts_with(sign));
            let (_, value) = value_starts(self.line_text).find(is_template)?;
            let message = format!("`{}` starts a map in YAML: put the whole string in quotes", &value[..2]);
            Some(SyntaxExplanation { line: self.line, column: self.column, message })
        };
        let no_field = |(line, number): (&str, usize)| {
            let indent = |line: &str| line.len() - line.trim_start().len();
            let is_one = line.contains(": ") || line.trim_end().ends_with(':');
            let is_meant = matches!(scanner_error_kind(error), Some(ErrorKind::MappingValueNotAllowed))
                && self.is_first_colon()
                && !is_one
                && indent(line) == indent(self.line_text);
            is_meant.then(|| SyntaxExplanation { line: number, column: 1 + indent(line), message: NO_FIELD.to_owned() })
        };
        look_alike((self.line_text, self.line))
            .or_else(|| look_alike(before?))
            .or_else(template)
            .or_else(|| no_field(before?))
    }

    /// Finds the start of an unclosed quoted string, which the parser detects only lines later.
    fn unclosed_quote(&self, error: &Error) -> Option<SyntaxExplanation> {
        let kind = scanner_error_kind(error)?;
        if !matches!(kind, ErrorKind::UnclosedQuotedScalar | ErrorKind::InvalidQuotedScalarIndent) {
            return None;
        }
        let lines: Vec<&str> = self.text.lines().take(self.line).collect();
        let is_open = |line: &&str, quote: char| line.matches(quote).count() % 2 == 1;
        let found = |quote| Some((lines.iter().rposition(|line| is_open(line, quote))?, quote));
        let (index, quote) = found('"').or_else(|| found('\''))?;
        let column = 1 + lines[index].chars().collect::<Vec<_>>().iter().rposition(|letter| *letter == quote)?;
        let message = format!("the quoted string that starts here is not closed: add the closing `{quote}`");
        Some(SyntaxExplanation { line: index + 1, column, message })
    }

    /// Whether the error is where the line begins.
    fn is_at_start(&self) -> bool {
        self.line_text.chars().take(self.column - 1).all(|letter| letter == ' ' || letter == '-')
    }

    /// Whether the colon here is the first one of its line that could end a name.
    fn is_first_colon(&self) -> bool {
        let before: String = self.line_text.chars().take(self.column - 1).collect();
        !before.contains(": ")
    }
}

/// Returns the kind of error, if it came from the YAML scanner.
fn scanner_error_kind(error: &Error) -> Option<&ErrorKind> {
    match error.without_snippet() {
        Error::ExternalMessage { source, .. } => match source.as_ref() {
            ExternalMessageSource::Parser(error) => Some(error.kind()),
            _ => None,
        },
        _ => None,
    }
}

fn message(error: &Error, site: &ErrorSite<'_>) -> String {
    if let Some(explanation) = scanner_error_kind(error).and_then(|kind| scanner_message(kind, site)) {
        return explanation;
    }
    let explanation = match error {
        Error::AliasError { error, .. } => return message(error, site),
        Error::DuplicateMappingKey { key, .. } => return duplicate_field_message(key.as_deref(), site),
        Error::NonFiniteFloat { value, .. } => {
            return format!(
                "`{value}` is not a finite number: use a finite number, or put it in quotes to make it a string"
            );
        }
        Error::Unexpected { .. } | Error::NullIntoString { .. } => "a field name must be a string: put it in quotes",
        Error::UnknownAnchor { .. } | Error::RecursiveReferencesRequireWeakTypes { .. } => ANCHOR,
        Error::UnsupportedTag { .. }
        | Error::InvalidScalar { .. }
        | Error::InvalidBinaryBase64 { .. }
        | Error::BinaryNotUtf8 { .. }
        | Error::TaggedScalarCannotDeserializeIntoString { .. } => TAG,
        Error::MergeValueNotMapOrSeqOfMaps { .. } => {
            "`<<` merges the fields of another map: write `<<: *name`, or `\"<<\"` for a field with that name"
        }
        Error::MultipleDocuments { .. } => "`...` ends the document: add a `---` line before the next one",
        Error::Budget { .. }
        | Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. } => {
            "the document is too large or too deeply nested: split it into smaller documents"
        }
        other => return format!("invalid YAML: {}", other.render_with_formatter(&UserMessageFormatter)),
    };
    explanation.to_owned()
}

const ANCHOR: &str = "`*` and `&` mark aliases and anchors in YAML: put a string that starts with either in quotes";
const TAG: &str = "`!` starts a type tag in YAML: put a string that starts with it in quotes";
const TAB: &str = "YAML does not allow a tab here: indent with spaces";
const INDENTED: &str = "inconsistent indentation: align this line with the others in its block";
const NO_FIELD: &str = "expected a field: write `name: value`, with a space after the colon";
const COLON: &str = "`: ` separates a field name from its value in YAML: put a string that contains it in quotes";
const ENDED: &str = "unexpected characters after the end of the value: put the whole string in quotes";
const BLOCK: &str =
    "after `|` or `>`, the string must start on the next line, indented: move it there, or put it in quotes";
const ESCAPE: &str = "invalid escape sequence in double quotes: write `\\\\` for a backslash, or use single quotes";
const DIRECTIVE: &str = "a line that starts with `%` is a YAML directive: remove it";

/// Explains a scanner error about punctuation or indentation. Returns `None` for errors that hand-written documents do
/// not cause.
fn scanner_message(kind: &ErrorKind, site: &ErrorSite<'_>) -> Option<String> {
    let explanation = match kind {
        ErrorKind::UnexpectedCharacter { character } if character.is_control() => {
            return Some(format!("found an invisible character, U+{:04X}: remove it", u32::from(*character)));
        }
        ErrorKind::UnexpectedCharacter { character: '`' } => {
            "an unquoted string cannot start with a backtick in YAML: put it in quotes"
        }
        ErrorKind::UnexpectedCharacter { character } => {
            return Some(format!("an unquoted string cannot start with `{character}` in YAML: put it in quotes"));
        }
        ErrorKind::UnclosedFlowCollection { open } | ErrorKind::MismatchedFlowCollectionEnd { open, .. } => {
            return Some(format!(
                "`{open}` is not closed: add the closing bracket, or put the value in quotes if it is a string"
            ));
        }
        ErrorKind::TabNotAllowed
        | ErrorKind::TabInBlockIndentation
        | ErrorKind::TabInIndentation
        | ErrorKind::TabInPlainScalar
        | ErrorKind::TabAtBlockScalarStart => TAB,
        ErrorKind::MappingValueNotAllowed if site.is_first_colon() => INDENTED,
        ErrorKind::MappingValueNotAllowed | ErrorKind::InvalidMappingValueWhitespace => COLON,
        ErrorKind::ExpectedBlockMappingKey | ErrorKind::ExpectedBlockSequenceEntry if site.is_at_start() => INDENTED,
        ErrorKind::InvalidIndentation | ErrorKind::InvalidBlockScalarIndent | ErrorKind::InvalidFlowScalarIndent => {
            INDENTED
        }
        ErrorKind::ExpectedBlockMappingKey
        | ErrorKind::ExpectedBlockSequenceEntry
        | ErrorKind::InvalidTrailingDoubleQuotedScalar
        | ErrorKind::InvalidDocumentEnd => ENDED,
        ErrorKind::InvalidTrailingSingleQuotedScalar => {
            "`'` ends a single-quoted string: write `''` for an apostrophe, or use double quotes"
        }
        ErrorKind::SimpleKeyExpected | ErrorKind::InvalidSimpleKey => NO_FIELD,
        ErrorKind::ExpectedFlowMappingSeparator
        | ErrorKind::ExpectedFlowSequenceSeparator
        | ErrorKind::InvalidColonPlacement
        | ErrorKind::UnexpectedEofFlowSequence
        | ErrorKind::UnexpectedEofFlowMapping => "a closing bracket or a comma is missing before this point",
        ErrorKind::UnexpectedEofImplicitFlowMapping | ErrorKind::ExpectedNodeContent => {
            "expected a value: add one, or remove the extra comma"
        }
        ErrorKind::MisplacedFlowCollectionEnd => {
            "unmatched closing bracket: remove it, or put the value in quotes if it is a string"
        }
        ErrorKind::BlockEntryInFlowCollection
        | ErrorKind::BlockSequenceEntryNotAllowed
        | ErrorKind::InvalidBlockEntryWhitespace
        | ErrorKind::PlainScalarStartsWithDashFlowIndicator => {
            "`-` starts a list item, which needs its own line: put a string that starts with `-` in quotes"
        }
        ErrorKind::MappingKeyNotAllowed => "an unquoted string cannot start with `? ` in YAML: put it in quotes",
        ErrorKind::ZeroBlockScalarIndent | ErrorKind::InvalidBlockScalarHeader => BLOCK,
        ErrorKind::CommentNotSeparated | ErrorKind::CommentInterceptedScalar => {
            "`#` starts a comment: add a space before it, or put the whole string in quotes"
        }
        ErrorKind::BomInsideDocument => "found an invisible byte order mark: delete the line and type it again",
        ErrorKind::RecursionLimitExceeded => "the document is too deeply nested: use fewer levels of brackets",
        other => return indicator_message(other).map(str::to_owned),
    };
    Some(explanation.to_owned())
}

/// Explains a scanner error about one of YAML's lesser-known indicator characters.
fn indicator_message(kind: &ErrorKind) -> Option<&'static str> {
    Some(match kind {
        ErrorKind::UnknownQuotedScalarEscape
        | ErrorKind::InvalidQuotedScalarHexEscape
        | ErrorKind::InvalidLowSurrogateHexEscape
        | ErrorKind::InvalidLowSurrogate
        | ErrorKind::MissingLowSurrogate
        | ErrorKind::UnpairedLowSurrogate
        | ErrorKind::InvalidUnicodeEscape => ESCAPE,
        ErrorKind::MissingAnchorOrAliasName => ANCHOR,
        ErrorKind::UndeclaredTagHandle
        | ErrorKind::ExpectedTagBang
        | ErrorKind::InvalidTagTerminator
        | ErrorKind::MissingTagUri
        | ErrorKind::UnclosedVerbatimTag
        | ErrorKind::InvalidTagEscape
        | ErrorKind::InvalidTagUtf8LeadingByte
        | ErrorKind::InvalidTagUtf8TrailingByte
        | ErrorKind::InvalidTagUtf8 => TAG,
        ErrorKind::ExpectedDocumentStart
        | ErrorKind::DuplicateVersionDirective
        | ErrorKind::UnsupportedYamlMajorVersion
        | ErrorKind::DuplicateTagDirective
        | ErrorKind::InvalidDirectiveTerminator
        | ErrorKind::MissingYamlVersionSeparator
        | ErrorKind::MissingDirectiveName
        | ErrorKind::InvalidDirectiveName
        | ErrorKind::YamlVersionTooLong
        | ErrorKind::MissingYamlVersion
        | ErrorKind::InvalidTagDirectiveTerminator
        | ErrorKind::ExpectedTagDirectiveBang
        | ErrorKind::InvalidGlobalTagCharacter => DIRECTIVE,
        _ => return None,
    })
}

/// Explains a duplicate field, which may really be the first field of a second document.
fn duplicate_field_message(name: Option<&str>, site: &ErrorSite<'_>) -> String {
    let kinds = site.text.lines().filter(|line| line.starts_with("kind:")).count();
    if site.column == 1 && kinds > 1 {
        return "a second document starts here: add a `---` line before it".to_owned();
    }
    match name {
        Some(name) => format!("duplicate field `{name}`: remove one of them"),
        None => "duplicate field: remove one of them".to_owned(),
    }
}

#[cfg(test)]
mod tests;
