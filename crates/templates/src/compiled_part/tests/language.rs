//! Tests that tags behave as Liquid's manual describes.

use super::{check, check_render_error};

#[test]
fn tags_and_blocks() {
    for (source, expected) in [
        ("Dear {{ customer.name | upcase }}, {{ customer.orders }} orders", "Dear ADA, 3 orders"),
        ("{% assign a = customer.orders | plus: 1 %}{% capture b %}<{{ a }}>{% endcapture %}{{ b }}{{ b }}", "<4><4>"),
        ("{% assign a=1 %}{%- capture b -%}2{% endcapture %}{{ a }}{{ b }}", "12"),
        ("{% case customer.orders %}{% when 3 %}three{% else %}other{% endcase %}", "three"),
        ("{% case 'b' %} {% when 'a', 'b' or 'c' %}x{% when 'b' %}y{% else %}z{% endcase %}", "xy"),
        ("{% unless true %}a{% elsif false %}b{% else %}c{% endunless %}", "c"),
        ("{% if false %}a{% else %}b{% elsif true %}c{% endif %}", "b"),
        ("{% comment %}{{ nothing }}{% if %}{% endcomment %}{% raw %}{{ x }}{% endraw %}{%# it's %}", "{{ x }}"),
        ("{% doc %}{% if {% enddoc %}{% echo 'a' | upcase %}{% echo %}", "A"),
        ("{% liquid\n  # it's\n  if customer.vip\n    echo 'a'\n  else\n    echo 'b'\n  endif\n%}", "b"),
        ("{% for i in (1..3) %}{% liquid\n  if i == 2\n    break\n  endif\n  echo i\n%}{% endfor %}", "1"),
        ("{% increment n %}{% increment n %}{% decrement n %}{% if n == 1 %}{{ n }}{% endif %}", "0111"),
        ("{% assign n = 5 %}{% increment n %}{{ n }}", "05"),
        ("{% cycle 'a', 'b' %}{% cycle 'a', 'b' %}{% cycle 'a', 'b' %}{% cycle 'g': 'a', 'b' %}", "abaa"),
        ("{% for i in (1..4) %}{% ifchanged %}{{ i | divided_by: 2 }}{% endifchanged %}{% endfor %}", "012"),
        ("{{ true }}{{ 'x' }}{{ 1 }}{{-customer.name-}} {% comment %}{{ x }}{%- endcomment -%} .", "truex1Ada."),
        ("{{ '}}' }}{{ \"%}\" }}", "}}%}"),
    ] {
        check(source, expected);
    }
}

#[test]
fn loops() {
    for (source, expected) in [
        ("{% for i in customer.items limit:2 reversed %}{{ forloop.index }}:{{ i.name }} {% endfor %}", "1:cup 2:tea "),
        (
            "{% for i in customer.items offset:1 %}{{ i.name }}{% unless forloop.last %},{% endunless %}{% endfor %}",
            "cup,gift",
        ),
        ("{% for n in customer.numbers %}{% if n == 3 %}{% break %}{% endif %}{{ n }}{% endfor %}", "012"),
        ("{% for n in customer.numbers limit:4 %}{% if n == 1 %}{% continue %}{% endif %}{{ n }}{% endfor %}", "023"),
        ("{% for n in customer.numbers limit:0 %}x{% else %}none{% endfor %}", "none"),
        ("{% for n in (1..customer.orders) %}{{ n }}{% endfor %}{% for n in (3..1) %}x{% endfor %}", "123"),
        ("{% for f in customer.size %}{{ f[0] }}={{ f[1] }} {% endfor %}", "hat=M shoe=38 "),
        ("{% for f in customer.size limit: 1 offset: 1 %}{{ f | join: '=' }}{% endfor %}", "shoe=38"),
        (
            "{% for a in (1..9) limit: 2 %}{{ a }}{% endfor %}-{% for a in (1..9) limit: 3 offset: continue %}{{ a }}{% endfor %}",
            "12-345",
        ),
        (
            "{% for a in (1..2) %}{% for b in (1..2) %}{{ forloop.parentloop.index }}{{ b }} {% endfor %}{% endfor %}",
            "11 12 21 22 ",
        ),
        ("{% for a in 'text' %}{{ a }}{% endfor %}{% for a in '' %}x{% endfor %}", "text"),
        (
            "{% tablerow n in (1..3) cols: 2 %}{{ n }}{{ tablerowloop.row }}{% endtablerow %}",
            "<tr class=\"row1\">\n<td class=\"col1\">11</td><td class=\"col2\">21</td></tr>\n<tr class=\"row2\"><td class=\"col1\">32</td></tr>\n",
        ),
    ] {
        check(source, expected);
    }
    check_render_error("{% for a in (1..2) limit: customer.name %}{% endfor %}", "`Ada` is not an integer");
}

#[test]
fn conditions_are_grouped_from_the_right() {
    for (source, expected) in [
        ("false and false or true", "no"),
        ("true and false or true", "yes"),
        ("true or false and false", "yes"),
        ("false or true and false", "no"),
        ("'a b' contains \"b\" and 3 > 2", "yes"),
        ("customer.numbers contains 7 and customer.size contains 'hat'", "yes"),
        ("'' == empty and nil != empty and ' ' == blank and nil == blank and customer.vip == blank", "yes"),
        ("empty == blank or 0 == false or 1 == true or '1' == 1", "no"),
        ("1 == 1.0 and 2 <> 3 and 2 >= 2 and 'a' < 'b'", "yes"),
        ("nil < 1 or nil >= nil or blank <= 1 or customer.name > 3", "no"),
        ("9007199254740993 == 9007199254740992.0", "no"),
        ("0 and '' and customer.size", "yes"),
        ("(1..3) == (1..3) and (1..3) contains 3", "yes"),
    ] {
        check(&format!("{{% if {source} %}}yes{{% else %}}no{{% endif %}}"), expected);
    }
}

#[test]
fn paths_and_white_space() {
    for (source, expected) in [
        ("{{ customer.items.size }} {{ customer.items.first.name }} {{ customer.items[1].price }}", "3 tea 12"),
        (
            "{{ customer['items'][-1]['name'] }} {% assign key = 'name' %}{{ customer[key] }} {{ ['customer'].name }}",
            "gift Ada Ada",
        ),
        ("{{ customer.size }}", "{\"hat\":\"M\",\"shoe\":38}"),
        ("a {{- 'b' -}} \n c {%- if true -%} d {%- endif %} e", "abcd e"),
        ("a{% if true %} \n {% assign x = 1 %}{% endif %}b{% if true %} {{ '' }} {% endif %}c", "ab  c"),
        ("{{ 5.0 }} {{ -2 }} {{ 1.50 }} {{ nil }}{{ empty }}", "5.0 -2 1.5 "),
    ] {
        check(source, expected);
    }
}
