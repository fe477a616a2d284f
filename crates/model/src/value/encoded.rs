//! A binary encoding of JSON objects, for data that is plentiful and rarely read. It takes a fifth of the memory, and a
//! lookup decodes only the requested value.
//!
//! An object is its field count, followed by each name and value, sorted by name. A value is a type tag followed by its
//! content. Stored rows contain the same bytes.

mod to_json;

use std::fmt;
use std::sync::Arc;

use super::{Fields, Value, ValueKind};
use crate::encoding::{ByteReader, MalformedDataError, put_i64, put_text, put_u64};

const NULL: u8 = 0;
const BOOL: u8 = 1;
const INT: u8 = 2;
const DOUBLE: u8 = 3;
const STRING: u8 = 4;
const LIST: u8 = 5;
const MAP: u8 = 6;

/// Limits preallocation, so that a corrupt count cannot allocate much more memory than was read.
const CAPACITY_MAX: usize = 64;

/// The fields of a JSON object in encoded form.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct EncodedFields(
    /// A valid encoding, or `None` if there are no fields. It is shared, because an event is cloned on its way to the
    /// log.
    Option<Arc<[u8]>>,
);

impl EncodedFields {
    /// Returns whether there are no fields.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the *weight*, which size limits count: the number of encoded bytes held in memory. An empty object holds
    /// none, although it is serialised as one byte.
    pub fn weight(&self) -> usize {
        self.bytes().len()
    }

    /// Returns a copy with the field `name` set to `value`.
    #[must_use]
    pub fn with(&self, name: &str, value: Value) -> Self {
        let mut fields = self.to_fields();
        fields.insert(name.to_owned(), value);
        fields.into()
    }

    /// Returns whether there is such a field.
    pub fn contains(&self, name: &str) -> bool {
        self.find([name]).is_some()
    }

    /// Returns the value of a field.
    pub fn get(&self, name: &str) -> Option<Value> {
        self.at([name])
    }

    /// Returns the value at a path of field names, such as `["address", "country"]`; `None` where a field is missing.
    pub fn at<'p>(&self, path: impl IntoIterator<Item = &'p str>) -> Option<Value> {
        Value::take(&mut self.find(path)?).ok()
    }

    /// Borrows a string field. Returns `None` if the field is missing or is not a string.
    pub fn text(&self, name: &str) -> Option<&str> {
        let mut value = self.find([name])?;
        if value.byte() == Ok(STRING) { value.text().ok() } else { None }
    }

    /// Returns the names of the fields, in their order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.kinds().map(|(name, _)| name)
    }

    /// Returns the names of the fields with the kinds of their values.
    pub fn kinds(&self) -> impl Iterator<Item = (&str, ValueKind)> {
        let mut input = ByteReader::new(self.bytes());
        let count = input.count().unwrap_or(0);
        (0..count).map_while(move |_| {
            let name = input.text().ok()?;
            let kind = match *input.rest().first()? {
                NULL => ValueKind::Null,
                BOOL => ValueKind::Bool,
                INT | DOUBLE => ValueKind::Number,
                STRING => ValueKind::Text,
                LIST => ValueKind::List,
                _ => ValueKind::Map,
            };
            skip_validated(&mut input).ok()?;
            Some((name, kind))
        })
    }

    /// Decodes all fields.
    pub fn to_fields(&self) -> Fields {
        if self.is_empty() {
            Fields::new()
        } else {
            take_fields(&mut ByteReader::new(self.bytes())).unwrap_or_default()
        }
    }

    /// Returns the object as JSON, without building its values.
    pub fn to_json(&self) -> String {
        let mut json = Vec::with_capacity(2 * self.weight());
        let written = to_json::write_fields(&mut ByteReader::new(self.bytes()), &mut json);
        written.and_then(|()| String::from_utf8(json).ok()).unwrap_or_else(|| "{}".to_owned())
    }

    /// Appends the encoded object to `out`.
    pub fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.0.as_deref().unwrap_or(&[0]));
    }

    /// Validates an encoded object and copies it from `input`.
    pub fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let bytes = input.rest();
        let weight = Self::skip(input)?;
        Ok(Self::from_validated(&bytes[..weight]))
    }

    /// Validates and skips an encoded object. Returns its [size](Self::weight).
    pub fn skip(input: &mut ByteReader<'_>) -> Result<usize, MalformedDataError> {
        let len = input.rest().len();
        let count = input.count()?;
        validate_fields(count, input)?;
        Ok(if count == 0 { 0 } else { len - input.rest().len() })
    }

    fn from_validated(bytes: &[u8]) -> Self {
        Self((!bytes.is_empty()).then(|| bytes.into()))
    }

    fn bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Returns a reader that is positioned at the value at `path`.
    fn find<'p>(&self, path: impl IntoIterator<Item = &'p str>) -> Option<ByteReader<'_>> {
        let mut path = path.into_iter();
        let mut input = ByteReader::new(self.bytes());
        seek(path.next()?, &mut input)?;
        for name in path {
            if input.byte() != Ok(MAP) {
                return None;
            }
            seek(name, &mut input)?;
        }
        Some(input)
    }
}

/// Advances `input` from the start of an object to the value of the field `name`. Returns `None` if there is no such
/// field.
fn seek(name: &str, input: &mut ByteReader<'_>) -> Option<()> {
    for _ in 0..input.count().ok()? {
        let len = input.count().ok()?;
        if input.bytes(len).ok()? == name.as_bytes() {
            return Some(());
        }
        skip_validated(input).ok()?;
    }
    None
}

/// Skips a value that has already been validated.
fn skip_validated(input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
    match input.byte()? {
        NULL => Ok(()),
        BOOL => input.byte().map(drop),
        INT => input.u64().map(drop),
        DOUBLE => input.bytes(size_of::<f64>()).map(drop),
        STRING => skip_string(input),
        LIST => (0..input.count()?).try_for_each(|_| skip_validated(input)),
        _ => (0..input.count()?).try_for_each(|_| {
            skip_string(input)?;
            skip_validated(input)
        }),
    }
}

fn skip_string(input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
    let len = input.count()?;
    input.bytes(len).map(drop)
}

/// Validates and skips `count` fields.
fn validate_fields(count: usize, input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
    for _ in 0..count {
        input.text()?;
        validate_value(input)?;
    }
    Ok(())
}

/// Validates and skips one value.
fn validate_value(input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
    match input.byte()? {
        NULL => Ok(()),
        BOOL => input.bool().map(drop),
        INT => input.u64().map(drop),
        DOUBLE => input.f64().map(drop),
        STRING => input.text().map(drop),
        LIST => input.nested(|input| (0..input.count()?).try_for_each(|_| validate_value(input))),
        MAP => input.nested(|input| {
            let count = input.count()?;
            validate_fields(count, input)
        }),
        tag => Err(MalformedDataError::UnknownTag { kind: "Value", tag }),
    }
}

fn put_fields(fields: &Fields, out: &mut Vec<u8>) {
    put_u64(fields.len() as u64, out);
    for (name, value) in fields {
        put_text(name, out);
        value.put(out);
    }
}

fn take_fields(input: &mut ByteReader<'_>) -> Result<Fields, MalformedDataError> {
    let count = input.count()?;
    let mut fields = Vec::with_capacity(count.min(CAPACITY_MAX));
    for _ in 0..count {
        fields.push((input.text()?.to_owned(), Value::take(input)?));
    }
    fields.shrink_to_fit();
    // Collecting would copy them into a vector with spare capacity.
    let is_sorted = fields.is_sorted_by(|(left, _), (right, _)| left < right);
    Ok(if is_sorted { Fields::from_sorted_store_unchecked(fields) } else { Fields::from_iter(fields) })
}

impl Value {
    /// Appends the encoded value to `out`.
    pub fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.push(NULL),
            Self::Bool(value) => out.extend([BOOL, u8::from(*value)]),
            Self::Int(value) => {
                out.push(INT);
                put_i64(*value, out);
            }
            Self::Double(value) => {
                out.push(DOUBLE);
                out.extend(value.to_be_bytes());
            }
            Self::String(value) => {
                out.push(STRING);
                put_text(value, out);
            }
            Self::List(items) => {
                out.push(LIST);
                put_u64(items.len() as u64, out);
                for item in items {
                    item.put(out);
                }
            }
            Self::Map(fields) => {
                out.push(MAP);
                put_fields(fields, out);
            }
        }
    }

    /// Decodes a value from `input`.
    pub fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        match input.byte()? {
            NULL => Ok(Self::Null),
            BOOL => input.bool().map(Self::Bool),
            INT => input.i64().map(Self::Int),
            DOUBLE => input.f64().map(Self::Double),
            STRING => input.text().map(Self::from),
            LIST => input.nested(|input| {
                let count = input.count()?;
                let mut items = Vec::with_capacity(count.min(CAPACITY_MAX));
                for _ in 0..count {
                    items.push(Self::take(input)?);
                }
                items.shrink_to_fit();
                Ok(Self::List(items))
            }),
            MAP => input.nested(take_fields).map(Self::Map),
            tag => Err(MalformedDataError::UnknownTag { kind: "Value", tag }),
        }
    }
}

/// Encodes an object incrementally, without building a [`Value`] for each field. Write each name, followed by its
/// value.
#[derive(Debug)]
pub struct FieldsEncoder(Vec<u8>);

/// The initial capacity of the buffer, which is enough for most objects.
const TYPICAL_OBJECT_BYTES: usize = 512;

impl FieldsEncoder {
    /// Starts an object with this number of fields. The caller must write them sorted by name.
    pub fn new(fields: usize) -> Self {
        let mut bytes = Vec::with_capacity(if fields == 0 { 0 } else { TYPICAL_OBJECT_BYTES });
        if fields > 0 {
            put_u64(fields as u64, &mut bytes);
        }
        Self(bytes)
    }

    /// Clears the buffer and starts a new object with this number of fields.
    pub fn restart(&mut self, fields: usize) {
        self.0.clear();
        if fields > 0 {
            put_u64(fields as u64, &mut self.0);
        }
    }

    /// Writes the name of the next field.
    pub fn name(&mut self, name: &str) {
        put_text(name, &mut self.0);
    }

    /// Writes a value.
    pub fn value(&mut self, value: &Value) {
        value.put(&mut self.0);
    }

    /// Writes a string value.
    pub fn text(&mut self, text: &str) {
        self.0.push(STRING);
        put_text(text, &mut self.0);
    }

    /// Starts a list, whose items must follow.
    pub fn list(&mut self, items: usize) {
        self.0.push(LIST);
        put_u64(items as u64, &mut self.0);
    }

    /// Starts a nested object, whose fields must follow.
    pub fn map(&mut self, fields: usize) {
        self.0.push(MAP);
        put_u64(fields as u64, &mut self.0);
    }

    /// Returns the encoded object. All fields must have been written.
    pub fn finish(&self) -> EncodedFields {
        EncodedFields::from_validated(&self.0)
    }
}

impl From<&Fields> for EncodedFields {
    fn from(fields: &Fields) -> Self {
        let mut encoder = FieldsEncoder::new(fields.len());
        for (name, value) in fields {
            encoder.name(name);
            encoder.value(value);
        }
        encoder.finish()
    }
}

impl From<Fields> for EncodedFields {
    fn from(fields: Fields) -> Self {
        Self::from(&fields)
    }
}

impl FromIterator<(String, Value)> for EncodedFields {
    fn from_iter<I: IntoIterator<Item = (String, Value)>>(fields: I) -> Self {
        Fields::from_iter(fields).into()
    }
}

impl fmt::Debug for EncodedFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_fields().fmt(f)
    }
}

#[cfg(test)]
mod tests;
