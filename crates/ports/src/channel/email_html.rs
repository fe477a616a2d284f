//! The HTML of an email as a list of pieces. Recipients share the pieces that come from the template, so that those are
//! searched for links and encoded only once.

use std::fmt;
use std::sync::{Arc, OnceLock};

/// The HTML body of one email. `Display` joins its pieces.
#[derive(Clone, Default)]
pub struct EmailHtml(pub Vec<HtmlPiece>);

/// A part of an HTML body. No boundary between pieces divides a CRLF.
#[derive(Clone)]
pub enum HtmlPiece {
    /// HTML without links that is the same for many recipients.
    Shared(Arc<SharedHtml>),
    /// HTML without links that belongs to this email.
    Personal(String),
    /// Whole tags and text that have not been searched for links.
    Unsearched(String),
    /// The opening tag of a link to a web page.
    Link(Arc<HtmlLink>),
    /// The position just before `</body>`.
    BodyEnd,
}

/// A template's HTML between two values or links.
pub struct SharedHtml {
    /// The HTML.
    pub html: String,
    /// Its encoding for SMTP, which the first email sets.
    pub quoted_printable: OnceLock<String>,
}

/// An opening tag whose URL can be replaced.
pub struct HtmlLink {
    /// The whole tag or, once the URL is replaced, its start up to the end of `href`.
    pub html: String,
    /// The name of the element.
    pub element: &'static str,
    /// The URL as a browser reads it.
    pub url: String,
    /// The attributes other than `href`, and the end of the tag. Once the URL is replaced, they are the next piece.
    pub rest: Option<Arc<SharedHtml>>,
}

impl EmailHtml {
    /// Returns the size of the HTML in bytes.
    pub fn bytes(&self) -> usize {
        self.0.iter().map(|piece| piece.as_str().len()).sum()
    }
}

impl SharedHtml {
    /// Wraps HTML that has not been encoded yet.
    pub fn new(html: String) -> Arc<Self> {
        Arc::new(Self { html, quoted_printable: OnceLock::new() })
    }
}

impl HtmlPiece {
    /// Returns the HTML of the piece.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Shared(shared) => &shared.html,
            Self::Personal(html) | Self::Unsearched(html) => html,
            Self::Link(link) => &link.html,
            Self::BodyEnd => "",
        }
    }
}

impl From<String> for EmailHtml {
    fn from(html: String) -> Self {
        Self(vec![HtmlPiece::Unsearched(html)])
    }
}

impl fmt::Display for EmailHtml {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|piece| f.write_str(piece.as_str()))
    }
}

/// Compares the HTML, however it is divided.
impl PartialEq for EmailHtml {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

impl Eq for EmailHtml {}
