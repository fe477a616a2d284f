//! Tests arbitrary sources: compiling never panics, and rendering ends with an error or with output within the size
//! limit.

use proptest::prelude::*;

use super::{compile, roots};

/// Fragments that are significant in Liquid.
const FRAGMENTS: &[&str] = &[
    "{{",
    "}}",
    "{%",
    "%}",
    "{{-",
    "-%}",
    " ",
    "\n",
    "|",
    ":",
    ",",
    "..",
    ".",
    "(1..9)",
    "(1..999999999999)",
    "'a'",
    "\"",
    "1",
    "-9223372036854775808",
    "1e308",
    "nil",
    "true",
    "customer",
    "customer.name",
    "customer.items",
    "customer.numbers",
    "customer.since",
    "vars.list",
    "message",
    "if",
    "unless",
    "else",
    "elsif",
    "case",
    "when",
    "for n in",
    "limit",
    "offset",
    "reversed",
    "assign a =",
    "capture",
    "raw",
    "comment",
    "tablerow",
    "cycle",
    "include",
    "render 'a'",
    "liquid",
    "doc",
    "increment a",
    "ifchanged",
    "where_exp: 'a', 'a >'",
    "#",
    "-",
    "break",
    "endif",
    "endfor",
    "endraw",
    "endcapture",
    "contains",
    "and",
    "==",
    "date",
    "split",
    "join",
    "times",
    "divided_by",
    "modulo",
    "slice",
    "append",
    "replace",
    "truncate",
    "default",
    "sort",
    "round",
    "é",
    "\u{0}",
];

/// Generates sources that can be well-formed, so that the test also reaches rendering.
fn templates() -> impl Strategy<Value = String> {
    let soup = prop::collection::vec(prop::sample::select(FRAGMENTS), 0..24).prop_map(|pieces| pieces.concat());
    let value = prop::sample::select(vec![
        "customer.name",
        "customer.orders",
        "customer.items",
        "customer.numbers",
        "customer.since",
        "customer.nothing",
        "'a,b'",
        "9223372036854775807",
        "-1",
        "1e308",
        "0",
    ]);
    let filter = prop::sample::select(vec![
        "append: customer.name",
        "times: 9223372036854775807",
        "divided_by: 0",
        "modulo: 0",
        "slice: -9, 99",
        "split: ''",
        "join: customer.name",
        "replace: '', customer.name",
        "truncate: 0",
        "date: '%Y %Q %'",
        "default: 1",
        "sort",
        "reverse",
        "size",
        "round: 999",
        "map: 'name'",
        "first",
        "abs",
    ]);
    let filtered = (value, prop::collection::vec(filter, 0..5))
        .prop_map(|(value, filters)| filters.iter().fold(value.to_string(), |value, filter| value + " | " + filter));
    let output = filtered.clone().prop_map(|value| format!("{{{{ {value} }}}}"));
    let tree = output.prop_recursive(5, 24, 3, move |inner| {
        prop_oneof![
            (inner.clone(), inner.clone()).prop_map(|(one, other)| one + &other),
            inner.clone().prop_map(|body| format!("{{% for n in customer.numbers %}}{body}{{% endfor %}}")),
            inner.clone().prop_map(|body| format!("{{% for n in (1..999999999) %}}{body}{{% endfor %}}")),
            inner.clone().prop_map(|body| format!("{{% capture a %}}{body}{{{{ a }}}}{{% endcapture %}}{{{{ a }}}}")),
            (filtered.clone(), inner).prop_map(|(value, body)| {
                format!(
                    "{{% assign b = {value} %}}{{% if b == customer.name %}}{body}{{% else %}}{{{{ b }}}}{{% endif %}}"
                )
            }),
        ]
    });
    prop_oneof![soup, tree, any::<String>()]
}

proptest! {
    #[test]
    fn rendering_stays_within_limits_or_fails(source in templates()) {
        if let Ok(compiled) = compile(&source)
            && let Ok(text) = compiled.render(&roots(), &|_| None, None)
        {
            prop_assert!(text.len() <= compiled.part.bytes_max());
        }
    }
}
