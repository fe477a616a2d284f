//! Does once per template what is the same for every recipient of an HTML email: the conversion of MJML, the search
//! for links, and the derivation of a plain text.
//!
//! Liquid runs for each recipient. Its output is divided into the printed values and a *frame*, which is the template's
//! own text with a placeholder for each value. Recipients who take the same branches have the same frame, and share its
//! *layout*. The cache holds only frames and layouts, and so nothing of a recipient.
//!
//! Filling in a layout gives exactly the HTML of a full rendering, provided that no value can change the structure. An
//! email is therefore rendered in full if a value contains markup, is part of a tag but not of a quoted attribute, or
//! is an MJML attribute such as a width.

mod frame;

use std::sync::{Arc, LazyLock, OnceLock};

use baton_mail::{html_to_text, is_web_link};
use baton_ports::channel::{EmailHtml, HtmlPiece, SharedHtml};
use html5gum::Token;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

pub(crate) use self::frame::{HtmlFrame, has_placeholder};
use self::frame::{count_placeholders, split_at_placeholders};
use crate::compiled_part::BODY_BYTES_MAX;
use crate::html;
use crate::mjml;
use crate::tracking::{link_element, tokens, tracked_piece};

/// The memory for layouts. When it is full, those that are used least are evicted.
const CACHE_BYTES_MAX: u64 = 32 << 20;

/// About how many designed emails fit into the cache.
const CACHE_ENTRIES: usize = 128;

/// The memory of a cache entry or of a piece, apart from its text.
const OVERHEAD_BYTES: usize = 128;

/// A layout depends on its frame alone, so all templates, versions and drafts share one cache. `None` marks a frame
/// that must be rendered in full.
static LAYOUTS: LazyLock<Cache<HtmlFrame, Option<Arc<HtmlLayout>>, LayoutWeighter>> =
    LazyLock::new(|| Cache::with_weighter(CACHE_ENTRIES, CACHE_BYTES_MAX, LayoutWeighter));

/// The HTML of one email.
pub(crate) struct HtmlBody {
    pub(crate) html: EmailHtml,
    /// The text that it shows, if that was asked for.
    pub(crate) text: Option<String>,
}

/// Returns the HTML of a frame with its escaped values, or `None` if the email must be rendered in full.
pub(crate) fn fill(frame: &HtmlFrame, values: &[String], with_text: bool) -> Option<HtmlBody> {
    let layout = LAYOUTS.get(frame).unwrap_or_else(|| {
        let layout = HtmlLayout::new(frame).map(Arc::new);
        LAYOUTS.insert(frame.clone(), layout.clone());
        layout
    })?;
    let mut pieces = Vec::with_capacity(layout.pieces.len());
    let mut bytes = 0;
    for piece in &layout.pieces {
        let piece = match piece {
            LayoutPiece::Constant(piece) => piece.clone(),
            LayoutPiece::Value(index) => HtmlPiece::Personal(values[*index].clone()),
            LayoutPiece::LinkWithValues(tag) => {
                let value = |index: Option<usize>| index.map_or("", |index| &values[index]);
                HtmlPiece::Unsearched(
                    split_at_placeholders(tag).flat_map(|(text, index)| [text, value(index)]).collect(),
                )
            }
        };
        bytes += piece.as_str().len();
        if bytes > BODY_BYTES_MAX {
            return None;
        }
        pieces.push(piece);
    }
    let html = EmailHtml(pieces);
    let text = with_text.then(|| layout.text(values).unwrap_or_else(|| html_to_text(&html.to_string())));
    Some(HtmlBody { html, text })
}

/// The finished HTML of a frame, divided at its values and links.
struct HtmlLayout {
    pieces: Vec<LayoutPiece>,
    html: String,
    /// The text that the HTML shows, with placeholders.
    text: OnceLock<String>,
}

enum LayoutPiece {
    Constant(HtmlPiece),
    Value(usize),
    /// The opening tag of a link, with placeholders.
    LinkWithValues(String),
}

impl HtmlLayout {
    fn new(frame: &HtmlFrame) -> Option<Self> {
        let mut html = html::finish(&frame.text);
        if frame.is_mjml {
            html = mjml::html(&html).ok()?;
        }
        if !frame.has_inert_placeholders_in(&html) {
            return None;
        }
        let mut layout = Self { pieces: Vec::new(), html: html.clone(), text: OnceLock::new() };
        let mut done = 0;
        let mut placeholders = 0;
        for token in tokens(&html) {
            let in_token = match &token {
                Token::String(text) | Token::Comment(text) => count_placeholders(text),
                Token::StartTag(tag) => tag.attributes.values().map(|value| count_placeholders(value)).sum(),
                _ => 0,
            };
            placeholders += in_token;
            let found = match &token {
                Token::StartTag(tag) if in_token > 0 && link_element(tag).is_some() => {
                    let bytes = tag.span.start..tag.span.end;
                    Some((bytes.clone(), LayoutPiece::LinkWithValues(html.get(bytes)?.to_owned())))
                }
                token => tracked_piece(&html, token).map(|(bytes, piece)| (bytes, LayoutPiece::Constant(piece))),
            };
            if let Some((bytes, piece)) = found {
                layout.push_without_links(html.get(done..bytes.start)?);
                layout.pieces.push(piece);
                done = bytes.end;
            }
        }
        layout.push_without_links(&html[done..]);
        // Any other placeholder is in a name, or in an attribute without quotes.
        (placeholders == count_placeholders(html.as_bytes())).then_some(layout)
    }

    /// Returns the text that the HTML shows with these values. `None` if a value could change the text around it,
    /// because the address of a link is left out if it is the link's text, or leads to no page.
    fn text(&self, values: &[String]) -> Option<String> {
        let may_be_left_out = |(index, value): (usize, &String)| {
            !is_web_link(value) || (value.starts_with("http") && values[..index].contains(value))
        };
        if values.iter().enumerate().any(may_be_left_out) {
            return None;
        }
        let mut text = String::new();
        for (literal, index) in split_at_placeholders(self.text.get_or_init(|| html_to_text(&self.html))) {
            text.push_str(literal);
            text.extend(index.map(|index| html_to_text(&values[index])));
        }
        Some(text)
    }

    fn push_without_links(&mut self, html: &str) {
        for (text, index) in split_at_placeholders(html) {
            self.pieces.push(LayoutPiece::Constant(HtmlPiece::Shared(SharedHtml::new(text.to_owned()))));
            self.pieces.extend(index.map(LayoutPiece::Value));
        }
    }
}

#[derive(Clone)]
struct LayoutWeighter;

impl Weighter<HtmlFrame, Option<Arc<HtmlLayout>>> for LayoutWeighter {
    fn weight(&self, frame: &HtmlFrame, layout: &Option<Arc<HtmlLayout>>) -> u64 {
        // The HTML is kept whole and in pieces, whose encoded form is up to three times as large.
        let layout = layout.as_ref().map_or(0, |layout| 5 * layout.html.len() + OVERHEAD_BYTES * layout.pieces.len());
        (OVERHEAD_BYTES + frame.text.len() + layout) as u64
    }
}

#[cfg(test)]
mod tests;
