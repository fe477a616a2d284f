//! What was written, as the types of the configuration want it: a serde format over [`Written`].

use std::collections::BTreeMap;

use baton_journey::suggestions::one_of;
use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Deserializer, IntoDeserializer, Visitor};

use super::error::{ConfigError, meant};
use super::inline;
use super::written::{Data, Written};

/// Reads a typed value of everything that was written.
pub(super) fn read<T: DeserializeOwned>(written: &Written) -> Result<T, ConfigError> {
    T::deserialize(Reader { key: String::new(), written: written.clone() })
}

/// Reads the value of one key.
struct Reader {
    /// `section.key`; empty for the whole.
    key: String,
    written: Written,
}

impl Reader {
    fn refuse(&self, message: impl Into<String>) -> ConfigError {
        ConfigError::new(self.key.clone(), message).placed(self.written.place.clone())
    }

    /// The characters of a single value.
    fn text(&self, wanted: &str) -> Result<&str, ConfigError> {
        match &self.written.data {
            Data::Text(text) => Ok(text),
            Data::List(_) => Err(self.refuse(format!("is a list: expected {wanted}"))),
            Data::Table(_) => Err(self.refuse(format!("is a table: expected {wanted}"))),
        }
    }

    /// A number, if `parse` finds one.
    fn number<T>(&self, wanted: &str, parse: impl Fn(&str) -> Option<T>) -> Result<T, ConfigError> {
        let text = self.text(wanted)?;
        // TOML allows them between digits.
        parse(&text.replace('_', "")).ok_or_else(|| self.refuse(format!("is `{text}`: expected {wanted}")))
    }

    fn whole<T: TryFrom<i128>>(&self) -> Result<T, ConfigError> {
        let wanted = format!("a whole number{}, 0 or more", unit(&self.key));
        self.number(&wanted, |text| whole(text)?.try_into().ok())
    }

    fn items(&self) -> Result<Vec<Self>, ConfigError> {
        let items = match &self.written.data {
            Data::List(items) => Some(items.clone()),
            Data::Text(text) => inline::list(text, &self.written.place),
            Data::Table(_) => None,
        };
        let items = items.ok_or_else(|| self.refuse("is not a list: expected a list such as `[\"a\", \"b\"]`"))?;
        Ok(items.into_iter().map(|written| Self { key: self.key.clone(), written }).collect())
    }

    fn fields(&self) -> Result<BTreeMap<String, Self>, ConfigError> {
        let mut table = self.written.clone();
        inline::open_table(&mut table);
        let fields = match table.data {
            Data::Table(fields) => fields,
            Data::Text(text) if text.is_empty() => BTreeMap::new(),
            Data::Text(_) | Data::List(_) => return Err(self.refuse("is not a table: expected keys with values")),
        };
        let key = |name: &str| if self.key.is_empty() { name.to_owned() } else { format!("{}.{name}", self.key) };
        Ok(fields.into_iter().map(|(name, written)| (name.clone(), Self { key: key(&name), written })).collect())
    }
}

/// Decimal digits, or others behind `0x`, `0o` or `0b`.
fn whole(text: &str) -> Option<i128> {
    let radixes = [("0x", 16), ("0o", 8), ("0b", 2)];
    let other = radixes.into_iter().find_map(|(prefix, radix)| Some((text.strip_prefix(prefix)?, radix)));
    let (digits, radix) = other.unwrap_or((text, 10));
    i128::from_str_radix(digits, radix).ok()
}

/// What a number is of, as the name of its key says.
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
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
            visitor.$visit(self.whole::<$number>()?)
        }
    )*};
}

impl<'de> Deserializer<'de> for Reader {
    type Error = ConfigError;

    whole_numbers! {
        deserialize_u16 visit_u16 u16
        deserialize_u32 visit_u32 u32
        deserialize_u64 visit_u64 u64
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        visitor.visit_f64(self.number("a number", |text| text.parse().ok())?)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        let text = self.text("true or false")?;
        match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "1" => visitor.visit_bool(true),
            "false" | "no" | "off" | "0" => visitor.visit_bool(false),
            _ => Err(self.refuse(format!("is `{text}`: expected true or false"))),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        let text = self.text("a string")?.to_owned();
        visitor.visit_string(text).map_err(|error: ConfigError| error.within(&self.key, &self.written))
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        self.deserialize_string(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, ConfigError> {
        let key = self.key.clone();
        let written = self.written.clone();
        visitor.visit_newtype_struct(self).map_err(|error: ConfigError| error.within(&key, &written))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        visitor.visit_seq(SeqDeserializer::new(self.items()?.into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        let read = visitor.visit_map(MapDeserializer::new(self.fields()?.into_iter()));
        read.map_err(|error: ConfigError| error.within(&self.key, &self.written))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ConfigError> {
        self.deserialize_map(visitor)
    }

    /// One of a few words, however people join and capitalise them: `StartTLS` is `start_tls`.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ConfigError> {
        let text = self.text(&one_of(words))?;
        let plain = |word: &str| word.to_lowercase().replace(['_', '-', ' '], "");
        match words.iter().find(|word| plain(word) == plain(text)) {
            Some(word) => visitor.visit_enum((*word).into_deserializer()),
            None => Err(self.refuse(format!("is `{text}`: expected {}", meant(text, words)))),
        }
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        match self.written.data {
            Data::Text(_) => self.deserialize_string(visitor),
            Data::List(_) => self.deserialize_seq(visitor),
            Data::Table(_) => self.deserialize_map(visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ConfigError> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u8 u128 f32 char bytes byte_buf unit unit_struct tuple tuple_struct identifier
    }
}

impl IntoDeserializer<'_, ConfigError> for Reader {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
