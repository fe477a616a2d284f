//! Converts MJML to HTML with `mrml`.
//!
//! Liquid is rendered first, for each message, because the width of a column depends on the number of columns. So
//! `mrml` never sees Liquid, and values are escaped as in HTML before anything is read as a tag. At publish, *outlines*
//! (the literal text along each path through the Liquid) are checked instead of messages. A *skeleton* is MJML whose
//! content is replaced by placeholders.
//!
//! ```text
//! LiquidBody ──render──▶ MJML ──tags, components──▶ skeleton ──mrml──▶ layout ──skeleton, selectors──▶ HTML
//!         └───outline───▶ MJML ──tags, components──▶ skeleton ──mrml──▶ errors
//! ```

use std::collections::BTreeSet;
use std::panic::catch_unwind;

use mrml::mjml::Mjml;
use mrml::prelude::parser::{Error, ParseOutput, WarningKind};
use mrml::prelude::render::RenderOptions;

use crate::error::LiquidError;
use crate::mjml::outline::MjmlOutline;
use crate::mjml::skeleton::MjmlSkeleton;
use crate::render::{RenderPartError, TemplateLookup};
use crate::syntax::node::LiquidBody;

mod components;
mod outline;
mod selectors;
mod skeleton;
mod tags;

/// The structure that an MJML source must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MjmlShape {
    /// A complete email.
    Email,
    /// Whole components of any kind, for other templates to render.
    Fragment,
}

/// Converts MJML to HTML. Its Liquid must already be rendered.
pub(crate) fn html(mjml: &str) -> Result<String, RenderPartError> {
    let skeleton = MjmlSkeleton::new(mjml, MjmlShape::Email).map_err(|error| error.reason)?;
    let email = parse(&skeleton).map_err(|error| error.reason)?.element;
    // A panic in `mrml` must fail only this message, not the shard that sends it.
    let layout = catch_unwind(|| email.render(&RenderOptions::default()).ok()).ok().flatten();
    let html =
        skeleton.fill_placeholders(&layout.ok_or_else(|| "the MJML could not be converted to HTML".to_owned())?)?;
    selectors::apply(html, &skeleton.rules)
}

/// Rejects a template if any branch of its Liquid produces invalid MJML.
pub(crate) fn check(body: &LiquidBody, shared: &TemplateLookup<'_>, shape: MjmlShape) -> Result<(), LiquidError> {
    MjmlOutline::all(body, shared)
        .try_for_each(|outline| check_outline(&outline.mjml, shape).map_err(|error| outline.in_source(error)))
}

/// Returns where the template has text between its components, which MJML ignores.
pub(crate) fn ignored_texts(body: &LiquidBody, shared: &TemplateLookup<'_>) -> BTreeSet<usize> {
    let in_outline = |outline: MjmlOutline<'_>| {
        let ignored = MjmlSkeleton::new(&outline.mjml, MjmlShape::Fragment).ok()?.first_ignored?;
        Some(outline.in_source(LiquidError::new(ignored, "")).at)
    };
    MjmlOutline::all(body, shared).filter_map(in_outline).collect()
}

/// Estimates the size of an email's HTML from the longest path through its Liquid, without the customer's values.
pub(crate) fn html_bytes(body: &LiquidBody, shared: &TemplateLookup<'_>) -> Option<usize> {
    let longest = MjmlOutline::all(body, shared).max_by_key(|outline| outline.mjml.len())?;
    html(&longest.mjml).ok().map(|html| html.len())
}

fn check_outline(mjml: &str, shape: MjmlShape) -> Result<(), LiquidError> {
    let skeleton = MjmlSkeleton::new(mjml, shape)?;
    if shape == MjmlShape::Fragment {
        return Ok(());
    }
    parse(&skeleton)?.warnings.iter().try_for_each(|warning| {
        let reason = match warning.kind {
            // Published templates may repeat an attribute, and the skeleton has no inline styles.
            WarningKind::DuplicateAttribute | WarningKind::InlineStyleUnsupported => return Ok(()),
            WarningKind::UnexpectedElement => "is not allowed here: move it, or remove it",
            WarningKind::UnexpectedAttribute => "has an unsupported attribute: remove it",
        };
        Err(skeleton.error_at(warning.span.start, reason))
    })
}

fn parse(skeleton: &MjmlSkeleton<'_>) -> Result<ParseOutput<Mjml>, LiquidError> {
    mrml::parse(&skeleton.mjml).map_err(|error| match error {
        Error::MissingAttribute { name, position, .. } => {
            skeleton.error_at(position.start, &format!("is missing a required attribute: add `{name}=\"…\"`"))
        }
        // Building the skeleton has already rejected all input that is known to cause these errors.
        error => LiquidError::new(0, format!("invalid MJML: {error}")),
    })
}

#[cfg(test)]
mod tests;
