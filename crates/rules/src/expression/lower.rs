//! Lowers CEL's syntax tree to [`ExpressionNode`]s. It resolves names, functions and constants, checks the types that
//! are known, and restricts `now` where the time of the next change must be computable.

use baton_model::value::Value;
use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, MapExpr, SelectExpr};
use jiff::civil::Date;

use super::brackets::suggest_brackets;
use super::function::CelFunction;
use super::kind::ValueKind;
use super::node::ExpressionNode;
use super::now::NowComparison;
use super::operator::BinaryOperator;
use super::parse::{TOO_DEEP, TREE_DEPTH_MAX};
use super::path::{PathRoot, VARIABLES, VariablePath};
use crate::error::RuleErrors;
use crate::reads::RuleReads;
use crate::site::{NowUse, RuleSite};

/// The state of lowering one expression. `items` has the variable names of the enclosing loops, outermost first.
pub(super) struct ExpressionCompiler<'f> {
    /// The text of the whole expression.
    pub(super) source: &'f str,
    pub(super) site: RuleSite,
    pub(super) errors: &'f mut RuleErrors,
    pub(super) reads: &'f mut RuleReads,
    pub(super) items: Vec<String>,
    /// How many of the first `items` are the variables of a formula, rather than loop variables.
    pub(super) formula_variables: usize,
    pub(super) depth: u16,
}

impl ExpressionCompiler<'_> {
    /// Lowers an expression. Returns `None` after recording an error.
    pub(super) fn node(&mut self, tree: &IdedExpr) -> Option<ExpressionNode> {
        if self.depth >= TREE_DEPTH_MAX {
            return self.error(TOO_DEEP);
        }
        self.depth += 1;
        let node = match &tree.expr {
            Expr::Literal(literal) => self.literal(literal).map(ExpressionNode::Literal),
            Expr::Ident(name) => self.variable(&[name]),
            Expr::Select(select) => self.select(select),
            Expr::Call(call) => self.call(call),
            Expr::List(list) => self.nodes(&list.elements).map(ExpressionNode::List),
            Expr::Map(map) => self.map(map),
            Expr::Struct(message) => {
                let name = &message.type_name;
                self.error(format!(
                    "message types such as `{name}{{..}}` are not supported: use an object such as `{{'a': 1}}`"
                ))
            }
            Expr::Comprehension(_) | Expr::Unspecified => self.error("unsupported expression"),
        };
        self.depth -= 1;
        node
    }

    /// Records an error, and returns `None`.
    pub(super) fn error<T>(&mut self, message: impl Into<String>) -> Option<T> {
        self.errors.add(message);
        None
    }

    /// Lowers several expressions, and records the errors of all of them.
    pub(super) fn nodes(&mut self, trees: &[IdedExpr]) -> Option<Vec<ExpressionNode>> {
        let nodes: Vec<_> = trees.iter().map(|tree| self.node(tree)).collect();
        nodes.into_iter().collect()
    }

    fn literal(&mut self, literal: &LiteralValue) -> Option<Value> {
        match literal {
            LiteralValue::Boolean(value) => Some(Value::Bool(**value)),
            LiteralValue::Int(number) => Some(Value::Int(**number)),
            LiteralValue::Double(number) => Some(Value::Double(**number)),
            LiteralValue::String(text) => Some(Value::from(&**text)),
            LiteralValue::Null => Some(Value::Null),
            LiteralValue::UInt(number) => {
                let number = **number;
                self.error(format!("unsigned integers such as `{number}u` are not supported: use `{number}`"))
            }
            LiteralValue::Bytes(_) => self.error("bytes such as `b'..'` are not supported: use a string"),
        }
    }

    /// The node of a variable and its fields.
    fn variable(&mut self, names: &[&str]) -> Option<ExpressionNode> {
        if let Some(depth) = self.items.iter().rposition(|item| item == names[0]) {
            let fields = names[1..].iter().map(|&field| field.to_owned()).collect();
            return Some(ExpressionNode::Path(VariablePath {
                root: PathRoot::Item(depth),
                fields,
                text: names.join("."),
            }));
        }
        let resolved = match &self.items[..self.formula_variables] {
            [] => VariablePath::resolve(names, self.site),
            given => Err(format!(
                "unknown variable `{}`: expected `{}`, or a string in quotes",
                names[0],
                given.join("`, `")
            )),
        };
        match resolved {
            Err(message) => {
                let message = self.hyphenated_name_hint(names).unwrap_or(message);
                self.error(message)
            }
            Ok(path) if path.root == PathRoot::Now && self.site.now == NowUse::Restricted => self.error(
                "`now` can only be compared here, because Baton must know when the result will change: use \
                 `now < t` or `now - t > duration('24h')`, where `t` does not contain `now`, or use `within`, \
                 `time_window` or `delay.until`",
            ),
            Ok(path) => {
                path.root.record_reads(self.reads);
                Some(ExpressionNode::Path(path))
            }
        }
    }

    /// Suggests a fix if a name with a hyphen was parsed as a subtraction of `names`.
    fn hyphenated_name_hint(&self, names: &[&str]) -> Option<String> {
        if self.formula_variables == 0 && VARIABLES.contains(&names[0]) {
            return None;
        }
        let subtracted = names.join(".");
        let mut paths = suggest_brackets(self.source).into_iter();
        let path = paths.find(|path| path.original.split('-').skip(1).any(|part| part == subtracted))?;
        Some(format!(
            "`{}` subtracts the unknown variable `{subtracted}`: if you meant a single name, write `{}`",
            path.original, path.corrected
        ))
    }

    fn select(&mut self, select: &SelectExpr) -> Option<ExpressionNode> {
        if let Some(names) = names_of(select) {
            return self.variable(&names);
        }
        let operand = self.node(&select.operand)?;
        Some(field(operand, &select.field))
    }

    fn map(&mut self, map: &MapExpr) -> Option<ExpressionNode> {
        let mut entries = Vec::with_capacity(map.entries.len());
        for entry in &map.entries {
            let EntryExpr::MapEntry(entry) = &entry.expr else {
                return self.error("invalid object: expected the form `{'name': value}`");
            };
            entries.push((self.node(&entry.key)?, self.node(&entry.value)?));
        }
        Some(ExpressionNode::Map(entries))
    }

    fn call(&mut self, call: &CallExpr) -> Option<ExpressionNode> {
        if let Some(date) = self.date(call) {
            self.reads.zone = true;
            return Some(ExpressionNode::Call {
                function: CelFunction::Timestamp,
                arguments: vec![ExpressionNode::Literal(Value::String(date))],
            });
        }
        if let Some(operator) = BinaryOperator::from_cel_name(&call.func_name) {
            let [left, right] = call.args.as_slice() else {
                return self.error("a binary operator requires two operands");
            };
            return self.binary(operator, left, right);
        }
        match (call.func_name.as_str(), call.args.as_slice()) {
            ("_&&_", [left, right]) => self.logical("&&", left, right, ExpressionNode::And),
            ("_||_", [left, right]) => self.logical("||", left, right, ExpressionNode::Or),
            ("!_", [operand]) => {
                let operand = self.boolean("!", operand)?;
                Some(ExpressionNode::Not(Box::new(operand)))
            }
            ("-_", [operand]) => self.node(operand).map(|operand| ExpressionNode::Negate(Box::new(operand))),
            ("_[_]", [operand, index]) => self.index(operand, index),
            ("_?_:_", [condition, then, otherwise]) => {
                let condition = self.boolean("?", condition);
                let then = self.node(then);
                let otherwise = Box::new(self.node(otherwise)?);
                Some(ExpressionNode::Conditional { condition: Box::new(condition?), then: Box::new(then?), otherwise })
            }
            ("has", [argument]) if call.target.is_none() => self.has(argument),
            _ => self.function(call),
        }
    }

    /// Recognises an unquoted date such as `2026-03-10`, which CEL parses as `(2026 - 3) - 10`.
    fn date(&self, call: &CallExpr) -> Option<String> {
        let difference = |call: &CallExpr| match call.args.as_slice() {
            [left, IdedExpr { expr: Expr::Literal(LiteralValue::Int(right)), .. }] if call.func_name == "_-_" => {
                Some((left.expr.clone(), **right))
            }
            _ => None,
        };
        let (Expr::Call(first), day) = difference(call)? else { return None };
        let (Expr::Literal(LiteralValue::Int(year)), month) = difference(&first)? else { return None };
        let date = format!("{:04}-{month:02}-{day:02}", *year);
        (self.source.contains(&date) && date.parse::<Date>().is_ok()).then_some(date)
    }

    fn logical(
        &mut self,
        sign: &str,
        left: &IdedExpr,
        right: &IdedExpr,
        node: fn(Box<ExpressionNode>, Box<ExpressionNode>) -> ExpressionNode,
    ) -> Option<ExpressionNode> {
        let left = self.boolean(sign, left);
        let right = self.boolean(sign, right)?;
        Some(node(Box::new(left?), Box::new(right)))
    }

    /// Lowers an expression that must be boolean.
    pub(super) fn boolean(&mut self, construct: &str, tree: &IdedExpr) -> Option<ExpressionNode> {
        let node = self.node(tree)?;
        match node.kind() {
            None | Some(ValueKind::Bool) => Some(node),
            Some(kind) => self.error(format!("`{construct}` requires true or false, not {}", kind.name())),
        }
    }

    fn index(&mut self, operand: &IdedExpr, index: &IdedExpr) -> Option<ExpressionNode> {
        let operand = self.node(operand);
        let index = self.node(index)?;
        match index {
            ExpressionNode::Literal(Value::String(name)) => Some(field(operand?, &name)),
            index => Some(ExpressionNode::Index { operand: Box::new(operand?), index: Box::new(index) }),
        }
    }

    fn has(&mut self, argument: &IdedExpr) -> Option<ExpressionNode> {
        match self.node(argument)? {
            ExpressionNode::Path(path) if !path.fields.is_empty() => Some(ExpressionNode::Has(path)),
            ExpressionNode::Field { operand, field } => Some(ExpressionNode::HasField { operand, field }),
            _ => self.error("`has` requires a field, as in `has(customer.traits.plan)`"),
        }
    }

    fn binary(&mut self, operator: BinaryOperator, left: &IdedExpr, right: &IdedExpr) -> Option<ExpressionNode> {
        if operator.is_comparison() && self.site.now == NowUse::Restricted {
            if let Some(side) = self.now_side(left) {
                return self.now_comparison(operator, &side, right);
            }
            if let Some(side) = self.now_side(right) {
                return self.now_comparison(operator.flipped(), &side, left);
            }
        }
        let left = self.node(left);
        let right = self.node(right)?;
        let left = left?;
        let one = left.kind();
        let other = right.kind();
        if let Err(message) = operator.check(one, other) {
            return self.error(message);
        }
        // An operand that is combined with a time may be a date in the customer's time zone.
        let is_time = |kind| matches!(kind, Some(ValueKind::Instant | ValueKind::Duration));
        self.reads.zone |= is_time(one) != is_time(other);
        Some(ExpressionNode::Binary { operator, left: Box::new(left), right: Box::new(right) })
    }

    /// Recognises `now` or `now - t` as one side of a comparison.
    fn now_side<'t>(&self, tree: &'t IdedExpr) -> Option<NowSide<'t>> {
        let is_now =
            |tree: &IdedExpr| matches!(&tree.expr, Expr::Ident(name) if name == "now" && !self.is_loop_variable(name));
        match &tree.expr {
            Expr::Ident(_) if is_now(tree) => Some(NowSide::Now),
            Expr::Call(call) if call.func_name == "_-_" => match call.args.as_slice() {
                [minuend, since] if is_now(minuend) => Some(NowSide::Since(since)),
                _ => None,
            },
            _ => None,
        }
    }

    fn now_comparison(
        &mut self,
        operator: BinaryOperator,
        side: &NowSide<'_>,
        other: &IdedExpr,
    ) -> Option<ExpressionNode> {
        self.reads.now = true;
        self.reads.zone = true;
        let NowSide::Since(since) = side else {
            let bound = self.node(other)?;
            if let Err(message) = operator.check(Some(ValueKind::Instant), bound.kind()) {
                return self.error(message);
            }
            return Some(ExpressionNode::Now(Box::new(NowComparison { operator, bound, offset: None })));
        };
        let bound = self.node(since);
        let offset = self.node(other)?;
        let bound = bound?;
        let fits = offset.kind().is_none_or(|kind| matches!(kind, ValueKind::Duration | ValueKind::Instant));
        if !fits || BinaryOperator::Add.check(bound.kind(), offset.kind()).is_err() {
            return self.error("`now - t` must be compared with a duration, as in `now - t > duration('24h')`");
        }
        Some(ExpressionNode::Now(Box::new(NowComparison { operator, bound, offset: Some(offset) })))
    }

    /// Whether `name` is a loop variable, which shadows any other variable of that name.
    fn is_loop_variable(&self, name: &str) -> bool {
        self.items.iter().any(|item| item == name)
    }
}

/// The side of a comparison that moves with time.
enum NowSide<'t> {
    /// `now`.
    Now,
    /// `now - t`, with this `t`.
    Since(&'t IdedExpr),
}

/// Returns the variable and field names of `a.b.c`, or `None` if it does not start with a variable.
fn names_of(select: &SelectExpr) -> Option<Vec<&str>> {
    let mut names = vec![select.field.as_str()];
    let mut operand = &select.operand.expr;
    loop {
        match operand {
            Expr::Select(select) => {
                names.push(&select.field);
                operand = &select.operand.expr;
            }
            Expr::Ident(name) => {
                names.push(name);
                names.reverse();
                return Some(names);
            }
            _ => return None,
        }
    }
}

/// Creates a field access. If the operand is a path, extends that path.
fn field(operand: ExpressionNode, name: &str) -> ExpressionNode {
    match operand {
        ExpressionNode::Path(mut path) if path.root.has_fields() => {
            path.text = format!("{}[{name:?}]", path.text);
            path.fields.push(name.to_owned());
            ExpressionNode::Path(path)
        }
        operand => ExpressionNode::Field { operand: Box::new(operand), field: name.to_owned() },
    }
}
