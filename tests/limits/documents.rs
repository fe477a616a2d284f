//! Files of documents that expand to far more than their size.

use baton_journey::parse::{parse, parse_all};
use baton_journey::text::SourceText;

use crate::{AllocationLimit, MIB};

const LIMIT: AllocationLimit = AllocationLimit { peak_bytes: 200 * MIB, allocations: 40_000_000 };

/// A list that has a list of `items` once as it is written, and 90 times by an alias.
fn aliased(item: &str, items: usize) -> String {
    format!("[&a [{}], {}]", vec![item; items].join(","), ["*a"; 90].join(","))
}

fn template(default: &str) -> String {
    format!("{{kind: Template, id: note, text: a, vars: {{x: {{default: {default}}}}}}}\n---\n")
}

#[test]
fn aliases_count_for_the_whole_request() {
    let rules = ["\"customer.id.matches('a')\""; 10].join(",");
    for (document, limit) in [
        (template(&aliased("0", 900)), "values: send at most 500000"),
        (template(&aliased("{a: 0}", 300)), "maps: send at most 100000"),
        (template(&aliased(&"x".repeat(2_000), 1)), "bytes of strings: send at most 8388608"),
        (format!("{{kind: Segment, id: many, rule: {{any: [{rules}]}}}}\n---\n"), "`matches`: send at most 2000"),
    ] {
        let file = SourceText::new("large.yaml", &document.repeat(300));
        let errors = LIMIT.check(limit, || parse_all(&[file]).unwrap_err()).unwrap();
        assert!(errors[0].message.contains(limit), "{}", errors[0]);
    }
}

#[test]
fn a_stored_document_is_read_even_if_a_request_could_not_have_it() {
    let file = SourceText::new("large.yaml", &template(&aliased(&"x".repeat(100_000), 1)));
    assert!(parse(&file).is_ok());
    assert!(parse_all(&[file]).is_err());
}
