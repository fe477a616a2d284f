//! MJML to HTML, by `mrml`.
//!
//! Liquid comes first, for each message: the width of a column depends on how many there are. So `mrml` never sees Liquid, and values
//! are escaped as in HTML before anything is read as a tag. At publish, outlines stand for the messages.
//!
//! ```text
//! Body ──render──▶ MJML ──tags, components──▶ skeleton ──mrml──▶ layout ──skeleton──▶ HTML
//!   └───outline───▶ MJML ──tags, components──▶ skeleton ──mrml──▶ faults
//! ```

use std::panic::catch_unwind;

use mrml::mjml::Mjml;
use mrml::prelude::parser::{Error, ParseOutput, WarningKind};
use mrml::prelude::render::RenderOptions;

use crate::fault::Fault;
use crate::mjml::outline::Outline;
use crate::mjml::skeleton::Skeleton;
use crate::render::{Failure, Shared};
use crate::syntax::node::Body;

mod components;
mod outline;
mod skeleton;
mod tags;

/// What an MJML has to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// A whole mail.
    Mail,
    /// The same, but the names of what is missing may stand between its components.
    MailWithHoles,
    /// Whole components of any kind, for other templates to render.
    Piece,
}

/// The HTML of an MJML whose Liquid is rendered.
pub(crate) fn html(mjml: &str, shape: Shape) -> Result<String, Failure> {
    let skeleton = Skeleton::new(mjml, shape).map_err(|fault| fault.reason)?;
    let mail = parse(&skeleton).map_err(|fault| fault.reason)?.element;
    // A fault of the library costs one message, not the shard that sends it.
    let layout = catch_unwind(|| mail.render(&RenderOptions::default()).ok()).ok().flatten();
    Ok(skeleton.filled(&layout.ok_or_else(|| "the MJML could not be converted to HTML".to_owned())?)?)
}

/// Refuses what is no MJML in some branch of its Liquid.
pub(crate) fn check(body: &Body, shared: &Shared<'_>, shape: Shape) -> Result<(), Fault> {
    Outline::all(body, shared)
        .try_for_each(|outline| check_outline(&outline.mjml, shape).map_err(|fault| outline.in_source(fault)))
}

fn check_outline(mjml: &str, shape: Shape) -> Result<(), Fault> {
    let skeleton = Skeleton::new(mjml, shape)?;
    if shape == Shape::Piece {
        return Ok(());
    }
    parse(&skeleton)?.warnings.first().map_or(Ok(()), |warning| {
        let reason = match warning.kind {
            WarningKind::UnexpectedAttribute => "has an unsupported attribute: remove it",
            WarningKind::InlineStyleUnsupported => {
                "cannot be inlined: remove `inline`, or use `style` attributes in the HTML"
            }
        };
        Err(skeleton.fault(warning.span.start, reason))
    })
}

fn parse(skeleton: &Skeleton<'_>) -> Result<ParseOutput<Mjml>, Fault> {
    mrml::parse(&skeleton.mjml).map_err(|error| match error {
        Error::MissingAttribute { name, position, .. } => {
            skeleton.fault(position.start, &format!("is missing a required attribute: add `{name}=\"…\"`"))
        }
        // The skeleton has refused what is known to get here.
        error => Fault::new(0, format!("invalid MJML: {error}")),
    })
}

#[cfg(test)]
mod tests;
