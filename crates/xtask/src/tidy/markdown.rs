//! Parses a Markdown file as GitHub does, and collects its anchors, links and code.

use std::collections::{BTreeMap, BTreeSet};

use pulldown_cmark::{CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};

#[derive(Default)]
pub struct MarkdownFile {
    /// The path from the root of the checkout, with `/` as the separator.
    pub path: String,
    /// The anchor of each heading, which a link can name after `#`.
    pub anchors: BTreeSet<String>,
    /// The destinations of links and images.
    pub links: Vec<MarkdownSnippet>,
    /// Inline code.
    pub code: Vec<MarkdownSnippet>,
    pub blocks: Vec<CodeBlock>,
}

/// A link destination or inline code, with its line.
pub struct MarkdownSnippet {
    /// Counted from 1.
    pub line: usize,
    pub text: String,
}

pub struct CodeBlock {
    /// The language after the opening fence, or an empty string.
    pub language: String,
    /// The first line of its text, counted from 1.
    pub line: usize,
    pub text: String,
}

impl MarkdownFile {
    pub fn parse(path: &str, text: &str) -> Self {
        let ends: Vec<usize> = text.match_indices('\n').map(|(end, _)| end).collect();
        let mut reader =
            MarkdownReader { document: Self { path: path.to_owned(), ..Self::default() }, ..MarkdownReader::default() };
        for (event, bytes) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
            reader.read(event, ends.partition_point(|end| *end < bytes.start) + 1);
        }
        reader.document
    }
}

#[derive(Default)]
struct MarkdownReader {
    document: MarkdownFile,
    /// The text of the heading that is being read.
    heading: Option<String>,
    /// The code block that is being read.
    block: Option<CodeBlock>,
    /// How many headings had the same anchor, before it was numbered.
    anchor_counts: BTreeMap<String, usize>,
}

impl MarkdownReader {
    fn read(&mut self, event: Event<'_>, line: usize) {
        match event {
            Event::Start(Tag::Heading { .. }) => self.heading = Some(String::new()),
            Event::End(TagEnd::Heading(_)) => self.end_heading(),
            Event::Start(Tag::CodeBlock(kind)) => {
                let language = match kind {
                    CodeBlockKind::Fenced(language) => language.into_string(),
                    CodeBlockKind::Indented => String::new(),
                };
                self.block = Some(CodeBlock { language, line, text: String::new() });
            }
            Event::End(TagEnd::CodeBlock) => self.document.blocks.extend(self.block.take()),
            Event::Start(Tag::Link { link_type: LinkType::Email, .. }) => {}
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                self.document.links.push(MarkdownSnippet { line, text: dest_url.into_string() });
            }
            Event::Code(code) => {
                self.read_text(&code, line);
                self.document.code.push(MarkdownSnippet { line, text: code.into_string() });
            }
            Event::Text(text) => self.read_text(&text, line),
            Event::SoftBreak => self.read_text(" ", line),
            _ => {}
        }
    }

    fn read_text(&mut self, text: &str, line: usize) {
        if let Some(block) = &mut self.block {
            if block.text.is_empty() {
                block.line = line;
            }
            block.text.push_str(text);
        } else if let Some(heading) = &mut self.heading {
            heading.push_str(text);
        }
    }

    /// Adds the heading's anchor. A repeated heading gets the suffix `-1`, the next one `-2`.
    fn end_heading(&mut self) {
        let anchor = anchor(&self.heading.take().unwrap_or_default());
        let namesakes = self.anchor_counts.entry(anchor.clone()).or_default();
        let number = if *namesakes == 0 { String::new() } else { format!("-{namesakes}") };
        *namesakes += 1;
        self.document.anchors.insert(anchor + &number);
    }
}

/// The anchor of a heading by GitHub's rules: lower case, punctuation dropped, spaces as `-`.
fn anchor(heading: &str) -> String {
    let letters = heading.chars().filter(|letter| letter.is_alphanumeric() || matches!(letter, ' ' | '-' | '_'));
    letters.flat_map(char::to_lowercase).map(|letter| if letter == ' ' { '-' } else { letter }).collect()
}
