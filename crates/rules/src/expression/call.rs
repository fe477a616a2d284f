//! Compiles the calls in CEL's syntax tree: functions, loops and regular expressions.

use baton_model::plural::counted;
use baton_model::value::Value;
use cel::common::ast::{CallExpr, Expr, IdedExpr};
use regex::RegexBuilder;

use super::datum::Datum;
use super::function::{CelFunction, FunctionSignature, SIGNATURES, duration, timestamp};
use super::kind::ValueKind;
use super::lower::ExpressionCompiler;
use super::node::{Comprehension, ExpressionNode, LoopKind, RegexPattern};

/// The largest compiled pattern, in bytes: about a hundred states, so that searching a byte stays a few steps.
const PATTERN_BYTES_MAX: usize = 32 * 1024;

impl ExpressionCompiler<'_> {
    /// Compiles a call that is not an operator.
    pub(super) fn function(&mut self, call: &CallExpr) -> Option<ExpressionNode> {
        let name = call.func_name.as_str();
        if let Some(range) = &call.target {
            let kind = match name {
                "all" => Some(LoopKind::All),
                "exists" => Some(LoopKind::Exists),
                "exists_one" => Some(LoopKind::ExistsOne),
                "map" => Some(LoopKind::Map),
                "filter" => Some(LoopKind::Filter),
                _ => None,
            };
            if let Some(kind) = kind {
                return self.comprehension(kind, name, range, &call.args);
            }
            if name == "matches" {
                return self.matches(range, &call.args);
            }
        }
        let Some(signature) = SIGNATURES.iter().find(|signature| signature.name == name) else {
            return self.unknown(name);
        };
        let fits = if call.target.is_some() { signature.method } else { signature.global };
        if !fits {
            let form = if signature.method { format!("x.{name}(..)") } else { format!("{name}(x)") };
            return self.error(format!("`{name}` must be called as `{form}`"));
        }
        let arguments: Vec<_> = call.target.iter().map(AsRef::as_ref).chain(&call.args).cloned().collect();
        let arguments = self.nodes(&arguments)?;
        self.check_arguments(signature, &arguments)?;
        self.fold(signature.function, arguments)
    }

    fn unknown(&mut self, name: &str) -> Option<ExpressionNode> {
        let known: Vec<_> = SIGNATURES.iter().map(|signature| signature.name).collect();
        let known = known.join(", ");
        self.error(format!(
            "unknown function `{name}`: expected one of has, all, exists, exists_one, map, filter, matches, {known}"
        ))
    }

    /// Checks how many arguments there are and their kinds as far as they are known.
    fn check_arguments(&mut self, signature: &FunctionSignature, arguments: &[ExpressionNode]) -> Option<()> {
        let FunctionSignature { name, first_argument: takes, extra_arguments: (least, most), .. } = signature;
        let Some((first, rest)) = arguments.split_first() else {
            return self.error(format!("`{name}` requires an argument"));
        };
        if rest.len() < *least || rest.len() > *most {
            let found = counted(rest.len(), "argument");
            return self.error(format!("`{name}` cannot be called with {found} besides the value it applies to"));
        }
        let unfit = first.kind().filter(|kind| !takes.is_empty() && !takes.contains(kind));
        let unfit = unfit.or(rest.iter().filter_map(ExpressionNode::kind).find(|kind| *kind != ValueKind::Text));
        match unfit {
            Some(kind) => self.error(format!("`{name}` cannot be applied to {}", kind.name())),
            None => Some(()),
        }
    }

    /// Returns the node of a call, folded to a constant where possible.
    fn fold(&mut self, function: CelFunction, arguments: Vec<ExpressionNode>) -> Option<ExpressionNode> {
        match (function, arguments.as_slice()) {
            (CelFunction::Timestamp, [ExpressionNode::Literal(value)]) => match timestamp(&Datum::borrowed(value)) {
                Some(instant) => Some(ExpressionNode::Instant(instant)),
                None if Datum::borrowed(value).local().is_some() => {
                    self.reads.zone = true;
                    Some(ExpressionNode::Call { function, arguments })
                }
                None => self.error(format!(
                    "invalid timestamp {value}: expected an RFC 3339 timestamp such as `2026-01-31T09:00:00Z`, or a \
                     date such as `2026-01-31`"
                )),
            },
            (CelFunction::Duration, [ExpressionNode::Literal(value)]) => match value.as_str().and_then(duration) {
                Some(duration) => Some(ExpressionNode::Duration(duration)),
                None => self.error(format!(
                    "invalid duration {value}: expected hours, minutes and seconds, such as `36h` or `1h30m`"
                )),
            },
            (CelFunction::Get(_), [_, ExpressionNode::Literal(Value::String(zone))])
                if baton_model::time::zone(zone).is_none() =>
            {
                self.error(format!("unknown time zone `{zone}`: expected an IANA name such as `Europe/Berlin`"))
            }
            _ => {
                self.reads.zone |= function == CelFunction::Timestamp;
                Some(ExpressionNode::Call { function, arguments })
            }
        }
    }

    /// Compiles the loop `range.name(item, body)`.
    fn comprehension(
        &mut self,
        kind: LoopKind,
        name: &str,
        range: &IdedExpr,
        arguments: &[IdedExpr],
    ) -> Option<ExpressionNode> {
        let (item, filter, body) = match arguments {
            [item, body] => (item, None, body),
            [item, filter, body] if kind == LoopKind::Map => (item, Some(filter), body),
            _ => return self.error(format!("`{name}` must be called as `list.{name}(item, expression)`")),
        };
        let Expr::Ident(item) = &item.expr else {
            return self
                .error(format!("the first argument of `{name}` must be a variable name, as in `list.{name}(x, ..)`"));
        };
        let range = self.node(range);
        self.items.push(item.clone());
        let filter = filter.map(|filter| self.boolean(name, filter));
        let body = if kind == LoopKind::Map { self.node(body) } else { self.boolean(name, body) };
        self.items.pop();
        let filter = match filter {
            Some(filter) => Some(filter?),
            None => None,
        };
        let range = range?;
        match range.kind() {
            None | Some(ValueKind::List | ValueKind::Map) => {
                Some(ExpressionNode::Loop(Box::new(Comprehension { kind, range, filter, body: body? })))
            }
            Some(other) => self.error(format!("`{name}` requires a list or an object, not {}", other.name())),
        }
    }

    fn matches(&mut self, text: &IdedExpr, arguments: &[IdedExpr]) -> Option<ExpressionNode> {
        let text = self.node(text);
        let [IdedExpr { expr: Expr::Literal(literal), .. }] = arguments else {
            return self.error("`matches` requires a constant pattern, as in `x.matches('^[a-z]+$')`");
        };
        let cel::common::ast::LiteralValue::String(pattern) = literal else {
            return self.error("`matches` requires a pattern in quotes, as in `x.matches('^[a-z]+$')`");
        };
        let compile = |size| {
            let regex = RegexBuilder::new(pattern).size_limit(size).dfa_size_limit(PATTERN_BYTES_MAX * 8).build();
            regex.map(|regex| RegexPattern { regex, size })
        };
        match compile(PATTERN_BYTES_MAX / 16)
            .or_else(|_| compile(PATTERN_BYTES_MAX / 4))
            .or_else(|_| compile(PATTERN_BYTES_MAX))
        {
            Ok(pattern) => Some(ExpressionNode::Matches { text: Box::new(text?), pattern }),
            Err(error) => self.error(format!("invalid pattern `{}` (RE2 syntax): {error}", &**pattern)),
        }
    }
}
