//! Tests the parsing of one-line strings, lists and tables.

use super::*;

fn format_data(data: &RawData) -> String {
    match data {
        RawData::Text(text) => format!("<{text}>"),
        RawData::List(items) => {
            format!("{:?}", items.iter().map(|item| format_data(&item.data)).collect::<Vec<_>>()).replace('"', "")
        }
        RawData::Table(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{name}={}", format_data(&value.data)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
    }
}

#[test]
fn only_surrounding_spaces_and_double_quotes_are_stripped() {
    let table = [
        (" a b ", "a b"),
        ("0123", "0123"),
        (r#""0123""#, "0123"),
        (r#"" a ""#, " a "),
        (r#""a\"b\\c""#, r#"a"b\c"#),
        (r#""a" "b""#, r#""a" "b""#),
        (r#""\d""#, r#""\d""#),
        ("'a'", "a"),
        ("'ab'", "'ab'"),
        ("[a, b]", "[a, b]"),
        ("{a=b}", "{a=b}"),
        ("\"", "\""),
        ("'", "'"),
        ("", ""),
    ];
    for (raw, expected) in table {
        assert_eq!(unquote(raw), expected, "{raw}");
    }
}

#[test]
fn lists_and_tables_are_read_with_or_without_quotes() {
    let table = [
        ("[a:7401, b:7401]", "[<a:7401>, <b:7401>]"),
        (r#"["a:7401","b,c"]"#, "[<a:7401>, <b,c>]"),
        ("['a', 007]", "[<a>, <007>]"),
        ("a:7401, b:7401", "[<a:7401>, <b:7401>]"),
        ("a", "[<a>]"),
        ("", "[]"),
        ("[]", "[]"),
        ("[a", "none"),
        ("[a]]", "none"),
        ("[,]", "none"),
        ("[[a], {b = 1, \"c d\"=[x]}]", "[[<a>], {b=<1>, c d=[<x>]}]"),
        ("[[[[[[[[[[a]]]]]]]]]]", "none"),
    ];
    for (text, expected) in table {
        let found =
            parse_list(text, &ValueOrigin::Flag).map_or("none".to_owned(), |items| format_data(&RawData::List(items)));
        assert_eq!(found, expected, "{text}");
    }
}
