//! Values with `{{ expression }}` in them. One that is nothing but an expression keeps its type; where an expression has no value, there is
//! none.

use std::borrow::Cow;

use baton_model::value::{Fields, Value};

use crate::expression::{Expression, text};

/// The field of an object that says when it is there.
pub(crate) const WHEN: &str = "$when";

/// The field of an object in a list that repeats it for each entry of a list or map.
pub(crate) const EACH: &str = "$each";

/// The variable that has that entry.
pub(crate) const ENTRY: &str = "entry";

/// A field whose name ends with this becomes one field for each entry of its map.
const NAME: &str = "$name";

/// A text with expressions.
#[derive(Debug, Clone)]
pub(crate) struct Text(Vec<Piece>);

#[derive(Debug, Clone)]
enum Piece {
    Written(String),
    Computed(Expression),
}

impl Text {
    /// The error says what to write.
    pub(crate) fn compile(source: &str, variables: &[&str]) -> Result<Self, String> {
        let mut pieces = Vec::new();
        let mut rest = source;
        while let Some((before, opened)) = rest.split_once("{{") {
            let end = closing(opened)
                .ok_or("has a `{{` without a closing `}}`: expected a placeholder such as `{{ to }}`")?;
            pieces.extend((!before.is_empty()).then(|| Piece::Written(before.to_owned())));
            pieces.push(Piece::Computed(Expression::compile(&opened[..end], variables)?));
            rest = &opened[end + 2..];
        }
        pieces.extend((!rest.is_empty()).then(|| Piece::Written(rest.to_owned())));
        Ok(Self(pieces))
    }

    /// The text, with each value as `escape` writes it, unless one value is all there is.
    pub(crate) fn text(&self, values: &[&Value], escape: impl Fn(&str) -> Option<Cow<'_, str>>) -> Option<String> {
        if let [Piece::Computed(only)] = self.0.as_slice() {
            return only.text(values);
        }
        self.0.iter().try_fold(String::new(), |all, piece| match piece {
            Piece::Written(written) => Some(all + written),
            Piece::Computed(expression) => Some(all + &escape(&text(&*expression.value(values)?))?),
        })
    }

    fn value(&self, values: &[&Value]) -> Option<Value> {
        match self.0.as_slice() {
            [Piece::Computed(only)] => only.value(values).map(Cow::into_owned),
            _ => self.text(values, |text| Some(text.into())).map(Value::String),
        }
    }

    pub(crate) fn names(&self, variable: &str) -> bool {
        self.0.iter().any(|piece| matches!(piece, Piece::Computed(expression) if expression.names(variable)))
    }

    /// The expressions before the path of a URL.
    pub(crate) fn of_origin(&self) -> impl Iterator<Item = &Expression> {
        let before_path =
            |piece: &&Piece| !matches!(piece, Piece::Written(text) if text.replacen("://", "", 1).contains('/'));
        self.0.iter().take_while(before_path).filter_map(|piece| match piece {
            Piece::Written(_) => None,
            Piece::Computed(expression) => Some(expression),
        })
    }
}

/// Where the `}}` stands that ends an expression, which may have braces and texts of its own.
fn closing(opened: &str) -> Option<usize> {
    let mut depth = 0_usize;
    let mut quote = None;
    let mut is_escaped = false;
    for (at, letter) in opened.char_indices() {
        match (quote, letter) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), '\\') => is_escaped = true,
            (Some(open), _) if letter == open => quote = None,
            (None, '\'' | '"') => quote = Some(letter),
            (None, '{') => depth += 1,
            (None, '}') if depth > 0 => depth -= 1,
            (None, '}') if opened[at..].starts_with("}}") => return Some(at),
            _ => {}
        }
    }
    None
}

/// How a value is made.
#[derive(Debug, Clone)]
pub(crate) enum Shape {
    Literal(Value),
    Text(Text),
    List(Vec<Shape>),
    Each(Expression, Box<Shape>),
    Object { when: Option<Expression>, fields: Vec<(String, Shape)> },
}

impl Shape {
    /// Whether one of its values mentions that variable.
    pub(crate) fn names(&self, variable: &str) -> bool {
        match self {
            Self::Literal(_) => false,
            Self::Text(text) => text.names(variable),
            Self::List(shapes) => shapes.iter().any(|shape| shape.names(variable)),
            Self::Each(list, shape) => list.names(variable) || shape.names(variable),
            Self::Object { fields, .. } => fields.iter().any(|(_, shape)| shape.names(variable)),
        }
    }

    /// Its value. A list or an object of which nothing is left is none.
    pub(crate) fn value(&self, values: &[&Value]) -> Option<Value> {
        match self {
            Self::Literal(value) => Some(value.clone()),
            Self::Text(text) => text.value(values),
            Self::List(shapes) => {
                let mut items = Vec::new();
                for shape in shapes {
                    match (shape, shape.value(values)) {
                        (Self::Each(..), Some(Value::List(repeated))) => items.extend(repeated),
                        (_, value) => items.extend(value),
                    }
                }
                (!items.is_empty() || shapes.is_empty()).then_some(Value::List(items))
            }
            Self::Each(list, shape) => {
                let one = |entry: &Value| shape.value(&[values, &[entry]].concat());
                let pair = |(name, value): (&String, &Value)| {
                    one(&Value::Map(Fields::from_iter([
                        ("name".to_owned(), name.as_str().into()),
                        ("value".to_owned(), value.clone()),
                    ])))
                };
                match &*list.value(values)? {
                    Value::List(entries) => Some(Value::List(entries.iter().filter_map(one).collect())),
                    Value::Map(entries) => Some(Value::List(entries.iter().filter_map(pair).collect())),
                    _ => None,
                }
            }
            Self::Object { when: Some(when), .. } if !when.holds(values) => None,
            Self::Object { fields: shapes, .. } => {
                let mut fields = Fields::new();
                for (name, shape) in shapes {
                    match (name.strip_suffix(NAME), shape.value(values)) {
                        (Some(prefix), Some(Value::Map(entries))) => {
                            fields.extend(entries.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)));
                        }
                        (_, value) => fields.extend(value.map(|value| (name.clone(), value))),
                    }
                }
                (!fields.is_empty() || shapes.is_empty()).then_some(Value::Map(fields))
            }
        }
    }
}
