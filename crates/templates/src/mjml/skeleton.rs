//! What `mrml` gets of an MJML: its components, each in its place, with a number for each content and each long value.
//!
//! Contents are kept from it, because it reads them as XML: it refuses HTML that browsers take and control characters in values, drops
//! the line break between two tags, and panics at `é >`. Long values are kept from it, because it copies a default into every component.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write;

use crate::fault::Fault;
use crate::mjml::Shape;
use crate::mjml::components::{self, Holds};
use crate::mjml::tags::{Tag, Tags, Token};
use crate::output::{Full, Output};
use crate::template::BODY_BYTES_MAX;

/// The most components of a mail: about as many as fit into the bytes of its HTML. With more, rendering fails.
const COMPONENTS_MAX: usize = 2_000;

/// The most images in the carousels of a mail, whose styles grow with the square of them. With more, rendering fails.
const CAROUSEL_IMAGES_MAX: usize = 50;

/// The most bytes of a value that `mrml` gets to read. A longer one is a link or a text, which it only passes on.
const VALUE_BYTES_MAX: usize = 256;

/// Stands before and after the number of what is kept. `mrml` writes none, and in values it is escaped.
const MARK: char = '`';

const NO_MAIL: &str =
    "incomplete MJML document: put `<mjml><mj-body>` before the sections and `</mj-body></mjml>` after them";

#[derive(Debug, Default)]
pub(super) struct Skeleton<'a> {
    pub(super) mjml: String,
    kept: Vec<Cow<'a, str>>,
    /// Each component, by the byte of `mjml` at which it starts.
    components: BTreeMap<usize, Component<'a>>,
    /// Those that are not closed yet, the outermost first.
    open: Vec<Component<'a>>,
    /// How many there are of each name, but for defaults.
    counts: BTreeMap<&'a str, usize>,
}

#[derive(Debug, Clone, Copy)]
struct Component<'a> {
    /// The byte of the source at which it starts.
    at: usize,
    name: &'a str,
    holds: Holds,
}

impl<'a> Skeleton<'a> {
    /// Reads an MJML without Liquid. No fault quotes a text or a value.
    pub(super) fn new(source: &'a str, shape: Shape) -> Result<Self, Fault> {
        let mut skeleton = Self::default();
        let mut tags = Tags::new(source);
        while let Some((at, token)) = tags.next()? {
            match token {
                Token::Open(tag) => {
                    let component = skeleton.admit(at, tag.name, shape)?;
                    skeleton.open(component, &tag, &mut tags);
                }
                Token::Close(name) => skeleton.close(at, name)?,
                Token::Text if shape == Shape::MailWithHoles => {}
                Token::Text => {
                    return Err(Fault::new(at, "text is not allowed between components: move it into `<mj-text>`"));
                }
            }
        }
        match skeleton.open.last() {
            Some(open) => Err(open.not_closed()),
            None if shape != Shape::Piece && !skeleton.counts.contains_key("mj-body") => Err(Fault::new(0, NO_MAIL)),
            None => Ok(skeleton),
        }
    }

    /// What `mrml` made of it, with all that was kept.
    pub(super) fn filled(&self, layout: &str) -> Result<String, Full> {
        let mut html = Output::new(BODY_BYTES_MAX);
        for (place, piece) in layout.split(MARK).enumerate() {
            let number = if place % 2 == 1 { piece.parse::<usize>().ok() } else { None };
            html.push(number.and_then(|number| self.kept.get(number)).map_or(piece, |kept| kept))?;
        }
        Ok(html.finish())
    }

    /// A fault of the component at that byte of `mjml`.
    pub(super) fn fault(&self, at: usize, reason: &str) -> Fault {
        match self.components.range(..=at).next_back() {
            Some((_, Component { at, name, .. })) => Fault::new(*at, format!("`<{name}>` {reason}")),
            None => Fault::new(0, reason),
        }
    }

    /// The component, if it can stand here.
    fn admit(&mut self, at: usize, name: &'a str, shape: Shape) -> Result<Component<'a>, Fault> {
        let refused = |reason: String| Fault::new(at, reason);
        let holds = components::holds(name).map_err(refused)?;
        if self.components.len() == COMPONENTS_MAX {
            return Err(refused(format!("the email has more than {COMPONENTS_MAX} components: loop over fewer items")));
        }
        match self.open.last() {
            None if name != "mjml" && shape != Shape::Piece => return Err(Fault::new(at, NO_MAIL)),
            None => {}
            Some(parent) => match parent.holds {
                Holds::Components(names) if names.contains(&name) => {}
                Holds::Components(_) if parent.name != name => {
                    return Err(refused(components::misplaced(name, parent.name)));
                }
                Holds::Defaults => return Ok(Component { at, name, holds: Holds::Nothing }),
                _ => return Err(parent.not_closed()),
            },
        }
        self.count(name).map_err(refused)?;
        Ok(Component { at, name, holds })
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

    fn open(&mut self, component: Component<'a>, tag: &Tag<'a>, tags: &mut Tags<'a>) {
        self.components.insert(self.mjml.len(), component);
        self.mjml.extend(["<", tag.name]);
        for (name, value) in &tag.attributes {
            self.mjml.extend([" ", name, "=\""]);
            self.value(value);
            self.mjml.push('"');
        }
        self.mjml.push_str(if tag.is_closed || component.holds == Holds::Nothing { "/>" } else { ">" });
        if tag.is_closed {
            return;
        }
        self.open.push(component);
        if component.holds == Holds::Content {
            let content = tags.content();
            // The title is also the value of an attribute.
            self.keep(if tag.name == "mj-title" { without_quotes(content) } else { content.into() });
        }
    }

    fn close(&mut self, at: usize, name: &str) -> Result<(), Fault> {
        match self.open.pop() {
            Some(open) if open.name == name => {
                if open.holds != Holds::Nothing {
                    self.mjml.extend(["</", name, ">"]);
                }
                Ok(())
            }
            Some(open) if self.open.iter().any(|outer| outer.name == name) => Err(open.not_closed()),
            _ => Err(Fault::new(at, format!("`</{name}>` has no matching opening tag"))),
        }
    }

    /// `mrml` prints values as `Debug` does. So what that would write with a `\`, such as a quote or a vowel of Hindi, becomes a
    /// character reference.
    fn value(&mut self, value: &'a str) {
        if value.len() > VALUE_BYTES_MAX {
            return self.keep(without_quotes(value));
        }
        for char in value.chars() {
            if char == MARK || (char != '\'' && char.escape_debug().len() > 1) {
                write!(self.mjml, "&#{};", u32::from(char)).unwrap_or_default();
            } else {
                self.mjml.push(char);
            }
        }
    }

    fn keep(&mut self, text: Cow<'a, str>) {
        if !text.is_empty() {
            write!(self.mjml, "{MARK}{}{MARK}", self.kept.len()).unwrap_or_default();
            self.kept.push(text);
        }
    }
}

impl Component<'_> {
    fn not_closed(&self) -> Fault {
        let Self { at, name, holds } = *self;
        let advice =
            if holds == Holds::Nothing { "end it with `/>`".to_owned() } else { format!("`</{name}>` is missing") };
        Fault::new(at, format!("`<{name}>` is not closed: {advice}"))
    }
}

fn without_quotes(text: &str) -> Cow<'static, str> {
    text.replace('"', "&quot;").into()
}
