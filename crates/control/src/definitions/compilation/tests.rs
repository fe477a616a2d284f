//! Compares compiling a change with compiling all documents.

use baton_journey::document::overlay;
use baton_journey::parse::parse_all;
use baton_journey::publish::check_live_documents;
use baton_journey::text::SourceText;
use jiff::Timestamp;

use super::*;
use crate::settings::days;

const PUBLISHED: &str = "\
{kind: Channel, id: email, type: email}
{kind: Policy, id: polite, checks: [{charter: {banned_terms: [hurry]}}]}
{kind: Segment, id: all, rule: 'true'}
{kind: Segment, id: anyone, rule: {segment: all}}
{kind: Segment, id: readers, rule: {message: {step: code}}}
{kind: Template, id: footer, text: 'Yours, {{ signer | default: 1 }}'}
{kind: Template, id: old, subject: Old, text: \"hurry {% render 'footer', signer: 'Ada' %}\"}
{kind: Template, id: code, subject: Code, text: Code}
{kind: Journey, id: old, category: service, entry: {schedule: {at: now, audience: {segment: all}}}, \
 steps: [{id: send, message: {channel: email, template: old}}]}
{kind: Journey, id: login, category: transactional, entry: {event: Login}, sensitive: [code], \
 steps: [{id: code, message: {channel: email, template: code}}]}";

fn parse(lines: &str) -> Vec<Document> {
    parse_all(&[SourceText::new("shop.yaml", &lines.trim_end().replace('\n', "\n---\n"))]).unwrap()
}

fn compile_all(documents: &[Document]) -> Result<CompiledDocuments, Vec<DocumentDiagnostic>> {
    CompiledDocuments::new(&Definitions::empty(), documents, DefinitionsVersion(1), days(400))
}

/// Returns the reusable documents that were compiled, or the errors. Those must equal the errors of a full compilation.
fn revise(change: &str) -> Result<String, String> {
    let published = parse(PUBLISHED);
    let submitted = parse(change);
    let full = compile_all(&overlay(published.clone(), submitted.clone()));
    let revision = Revision {
        before: compile_all(&published).unwrap().definitions,
        changed: submitted.iter().map(Document::name).collect(),
        submitted,
        examined: BTreeSet::new(),
        deleted: Vec::new(),
        version: DefinitionsVersion(2),
        history: days(400),
    };
    let read =
        |names: &[&DocumentKey]| Ok(published.iter().filter(|it| names.contains(&&it.name())).cloned().collect());
    match (revision.compile(&read), full) {
        (Ok((compiled, documents)), Ok(full)) => {
            assert_eq!(compiled.templates.errors(), full.templates.errors(), "{change}");
            assert_eq!(compiled.definitions.templates, full.definitions.templates, "{change}");
            assert_eq!(compiled.definitions.documents, full.definitions.documents, "{change}");
            let reusable = documents.iter().filter(|document| is_reusable(document.kind));
            let names: Vec<_> = reusable.map(|document| format!("{}/{}", document.kind, document.id)).collect();
            compiled.templates.errors().first().map_or(Ok(names.join(" ")), |error| Err(error.to_string()))
        }
        (Err(DefinitionsError::Invalid { faults }), Err(expected)) => {
            assert_eq!(faults, expected, "{change}");
            Err(faults[0].message.clone())
        }
        (partial, full) => panic!("{change}: {:?}, but in full {:?}", partial.err(), full.err()),
    }
}

fn journey(id: &str, fields: &str, template: &str) -> String {
    let steps = format!("[{{id: send, message: {{channel: email, template: {template}}}}}]");
    format!("{{kind: Journey, id: {id}, category: service, {fields}, steps: {steps}}}\n")
}

#[test]
fn only_the_affected_documents_are_compiled() {
    for (change, compiled) in [
        ("{kind: Template, id: new, text: a}", "Template/new"),
        ("{kind: Template, id: new, text: \"{% render 'footer', signer: 1 %}\"}", "Template/footer Template/new"),
        ("{kind: Template, id: footer, text: a}", "Template/old Journey/old Template/footer"),
        ("{kind: Segment, id: all, rule: 'false'}", "Segment/anyone Segment/all"),
        (&journey("new", "entry: {schedule: {at: now}}", "code"), "Template/code Journey/new"),
    ] {
        assert_eq!(revise(change).as_deref(), Ok(compiled), "{change}");
    }
}

#[test]
fn changes_that_reach_other_documents_give_the_same_result() {
    revise("{kind: Template, id: new, text: \"{% render 'footer' %}\"}").unwrap();
    revise("{kind: Brand, id: default, name: Shop, sender_address: 'team@shop.example'}").unwrap();
    for (change, error) in [
        ("{kind: Segment, id: all, rule: {segment: anyone}}", "cycle"),
        ("{kind: Template, id: footer, text: \"{% render 'old' %}\"}", "endless loop"),
        ("{kind: Template, id: old, subject: Old, text: a}", "signer"),
        ("{kind: Template, id: code, subject: Code, text: a, vars: {digits: {}}}", "digits"),
        ("{kind: Template, id: new, text: \"{% render 'header' %}\"}", "unknown template"),
        (&journey("new", "entry: {event: Sale}, policies: [polite]", "old"), "banned"),
        (&journey("new", "entry: {event: Login, key: event.properties.code}", "old"), "sensitive"),
        (&journey("login", "entry: {event: Login}", "code"), "step `code`"),
    ] {
        let found = revise(change).unwrap_err();
        assert!(found.contains(error), "{change}: {found}");
    }
}

#[test]
fn finished_broadcasts_and_their_templates_do_not_count_towards_the_limit() {
    let mut documents = parse(PUBLISHED);
    for id in (0..1_000).map(|number| format!("issue-{number}")) {
        documents.extend(parse(&journey(&id, "entry: {schedule: {at: 2026-06-01}}", &id)));
        documents.extend(parse(&format!("{{kind: Template, id: {id}, subject: News, text: News}}")));
    }
    let set = compile_all(&documents).unwrap().definitions;
    let check =
        |now: &str| check_live_documents(&documents, &set, &Definitions::empty(), now.parse::<Timestamp>().unwrap());
    assert!(check("2026-05-01T00:00:00Z").unwrap_err()[0].message.starts_with("too many documents: at most 2000"));
    assert_eq!(check("2026-07-01T00:00:00Z"), Ok(()));
}
