//! Finds uses of `date` and `money` that go wrong for some recipients, such as English in a translation.

use baton_journey::references::ReferenceTarget;

use crate::compiled_template::TemplatePart;
use crate::filters::date::has_directive;
use crate::references::referent;
use crate::syntax::expression::{FilterCall, LiquidExpression};
use crate::syntax::walk::{SyntaxItem, walk};

/// Returns the position of each such filter in a part, with a warning.
pub(crate) fn find(part: TemplatePart<'_>) -> Vec<(usize, &'static str)> {
    let is_translated = part.language.is_some_and(|language| language.nearest(|it| it.to_string() == "en").is_none());
    let mut found = Vec::new();
    walk(&part.compiled.body, &mut |seen| {
        if let SyntaxItem::Filtered(value) = seen {
            found.extend(value.calls.iter().filter_map(|call| Some((call.at, problem(call, is_translated)?))));
        }
    });
    found
}

fn problem(call: &FilterCall, is_translated: bool) -> Option<&'static str> {
    let format = call.arguments.first().and_then(LiquidExpression::literal).map_or_default(|it| it.to_text());
    match (call.filter.name, call.arguments.get(1)) {
        ("date" | "local_date", Some(LiquidExpression::Path(zone)))
            if referent(zone) == Some(ReferenceTarget::Trait("timezone".to_owned())) =>
        {
            Some("the message fails for a customer without the trait `timezone`: use `message.timezone`")
        }
        ("date", _) if is_translated && has_directive(&format, "AaBb") => {
            Some("`date` prints English names in this translation: use `local_date`")
        }
        ("money", _) if is_translated => Some("`money` prints the English form in this translation: use `local_money`"),
        _ => None,
    }
}
