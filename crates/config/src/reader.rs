//! A serde deserialiser over [`RawValue`], which parses each string as the type that its key requires.

use std::collections::BTreeMap;

use baton_journey::suggestions::one_of;
use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Deserializer, IntoDeserializer, Visitor};

use super::error::{NodeConfigError, suggest};
use super::inline;
use super::raw_value::{RawData, RawValue};

/// Deserialises the merged raw values.
pub(super) fn read<T: DeserializeOwned>(raw: &RawValue) -> Result<T, NodeConfigError> {
    T::deserialize(ValueDeserializer { key: String::new(), raw: raw.clone() })
}

/// Reads the value of one key.
struct ValueDeserializer {
    /// `section.key`, or empty for the root.
    key: String,
    raw: RawValue,
}

impl ValueDeserializer {
    fn error(&self, message: impl Into<String>) -> NodeConfigError {
        NodeConfigError::new(self.key.clone(), message).with_origin(self.raw.origin.clone())
    }

    /// Returns the string of a scalar value. `expected` describes the type for the error.
    fn text(&self, expected: &str) -> Result<&str, NodeConfigError> {
        match &self.raw.data {
            RawData::Text(text) => Ok(text),
            RawData::List(_) => Err(self.error(format!("is a list: expected {expected}"))),
            RawData::Table(_) => Err(self.error(format!("is a table: expected {expected}"))),
        }
    }

    /// Parses a number with `parse`.
    fn number<T>(&self, expected: &str, parse: impl Fn(&str) -> Option<T>) -> Result<T, NodeConfigError> {
        let text = self.text(expected)?;
        // TOML allows underscores between digits.
        parse(&text.replace('_', "")).ok_or_else(|| self.error(format!("is `{text}`: expected {expected}")))
    }

    fn whole<T: TryFrom<i128>>(&self) -> Result<T, NodeConfigError> {
        let expected = format!("a whole number{}, 0 or more", unit(&self.key));
        self.number(&expected, |text| parse_integer(text)?.try_into().ok())
    }

    fn items(&self) -> Result<Vec<Self>, NodeConfigError> {
        let items = match &self.raw.data {
            RawData::List(items) => Some(items.clone()),
            RawData::Text(text) => inline::parse_list(text, &self.raw.origin),
            RawData::Table(_) => None,
        };
        let items = items.ok_or_else(|| self.error("is not a list: expected a list such as `[\"a\", \"b\"]`"))?;
        Ok(items.into_iter().map(|raw| Self { key: self.key.clone(), raw }).collect())
    }

    fn fields(&self) -> Result<BTreeMap<String, Self>, NodeConfigError> {
        let mut table = self.raw.clone();
        inline::expand_table(&mut table);
        let fields = match table.data {
            RawData::Table(fields) => fields,
            RawData::Text(text) if text.is_empty() => BTreeMap::new(),
            RawData::Text(_) | RawData::List(_) => return Err(self.error("is not a table: expected keys with values")),
        };
        let key = |name: &str| if self.key.is_empty() { name.to_owned() } else { format!("{}.{name}", self.key) };
        Ok(fields.into_iter().map(|(name, raw)| (name.clone(), Self { key: key(&name), raw })).collect())
    }
}

/// Parses a decimal integer, or one with the prefix `0x`, `0o` or `0b`.
fn parse_integer(text: &str) -> Option<i128> {
    let radixes = [("0x", 16), ("0o", 8), ("0b", 2)];
    let other = radixes.into_iter().find_map(|(prefix, radix)| Some((text.strip_prefix(prefix)?, radix)));
    let (digits, radix) = other.unwrap_or((text, 10));
    i128::from_str_radix(digits, radix).ok()
}

/// Returns the unit that a key's name implies, for error messages.
fn unit(key: &str) -> &'static str {
    let units = [
        ("_ms", " of milliseconds"),
        ("_seconds", " of seconds"),
        ("_hours", " of hours"),
        ("_days", " of days"),
        ("_mib", " of MiB"),
    ];
    units.into_iter().find(|(ending, _)| key.ends_with(ending)).map_or("", |(_, unit)| unit)
}

macro_rules! whole_numbers {
    ($($deserialize:ident $visit:ident $number:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
            visitor.$visit(self.whole::<$number>()?)
        }
    )*};
}

impl<'de> Deserializer<'de> for ValueDeserializer {
    type Error = NodeConfigError;

    whole_numbers! {
        deserialize_u16 visit_u16 u16
        deserialize_u32 visit_u32 u32
        deserialize_u64 visit_u64 u64
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        visitor.visit_f64(self.number("a number", |text| text.parse().ok())?)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        let text = self.text("true or false")?;
        match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "1" => visitor.visit_bool(true),
            "false" | "no" | "off" | "0" => visitor.visit_bool(false),
            _ => Err(self.error(format!("is `{text}`: expected true or false"))),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        let text = self.text("a string")?.to_owned();
        visitor.visit_string(text).map_err(|error: NodeConfigError| error.nested_in(&self.key, &self.raw))
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        self.deserialize_string(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, NodeConfigError> {
        let key = self.key.clone();
        let raw = self.raw.clone();
        visitor.visit_newtype_struct(self).map_err(|error: NodeConfigError| error.nested_in(&key, &raw))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        visitor.visit_seq(SeqDeserializer::new(self.items()?.into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        let read = visitor.visit_map(MapDeserializer::new(self.fields()?.into_iter()));
        read.map_err(|error: NodeConfigError| error.nested_in(&self.key, &self.raw))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NodeConfigError> {
        self.deserialize_map(visitor)
    }

    /// Matches a variant regardless of case and word separators: `StartTLS` is `start_tls`.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NodeConfigError> {
        let text = self.text(&one_of(words))?;
        let plain = |word: &str| word.to_lowercase().replace(['_', '-', ' '], "");
        match words.iter().find(|word| plain(word) == plain(text)) {
            Some(word) => visitor.visit_enum((*word).into_deserializer()),
            None => Err(self.error(format!("is `{text}`: expected {}", suggest(text, words)))),
        }
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        match self.raw.data {
            RawData::Text(_) => self.deserialize_string(visitor),
            RawData::List(_) => self.deserialize_seq(visitor),
            RawData::Table(_) => self.deserialize_map(visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeConfigError> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u8 u128 f32 char bytes byte_buf unit unit_struct tuple tuple_struct identifier
    }
}

impl IntoDeserializer<'_, NodeConfigError> for ValueDeserializer {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
