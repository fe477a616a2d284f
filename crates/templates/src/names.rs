//! Finds names that can never have a value: variables that are neither provided nor assigned by the template, and
//! fields that a variable never has. This runs at publish, so that a typo does not fail only for the first customer, or
//! silently select the wrong branch of an `if`.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_journey::suggestions::closest_name;

use crate::error::{ERRORS_MAX, LiquidError};
use crate::syntax::expression::{LiquidPath, PathStep};
use crate::syntax::node::LiquidBody;
use crate::syntax::walk::{SyntaxItem, walk};

/// The variables that every template can use.
const ROOTS: [&str; 7] = ["customer", "event", "context", "vars", "message", "now", LINK];

/// The variable that has the unsubscribe link.
pub(crate) const LINK: &str = "unsubscribe_url";

/// The variables that loops define.
const LOOP_VARIABLES: [&str; 2] = ["forloop", "tablerowloop"];

/// The fields that `message` always has.
const MESSAGE: [&str; 7] = ["id", "channel", "journey", "step", "time", "timezone", "language"];

/// The further fields of `message`, if its journey has `why`, its step has `ask` or `confirm`, or its template has
/// `view_in_browser`.
const MESSAGE_EXTRAS: [&str; 5] = ["why", "question", "answers", "confirm_url", "view_url"];

/// The fields of `event`. Custom data is below `properties` and `context`.
const EVENT: [&str; 5] = ["name", "message_id", "timestamp", "properties", "context"];

/// The fields of each variable that are always strings. A string has no fields except Liquid's built-in ones.
const STRING_FIELDS: [(&str, &[&str]); 3] =
    [("customer", &["id", "email", "phone"]), ("event", &["name", "message_id", "timestamp"]), ("message", &MESSAGE)];

/// The fields that Liquid defines for any list, object or string.
pub(crate) const BUILT_IN_FIELDS: [&str; 3] = ["size", "first", "last"];

/// Names that a template may use besides those that every template may.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DeclaredNames<'a> {
    /// The fields of `vars`.
    pub(crate) variables: &'a BTreeSet<String>,
    /// The arguments that other templates pass when they render this one.
    pub(crate) arguments: &'a BTreeSet<Arc<str>>,
}

/// Reports names that can never have a value. Customer traits and context fields can have any name.
pub(crate) fn check(body: &LiquidBody, declared: DeclaredNames<'_>, errors: &mut Vec<LiquidError>) {
    let mut assigned: BTreeSet<&str> = declared.arguments.iter().map(|name| &**name).chain(LOOP_VARIABLES).collect();
    walk(body, &mut |seen| {
        if let SyntaxItem::Assigned(name) = seen {
            assigned.insert(name);
        }
    });
    walk(body, &mut |seen| {
        if let SyntaxItem::Path(path) = seen
            && let PathStep::Name(root) = &path.root
            && !assigned.contains(&**root)
            && errors.len() < ERRORS_MAX
            && let Err(reason) = check_path(root, path, &assigned, declared.variables)
        {
            errors.push(LiquidError::new(path.at, reason));
        }
    });
}

fn check_path(
    root: &str,
    path: &LiquidPath,
    assigned: &BTreeSet<&str>,
    variables: &BTreeSet<String>,
) -> Result<(), String> {
    if !ROOTS.contains(&root) {
        let known: Vec<&str> = ROOTS.into_iter().chain(assigned.iter().copied()).collect();
        let instead = match closest_name(root, &known) {
            _ if root == "values" => {
                "publish a `Values` document, and write exactly `{{ values.NAME }}`, without filters".to_owned()
            }
            Some(meant) => format!("did you mean `{meant}`?"),
            None => format!("expected one of {}", ROOTS.join(", ")),
        };
        return Err(format!("unknown variable `{root}`: {instead}"));
    }
    let mut fields = path.steps.iter().map(|step| if let PathStep::Name(name) = step { Some(&**name) } else { None });
    let mut field = fields.next().flatten();
    if (root, field) == ("customer", Some("traits")) {
        field = fields.next().flatten();
    }
    let Some(field) = field.filter(|field| !BUILT_IN_FIELDS.contains(field)) else { return Ok(()) };
    check_field(root, field, variables)?;
    let is_text = STRING_FIELDS.iter().any(|(of, texts)| *of == root && texts.contains(&field));
    match fields.next().flatten().filter(|inner| is_text && !BUILT_IN_FIELDS.contains(inner)) {
        Some(inner) => Err(format!("`{root}.{field}` is a string, so it has no field `{inner}`")),
        None => Ok(()),
    }
}

fn check_field(root: &str, field: &str, variables: &BTreeSet<String>) -> Result<(), String> {
    let there = match root {
        "message" => [MESSAGE.as_slice(), &MESSAGE_EXTRAS].concat(),
        "event" => EVENT.to_vec(),
        "vars" => variables.iter().map(String::as_str).collect(),
        _ => return Ok(()),
    };
    if there.contains(&field) {
        return Ok(());
    }
    let known: Vec<String> = there.iter().map(|field| format!("`{root}.{field}`")).collect();
    let advice = match (root, closest_name(field, &there)) {
        (_, Some(meant)) => format!("did you mean `{root}.{meant}`?"),
        ("vars", None) if known.is_empty() => format!("declare it in the template with `vars: {{{field}: {{}}}}`"),
        ("vars", None) => format!("declare it under `vars`, or use one of {}", known.join(", ")),
        ("event", None) => format!("use `event.properties.{field}`, or one of {}", known.join(", ")),
        _ => format!("expected one of {}", known.join(", ")),
    };
    Err(format!("unknown variable `{root}.{field}`: {advice}"))
}
