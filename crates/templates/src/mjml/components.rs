//! The components of MJML, and which stands in which. `mrml` takes any tag anywhere, and makes a broken mail of it.

use baton_journey::nearest::nearest;

/// What is inside a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holds {
    /// None of them holds itself, however far down: that bounds how deep `mrml` calls itself.
    Components(&'static [&'static str]),
    /// Any component, empty: it gives its attributes to all of its kind.
    Defaults,
    /// HTML, CSS or text, which goes out as it is.
    Content,
    Nothing,
}

const IN_COLUMN: &[&str] = &[
    "mj-accordion",
    "mj-button",
    "mj-carousel",
    "mj-divider",
    "mj-image",
    "mj-navbar",
    "mj-raw",
    "mj-social",
    "mj-spacer",
    "mj-table",
    "mj-text",
];

const IN_HEAD: &[&str] = &["mj-attributes", "mj-breakpoint", "mj-font", "mj-preview", "mj-raw", "mj-style", "mj-title"];

#[rustfmt::skip]
const COMPONENTS: &[(&str, Holds)] = &[
    ("mjml",                 Holds::Components(&["mj-head", "mj-body"])),
    ("mj-body",              Holds::Components(&["mj-hero", "mj-raw", "mj-section", "mj-wrapper"])),
    ("mj-wrapper",           Holds::Components(&["mj-hero", "mj-raw", "mj-section"])),
    ("mj-section",           Holds::Components(&["mj-column", "mj-group", "mj-raw"])),
    ("mj-group",             Holds::Components(&["mj-column", "mj-raw"])),
    ("mj-column",            Holds::Components(IN_COLUMN)),
    ("mj-hero",              Holds::Components(IN_COLUMN)),
    ("mj-accordion",         Holds::Components(&["mj-accordion-element"])),
    ("mj-accordion-element", Holds::Components(&["mj-accordion-text", "mj-accordion-title"])),
    ("mj-carousel",          Holds::Components(&["mj-carousel-image"])),
    ("mj-navbar",            Holds::Components(&["mj-navbar-link"])),
    ("mj-social",            Holds::Components(&["mj-social-element"])),
    ("mj-head",              Holds::Components(IN_HEAD)),
    ("mj-attributes",        Holds::Defaults),
    ("mj-accordion-text",    Holds::Content),
    ("mj-accordion-title",   Holds::Content),
    ("mj-button",            Holds::Content),
    ("mj-navbar-link",       Holds::Content),
    ("mj-preview",           Holds::Content),
    ("mj-raw",               Holds::Content),
    ("mj-social-element",    Holds::Content),
    ("mj-style",             Holds::Content),
    ("mj-table",             Holds::Content),
    ("mj-text",              Holds::Content),
    ("mj-title",             Holds::Content),
    ("mj-all",               Holds::Nothing),
    ("mj-breakpoint",        Holds::Nothing),
    ("mj-carousel-image",    Holds::Nothing),
    ("mj-class",             Holds::Nothing),
    ("mj-divider",           Holds::Nothing),
    ("mj-font",              Holds::Nothing),
    ("mj-image",             Holds::Nothing),
    ("mj-spacer",            Holds::Nothing),
];

/// What the component of that name holds, or what to write instead.
pub(super) fn holds(name: &str) -> Result<Holds, String> {
    if let Some((_, holds)) = COMPONENTS.iter().find(|(known, _)| *known == name) {
        return Ok(*holds);
    }
    if name == "mj-include" {
        let advice = "publish the content as a template, and insert it with `{% render \"template-id\" %}`";
        return Err(format!("`<mj-include>` cannot load files or URLs: {advice}"));
    }
    let known: Vec<&str> = COMPONENTS.iter().map(|(known, _)| *known).collect();
    Err(match nearest(name, &known) {
        Some(meant) => format!("unknown MJML component `<{name}>`: did you mean `<{meant}>`?"),
        None => format!("unknown MJML component `<{name}>`: put HTML inside `<mj-text>` or `<mj-raw>`"),
    })
}

/// Why a component cannot stand in another, and where it can.
pub(super) fn misplaced(name: &str, parent: &str) -> String {
    let has_it = |holds: &Holds| matches!(holds, Holds::Components(names) if names.contains(&name));
    let places = COMPONENTS.iter().filter(|(_, holds)| has_it(holds)).map(|(place, _)| format!("`<{place}>`"));
    let advice = match (name, places.collect::<Vec<_>>().join(" or ")) {
        ("mjml", _) => "remove it".to_owned(),
        (_, places) if places.is_empty() => "move it into `<mj-attributes>`".to_owned(),
        (_, places) => format!("move it into {places}"),
    };
    format!("`<{name}>` is not allowed in `<{parent}>`: {advice}")
}
