//! The MJML components, and how they may be nested. `mrml` accepts any tag anywhere, and then produces a broken email.

use baton_journey::suggestions::closest_name;

/// What a component may contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AllowedContent {
    /// These components. No component can contain itself, even indirectly, which bounds the recursion in `mrml`.
    Components(&'static [&'static str]),
    /// Any empty component, which sets default attributes for all components of its type.
    Defaults,
    /// HTML, CSS or text, which is passed through unchanged.
    Raw,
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

const IN_HEAD: &[&str] = &[
    "mj-attributes",
    "mj-breakpoint",
    "mj-font",
    "mj-html-attributes",
    "mj-preview",
    "mj-raw",
    "mj-style",
    "mj-title",
];

#[rustfmt::skip]
const COMPONENTS: &[(&str, AllowedContent)] = &[
    ("mjml",                 AllowedContent::Components(&["mj-head", "mj-body", "mj-raw"])),
    ("mj-body",              AllowedContent::Components(&["mj-hero", "mj-raw", "mj-section", "mj-wrapper"])),
    ("mj-wrapper",           AllowedContent::Components(&["mj-hero", "mj-raw", "mj-section"])),
    ("mj-section",           AllowedContent::Components(&["mj-column", "mj-group", "mj-raw"])),
    ("mj-group",             AllowedContent::Components(&["mj-column", "mj-raw"])),
    ("mj-column",            AllowedContent::Components(IN_COLUMN)),
    ("mj-hero",              AllowedContent::Components(IN_COLUMN)),
    ("mj-accordion",         AllowedContent::Components(&["mj-accordion-element", "mj-raw"])),
    ("mj-accordion-element", AllowedContent::Components(&["mj-accordion-text", "mj-accordion-title", "mj-raw"])),
    ("mj-carousel",          AllowedContent::Components(&["mj-carousel-image"])),
    ("mj-navbar",            AllowedContent::Components(&["mj-navbar-link", "mj-raw"])),
    ("mj-social",            AllowedContent::Components(&["mj-social-element", "mj-raw"])),
    ("mj-head",              AllowedContent::Components(IN_HEAD)),
    ("mj-html-attributes",   AllowedContent::Components(&["mj-selector"])),
    ("mj-selector",          AllowedContent::Components(&["mj-html-attribute"])),
    ("mj-html-attribute",    AllowedContent::Raw),
    ("mj-attributes",        AllowedContent::Defaults),
    ("mj-accordion-text",    AllowedContent::Raw),
    ("mj-accordion-title",   AllowedContent::Raw),
    ("mj-button",            AllowedContent::Raw),
    ("mj-navbar-link",       AllowedContent::Raw),
    ("mj-preview",           AllowedContent::Raw),
    ("mj-raw",               AllowedContent::Raw),
    ("mj-social-element",    AllowedContent::Raw),
    ("mj-style",             AllowedContent::Raw),
    ("mj-table",             AllowedContent::Raw),
    ("mj-text",              AllowedContent::Raw),
    ("mj-title",             AllowedContent::Raw),
    ("mj-all",               AllowedContent::Nothing),
    ("mj-breakpoint",        AllowedContent::Nothing),
    ("mj-carousel-image",    AllowedContent::Nothing),
    ("mj-class",             AllowedContent::Nothing),
    ("mj-divider",           AllowedContent::Nothing),
    ("mj-font",              AllowedContent::Nothing),
    ("mj-image",             AllowedContent::Nothing),
    ("mj-spacer",            AllowedContent::Nothing),
];

/// Returns what the named component may contain, or an error message if it is not supported.
pub(super) fn allowed_content(name: &str) -> Result<AllowedContent, String> {
    if let Some((_, holds)) = COMPONENTS.iter().find(|(known, _)| *known == name) {
        return Ok(*holds);
    }
    if name == "mj-include" {
        let advice = "publish the content as a template, and insert it with `{% render \"template-id\" %}`";
        return Err(format!("`<mj-include>` cannot load files or URLs: {advice}"));
    }
    let known: Vec<&str> = COMPONENTS.iter().map(|(known, _)| *known).collect();
    Err(match closest_name(name, &known) {
        Some(meant) => format!("unknown MJML component `<{name}>`: did you mean `<{meant}>`?"),
        None => format!("unknown MJML component `<{name}>`: put HTML inside `<mj-text>` or `<mj-raw>`"),
    })
}

/// Explains that a component is not allowed in `parent`, and where it is allowed.
pub(super) fn misplaced_message(name: &str, parent: &str) -> String {
    let has_it = |holds: &AllowedContent| matches!(holds, AllowedContent::Components(names) if names.contains(&name));
    let valid_parents =
        COMPONENTS.iter().filter(|(_, holds)| has_it(holds)).map(|(valid_parent, _)| format!("`<{valid_parent}>`"));
    let advice = match (name, valid_parents.collect::<Vec<_>>().join(" or ")) {
        ("mjml", _) => "remove it".to_owned(),
        (_, valid_parents) if valid_parents.is_empty() => "move it into `<mj-attributes>`".to_owned(),
        (_, valid_parents) => format!("move it into {valid_parents}"),
    };
    format!("`<{name}>` is not allowed in `<{parent}>`: {advice}")
}
