//! Mutates the example documents at random, and checks that nothing panics and that every parse error points into the
//! source.

use std::sync::OnceLock;

use proptest::prelude::*;

use super::{examples, history};
use crate::document::Document;
use crate::parse::parse;
use crate::publish::publish;
use crate::text::SourceText;

/// Fragments that are significant in YAML or in documents.
const FRAGMENTS: &[&str] = &[
    "\n---\n",
    "{",
    "}",
    "[",
    "]",
    ": ",
    "- ",
    "\n",
    "  ",
    "\"",
    "'",
    "&a ",
    "*a",
    "|",
    "#",
    "null",
    "-1",
    "1e999",
    "99999999999999999999",
    "\u{0}",
    "é",
    "steps",
    "id",
    "kind",
    "goto",
    "next: settle",
    "else: done",
    "0s",
    "-9999999999h",
    "2y",
    "mon..fri",
    "24:00",
    "9999-12-31T23:59:59Z",
    "event.",
    "now",
    "not: ",
    "all: []",
    "match: key",
    "weight: 2",
    "on_error: retry",
    "<<: ",
    "\t",
];

/// One edit of the source text.
#[derive(Debug, Clone)]
enum Mutation {
    Insert(usize, &'static str),
    Remove(usize, usize),
    /// Copies a range of characters to another position.
    Copy(usize, usize, usize),
}

fn change() -> impl Strategy<Value = Mutation> {
    let offset = any::<prop::sample::Index>().prop_map(|index| index.index(usize::MAX));
    prop_oneof![
        (offset.clone(), prop::sample::select(FRAGMENTS)).prop_map(|(at, piece)| Mutation::Insert(at, piece)),
        (offset.clone(), 1_usize..40).prop_map(|(at, len)| Mutation::Remove(at, len)),
        (offset.clone(), 1_usize..60, offset).prop_map(|(from, len, to)| Mutation::Copy(from, len, to)),
    ]
}

/// Applies a mutation to `text`.
fn apply(text: &mut Vec<char>, change: &Mutation) {
    let offset = |at: usize| at % (text.len() + 1);
    let piece = |from: usize, len: usize| text[from..text.len().min(from + len)].to_vec();
    match *change {
        Mutation::Insert(at, new) => {
            let at = offset(at);
            text.splice(at..at, new.chars());
        }
        Mutation::Remove(at, len) => {
            let at = offset(at);
            let end = text.len().min(at + len);
            text.drain(at..end);
        }
        Mutation::Copy(from, len, to) => {
            let copied = piece(offset(from), len);
            let to = offset(to);
            text.splice(to..to, copied);
        }
    }
}

/// Returns the unmodified documents of each example file, parsed once.
fn parsed_examples() -> &'static [Vec<Document>] {
    static GOOD: OnceLock<Vec<Vec<Document>>> = OnceLock::new();
    let parsed = || examples::FILES.iter().map(|(name, text)| parse(&SourceText::new(name, text)).unwrap()).collect();
    GOOD.get_or_init(parsed)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn mutated_documents_parse_or_report_errors(
        file in 0..examples::FILES.len(),
        changes in prop::collection::vec(change(), 1..6),
    ) {
        let mut text: Vec<char> = examples::FILES[file].1.chars().collect();
        for change in &changes {
            apply(&mut text, change);
        }
        let text: String = text.into_iter().collect();
        let lines = u32::try_from(text.lines().count()).unwrap() + 1;
        let mut documents = Vec::new();
        for (index, ((name, _), good)) in examples::FILES.iter().zip(parsed_examples()).enumerate() {
            if index != file {
                documents.extend(good.clone());
                continue;
            }
            match parse(&SourceText::new(name, &text)) {
                Ok(parsed) => documents.extend(parsed),
                Err(errors) => {
                    prop_assert!(!errors.is_empty());
                    prop_assert!(errors.iter().all(|error| (1..=lines).contains(&error.at.line)), "{errors:?}");
                }
            }
        }
        let version = baton_model::ids::DefinitionsVersion(1);
        if let Err(errors) = publish(&documents, version, history()) {
            prop_assert!(!errors.is_empty());
        }
    }
}
