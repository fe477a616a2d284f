//! Values in one line, beside what they mean.

use super::*;

fn shown(data: &Data) -> String {
    match data {
        Data::Text(text) => format!("<{text}>"),
        Data::List(items) => {
            format!("{:?}", items.iter().map(|item| shown(&item.data)).collect::<Vec<_>>()).replace('"', "")
        }
        Data::Table(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{name}={}", shown(&value.data)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
    }
}

#[test]
fn a_text_loses_the_spaces_and_double_quotes_around_it_and_nothing_else() {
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
        assert_eq!(text(raw), expected, "{raw}");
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
        let found = list(text, &Place::Flag).map_or("none".to_owned(), |items| shown(&Data::List(items)));
        assert_eq!(found, expected, "{text}");
    }
}
