//! The *skeleton* is the MJML that is passed to `mrml`: the validated components, with a numbered placeholder for each
//! content and each long attribute value.
//!
//! Content is withheld because `mrml` parses it as XML: it rejects HTML that browsers accept and control characters in
//! values, drops the line break between two tags, and panics at `é >`. Long values are withheld because it copies a
//! default into every component.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write;

use baton_mail::html_to_text;

use crate::compiled_part::BODY_BYTES_MAX;
use crate::error::LiquidError;
use crate::mjml::MjmlShape;
use crate::mjml::components::{self, AllowedContent};
use crate::mjml::selectors::{self, SelectorRule};
use crate::mjml::tags::{MjmlLexer, MjmlTag, MjmlToken};
use crate::output::{BoundedOutput, OutputFullError};

/// The maximum number of components in an email: about as many as fit the size limit of its HTML. With more, rendering
/// fails.
const COMPONENTS_MAX: usize = 2_000;

/// The maximum number of carousel images in an email, because their styles grow quadratically. With more, rendering
/// fails.
const CAROUSEL_IMAGES_MAX: usize = 50;

/// The maximum size of an attribute value that is passed to `mrml`. A longer one is a link or prose, which `mrml` would
/// only copy.
const VALUE_BYTES_MAX: usize = 256;

/// The attributes that are withheld at any length. They do not affect the layout, and often contain a recipient's
/// values.
const COPIED_ATTRIBUTES: [&str; 4] = ["alt", "href", "src", "title"];

/// Delimits the number of a placeholder. `mrml` never emits this character, and it is escaped in values.
const MARK: char = '`';

/// The comment in which the content of an `mj-raw` passes through a component for which `mrml` allows none.
const RAW_START: &str = "<!--mj-raw:";
const RAW_END: &str = ":mj-raw-->";

/// The components for which MJML allows an `mj-raw`, and `mrml` does not.
const WITHOUT_RAW: [&str; 5] = ["mjml", "mj-accordion", "mj-accordion-element", "mj-navbar", "mj-social"];

/// The attributes of `<mjml>` that have an effect. MJML ignores any other.
const ROOT_ATTRIBUTES: [&str; 3] = ["dir", "lang", "owa"];

const INCOMPLETE_DOCUMENT: &str =
    "incomplete MJML document: put `<mjml><mj-body>` before the sections and `</mj-body></mjml>` after them";

#[derive(Debug, Default)]
pub(super) struct MjmlSkeleton<'a> {
    pub(super) mjml: String,
    extracted: Vec<Cow<'a, str>>,
    /// Each component, by the byte of `mjml` at which it starts.
    components: BTreeMap<usize, Component<'a>>,
    /// The components that are not closed yet, outermost first.
    open: Vec<Component<'a>>,
    /// The number of components of each name, excluding those that only set defaults.
    counts: BTreeMap<&'a str, usize>,
    /// The inline styles and the attributes that selectors set.
    pub(super) rules: Vec<SelectorRule>,
    /// The `path` of the `mj-selector` that is open.
    selector: &'a str,
    /// What goes before the document type.
    file_start: String,
    /// The byte of the source at which the first text outside a component is.
    pub(super) first_ignored: Option<usize>,
}

#[derive(Debug, Clone, Copy)]
struct Component<'a> {
    /// The byte of the source at which it starts.
    at: usize,
    name: &'a str,
    allowed: AllowedContent,
    /// `mrml` does not support it in this place, so the skeleton has no tags for it.
    is_withheld: bool,
}

impl<'a> MjmlSkeleton<'a> {
    /// Parses MJML that contains no Liquid. Errors never quote content or attribute values.
    pub(super) fn new(source: &'a str, shape: MjmlShape) -> Result<Self, LiquidError> {
        let mut skeleton = Self::default();
        let mut tags = MjmlLexer::new(source);
        while let Some((at, token)) = tags.next()? {
            match token {
                MjmlToken::Open(tag) => {
                    let component = skeleton.admit(at, tag.name, shape)?;
                    if component.is_withheld {
                        skeleton.withhold(component, &tag, &mut tags)?;
                    } else {
                        skeleton.open(component, &tag, &mut tags);
                    }
                }
                MjmlToken::Close(name) => skeleton.close(at, name)?,
                MjmlToken::Text => skeleton.first_ignored = skeleton.first_ignored.or(Some(at)),
            }
        }
        match skeleton.open.last() {
            Some(open) => Err(open.not_closed()),
            None if shape != MjmlShape::Fragment && !skeleton.counts.contains_key("mj-body") => {
                Err(LiquidError::new(0, INCOMPLETE_DOCUMENT))
            }
            None => Ok(skeleton),
        }
    }

    /// Replaces the placeholders in the HTML that `mrml` produced.
    pub(super) fn fill_placeholders(&self, layout: &str) -> Result<String, OutputFullError> {
        let mut html = BoundedOutput::new(BODY_BYTES_MAX);
        html.push(&self.file_start)?;
        for (position, piece) in layout.replace(RAW_START, "").replace(RAW_END, "").split(MARK).enumerate() {
            let number = if position % 2 == 1 { piece.parse::<usize>().ok() } else { None };
            html.push(number.and_then(|number| self.extracted.get(number)).map_or(piece, |kept| kept))?;
        }
        Ok(html.finish())
    }

    /// Creates an error for the component at byte `at` of `mjml`.
    pub(super) fn error_at(&self, at: usize, reason: &str) -> LiquidError {
        match self.components.range(..=at).next_back() {
            Some((_, Component { at, name, .. })) => LiquidError::new(*at, format!("`<{name}>` {reason}")),
            None => LiquidError::new(0, reason),
        }
    }

    /// Returns the component, if it is allowed at this position.
    fn admit(&mut self, at: usize, name: &'a str, shape: MjmlShape) -> Result<Component<'a>, LiquidError> {
        let refused = |reason: String| LiquidError::new(at, reason);
        let allowed = components::allowed_content(name).map_err(refused)?;
        if self.components.len() == COMPONENTS_MAX {
            return Err(refused(format!("the email has more than {COMPONENTS_MAX} components: loop over fewer items")));
        }
        match self.open.last() {
            None if name != "mjml" && shape != MjmlShape::Fragment => {
                return Err(LiquidError::new(at, INCOMPLETE_DOCUMENT));
            }
            None => {}
            Some(parent) => match parent.allowed {
                AllowedContent::Components(names) if names.contains(&name) => {}
                AllowedContent::Components(_) if parent.name != name => {
                    return Err(refused(components::misplaced_message(name, parent.name)));
                }
                AllowedContent::Defaults => {
                    return Ok(Component { at, name, allowed: AllowedContent::Nothing, is_withheld: false });
                }
                _ => return Err(parent.not_closed()),
            },
        }
        self.count(name).map_err(refused)?;
        let is_in = |names: &[&str]| self.open.last().is_some_and(|parent| names.contains(&parent.name));
        let is_withheld =
            name == "mj-selector" || name.starts_with("mj-html-") || (name == "mj-raw" && is_in(&WITHOUT_RAW));
        Ok(Component { at, name, allowed, is_withheld })
    }

    fn count(&mut self, name: &'a str) -> Result<(), String> {
        let count = self.counts.entry(name).or_default();
        *count += 1;
        match name {
            "mjml" | "mj-head" | "mj-body" if *count > 1 => Err(format!("duplicate `<{name}>`: remove one of them")),
            "mj-carousel-image" if *count > CAROUSEL_IMAGES_MAX => {
                Err(format!("the email has more than {CAROUSEL_IMAGES_MAX} images in carousels: loop over fewer items"))
            }
            _ => Ok(()),
        }
    }

    fn open(&mut self, component: Component<'a>, tag: &MjmlTag<'a>, tags: &mut MjmlLexer<'a>) {
        self.components.insert(self.mjml.len(), component);
        self.mjml.extend(["<", tag.name]);
        let is_inline = tag.name == "mj-style" && tag.attribute("inline") == Some("inline");
        let has_effect = |name: &str| match tag.name {
            "mjml" => ROOT_ATTRIBUTES.contains(&name),
            _ => !is_inline,
        };
        for (name, value) in tag.attributes.iter().filter(|(name, _)| has_effect(name)) {
            self.mjml.extend([" ", name, "=\""]);
            if value.len() > VALUE_BYTES_MAX || COPIED_ATTRIBUTES.contains(name) {
                self.extract(without_quotes(value));
            } else {
                self.value(value);
            }
            self.mjml.push('"');
        }
        self.mjml.push_str(if tag.is_closed || component.allowed == AllowedContent::Nothing { "/>" } else { ">" });
        if tag.is_closed {
            return;
        }
        self.open.push(component);
        if component.allowed == AllowedContent::Raw {
            let content = tags.content();
            if is_inline {
                let (rules, rest) = selectors::split_style_sheet(content);
                self.rules.extend(rules);
                return self.extract(rest.into());
            }
            // The title is also the value of an attribute.
            self.extract(if tag.name == "mj-title" { without_quotes(content) } else { content.into() });
        }
    }

    /// Opens a component that takes effect without `mrml`.
    fn withhold(
        &mut self,
        component: Component<'a>,
        tag: &MjmlTag<'a>,
        tags: &mut MjmlLexer<'a>,
    ) -> Result<(), LiquidError> {
        let refused = |reason: &str| LiquidError::new(component.at, format!("`<{}>` {reason}", tag.name));
        let is_in_root = self.open.last().is_some_and(|parent| parent.name == "mjml");
        let content = if component.allowed == AllowedContent::Raw && !tag.is_closed { tags.content() } else { "" };
        match tag.name {
            "mj-selector" => {
                let path = tag.attribute("path").filter(|path| selectors::is_supported(path));
                self.selector = path.ok_or_else(|| refused("needs a `path` with selectors of CSS 2.1"))?;
            }
            "mj-html-attribute" => {
                let is_name =
                    |name: &&str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_:".contains(&byte));
                let name = tag.attribute("name").filter(is_name).ok_or_else(|| refused("needs a valid `name`"))?;
                let selector = self.selector.to_owned();
                self.rules.push(SelectorRule { selector, attribute: name.to_owned(), value: html_to_text(content) });
            }
            "mj-raw" if tag.attribute("position") == Some("file-start") => self.file_start.extend([content, "\n"]),
            "mj-raw" if is_in_root => self.first_ignored = self.first_ignored.or(Some(component.at)),
            "mj-raw" => {
                self.mjml.push_str(RAW_START);
                self.extract(content.into());
                self.mjml.push_str(RAW_END);
            }
            _ => {}
        }
        self.open.extend((!tag.is_closed).then_some(component));
        Ok(())
    }

    fn close(&mut self, at: usize, name: &str) -> Result<(), LiquidError> {
        match self.open.pop() {
            Some(open) if open.name == name => {
                if open.allowed != AllowedContent::Nothing && !open.is_withheld {
                    self.mjml.extend(["</", name, ">"]);
                }
                Ok(())
            }
            Some(open) if self.open.iter().any(|outer| outer.name == name) => Err(open.not_closed()),
            _ => Err(LiquidError::new(at, format!("`</{name}>` has no matching opening tag"))),
        }
    }

    /// Appends an attribute value. `mrml` prints values with `Debug`, so characters that this would escape with a
    /// backslash, such as quotes and Hindi vowels, become character references.
    fn value(&mut self, value: &'a str) {
        for char in value.chars() {
            if char == MARK || (char != '\'' && char.escape_debug().len() > 1) {
                write!(self.mjml, "&#{};", u32::from(char)).unwrap_or_default();
            } else {
                self.mjml.push(char);
            }
        }
    }

    fn extract(&mut self, text: Cow<'a, str>) {
        if !text.is_empty() {
            write!(self.mjml, "{MARK}{}{MARK}", self.extracted.len()).unwrap_or_default();
            self.extracted.push(text);
        }
    }
}

impl Component<'_> {
    fn not_closed(&self) -> LiquidError {
        let Self { at, name, allowed, .. } = *self;
        let advice = if allowed == AllowedContent::Nothing {
            "end it with `/>`".to_owned()
        } else {
            format!("`</{name}>` is missing")
        };
        LiquidError::new(at, format!("`<{name}>` is not closed: {advice}"))
    }
}

fn without_quotes(text: &str) -> Cow<'static, str> {
    text.replace('"', "&quot;").into()
}
