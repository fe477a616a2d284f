//! Parses JSON into values without spare capacity. A value needs at least 2 bytes of JSON and takes 32 bytes of memory,
//! so the result takes at most 16 times the size of the input.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{Fields, Value};

/// Lists and objects with more entries are counted first and allocated once: a vector that grows briefly takes three
/// times its size.
const GROWN_ENTRIES_MAX: usize = 256;

/// Shorter input is parsed without counting entries first, because even three times its parsed size is small.
const UNCOUNTED_BYTES_MAX: usize = 32 * 1024;

/// `serde_json` refuses deeper nesting.
const DEPTH_MAX: usize = 128;

/// Parses a sequence of concatenated JSON values.
pub fn read_json(json: &[u8]) -> serde_json::Result<Vec<Value>> {
    let mut text = serde_json::Deserializer::from_slice(json);
    if json.len() <= UNCOUNTED_BYTES_MAX {
        return text.into_iter().collect();
    }
    // The syntax is checked first, so that no memory is reserved for commas without values.
    let count = text.into_iter::<IgnoredAny>().try_fold(0, |count, value| value.map(|_| count + 1))?;
    let mut values = Vec::with_capacity(count);
    let mut visitor = ValueVisitor { opened: 0, lengths: long_containers(json) };
    text = serde_json::Deserializer::from_slice(json);
    for _ in 0..count {
        values.push(visitor.deserialize(&mut text)?);
    }
    Ok(values)
}

/// Returns a lower bound of the [encoded](super::EncodedFields) size of a JSON object without duplicate names. It does
/// not allocate.
pub fn encoded_bytes_min(json: &str) -> usize {
    // Each punctuation mark implies one encoded byte: a colon the length of a name, an opening bracket the length of a
    // container, and a comma or closing bracket the tag of the preceding value, unless the container may be empty.
    let mut last = 0;
    let counts = |&byte: &u8| !matches!((std::mem::replace(&mut last, byte), byte), (b'[', b']') | (b'{', b'}'));
    punctuation(json.as_bytes()).filter(counts).count()
}

/// Returns the brackets, commas and colons outside strings.
fn punctuation(json: &[u8]) -> impl Iterator<Item = u8> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    json.iter().copied().filter(move |&byte| {
        is_quoted ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        !is_quoted && matches!(byte, b'[' | b']' | b'{' | b'}' | b',' | b':')
    })
}

/// Returns the number of entries of each long list or object in valid JSON. The key is the container's index among all
/// containers, in opening order.
fn long_containers(json: &[u8]) -> BTreeMap<usize, usize> {
    let mut lengths = BTreeMap::new();
    let mut open = Vec::new();
    let mut opened = 0..;
    for byte in punctuation(json) {
        match (byte, open.len()) {
            (_, DEPTH_MAX) => break,
            (b'[' | b'{', _) => open.extend(opened.next().map(|number| (number, 1))),
            (b']' | b'}', _) => lengths.extend(open.pop().filter(|(_, length)| *length > GROWN_ENTRIES_MAX)),
            (b',', depth @ 1..) => open[depth - 1].1 += 1,
            _ => {}
        }
    }
    // Containers are still open if the nesting was too deep. Parsing fails at that point, so their counts so far
    // suffice.
    lengths.extend(open);
    lengths
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        ValueVisitor::default().deserialize(deserializer)
    }
}

/// Builds a `Value` from any self-describing format, and preallocates the containers that are listed in `lengths`.
#[derive(Default)]
struct ValueVisitor {
    /// How many lists and objects have opened.
    opened: usize,
    lengths: BTreeMap<usize, usize>,
}

impl ValueVisitor {
    /// Returns the vector for the next list or object, and whether it has its final capacity.
    fn open<T>(&mut self) -> (Vec<T>, bool) {
        let length = self.lengths.get(&self.opened).copied();
        self.opened += 1;
        (Vec::with_capacity(length.unwrap_or(0)), length.is_some())
    }
}

impl<'de> DeserializeSeed<'de> for &mut ValueVisitor {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(Value::Int(number))
    }

    #[expect(clippy::cast_precision_loss, reason = "a number above i64::MAX is only kept roughly, as in JavaScript")]
    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(i64::try_from(number).map_or(Value::Double(number as f64), Value::Int))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Value, E> {
        Ok(Value::Double(number))
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(Value::String(text.to_owned()))
    }

    fn visit_string<E>(self, text: String) -> Result<Value, E> {
        Ok(Value::String(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Value, A::Error> {
        let (mut items, _) = self.open();
        while let Some(item) = seq.next_element_seed(&mut *self)? {
            items.push(item);
        }
        items.shrink_to_fit();
        Ok(Value::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let (mut fields, is_counted) = self.open::<(String, Value)>();
        while let Some(name) = map.next_key()? {
            fields.push((name, map.next_value_seed(&mut *self)?));
        }
        // Sorted once and in place: inserting each field would take seconds for a large object. The last of equal names
        // wins.
        if !fields.is_sorted_by(|(left, _), (right, _)| left < right) {
            fields.reverse();
            fields.sort_by(|(left, _), (right, _)| left.cmp(right));
            fields.dedup_by(|(left, _), (right, _)| left == right);
        }
        if !is_counted {
            fields.shrink_to_fit();
        }
        Ok(Value::Map(Fields::from_sorted_store_unchecked(fields)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::EncodedFields;

    #[test]
    fn long_and_short_input_parse_identically() {
        let list = format!("[{}0]", r#""],\"\\",[1],"#.repeat(GROWN_ENTRIES_MAX));
        let short = format!(r#"{{"b":1,"a":{list},"b":2}} 3 "c""#);
        let values = read_json(short.as_bytes()).unwrap();
        assert_eq!(Value::List(values.clone()).to_string(), format!(r#"[{{"a":{list},"b":2}},3,"c"]"#));
        let long = short + &" ".repeat(UNCOUNTED_BYTES_MAX);
        assert_eq!(read_json(long.as_bytes()).unwrap(), values);
        assert_eq!(long_containers(long.as_bytes()), BTreeMap::from([(1, 2 * GROWN_ENTRIES_MAX + 1)]));
        assert!(read_json((long + "[,]").as_bytes()).is_err());
    }

    #[test]
    fn encoded_size_estimate_is_a_lower_bound() {
        for (json, least) in [(r#"{"":{"":{"":null}}}"#, 9), (r#"{"":[null,[],{}]}"#, 9), (r#"{"a,":"[{:"}"#, 3)] {
            let Ok(Value::Map(fields)) = serde_json::from_str(json) else { panic!("{json}") };
            assert_eq!(encoded_bytes_min(json), least, "{json}");
            assert!(least <= EncodedFields::from(fields).weight(), "{json}");
        }
    }
}
