//! Tests the output of Liquid filters.

use super::{check, check_render_error, render};

#[test]
fn prices_use_decimal_arithmetic() {
    for (source, expected) in [
        ("19.99 | minus: 5", "14.99"),
        ("0.1 | plus: 0.2", "0.3"),
        ("'10.1' | minus: '2.2'", "7.9"),
        ("19.99 | times: 3", "59.97"),
        ("10 | times: 0.8", "8"),
        ("10 | minus: 2.0", "8.0"),
        ("9 | divided_by: 2", "4"),
        ("-9 | divided_by: 2", "-5"),
        ("20 | divided_by: 7.0", "2.857142857142857"),
        ("0.3 | divided_by: 0.1", "3"),
        ("-7 | modulo: 3", "2"),
        ("10.5 | modulo: 3", "1.5"),
        ("2.675 | round: 2", "2.68"),
        ("5.5 | round", "6"),
        ("-5.4 | floor", "-6"),
        ("'3.2' | ceil", "4"),
        ("'-5.1' | abs", "5.1"),
        ("8.4 | at_most: 5.9", "5.9"),
        ("'nothing' | plus: 1", "1"),
        ("1234.5 | money", "1,234.50"),
        ("1234567.891 | money: 'EUR'", "€1,234,567.89"),
        ("-0.005 | money: 'CHF'", "-CHF 0.01"),
        ("1999.5 | money: 'JPY'", "¥2,000"),
        ("630.0 | money", "630.00"),
        ("'100.00' | plus: 0.5", "100.5"),
        ("12.5 | times: 8 | money", "100.00"),
        ("1200.0 | round", "1200"),
        ("-0.004 | money", "0.00"),
        ("0.00000000000000005551115123125783 | money", "0.00"),
        ("-10.5 | modulo: 3", "1.5"),
        ("0.00000000000000000001 | divided_by: 3", "0.0000000000000000000033333333333333333"),
        ("0.000000000000002 | times: 0.000000000000004", "0.000000000000000000000000000008"),
        ("1000000000000000000000000000.0 | money", "1,000,000,000,000,000,000,000,000,000.00"),
        ("9007199254740993 | money", "9,007,199,254,740,993.00"),
        (
            "1 | times: 0.0000000000000000000000000000000000000001 | times: 1",
            "0.0000000000000000000000000000000000000001",
        ),
    ] {
        check(&format!("{{{{ {source} }}}}"), expected);
    }
    check_render_error("{% assign huge = '1e29' %}{{ huge | money }}", "cannot be formatted as a price");
    check_render_error("{{ customer.since | plus: 1 }}", "`2025-03-30T00:30:00Z` is not a number");
}

#[test]
fn lists_are_searched_and_sorted() {
    for (source, expected) in [
        ("customer.items | map: 'name' | join: '+'", "tea+cup+gift"),
        ("customer.items | where: 'price' | map: 'name' | join", "tea cup"),
        ("customer.items | where: 'name', 'cup' | map: 'price' | first", "12"),
        ("customer.items | reject: 'price' | map: 'name' | join", "gift"),
        ("customer.items | where_exp: 'i', 'i.price > 5 or i.name == \"gift\"' | map: 'name' | join", "cup gift"),
        ("customer.items | sum: 'price'", "16.5"),
        ("customer.items | find: 'name', 'cup' | json", "{\"name\":\"cup\",\"price\":12.0}"),
        ("customer.items | find_index: 'name', 'cup'", "1"),
        ("customer.items | has: 'name', 'tin'", "false"),
        ("customer.items | sort: 'price' | map: 'name' | join", "tea cup gift"),
        ("customer.items | compact: 'price' | size", "2"),
        ("'b,a,B,A' | split: ',' | sort | join: ''", "ABab"),
        ("'b,a,B,A' | split: ',' | sort_natural | join: ''", "aAbB"),
        ("'a,b,a,,' | split: ',' | uniq | reverse | join: '-'", "b-a"),
        ("(1..3) | concat: (7..8) | last", "8"),
        ("customer.numbers | slice: 2, 3 | join", "2 3 4"),
        ("(1..5) | slice: -2, 9 | join", "4 5"),
    ] {
        check(&format!("{{{{ {source} }}}}"), expected);
    }
    check_render_error("{{ customer.items | sort }}", "name a field");
}

#[test]
fn string_filters_transform_their_input() {
    for (source, expected) in [
        ("'mcDonald' | capitalize", "McDonald"),
        ("' a ' | append: 'b' | strip | prepend: '-'", "-a b"),
        ("'Ground control' | truncate: 9", "Ground..."),
        ("'Ground control' | truncate: 14", "Ground control"),
        ("'één twee drie' | truncatewords: 2, '…'", "één twee…"),
        ("'hello' | slice: -3, 2", "ll"),
        ("'hello' | slice: -9, 2", ""),
        ("'a-b-c' | replace_last: '-', '+' | replace_first: '-', ''", "ab+c"),
        ("'a b@c' | url_encode", "a+b%40c"),
        ("'a+b%40c%' | url_decode", "a b@c%"),
        ("'_#/.' | base64_encode | base64_decode", "_#/."),
        ("'<a>x</a><!-- <b> --> <SCRIPT>y</script><script>z' | strip_html", "x z"),
        ("'a < b' | strip_html", "a < b"),
        ("\"a\r\nb\" | newline_to_br", "a<br />\nb"),
        ("'&lt;<' | escape_once", "&lt;&lt;"),
    ] {
        check(&format!("{{{{ {source} }}}}"), expected);
    }
    let tags = format!("{{{{ '{}' | strip_html | size }}}}", "<script".repeat(30_000));
    assert_eq!(render(&tags), Ok("210000".to_owned()));
}

#[test]
fn date_filter_supports_time_zones() {
    for (source, expected) in [
        ("customer.since | date: '%Y-%m-%d %H:%M'", "2025-03-30 00:30"),
        ("customer.since | date: '%A %H:%M %Z', 'Asia/Tokyo'", "Sunday 09:30 JST"),
        ("customer.seen | date: '%H:%M'", "09:30"),
        ("customer.seen | date: '%H:%M %Z', 'Europe/Berlin'", "09:30 CEST"),
        ("'2025-12-24' | date: '%e. %B'", "24. December"),
        ("86400 | date: '%F'", "1970-01-02"),
        ("'86400' | date: '%F'", "1970-01-02"),
        ("'March 14, 2016' | date: '%b %d, %y'", "Mar 14, 16"),
        ("'14 Mar 2016 17:30' | date: '%F %I %p'", "2016-03-14 05 PM"),
        ("'Mon, 14 Mar 2016 17:30:00 +0100' | date: '%H'", "16"),
        ("'2016-03-14 17:30:00 +0100' | date: '%H'", "16"),
        ("'soon' | date: '%F'", "soon"),
    ] {
        check(&format!("{{{{ {source} }}}}"), expected);
    }
}
