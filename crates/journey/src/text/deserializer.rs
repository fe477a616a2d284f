//! A serde `Deserializer` over a parsed YAML tree ([`YamlNode`]).
//!
//! It can read any `Deserialize` type, including those of other crates. Every error carries its path and position, and
//! suggests a fix.

use serde::de::value::{BorrowedStrDeserializer, StrDeserializer};
use serde::de::{
    self, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, Unexpected, VariantAccess, Visitor,
};

use crate::text::SourcePosition;
use crate::text::node::{YamlField, YamlNode, YamlValue};
use crate::text::path::PathSegment;

mod error;

pub use error::{DeserializeError, FieldMismatch};

/// Reads a typed value from a tree.
pub fn read<'de, T: de::Deserialize<'de>>(node: &'de YamlNode) -> Result<T, DeserializeError> {
    T::deserialize(NodeDeserializer { node })
}

/// Deserialises a map, and returns the errors of all its fields. After an error, it removes that field and tries the
/// rest again.
pub fn read_fields<T: de::DeserializeOwned>(map: &YamlNode) -> Result<T, Vec<DeserializeError>> {
    let mut map = map.clone();
    let mut out = Vec::new();
    let mut errors = Vec::new();
    loop {
        let error = match read(&map) {
            Ok(value) if errors.is_empty() => return Ok(value),
            Ok(_) => return Err(errors),
            Err(error) => error,
        };
        let field = match (error.path.parts().next(), &error.field) {
            (Some(PathSegment::Field(name)), _) => Some(name.to_owned()),
            (None, Some(FieldMismatch::Unknown(name))) => Some(name.clone()),
            (None, Some(FieldMismatch::Missing(name))) if out.iter().any(|gone| gone == name) => return Err(errors),
            _ => None,
        };
        errors.push(error);
        let Some(field) = field.filter(|field| map.field(field).is_some()) else {
            return Err(errors);
        };
        map = map.without(&[&field]);
        out.push(field);
    }
}

/// Reads one node.
#[derive(Clone, Copy)]
struct NodeDeserializer<'de> {
    node: &'de YamlNode,
}

impl NodeDeserializer<'_> {
    /// Gives an error this node's position, unless it already has that of a child node.
    fn here<T>(self, result: Result<T, DeserializeError>) -> Result<T, DeserializeError> {
        result.map_err(|error| error.or_position(self.node.at))
    }
}

/// Implements the numeric methods. Digits such as `007` are read as a number where only a number is valid.
macro_rules! numbers {
    ($($deserialize:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
            match &self.node.data {
                YamlValue::Digits(digits) => self.here(match digits.parse() {
                    Ok(number) => visitor.visit_i64(number),
                    Err(_) => visitor.visit_f64(digits.parse().unwrap_or(f64::MAX)),
                }),
                _ => self.deserialize_any(visitor),
            }
        }
    )*};
}

impl<'de> Deserializer<'de> for NodeDeserializer<'de> {
    type Error = DeserializeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        let result = match &self.node.data {
            YamlValue::Null => visitor.visit_unit(),
            YamlValue::Bool(value) => visitor.visit_bool(*value),
            YamlValue::Int(number) => visitor.visit_i64(*number),
            YamlValue::Float(number) => visitor.visit_f64(*number),
            YamlValue::Text(text) | YamlValue::Digits(text) => visitor.visit_borrowed_str(text),
            YamlValue::List(items) => visitor.visit_seq(ListAccess { items, next: 0 }),
            YamlValue::Map(fields) => visitor.visit_map(FieldAccess { fields, next: 0 }),
        };
        self.here(result)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        let result = match self.node.data {
            YamlValue::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        };
        self.here(result)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        let result = visitor.visit_newtype_struct(self);
        self.here(result)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        let result = match &self.node.data {
            YamlValue::Text(text) => {
                let (name, content) = match text.split_once(' ') {
                    Some((name, word)) if variants.contains(&name) => (name, VariantContent::Word(word.trim_start())),
                    _ => (text.as_str(), VariantContent::None),
                };
                visitor.visit_enum(VariantDeserializer { name, at: self.node.at, content })
            }
            YamlValue::Map(fields) if fields.len() == 1 => {
                let YamlField { at, name, value } = &fields[0];
                visitor.visit_enum(VariantDeserializer { name, at: *at, content: VariantContent::Node(value) })
            }
            _ => Err(DeserializeError::expected_one_of(variants)),
        };
        self.here(result)
    }

    /// Fields have names in documents, so only a map is a struct. For anything else, the error lists the fields.
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        // `deserialize_any` would also compile the visitor's `visit_seq` for every struct, which is never called.
        let error: DeserializeError = match &self.node.data {
            YamlValue::Map(fields) => return self.here(visitor.visit_map(FieldAccess { fields, next: 0 })),
            YamlValue::List(_) => de::Error::invalid_type(Unexpected::Seq, &"a map of fields"),
            YamlValue::Null => de::Error::invalid_type(Unexpected::Unit, &visitor),
            YamlValue::Bool(value) => de::Error::invalid_type(Unexpected::Bool(*value), &visitor),
            YamlValue::Int(number) => de::Error::invalid_type(Unexpected::Signed(*number), &visitor),
            YamlValue::Float(number) => de::Error::invalid_type(Unexpected::Float(*number), &visitor),
            YamlValue::Text(text) | YamlValue::Digits(text) => de::Error::invalid_type(Unexpected::Str(text), &visitor),
        };
        Err(error.or_position(self.node.at).with_map_hint(fields))
    }

    numbers! {
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128 deserialize_f32 deserialize_f64
    }

    /// Rejects unquoted values that look like numbers, such as `0x1F` or `1.50`: a string like that needs quotes.
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        match &self.node.data {
            YamlValue::Digits(digits) => {
                let message = format!("expected a string, found the number `{digits}`: put it in quotes");
                self.here(Err(DeserializeError::new(message)))
            }
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        self.deserialize_str(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool char bytes byte_buf unit unit_struct seq tuple tuple_struct map identifier ignored_any
    }
}

/// The items of a list.
struct ListAccess<'de> {
    items: &'de [YamlNode],
    next: usize,
}

impl<'de> SeqAccess<'de> for ListAccess<'de> {
    type Error = DeserializeError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, DeserializeError> {
        let Some(node) = self.items.get(self.next) else {
            return Ok(None);
        };
        let index = self.next;
        self.next += 1;
        seed.deserialize(NodeDeserializer { node }).map(Some).map_err(|error| error.in_item(index))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.items.len() - self.next)
    }
}

/// The fields of a map. `next` is the field whose value has not been read yet.
struct FieldAccess<'de> {
    fields: &'de [YamlField],
    next: usize,
}

impl<'de> MapAccess<'de> for FieldAccess<'de> {
    type Error = DeserializeError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, DeserializeError> {
        let Some(field) = self.fields.get(self.next) else {
            return Ok(None);
        };
        let name = StrDeserializer::<DeserializeError>::new(&field.name);
        seed.deserialize(name).map(Some).map_err(|error| error.or_position(field.at))
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, DeserializeError> {
        let field = &self.fields[self.next];
        self.next += 1;
        seed.deserialize(NodeDeserializer { node: &field.value }).map_err(|error| error.in_field(&field.name))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.fields.len() - self.next)
    }
}

/// One variant: `name`, `name word`, or `{name: content}`.
struct VariantDeserializer<'de> {
    name: &'de str,
    at: SourcePosition,
    content: VariantContent<'de>,
}

/// The content that follows the name of a variant.
enum VariantContent<'de> {
    None,
    Word(&'de str),
    Node(&'de YamlNode),
}

impl<'de> EnumAccess<'de> for VariantDeserializer<'de> {
    type Error = DeserializeError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), DeserializeError> {
        let name = StrDeserializer::<DeserializeError>::new(self.name);
        let value = seed.deserialize(name).map_err(|error| error.or_position(self.at))?;
        Ok((value, self))
    }
}

impl VariantDeserializer<'_> {
    /// Creates the error for missing or unexpected content. It suggests writing the variant's name between `before` and
    /// `after`.
    fn shape_error(&self, what: &str, before: &str, after: &str) -> DeserializeError {
        let name = self.name;
        DeserializeError::new(format!("`{name}` {what}: write {before}{name}{after}")).or_position(self.at)
    }
}

impl<'de> VariantAccess<'de> for VariantDeserializer<'de> {
    type Error = DeserializeError;

    fn unit_variant(self) -> Result<(), DeserializeError> {
        match self.content {
            VariantContent::None => Ok(()),
            VariantContent::Word(_) | VariantContent::Node(_) => {
                Err(self.shape_error("does not take a value", "`", "` alone"))
            }
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, DeserializeError> {
        match self.content {
            VariantContent::None => Err(self.shape_error("needs a value", "`{", ": ...}`")),
            VariantContent::Word(word) => {
                let word = BorrowedStrDeserializer::<DeserializeError>::new(word);
                seed.deserialize(word).map_err(|error| error.or_position(self.at))
            }
            VariantContent::Node(node) => {
                seed.deserialize(NodeDeserializer { node }).map_err(|error| error.in_field(self.name))
            }
        }
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, DeserializeError> {
        match self.content {
            VariantContent::Node(node) => {
                NodeDeserializer { node }.deserialize_any(visitor).map_err(|error| error.in_field(self.name))
            }
            VariantContent::None | VariantContent::Word(_) => Err(self.shape_error("needs a list", "`{", ": [...]}`")),
        }
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        match self.content {
            VariantContent::Node(node) => {
                let result = NodeDeserializer { node }.deserialize_struct("", fields, visitor);
                result.map_err(|error| error.in_field(self.name))
            }
            VariantContent::None | VariantContent::Word(_) => {
                Err(self.shape_error("needs a map of fields", "`{", ": {...}}`"))
            }
        }
    }
}

#[cfg(test)]
mod tests;
