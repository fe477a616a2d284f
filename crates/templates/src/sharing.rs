//! Validates `render` tags, with which a template includes another one, such as a footer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::error::{ERRORS_MAX, LiquidError};
use crate::part::MessagePart;
use crate::set::TemplateSource;
use crate::syntax::expression::{LiquidPath, PathStep};
use crate::syntax::node::{LiquidBody, RenderTag};
use crate::syntax::walk::{SyntaxItem, walk};

/// The `render` tags and the variables that a body uses.
#[derive(Debug)]
pub(crate) struct TemplateDependencies<'a> {
    renders: Vec<&'a RenderTag>,
    /// The fields of `vars` that it names.
    variables: BTreeSet<&'a str>,
}

impl<'a> TemplateDependencies<'a> {
    pub(crate) fn new(body: &'a LiquidBody) -> Self {
        let mut needs = Self { renders: Vec::new(), variables: BTreeSet::new() };
        walk(body, &mut |seen| match seen {
            SyntaxItem::Render(render) => needs.renders.push(render),
            SyntaxItem::Path(LiquidPath { root: PathStep::Name(root), steps, .. }) => {
                if let ("vars", Some(PathStep::Name(name))) = (&**root, steps.first()) {
                    needs.variables.insert(name);
                }
            }
            _ => {}
        });
        needs
    }

    /// The templates that it renders.
    pub(crate) fn templates(self) -> impl Iterator<Item = &'a TemplateId> {
        self.renders.into_iter().map(|render| &render.template)
    }
}

/// Returns the argument names that `render` tags pass to each template.
pub(crate) fn arguments_by_template<'a>(
    needs: impl Iterator<Item = &'a TemplateDependencies<'a>>,
) -> BTreeMap<&'a TemplateId, BTreeSet<Arc<str>>> {
    let mut given: BTreeMap<&TemplateId, BTreeSet<Arc<str>>> = BTreeMap::new();
    for render in needs.flat_map(|needs| &needs.renders) {
        let names = given.entry(&render.template).or_default();
        names.extend(render.arguments.iter().map(|(name, _)| name.clone()));
        names.extend(render.item.iter().map(|(name, ..)| name.clone()));
    }
    given
}

/// Reports each rendered template that is unknown, lacks this part, needs an undeclared variable, or renders `source`
/// again. `others` returns the dependencies of another template's part: `None` for an unknown template, and
/// `Some(None)` if it lacks the part.
pub(crate) fn check<'a>(
    source: &TemplateSource,
    needs: &TemplateDependencies<'_>,
    part: MessagePart,
    others: &dyn Fn(&TemplateId) -> Option<Option<&'a TemplateDependencies<'a>>>,
) -> Vec<LiquidError> {
    let mut seen = BTreeSet::new();
    let errors = needs.renders.iter().filter_map(|render| {
        let reason = check_render(source, part, &render.template, others, &mut seen).err()?;
        Some(LiquidError::new(render.at, reason))
    });
    errors.take(ERRORS_MAX).collect()
}

/// Checks a rendered template and, transitively, those that it renders. Templates in `seen` are not expanded again.
fn check_render<'a>(
    source: &TemplateSource,
    part: MessagePart,
    template: &TemplateId,
    others: &dyn Fn(&TemplateId) -> Option<Option<&'a TemplateDependencies<'a>>>,
    seen: &mut BTreeSet<TemplateId>,
) -> Result<(), String> {
    let mut next = vec![template];
    while let Some(id) = next.pop() {
        if *id == source.id {
            return Err(format!("template `{id}` would render itself in an endless loop"));
        }
        let needs = others(id).ok_or_else(|| format!("unknown template `{id}`"))?;
        let needs = needs
            .ok_or_else(|| format!("template `{id}` has no `{}`", part.includable_parts()[0].field(&source.content)))?;
        if let Some(variable) = needs.variables.iter().find(|variable| !source.variables.contains(**variable)) {
            return Err(format!(
                "template `{id}` needs `vars.{variable}`: declare it under `vars` in this template too"
            ));
        }
        if seen.insert(id.clone()) {
            next.extend(needs.renders.iter().map(|render| &render.template));
        }
    }
    Ok(())
}
