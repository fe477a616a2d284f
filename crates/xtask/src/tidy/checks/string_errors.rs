//! Keeps the number of results with a string as their error from growing. A caller can only show such an error.
//!
//! The product's count must equal the recorded one, so that a conversion cannot make room for a new string error.

use syn::visit::{self, Visit};
use syn::{GenericArgument, PathArguments, PathSegment, Type};

use crate::tidy::finding::TidyFinding;
use crate::tidy::source::RustFile;
use crate::tidy::tables::crates::{self, CrateKind};
use crate::tidy::tree::SourceTree;

/// The file with the recorded count.
const RECORD_PATH: &str = "crates/xtask/src/tidy/tables/string_errors.txt";

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let count: usize = tree.sources.iter().filter(|source| is_product(tree, source)).map(count_in).sum();
    let recorded = tree.files.get(RECORD_PATH).and_then(|text| text.trim().parse().ok()).unwrap_or(0);
    if count == recorded {
        return Vec::new();
    }
    let remedy = if count > recorded {
        "give the new ones an error type (`thiserror`)".to_owned()
    } else {
        format!("lower the number to {count}")
    };
    let problem = format!("the number of results with a string error in product code is {count}, not {recorded}");
    vec![TidyFinding::new(RECORD_PATH, 1, problem, remedy)]
}

fn is_product(tree: &SourceTree, source: &RustFile) -> bool {
    let row = tree.member_of(&source.path).and_then(|member| crates::find(&member.name));
    source.path.starts_with("crates/") && row.is_some_and(|(_, row)| row.kind != CrateKind::Developer)
}

fn count_in(source: &RustFile) -> usize {
    let mut counter = StringErrorCounter { source, count: 0 };
    counter.visit_file(&source.syntax);
    counter.count
}

struct StringErrorCounter<'a> {
    source: &'a RustFile,
    count: usize,
}

impl Visit<'_> for StringErrorCounter<'_> {
    fn visit_path_segment(&mut self, segment: &PathSegment) {
        let is_test = self.source.is_test_at(segment.ident.span().start().line);
        if segment.ident == "Result" && !is_test && type_arguments(segment).nth(1).is_some_and(is_string) {
            self.count += 1;
        }
        visit::visit_path_segment(self, segment);
    }
}

/// Whether the type is a string, or a reference to, a box of or a list of strings.
fn is_string(error: &Type) -> bool {
    match error {
        Type::Reference(reference) => is_string(&reference.elem),
        Type::Path(path) => path.path.segments.last().is_some_and(|last| match last.ident.to_string().as_str() {
            "String" | "str" => true,
            "Arc" | "Box" | "Cow" | "Vec" => type_arguments(last).any(is_string),
            _ => false,
        }),
        _ => false,
    }
}

fn type_arguments(segment: &PathSegment) -> impl Iterator<Item = &Type> {
    let arguments = match &segment.arguments {
        PathArguments::AngleBracketed(bracketed) => Some(&bracketed.args),
        _ => None,
    };
    arguments.into_iter().flatten().filter_map(|argument| match argument {
        GenericArgument::Type(argument) => Some(argument),
        _ => None,
    })
}
