//! Splits an email into its MIME parts (RFC 2046), and decodes those that are text.
//!
//! `mail-parser` reads the headers, encodings and character sets. It is not given whole emails, because it has no limit
//! on the size of their headers and texts.

use mail_parser::decoders::charsets;
use mail_parser::{HeaderForm, Message, MessageParser};

use crate::html::html_to_text;

/// The limits of an email. Whatever is beyond one of them is ignored, and the rest is still read.
const HEADER_BYTES_MAX: usize = 64 << 10;
const TEXT_BYTES_MAX: usize = 1 << 20;
const TEXT_PARTS_MAX: usize = 10;
const PARTS_MAX: usize = 100;
const DEPTH_MAX: usize = 10;

/// An email or one of its parts, whose body is not decoded yet.
pub(crate) struct MimePart<'r> {
    raw: &'r [u8],
    /// `None` if it has no headers.
    headers: Option<Message<'r>>,
    body: &'r [u8],
    /// Whether it is inside a `multipart/alternative`.
    is_alternative: bool,
}

impl<'r> MimePart<'r> {
    pub(crate) fn new(raw: &'r [u8]) -> Self {
        let lines = raw.split_inclusive(|byte| *byte == b'\n');
        let header_bytes = lines.take_while(|line| !matches!(*line, b"\n" | b"\r\n")).map(<[u8]>::len).sum();
        let (header, body) = raw.split_at(header_bytes);
        let parser = MessageParser::new().unknown_headers(HeaderForm::Raw);
        Self { raw, headers: parser.parse_headers(prefix(header, HEADER_BYTES_MAX)), body, is_alternative: false }
    }

    /// Returns the parts that have no further parts, in their order. An attached email is one part.
    pub(crate) fn leaves(&self) -> Vec<Self> {
        let mut leaves = Vec::new();
        Self::new(self.raw).add_leaves(0, &mut { PARTS_MAX }, &mut leaves);
        leaves
    }

    /// Returns the names and undecoded values of the headers.
    pub(crate) fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.headers.iter().flat_map(Message::headers);
        all.filter_map(|header| Some((header.raw_name(), str::from_utf8(header.raw_value()).ok()?.trim())))
    }

    pub(crate) fn header(&self, wanted: &str) -> Option<&str> {
        self.headers().find_map(|(name, value)| name.eq_ignore_ascii_case(wanted).then_some(value))
    }

    pub(crate) fn sender(&self) -> Option<&str> {
        self.headers.as_ref()?.from()?.first()?.address()
    }

    pub(crate) fn subject(&self) -> Option<&str> {
        self.headers.as_ref()?.subject().filter(|subject| !subject.is_empty())
    }

    /// Returns the type and subtype in lower case.
    pub(crate) fn media_type(&self) -> String {
        match self.headers.as_ref().and_then(Message::content_type) {
            Some(known) => format!("{}/{}", known.ctype(), known.subtype().unwrap_or("plain")).to_ascii_lowercase(),
            None => "text/plain".to_owned(),
        }
    }

    /// Returns the name of the file or else its media type, unless the part belongs to the body.
    pub(crate) fn attachment_name(&self) -> Option<String> {
        let media_type = self.media_type();
        let name = self.headers.as_ref().and_then(Message::attachment_name);
        // A multipart is a leaf only if its boundary is wrong, and must then be read as text.
        let is_text =
            ["text/plain", "text/html"].contains(&media_type.as_str()) || media_type.starts_with("multipart/");
        name.map(str::to_owned).or((!is_text).then_some(media_type))
    }

    /// Decodes the body as far as that is possible. An unknown character set is read as UTF-8.
    pub(crate) fn text(&self) -> String {
        let body = prefix(self.body, TEXT_BYTES_MAX);
        let bytes = self.headers.as_ref().map_or(body.into(), |headers| headers.root_part().encoding().decode(body));
        charsets::decode(self.parameter("charset").unwrap_or_default().as_bytes(), &bytes).replace("\r\n", "\n")
    }

    fn parameter(&self, name: &str) -> Option<&str> {
        self.headers.as_ref()?.content_type()?.attribute(name)
    }

    fn add_leaves(self, depth: usize, parts_left: &mut usize, leaves: &mut Vec<Self>) {
        let media_type = self.media_type();
        let boundary = self.parameter("boundary").filter(|_| media_type.starts_with("multipart/") && depth < DEPTH_MAX);
        let children = boundary.map_or_default(|boundary| split(self.body, boundary, *parts_left));
        if children.is_empty() {
            return leaves.push(self);
        }
        *parts_left -= children.len();
        let is_alternative = self.is_alternative || media_type == "multipart/alternative";
        for child in children {
            Self { is_alternative, ..Self::new(child) }.add_leaves(depth + 1, parts_left, leaves);
        }
    }
}

/// Returns the text of an email's body. HTML is converted, unless it is the alternative to a plain text.
pub(crate) fn body_text(parts: &[MimePart<'_>]) -> String {
    let mut texts = Vec::new();
    let mut has_alternative = false;
    for part in parts.iter().filter(|part| part.attachment_name().is_none()).take(TEXT_PARTS_MAX) {
        let is_html = part.media_type() == "text/html";
        if is_html && part.is_alternative && has_alternative {
            continue;
        }
        let text = if is_html { html_to_text(&part.text()) } else { part.text() };
        if !text.trim().is_empty() {
            has_alternative |= part.is_alternative && !is_html;
            texts.push(text.trim().to_owned());
        }
    }
    texts.join("\n\n")
}

/// Returns at most `parts_max` parts of a multipart body. The last part may lack its closing boundary.
fn split<'r>(body: &'r [u8], boundary: &str, parts_max: usize) -> Vec<&'r [u8]> {
    let mut parts = Vec::new();
    let mut start = None;
    let mut offset = 0;
    for line in body.split_inclusive(|byte| *byte == b'\n') {
        let rest = line.strip_prefix(b"--").and_then(|line| line.strip_prefix(boundary.as_bytes()));
        if let Some(end @ (b"" | b"--")) = rest.map(<[u8]>::trim_ascii_end) {
            parts.extend(start.take().map(|start| &body[start..offset]));
            if end == b"--" || parts.len() == parts_max {
                return parts;
            }
            start = Some(offset + line.len());
        }
        offset += line.len();
    }
    parts.extend(start.map(|start| &body[start..]));
    parts
}

fn prefix(bytes: &[u8], bytes_max: usize) -> &[u8] {
    &bytes[..bytes.len().min(bytes_max)]
}
