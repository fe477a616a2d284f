//! Tests the output and the errors of single Liquid sources, rendered with the fixed variables of `roots`.

mod filters;
mod html;
mod integers;
mod language;
mod never_panics;

use std::collections::BTreeSet;

use baton_model::value::{Fields, Value};

use super::*;
use crate::filters::VALUE_BYTES_MAX;
use crate::html::strip_marks;
use crate::render::budget::STEPS_MAX;
use crate::value::LiquidValue;

fn fields<const N: usize>(fields: [(&str, Value); N]) -> Fields {
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn roots_of(customer: &Fields) -> GlobalVariables {
    let now = LiquidValue::text("2026-03-02T09:30:00Z");
    let values = [("customer", LiquidValue::map(customer, &strip_marks)), ("now", now.clone())];
    GlobalVariables { values: values.into_iter().collect(), now: Some(now), prints_times: false }
}

fn roots() -> GlobalVariables {
    let item = |name: &str, price: f64| Value::Map(fields([("name", name.into()), ("price", price.into())]));
    let bare = Value::Map(fields([("name", "gift".into())]));
    let numbers = Value::List((0..1000).map(Value::from).collect());
    let size = Value::Map(fields([("shoe", 38_i64.into()), ("hat", "M".into())]));
    roots_of(&fields([
        ("name", "Ada".into()),
        ("orders", 3_i64.into()),
        ("vip", false.into()),
        ("nickname", Value::Null),
        ("items", Value::List(vec![item("tea", 4.5), item("cup", 12.0), bare])),
        ("numbers", numbers),
        ("size", size),
        ("since", "2025-03-30T00:30:00Z".into()),
        ("seen", "2025-03-30T09:30:00".into()),
    ]))
}

/// Compiles and checks a part, and returns its first error if it has any.
fn compile_part(part: MessagePart, source: &str) -> Result<CompiledPart, LiquidError> {
    let variables = BTreeSet::from(["link".to_owned(), "list".to_owned()]);
    let compiled = CompiledPart::new(part, source)?;
    let errors = compiled.check(DeclaredNames { variables: &variables, arguments: &BTreeSet::new() });
    errors.into_iter().next().map_or(Ok(compiled), Err)
}

fn compile(source: &str) -> Result<CompiledPart, LiquidError> {
    compile_part(MessagePart::Text, source)
}

fn render(source: &str) -> Result<String, RenderPartError> {
    let compiled = compile(source).unwrap_or_else(|error| panic!("{source}: {error:?}"));
    compiled.render(&roots(), &|_| None, None)
}

fn check(source: &str, expected: &str) {
    assert_eq!(render(source), Ok(expected.to_owned()), "{source}");
}

fn check_missing(source: &str, variable: &str) {
    assert_eq!(render(source), Err(RenderPartError::Missing(variable.to_owned())), "{source}");
}

fn check_render_error(source: &str, reason: &str) {
    let Err(RenderPartError::Other(got)) = render(source) else { panic!("{source}: {:?}", render(source)) };
    assert!(got.contains(reason), "{source}: {got}");
}

fn check_compile_error(source: &str, position: (usize, usize), reason: &str) {
    let error = compile(source).expect_err(source);
    assert!(error.reason.contains(reason), "{source:.80}: {error:?}");
    assert_eq!(error.line_and_column(source), position, "{source:.80}: {error:?}");
}

#[test]
fn missing_value_can_be_tested_and_defaulted_but_not_printed() {
    for (source, variable) in [
        ("Dear {{ customer.first_name }}", "customer.first_name"),
        ("{{ customer.name.first }}", "customer.name.first"),
        ("{{ customer.traits.first_name }}", "customer.traits.first_name"),
        ("{{ customer['first name'] }}{{ customer.items[7].name }}", "customer.first name"),
        ("{{ customer.items[7].name }}", "customer.items.7.name"),
        ("{{ customer.first_name | upcase | append: '!' }}", "customer.first_name"),
        ("{{ 'Dear ' | append: customer.first_name }}", "customer.first_name"),
        ("{{ customer.total | times: 2 }}", "customer.total"),
        ("{% assign x = customer.total | times: 2 %}{{ x }}", "customer.total"),
        ("{% capture x %}{{ customer.total }}{% endcapture %}never read", "customer.total"),
        ("{% for i in customer.items %}{{ i.price }}{% endfor %}", "i.price"),
        ("{% for i in customer.gone %}{% endfor %}", "customer.gone"),
        ("{% for i in (1..customer.gone) %}{% endfor %}", "customer.gone"),
        ("{% cycle customer.gone, 'a' %}", "customer.gone"),
        ("{{ customer.a | default: customer.b }}", "customer.b"),
        ("{{ customer.first }}{{ customer.second }}", "customer.first"),
    ] {
        check_missing(source, variable);
    }
    for (source, expected) in [
        ("{{ customer.first_name | default: 'you' }}", "you"),
        ("{{ customer.first_name | capitalize | default: 'you' }}", "you"),
        ("{{ customer.a | default: customer.b | default: customer.name }}", "Ada"),
        ("{{ customer.nickname | default: customer.name }}", "Ada"),
        ("{{ customer.name | default: customer.gone }}", "Ada"),
        ("{% for i in customer.items %}{{ i.price | default: 'free' }} {% endfor %}", "4.5 12 free "),
        ("{% if customer.plan == 'pro' %}x{% else %}y{% endif %}", "y"),
        ("{% if customer.plan == nil and customer.plan != 'pro' %}x{% endif %}", "x"),
        ("{% if customer.plan contains 'pro' or customer.total > 100 %}x{% else %}y{% endif %}", "y"),
        ("{% assign plan = customer.plan %}{% if plan == 'pro' %}x{% else %}y{% endif %}", "y"),
        ("{% case customer.plan %}{% when 'pro' %}x{% else %}y{% endcase %}", "y"),
        ("{% unless customer.vip %}y{% endunless %}", "y"),
        ("{% for i in customer.gone %}x{% else %}none{% endfor %}", "none"),
        ("{% if customer.name %}{{ customer.name }}{% endif %}{{ customer.nickname }}", "Ada"),
    ] {
        check(source, expected);
    }
}

#[test]
fn templates_accept_the_variable_paths_of_rules() {
    check("{{ customer.traits.name }} {{ customer.name }} {{ customer['traits'].items.size }}", "Ada Ada 3");
    check("{% assign traits = customer.traits %}{{ traits.name }}", "Ada");
    check("{{ now | date: '%H:%M' }} {{ 'now' | date: '%Y' }}", "09:30 2026");
    let own = roots_of(&fields([("traits", Value::Map(fields([("name", "a trait".into())])))]));
    let rendered = compile("{{ customer.traits.name }}").unwrap().render(&own, &|_| None, None);
    assert_eq!(rendered, Ok("a trait".to_owned()));
}

#[test]
fn time_and_memory_are_bounded() {
    let loops = "{% for a in customer.numbers %}{% for b in customer.numbers %}{% endfor %}{% endfor %}";
    check_render_error(loops, &format!("more than {STEPS_MAX} steps"));
    check_render_error("{% for a in (1..999999999999) %}{% endfor %}", &format!("more than {STEPS_MAX} steps"));
    check_render_error("{{ (1..999999999999) | join: '' }}", "a value is longer than");
    let double = "{% assign x = 'xxxxxxxx' %}{% for n in customer.numbers %}{% assign x = x | append: x %}{% endfor %}";
    check_render_error(double, &format!("a value is longer than {VALUE_BYTES_MAX} bytes"));
    let capture = "{% capture x %}{% for n in customer.numbers %}{{ customer.numbers }}{% endfor %}{% endcapture %}";
    check_render_error(capture, "a value is longer than");
    let kib = "x".repeat(1024);
    let replace = format!(
        "{{% assign x = '{kib}' %}}{{% assign y = x | replace: 'x', x | replace: 'x', 'x' %}}{{{{ y | replace: 'x', x }}}}"
    );
    check_render_error(&replace, "a value is longer than");
    let work = format!(
        "{{% assign x = '{kib}' | replace: 'x', '{}' %}}{{% for n in customer.numbers %}}{{% assign y = x | upcase %}}{{% endfor %}}",
        "y".repeat(200)
    );
    check_render_error(&work, "exceeds its work limit");
    let ifs = format!("{{% for n in (1..99999) %}}{}{{% endfor %}}", "{% if false %}{% endif %}".repeat(9_000));
    check_render_error(&ifs, "exceeds its work limit");
    let cycles = format!("{{% for n in (1..99999) %}}{{% cycle '{}', '' %}}{{% endfor %}}", "x".repeat(100_000));
    assert!(render(&cycles).is_err());
    let output = format!("{{% for n in customer.numbers %}}{kib}{{% endfor %}}");
    assert_eq!(render(&output), Err(RenderPartError::TooLong));
}

#[test]
fn a_filter_over_a_thousand_items_may_run_for_each_of_them() {
    let search = "{% assign all = customer.numbers %}\
        {% for n in all %}{% assign x = all | reverse | first %}{% endfor %}{{ x }}";
    check(search, "999");
    for tag in [
        "{% assign one = n | split: ',' %}{% assign x = x | default: one | concat: one | uniq %}",
        "{% assign x = csv | split: ',' %}",
        "{% assign x = all | sort %}",
    ] {
        let values = "{% assign all = customer.numbers %}{% assign csv = all | join: ',' %}";
        check(&format!("{values}{{% for n in all %}}{tag}{{% endfor %}}{{{{ x.size }}}}"), "1000");
    }
}

#[test]
fn a_preview_lists_a_bounded_number_of_missing_values() {
    let compiled = compile("{% for i in (1..500) %}{{ customer[i] }}{% endfor %}").unwrap();
    let mut holes = Vec::new();
    assert!(compiled.render(&roots(), &|_| None, Some(&mut holes)).unwrap().ends_with("{{ customer.500 }}"));
    assert_eq!(holes.len(), 100);
}

#[test]
fn published_template_with_an_open_tag_in_a_comment_renders() {
    let published = CompiledPart::new(MessagePart::Text, "a{% comment %}{% assign b = '1'{% endcomment %}c").unwrap();
    assert_eq!(published.render(&roots(), &|_| None, None), Ok("ac".to_owned()));
}

#[test]
fn syntax_errors_are_reported_with_positions() {
    for (source, position, reason) in [
        ("line 1\n\n {{ customer.name", (3, 2), "`{{` is not closed: `}}` is missing"),
        ("a\n{% if customer.name %}\nb", (2, 1), "`if` is not closed: `{% endif %}` is missing"),
        ("a\n{%comment%}{%if e%}", (2, 1), "`comment` is not closed"),
        ("a\n{% comment %}{% assign a = '1'{% endcomment %}", (2, 1), "`comment` is not closed"),
        ("a\nb\n{{ customer.name | upcse }}\n", (3, 20), "unknown filter `upcse`: did you mean `upcase`?"),
        ("{{ customer.name | upcase: 2 }}", (1, 20), "`upcase` takes no arguments, but was given 1"),
        ("{{ customer.name | date }}", (1, 20), "`date` takes 1 to 2 arguments, but was given 0"),
        ("{{ customer.name | default: 'x', allow: true }}", (1, 34), "`default` has no argument `allow`"),
        ("a\n{% include 'x' %}", (2, 1), "use `render` instead"),
        ("{% unles true %}", (1, 1), "unknown tag `unles`: did you mean `unless`?"),
        ("{% endif %}", (1, 1), "unexpected `endif`: there is no matching block"),
        ("{% if true %}{% endfor %}", (1, 14), "unexpected `endfor`: there is no matching block"),
        ("{% else %}", (1, 1), "unexpected `else`: it is not inside a block"),
        (
            "{% for x in customer.items step:2 %}{% endfor %}",
            (1, 28),
            "expected `limit: n`, `offset: n` or `reversed`, found `step`",
        ),
        ("{% assign = 3 %}", (1, 11), "expected a name, found `=`"),
        ("{% if customer.name = 'Ada' %}{% endif %}", (1, 21), "expected `==`, found `=`"),
        ("{% if customer.vip && true %}{% endif %}", (1, 20), "use `and`"),
        ("{{ customer.name | default: “you” }}", (1, 29), "`“` is a typographic quotation mark"),
        ("{{ customer.name | default: 'it's }} it's", (1, 33), "found `s`"),
        ("{{ 'a }}", (1, 4), "the closing `'` is missing"),
        ("{{ customer.name customer.vip }}", (1, 18), "expected the end of the tag"),
        ("é {{ }}", (1, 6), "expected a value, found nothing"),
    ] {
        check_compile_error(source, position, reason);
    }
    check_compile_error(&"x".repeat(SOURCE_BYTES_MAX + 1), (1, 1), "is longer than");
}

#[test]
fn failing_constant_expressions_are_rejected() {
    for (source, position, reason) in [
        ("{{ customer.since | date: '%Ö' }}", (1, 21), "date format"),
        ("{{ customer.since | date: '%F', 'Mars/Base' }}", (1, 21), "unknown time zone `Mars/Base`"),
        ("{{ customer.orders | divided_by: 0 }}", (1, 22), "division by zero"),
        ("{{ customer.orders | times: '12,50' }}", (1, 22), "`12,50` is not a number"),
        ("{{ 9223372036854775807 | times: 2 }}", (1, 26), "too large for this calculation"),
        ("{{ customer.items | concat: 'a' }}", (1, 21), "`concat` takes a list"),
        ("{% if '2' > 1 %}{% endif %}", (1, 7), "cannot be compared"),
        ("{{ customer.email.domain }}", (1, 4), "`customer.email` is a string, so it has no field `domain`"),
        ("{{ customer.traits.email.domain }}", (1, 4), "`customer.email` is a string, so it has no field `domain`"),
    ] {
        check_compile_error(source, position, reason);
    }
    check("{% if customer.name > 3 %}x{% else %}y{% endif %}{{ 'a' | concat: (1..2) | join }}", "ya 1 2");
}

#[test]
fn unknown_variables_are_rejected() {
    check_compile_error("a\n{{ custmer.name }}", (2, 4), "unknown variable `custmer`: did you mean `customer`?");
    check_compile_error(
        "{{- name -}}",
        (1, 5),
        "unknown variable `name`: expected one of customer, event, context, vars, message, now",
    );
    check_compile_error("{% for i in customer.items %}{{ j }}{% endfor %}", (1, 33), "unknown variable `j`");
    check_compile_error("{% raw %}{{ x }}{% endraw %}{{ y }}", (1, 32), "unknown variable `y`");
    for (source, column) in [
        ("{% if custmer.vip %}x{% endif %}", 7),
        ("{% if customer.vip and custmer.vip %}x{% endif %}", 24),
        ("{% if customer.vip %}{% elsif custmer %}x{% endif %}", 31),
        ("{% for item in custmer.items %}x{% endfor %}", 16),
        ("{% for item in customer.items limit: custmer.count %}x{% endfor %}", 38),
        ("{% assign name = custmer.name %}", 18),
        ("{% case customer.plan %}{% when custmer.plan %}x{% endcase %}", 33),
        ("{{ customer.name | default: custmer.name }}", 29),
        ("{{ customer[custmer.field] }}", 13),
        ("{{ customer.items | where_exp: 'i', 'i.price > custmer.total' }}", 48),
    ] {
        check_compile_error(source, (1, column), "unknown variable `custmer`");
    }
}

#[test]
fn excessive_nesting_is_rejected() {
    check_compile_error(&"\n{% if true %}".repeat(10_000), (66, 1), "blocks are nested more than 64 levels");
    check_compile_error(
        &format!("{{% {} %}}", "liquid ".repeat(200)),
        (1, 452),
        "blocks are nested more than 64 levels",
    );
    check_compile_error(
        &format!("{{{{ a{} }}}}", "[a".repeat(1_000)),
        (1, 37),
        "brackets are nested more than 16 levels",
    );
    check_compile_error(&"{{".repeat(100_000), (1, 1), "is not closed");
    check_compile_error(&"{% comment %}".repeat(19_000), (1, 1), "is not closed");
    check_compile_error(&"{{ x }}".repeat(30_000), (1, 4), "unknown variable `x`");
    check(&"{% if true %}{% else it's %}{% endif ' %}".repeat(5_000), "");
    let chain = format!("{{% if false %}}{}{{% endif %}}", "{% elsif false or false %}".repeat(5_000));
    check(&chain, "");
    let deepest = format!("{}x{}", "{% if customer.name %}".repeat(64), "{% endif %}".repeat(64));
    check(&deepest, "x");
}

#[test]
fn impossible_fields_are_reported_with_positions() {
    let table = [
        ("{{ message.chanel }}", (1, 4), "unknown variable `message.chanel`: did you mean `message.channel`?"),
        (
            "\n{{ event.total }}",
            (2, 4),
            "unknown variable `event.total`: use `event.properties.total`, or one of `event.name`",
        ),
        ("{{ vars.lnk }}", (1, 4), "unknown variable `vars.lnk`: did you mean `vars.link`?"),
        (
            "{{ vars.other }}",
            (1, 4),
            "unknown variable `vars.other`: declare it under `vars`, or use one of `vars.link`, `vars.list`",
        ),
        ("a\n\n{% if message.kind == 'x' %}{% endif %}", (3, 7), "unknown variable `message.kind`"),
        ("{{ 'it is' | append: event.id }}", (1, 22), "unknown variable `event.id`"),
    ];
    for (source, position, reason) in table {
        check_compile_error(source, position, reason);
    }
    let none = BTreeSet::new();
    let compiled = CompiledPart::new(MessagePart::Text, "{{ vars.link }}").unwrap();
    let errors = compiled.check(DeclaredNames { variables: &none, arguments: &BTreeSet::new() });
    assert_eq!(errors[0].reason, "unknown variable `vars.link`: declare it in the template with `vars: {link: {}}`");
}

#[test]
fn fields_that_may_have_a_value_are_not_refused() {
    for source in [
        "{{ vars.link }} {% for x in vars.list %}{{ x.any }}{{ forloop.index }}{% endfor %}",
        "{{ message.id }} {{ message.channel }} {{ message.journey }} {{ message.step }} {{ message.time }}",
        "{{ event.name }} {{ event.properties.any }} {{ event.context.any.thing }} {{ event.timestamp }}",
        "{{ customer.any }} {{ context.any.vars.x }} {{ customer.event.vars }} {{ vars.size }} {{ customer.email.size }}",
        "{{ customer['vars.none'] }} {{ customer.name | default: \"event.none\" }} {{ customer.traits.any.thing }}",
        "{% assign message = customer.items %}{{ message.any }}",
        "{% raw %}{{ vars.none }}{% endraw %} {% comment %}{{ event.none }}{% endcomment %} vars.none",
    ] {
        assert!(compile(source).is_ok(), "{source}: {:?}", compile(source).err());
    }
}
