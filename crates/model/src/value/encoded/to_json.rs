//! Converts encoded fields straight to JSON. The functions return `None` if the input ends early.

use super::{LIST, MAP, STRING};
use crate::encoding::ByteReader;
use crate::value::Value;

pub(super) fn write_fields(input: &mut ByteReader<'_>, json: &mut Vec<u8>) -> Option<()> {
    let count = input.count().ok()?;
    json.push(b'{');
    for index in 0..count {
        json.extend((index > 0).then_some(b','));
        write_string(input, json)?;
        json.push(b':');
        write_value(input, json)?;
    }
    json.push(b'}');
    Some(())
}

fn write_list(input: &mut ByteReader<'_>, json: &mut Vec<u8>) -> Option<()> {
    json.push(b'[');
    for index in 0..input.count().ok()? {
        json.extend((index > 0).then_some(b','));
        write_value(input, json)?;
    }
    json.push(b']');
    Some(())
}

fn write_string(input: &mut ByteReader<'_>, json: &mut Vec<u8>) -> Option<()> {
    serde_json::to_writer(json, input.text().ok()?).ok()
}

fn write_value(input: &mut ByteReader<'_>, json: &mut Vec<u8>) -> Option<()> {
    let write = match *input.rest().first()? {
        STRING => write_string,
        LIST => write_list,
        MAP => write_fields,
        _ => return serde_json::to_writer(json, &Value::take(input).ok()?).ok(),
    };
    input.byte().ok()?;
    write(input, json)
}

#[cfg(test)]
mod tests {
    use crate::value::{EncodedFields, Value};

    #[test]
    fn json_is_unchanged_by_encoding() {
        for json in ["{}", r#"{"":[],"a\"\n":[1,-2.5,1.0,null,true,{},["é\u0001"]],"b":{"c":"\\"}}"#] {
            let Ok(Value::Map(fields)) = serde_json::from_str(json) else { panic!("{json}") };
            assert_eq!(EncodedFields::from(fields).to_json(), json);
        }
    }
}
