//! Finds the uses of the unsubscribe link in a template.

use baton_model::text_id::TemplateId;

use crate::error::LiquidError;
use crate::names::LINK;
use crate::syntax::expression::{LiquidExpression, PathStep};
use crate::syntax::node::{LiquidBody, LiquidNode};
use crate::syntax::walk::{SyntaxItem, walk};

/// Reports each use of the link. This is for parts in which it cannot be followed, such as the subject.
pub(crate) fn reject_unsubscribe_link(body: &LiquidBody, errors: &mut Vec<LiquidError>) {
    walk(body, &mut |seen| {
        if let SyntaxItem::Path(path) = seen
            && is_link(&path.root)
        {
            errors.push(LiquidError::new(
                path.at,
                format!("a link cannot be clicked in this field: move `{LINK}` to `text` or `html`"),
            ));
        }
    });
}

/// Whether the body prints the link unconditionally, and without a `default`.
pub(crate) fn prints_link(body: &LiquidBody) -> bool {
    body.nodes.iter().any(|node| {
        let LiquidNode::Output(printed) = node else { return false };
        matches!(&printed.value, LiquidExpression::Path(path) if is_link(&path.root)) && printed.calls.is_empty()
    })
}

/// The templates that it always renders, such as a footer.
pub(crate) fn always_included(body: &LiquidBody) -> impl Iterator<Item = &TemplateId> {
    body.nodes.iter().filter_map(|node| match node {
        LiquidNode::Render(render) if render.item.is_none() => Some(&render.template),
        _ => None,
    })
}

fn is_link(root: &PathStep) -> bool {
    matches!(root, PathStep::Name(name) if **name == *LINK)
}
