//! From CEL's syntax tree to [`Node`]s: resolves names, functions and constants, checks types where they are known, and keeps
//! `now` where it can be told when it changes.

use baton_model::value::Value;
use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, MapExpr, SelectExpr};
use jiff::civil::Date;

use super::brackets::bracketed;
use super::function::Function;
use super::kind::ValueKind;
use super::node::Node;
use super::now::NowComparison;
use super::operator::Operator;
use super::parse::DEPTH_MAX;
use super::path::{Path, Root, VARIABLES};
use crate::error::Faults;
use crate::place::{NowUse, RulePlace};
use crate::reads::Reads;

/// The names of the variables of the loops around a node, outermost first, and what has been found so far.
pub(super) struct Lowering<'f> {
    /// The text of the whole expression.
    pub(super) source: &'f str,
    pub(super) place: RulePlace,
    pub(super) faults: &'f mut Faults,
    pub(super) reads: &'f mut Reads,
    pub(super) items: Vec<String>,
    /// So many of the first `items` are no variables of loops, but all that a formula has.
    pub(super) given: usize,
    pub(super) depth: u16,
}

/// The deepest tree. Chains such as `a + b + c` nest to the left without parentheses.
const TREE_DEPTH_MAX: u16 = DEPTH_MAX * 4;

impl Lowering<'_> {
    /// The node of an expression; `None` after a fault was noted.
    pub(super) fn node(&mut self, tree: &IdedExpr) -> Option<Node> {
        if self.depth >= TREE_DEPTH_MAX {
            return self.fault("the expression is nested too deeply: split it with `all` and `any`");
        }
        self.depth += 1;
        let node = match &tree.expr {
            Expr::Literal(literal) => self.literal(literal).map(Node::Literal),
            Expr::Ident(name) => self.variable(&[name]),
            Expr::Select(select) => self.select(select),
            Expr::Call(call) => self.call(call),
            Expr::List(list) => self.nodes(&list.elements).map(Node::List),
            Expr::Map(map) => self.map(map),
            Expr::Struct(message) => {
                let name = &message.type_name;
                self.fault(format!(
                    "message types such as `{name}{{..}}` are not supported: use an object such as `{{'a': 1}}`"
                ))
            }
            Expr::Comprehension(_) | Expr::Unspecified => self.fault("unsupported expression"),
        };
        self.depth -= 1;
        node
    }

    /// Notes a fault.
    pub(super) fn fault<T>(&mut self, message: impl Into<String>) -> Option<T> {
        self.faults.add(message);
        None
    }

    /// The nodes of several expressions; all of their faults are noted.
    pub(super) fn nodes(&mut self, trees: &[IdedExpr]) -> Option<Vec<Node>> {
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
                self.fault(format!("unsigned integers such as `{number}u` are not supported: use `{number}`"))
            }
            LiteralValue::Bytes(_) => self.fault("bytes such as `b'..'` are not supported: use a string"),
        }
    }

    /// The node of a variable and its fields.
    fn variable(&mut self, names: &[&str]) -> Option<Node> {
        if let Some(depth) = self.items.iter().rposition(|item| item == names[0]) {
            let fields = names[1..].iter().map(|&field| field.to_owned()).collect();
            return Some(Node::Path(Path { root: Root::Item(depth), fields, text: names.join(".") }));
        }
        let resolved = match &self.items[..self.given] {
            [] => Path::resolve(names, self.place),
            given => Err(format!(
                "unknown variable `{}`: expected `{}`, or a string in quotes",
                names[0],
                given.join("`, `")
            )),
        };
        match resolved {
            Err(message) => {
                let message = self.subtrahend(names).unwrap_or(message);
                self.fault(message)
            }
            Ok(path) if path.root == Root::Now && self.place.now == NowUse::Restricted => self.fault(
                "`now` can only be compared here, because Baton must know when the result will change: use \
                 `now < t` or `now - t > duration('24h')`, where `t` does not contain `now`, or use `within`, \
                 `time_window` or `delay.until`",
            ),
            Ok(path) => {
                path.root.note(self.reads);
                Some(Node::Path(path))
            }
        }
    }

    /// What to write where a name with a `-` was read as a subtraction of these names.
    fn subtrahend(&self, names: &[&str]) -> Option<String> {
        if self.given == 0 && VARIABLES.contains(&names[0]) {
            return None;
        }
        let subtracted = names.join(".");
        let mut paths = bracketed(self.source).into_iter();
        let path = paths.find(|path| path.found.split('-').skip(1).any(|part| part == subtracted))?;
        Some(format!(
            "`{}` subtracts the unknown variable `{subtracted}`: if you meant a single name, write `{}`",
            path.found, path.written
        ))
    }

    fn select(&mut self, select: &SelectExpr) -> Option<Node> {
        if let Some(names) = names_of(select) {
            return self.variable(&names);
        }
        let operand = self.node(&select.operand)?;
        Some(field(operand, &select.field))
    }

    fn map(&mut self, map: &MapExpr) -> Option<Node> {
        let mut entries = Vec::with_capacity(map.entries.len());
        for entry in &map.entries {
            let EntryExpr::MapEntry(entry) = &entry.expr else {
                return self.fault("invalid object: expected the form `{'name': value}`");
            };
            entries.push((self.node(&entry.key)?, self.node(&entry.value)?));
        }
        Some(Node::Map(entries))
    }

    fn call(&mut self, call: &CallExpr) -> Option<Node> {
        if let Some(date) = self.date(call) {
            self.reads.zone = true;
            return Some(Node::Call {
                function: Function::Timestamp,
                arguments: vec![Node::Literal(Value::String(date))],
            });
        }
        if let Some(operator) = Operator::named(&call.func_name) {
            let [left, right] = call.args.as_slice() else {
                return self.fault("a binary operator requires two operands");
            };
            return self.binary(operator, left, right);
        }
        match (call.func_name.as_str(), call.args.as_slice()) {
            ("_&&_", [left, right]) => self.logical("&&", left, right, Node::And),
            ("_||_", [left, right]) => self.logical("||", left, right, Node::Or),
            ("!_", [operand]) => {
                let operand = self.truth("!", operand)?;
                Some(Node::Not(Box::new(operand)))
            }
            ("-_", [operand]) => self.node(operand).map(|operand| Node::Negate(Box::new(operand))),
            ("_[_]", [operand, index]) => self.index(operand, index),
            ("_?_:_", [condition, then, otherwise]) => {
                let condition = self.truth("?", condition);
                let then = self.node(then);
                let otherwise = Box::new(self.node(otherwise)?);
                Some(Node::Conditional { condition: Box::new(condition?), then: Box::new(then?), otherwise })
            }
            ("has", [argument]) if call.target.is_none() => self.has(argument),
            _ => self.function(call),
        }
    }

    /// The date that stands there as it is, such as `2026-03-10`. To CEL it is `(2026 - 3) - 10`.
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
        node: fn(Box<Node>, Box<Node>) -> Node,
    ) -> Option<Node> {
        let left = self.truth(sign, left);
        let right = self.truth(sign, right)?;
        Some(node(Box::new(left?), Box::new(right)))
    }

    /// The node of what must be true or false.
    pub(super) fn truth(&mut self, whose: &str, tree: &IdedExpr) -> Option<Node> {
        let node = self.node(tree)?;
        match node.kind() {
            None | Some(ValueKind::Bool) => Some(node),
            Some(kind) => self.fault(format!("`{whose}` requires true or false, not {}", kind.name())),
        }
    }

    fn index(&mut self, operand: &IdedExpr, index: &IdedExpr) -> Option<Node> {
        let operand = self.node(operand);
        let index = self.node(index)?;
        match index {
            Node::Literal(Value::String(name)) => Some(field(operand?, &name)),
            index => Some(Node::Index { operand: Box::new(operand?), index: Box::new(index) }),
        }
    }

    fn has(&mut self, argument: &IdedExpr) -> Option<Node> {
        match self.node(argument)? {
            Node::Path(path) if !path.fields.is_empty() => Some(Node::Has(path)),
            Node::Field { operand, field } => Some(Node::HasField { operand, field }),
            _ => self.fault("`has` requires a field, as in `has(customer.traits.plan)`"),
        }
    }

    fn binary(&mut self, operator: Operator, left: &IdedExpr, right: &IdedExpr) -> Option<Node> {
        if operator.is_comparison() && self.place.now == NowUse::Restricted {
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
            return self.fault(message);
        }
        // What stands beside a time may be a date on the customer's clock.
        let is_time = |kind| matches!(kind, Some(ValueKind::Instant | ValueKind::Duration));
        self.reads.zone |= is_time(one) != is_time(other);
        Some(Node::Binary { operator, left: Box::new(left), right: Box::new(right) })
    }

    /// What a side of a comparison is, if it is `now` or `now - t`.
    fn now_side<'t>(&self, tree: &'t IdedExpr) -> Option<NowSide<'t>> {
        let is_now = |tree: &IdedExpr| matches!(&tree.expr, Expr::Ident(name) if name == "now" && !self.is_item(name));
        match &tree.expr {
            Expr::Ident(_) if is_now(tree) => Some(NowSide::Now),
            Expr::Call(call) if call.func_name == "_-_" => match call.args.as_slice() {
                [minuend, since] if is_now(minuend) => Some(NowSide::Since(since)),
                _ => None,
            },
            _ => None,
        }
    }

    fn now_comparison(&mut self, operator: Operator, side: &NowSide<'_>, other: &IdedExpr) -> Option<Node> {
        self.reads.now = true;
        self.reads.zone = true;
        let NowSide::Since(since) = side else {
            let bound = self.node(other)?;
            if let Err(message) = operator.check(Some(ValueKind::Instant), bound.kind()) {
                return self.fault(message);
            }
            return Some(Node::Now(Box::new(NowComparison { operator, bound, offset: None })));
        };
        let bound = self.node(since);
        let offset = self.node(other)?;
        let bound = bound?;
        let fits = offset.kind().is_none_or(|kind| matches!(kind, ValueKind::Duration | ValueKind::Instant));
        if !fits || Operator::Add.check(bound.kind(), offset.kind()).is_err() {
            return self.fault("`now - t` must be compared with a duration, as in `now - t > duration('24h')`");
        }
        Some(Node::Now(Box::new(NowComparison { operator, bound, offset: Some(offset) })))
    }

    /// Whether the variable of a loop hides everything else of that name.
    fn is_item(&self, name: &str) -> bool {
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

/// The variable and field names of `a.b.c`; `None` if it starts with something else than a variable.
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

/// A field of an operand; of a path it is a longer path.
fn field(operand: Node, name: &str) -> Node {
    match operand {
        Node::Path(mut path) if path.root.has_fields() => {
            path.text = format!("{}[{name:?}]", path.text);
            path.fields.push(name.to_owned());
            Node::Path(path)
        }
        operand => Node::Field { operand: Box::new(operand), field: name.to_owned() },
    }
}
