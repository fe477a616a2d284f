//! Templates that apply tags and filters to the largest values, many times, and keep the results.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::template::TemplateContent;
use baton_model::ids::DefinitionsVersion;
use baton_ports::channel::{MessageFormat, RenderRequest, TemplateVariables};
use baton_templates::{TemplateSet, TemplateSource};
use baton_testkit::seeded::SimRng;

use crate::{AllocationLimit, MIB, for_seeds, pick};

const LIMIT: AllocationLimit = AllocationLimit { peak_bytes: 100 * MIB, allocations: 8_000_000 };

/// `text` has 128 KiB and `list` 40,000 items.
const PRELUDE: &str = "{% assign text = 'a,&b' %}\
    {% for i in (1..15) %}{% assign text = text | append: text %}{% endfor %}\
    {% assign list = (1..40000) | reverse %}";

const VALUES: [&str; 6] = ["text", "list", "(1..120000)", "(1..2700000)", "customer", "'%255Y'"];

const FILTERS: [&str; 22] = [
    "append: text",
    "compact",
    "concat: list",
    "date: text",
    "escape_once",
    "join: text",
    "json",
    "map: text",
    "remove: text",
    "replace: '', text",
    "reverse",
    "size",
    "slice: 0, 1",
    "slice: 1, 999999",
    "sort",
    "sort_natural: text",
    "split: ''",
    "split: ','",
    "sum",
    "uniq",
    "where: text",
    "where_exp: 'x', 'x'",
];

fn tag(rng: &mut SimRng) -> String {
    let value = pick(rng, &VALUES);
    match rng.below(10) {
        0 => format!("{{% render 'row' for {value} %}}"),
        1 => format!("{{% assign NAME = customer{} %}}", "[text]".repeat(1 + rng.below(100))),
        2 => format!(
            "{{% capture NAME %}}{{% tablerow x in {value} limit: 3000 %}}{{% endtablerow %}}{{% endcapture %}}"
        ),
        3 => format!("{{% cycle {value}: '', '' %}}{{% if list contains {value} %}}{{% endif %}}"),
        _ => {
            let filters: Vec<_> = (0..=rng.below(2)).map(|_| pick(rng, &FILTERS)).collect();
            format!("{{% assign NAME = {value} | {} %}}", filters.join(" | "))
        }
    }
}

fn template(id: &str, text: &str) -> TemplateSource {
    TemplateSource {
        id: id.parse().expect("the id is valid"),
        content: TemplateContent { text: text.to_owned(), ..TemplateContent::default() },
        languages: BTreeMap::new(),
        variables: BTreeSet::new(),
        trusted_literals: BTreeSet::new(),
    }
}

/// Compiles and previews a template that repeats a tag, each time with another variable for `NAME`.
fn check(tag: &str) -> Result<(), String> {
    let source =
        (0..200).fold(PRELUDE.to_owned(), |source, number| source + &tag.replace("NAME", &format!("v{number}")));
    let request = RenderRequest {
        version: DefinitionsVersion(1),
        template: "main".parse().expect("the id is valid"),
        form: MessageFormat::Note,
        to: String::new(),
        language: None,
        unsubscribe_label: None,
        unsubscribe: None,
        variables: TemplateVariables::default(),
    };
    let preview = || TemplateSet::compile([template("main", &source), template("row", "*")]).preview(&request);
    LIMIT.check(tag, preview)?.map(drop).map_err(|error| format!("{tag}: {error}"))
}

#[test]
fn a_template_is_rendered_within_the_limit() {
    for_seeds(24, |rng| check(&tag(rng)));
}

#[test]
fn loops_and_lists_are_charged_before_they_are_made() {
    for tag in [
        "{% render 'row' for (1..2700000) %}",
        "{% assign NAME = (1..2700000) | where_exp: 'x', 'x' %}",
        "{% assign NAME = (1..120000) | reverse %}",
        "{% assign NAME = text | split: '' %}",
        &format!("{{% assign NAME = customer{} %}}", "[text]".repeat(150)),
    ] {
        check(tag).unwrap();
    }
}
