//! Property tests of the editor's forms. They use the example documents, the scenarios' documents and the starters,
//! with arbitrary strings inserted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use baton_journey::text::{SourceText, edit, yaml};
use baton_wire::pb::v1 as pb;
use proptest::prelude::*;
use proptest::sample::Index;
use serde_json::{Value, json};
use similar::{DiffTag, TextDiff};

use super::comparison::OPERATORS;
use super::draft::path;
use super::rules::RuleSubject;
use super::submit::{SubmittedField, apply, fields};
use super::*;

const FILE: &str = "Journey/test";

/// Strings that mean something to YAML, CEL, HTML or a browser, and any others.
const STRINGS: &str =
    "(true|null|0|1\\.5|---|&amp;|[a-c \t\r\n#:,'\"\\\\{}\\[\\]<>|*&!%\u{85}\u{a0}\u{202e}é-]){0,8}|.{0,12}";

static DOCUMENTS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut files: Vec<_> = ["journeys", "tests/journeys"].map(|directory| root.join(directory)).into();
    let mut texts = BTreeSet::from(starters::STARTERS.map(|starter| starter.3.to_owned()));
    while let Some(file) = files.pop() {
        files.extend(file.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()));
        texts.extend(std::fs::read_to_string(file));
    }
    let documents = texts
        .iter()
        .flat_map(|text| yaml::split_documents(&SourceText::new("", text)))
        .map(|document| document.text.to_string());
    let has_forms = |text: &String| ["Journey", "Segment", "Template"].iter().any(|kind| tree(text)["kind"] == *kind);
    documents.filter(has_forms).collect()
});

fn tree(text: &str) -> Value {
    edit::get(text, &path("")).unwrap_or_default()
}

fn editor(text: &str) -> Editor {
    let draft = EditorDraft {
        files: vec![pb::DocumentFile { name: FILE.to_owned(), text: text.to_owned() }],
        ..EditorDraft::default()
    };
    Editor {
        users: std::collections::BTreeMap::new(),
        page: PageUrl::new("edit"),
        draft,
        check: DraftValidation::default(),
        names: NameSuggestions::default(),
        may_edit: true,
        may_publish: true,
    }
}

/// The inputs of every form of a document.
fn inputs(text: &str) -> Vec<SubmittedField> {
    let editor = editor(text);
    let form = editor.form(FILE).unwrap();
    let mut pages = match form.tree["kind"].as_str() {
        Some("Journey") => vec![
            journey::entry(&form),
            journey::settings(&form),
            broadcast::fields(&form, &html! {}),
            diagram::render(&form, &[]),
        ],
        Some("Segment") => vec![rules::builder(&form, "rule", RuleSubject::Customer)],
        _ => vec![template::fields(&form)],
    };
    pages.extend((0..form.count("steps")).map(|index| step::fields(&form, index)).chain([editor.yaml()]));
    pages.iter().flat_map(|page| fields(submitted(&page.clone().into_string()).as_bytes())).collect()
}

/// What a browser submits, by the rules of the HTML standard. `tests/external/console` does the same in Chromium.
fn submitted(page: &str) -> String {
    let unescaped = |text: &str| {
        let text = codec::unix_lines(text).replace('\0', "\u{fffd}");
        text.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
    };
    let mut values = Vec::<(String, String)>::new();
    let mut is_first_option = false;
    for (tag, content) in page.split('<').filter_map(|element| element.split_once('>')) {
        let attribute = |name: &str| {
            unescaped(tag.split_once(&format!(" {name}=\"")).map_or("", |(_, rest)| rest.split('"').next().unwrap()))
        };
        match tag.split(' ').next().unwrap() {
            "input" if attribute("type") == "radio" && !tag.ends_with(" checked") => {}
            "input" | "select" => values.push((attribute("name"), attribute("value").replace('\n', ""))),
            "textarea" => values.push((
                attribute("name"),
                unescaped(content.strip_prefix('\n').unwrap_or(content)).replace('\n', "\r\n"),
            )),
            "option" if is_first_option || tag.ends_with(" selected") => {
                values.last_mut().unwrap().1 = attribute("value");
            }
            _ => {}
        }
        is_first_option = tag.starts_with("select");
    }
    form_urlencoded::Serializer::new(String::new()).extend_pairs(values).finish()
}

fn saved(text: &str, fields: &[SubmittedField]) -> String {
    let mut draft = editor(text).draft;
    apply(&mut draft, fields, &NameSuggestions::default()).unwrap_or_else(|problem| panic!("{problem:?}\n{text}"));
    draft.files.remove(0).text
}

/// The same document in block style, with a comment above each entry that names its path.
fn in_block_style(value: &Value, at: &str, indent: &str) -> String {
    let fields = value
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| (format!("{}:", json!(name)), path(at).field(name), value));
    let items = value
        .as_array()
        .into_iter()
        .flatten()
        .enumerate()
        .map(|(index, value)| ("-".to_owned(), path(at).item(index), value));
    let entry = |(marker, at, value): (String, baton_journey::text::path::DocumentPath, _)| {
        format!("\n{indent}# {at}\n{indent}{marker}{}", in_block_style(value, &at.to_string(), &format!("{indent}  ")))
    };
    Some(fields.chain(items).map(entry).collect::<String>())
        .filter(|entries| !entries.is_empty())
        .unwrap_or_else(|| format!(" {value}"))
}

/// Where each outcome of each step leads. A step that only ends the journey counts as its end.
fn connections(text: &str) -> BTreeMap<(String, String), Option<String>> {
    let journey = tree(text);
    let steps = graph::steps(&journey);
    let target =
        |to: Option<String>| to.filter(|to| !steps.iter().any(|step| graph::id(step) == to && graph::is_end(step)));
    graph::edges(&journey)
        .into_iter()
        .map(|edge| ((graph::id(&steps[edge.from]).to_owned(), edge.label), target(edge.to)))
        .collect()
}

#[test]
fn saving_a_document_as_it_was_opened_changes_nothing() {
    assert!(DOCUMENTS.len() > 100, "{}", DOCUMENTS.len());
    for text in
        DOCUMENTS.iter().flat_map(|text| [text.clone(), text.replace('\n', "\r\n"), format!("{:#}", tree(text))])
    {
        assert_eq!(saved(&text, &inputs(&text)), text);
    }
}

#[test]
fn a_time_in_one_zone_becomes_an_instant() {
    let typed = ["zone", "2027-07-06", "09:00", "Europe/Berlin"].map(str::to_owned);
    let value = FieldCodec::Schedule.parse_inputs(&typed, &NameSuggestions::default());
    assert_eq!(value, Some(json!("2027-07-06T09:00:00+02:00[Europe/Berlin]")));
    assert_eq!(FieldCodec::Schedule.to_inputs(value.as_ref()).unwrap(), typed);
}

#[test]
fn digits_are_compared_as_the_received_type() {
    let names = NameSuggestions(vec![pb::CountedName {
        field: "zip".to_owned(),
        types: vec!["string".to_owned()],
        ..Default::default()
    }]);
    assert_eq!(comparison::TRAITS.write("zip", "is", "10115", &names), "customer.traits.zip == '10115'");
    assert_eq!(comparison::TRAITS.write("age", "is one of", "3, \"4\"", &names), "customer.traits.age in [3, '4']");
    assert_eq!(comparison::TRAITS.write("tags", "includes", "2026", &names), "'2026' in customer.traits.tags");
    assert!(comparison::TRAITS.ambiguity("2026 in customer.traits.years", &names).is_some());
}

#[test]
fn unfinished_and_mistyped_comparisons_are_mistakes() {
    let arrived =
        [("tags", "array"), ("age", "number"), ("zip", "string"), ("id", "number"), ("id", "string"), ("gone", "null")];
    let name = |(field, kind): (&str, &str)| pb::CountedName {
        field: field.to_owned(),
        types: vec![kind.to_owned()],
        ..Default::default()
    };
    let names = NameSuggestions(arrived.map(name).into());
    for (name, operator, value, expected) in [
        ("new", "contains", "", "Enter a value"),
        ("zip", "starts with", "\"\"", "Enter a value"),
        ("zip", "is not", "", "Enter a value"),
        ("zip", "contains", "1", ""),
        ("zip", "is at least", "1", "as text"),
        ("zip", "includes", "1", "“contains”"),
        ("tags", "contains", "tea", "“includes”"),
        ("tags", "includes", "tea", ""),
        ("tags", "is set", "", ""),
        ("age", "is more than", "1,000", "a number"),
        ("age", "is one of", "old, 1", "a number"),
        ("age", "is one of", "1, 2.5", ""),
        ("id", "is", "a", ""),
        ("gone", "is", "1", ""),
    ] {
        let written = comparison::TRAITS.write(name, operator, value, &names);
        let found = comparison::TRAITS.mistake(&written, &names).unwrap_or_default();
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{written}: {found}");
    }
    let is_ambiguous = |test| comparison::TRAITS.ambiguity(&format!("customer.traits.{test}"), &names).is_some();
    assert_eq!(["id == 1", "id == '1'", "age == 1"].map(is_ambiguous), [true, false, false]);
}

#[test]
fn schedules_that_the_form_cannot_show_are_described_too() {
    for (schedule, expected) in [
        ("at: '2027-07-06T09:00:00+02:00'", Some("on Tuesday 6 July 2027 at 09:00 UTC+02")),
        ("at: '2027-07-06T09:00:00Z', spread: 2h", Some("on Tuesday 6 July 2027 at 09:00 UTC, spread over 2h")),
        ("at: 2027-07-06, local_time: '10:00'", Some("on Tuesday 6 July 2027, at the local time 10:00")),
        ("at: 2027-07-06, every: year", None),
        ("at: customer.traits.birthday", None),
    ] {
        assert_eq!(broadcast::time(&format!("entry: {{schedule: {{{schedule}}}}}")).as_deref(), expected);
    }
}

#[test]
fn a_carriage_return_in_an_expression_survives_the_forms() {
    let text = r#"{kind: Journey, id: test, steps: [{id: a, message: {template: b, vars: {sum: "1 +\r2"}}}]}"#;
    assert_eq!(saved(text, &inputs(text)), text);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_string_in_a_document_survives_the_forms(document: Index, field: Index, string in STRINGS) {
        let text = document.get(&DOCUMENTS);
        let paths: Vec<_> = inputs(text).into_iter().map(|field| path(&field.at)).filter(|at| !at.is_root()).collect();
        prop_assume!(!paths.is_empty() && !text.contains(" &"));
        let text = edit::set(text, field.get(&paths), &string.into()).unwrap_or_else(|error| panic!("{error}\n{text}"));
        prop_assert_eq!(saved(&text, &inputs(&text)), text);
    }

    #[test]
    fn one_edit_changes_only_its_own_lines(document: Index, field: Index, string in STRINGS) {
        let before = in_block_style(&tree(document.get::<String>(&DOCUMENTS)), "", "") + "\n";
        let mut all: Vec<_> = inputs(&before).into_iter().filter(|field| field.codec != FieldCodec::Yaml).collect();
        prop_assume!(!all.is_empty() && !string.trim().is_empty());
        let mut field = all.swap_remove(field.index(all.len()));
        let part = if field.codec == FieldCodec::Duration { 0 } else { field.parts.len() - 1 };
        prop_assume!(field.parts[part] != string);
        field.parts[part] = string;
        let at = field.at.clone();
        let expected = field.codec.parse_inputs(&field.parts, &NameSuggestions::default());
        let after = saved(&before, &[field]);
        prop_assert_eq!(edit::get(&after, &path(&at)), expected);
        let lines: Vec<_> = before.lines().map(str::trim).collect();
        let diff = TextDiff::from_lines(&before, &after);
        for change in diff.ops().iter().filter(|change| change.tag() != DiffTag::Equal) {
            for line in change.old_range() {
                let owner = lines[..=line].iter().rev().find_map(|line| line.strip_prefix("# ")).unwrap();
                prop_assert!(
                    owner.starts_with(&at) || at.starts_with(owner) && lines[line].ends_with("{}"),
                    "{owner} changed with {at}:\n{after}"
                );
            }
        }
        let mut comments = lines.iter().filter(|line| line.starts_with('#'));
        prop_assert!(comments.all(|comment| after.lines().any(|line| line.trim() == *comment)));
    }

    #[test]
    fn what_is_typed_into_a_comparison_can_be_shown_again(name in "[a-z .'-]{0,6}", operator: Index, value in STRINGS) {
        let parts = [name, operator.get(&OPERATORS).0.to_owned(), value];
        let written = FieldCodec::Trait.parse_inputs(&parts, &NameSuggestions::default());
        prop_assert!(FieldCodec::Trait.to_inputs(written.as_ref()).is_some(), "{written:?}");
    }

    #[test]
    fn a_new_step_changes_one_edge_and_deleting_it_restores_that(
        document: Index,
        edge: Index,
        kind in "delay|wait_for|branch|split"
    ) {
        let journeys: Vec<_> =
            DOCUMENTS.iter().filter(|text| text.contains("steps:") && !text.contains(" &")).collect();
        let text = document.get(&journeys);
        let edges = graph::edges(&tree(text));
        prop_assume!(!edges.is_empty());
        let edge = edge.get(&edges);
        let mut draft = editor(text).draft;
        let mut expected = connections(text);
        let id = step::add(&mut draft, FILE, &edge.at, &kind).unwrap_or_else(|error| panic!("{error}\n{text}"));
        let after = draft.text(FILE).unwrap();
        let source = (graph::id(&tree(text)["steps"][edge.from]).to_owned(), edge.label.clone());
        let target = expected.insert(source, Some(id.clone())).unwrap();
        let outcomes = connections(after).into_keys().filter(|(step, _)| *step == id);
        expected.extend(outcomes.map(|outcome| (outcome, target.clone())));
        prop_assert_eq!(connections(after), expected, "{}", after);
        let index = graph::steps(&tree(after)).iter().position(|step| graph::id(step) == id).unwrap();
        prop_assert_eq!(connections(&graph::delete(after, index).unwrap()), connections(text));
    }
}

#[test]
fn a_form_edits_a_template_inside_its_step() {
    let journey = "{kind: Journey, id: test, steps: [{id: a, message: {channel: email, template: {text: Old}}}]}";
    let mut draft = editor(journey).draft;
    assert_eq!(draft.tree(FILE).unwrap()["steps"][0]["message"]["template"], "test-a");
    draft.parts.extend(draft.find_part("Template/test-a").map(|(_, part)| part));
    draft.edit("Template/test-a", |text| edit::set(text, &path("text"), &json!("New"))).unwrap();
    assert_eq!(draft.tree("Template/test-a").unwrap()["text"], "New");
    assert_eq!(
        draft.modified_files(),
        [pb::DocumentFile { name: FILE.to_owned(), text: journey.replace("Old", "New") }]
    );
}
