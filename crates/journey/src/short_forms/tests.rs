//! Tests that a short form means the same as its long form, and that an edit of a part reaches its owner.

use super::*;
use crate::digest::DocumentDigest;
use crate::parse::{parse, parse_published};

const INLINE: &str = "kind: Journey
id: welcome
category: service
entry: {event: Signed Up}
steps:
  - id: hello
    message:
      channel: email
      template:
        subject: 'Welcome: 007' # approved
        from: Shop <hello@shop.example>
        text: |
          One

          Two {{ customer.name }}
  - {id: tips, message: {channel: email, template: {id: first-steps, subject: Tips, text: ' a '}}}
";

const SEND: &str = "{kind: Template, id: code, send: {channel: email, sensitive: [code], max_defer: 15m}, subject: S, \
                    text: T, vars: {code: {}, coupon: {pool: spring}}}";

fn digest(text: &str) -> DocumentDigest {
    DocumentDigest::from_documents(&parse(&SourceText::new("a.yaml", text)).unwrap())
}

fn errors(text: &str) -> Vec<String> {
    parse(&SourceText::new("a.yaml", text)).unwrap_err().iter().map(ToString::to_string).collect()
}

#[test]
fn a_template_in_a_step_is_the_same_as_a_document() {
    let long = "{kind: Journey, id: welcome, category: service, entry: {event: Signed Up}, steps: [
          {id: hello, message: {channel: email, template: welcome-hello}},
          {id: tips, message: {channel: email, template: first-steps}}]}
---
{kind: Template, id: welcome-hello, subject: 'Welcome: 007', from: Shop <hello@shop.example>,
 text: \"One\\n\\nTwo {{ customer.name }}\\n\"}
---
{kind: Template, id: first-steps, subject: Tips, text: ' a '}";
    assert_eq!(digest(INLINE), digest(long));
}

#[test]
fn send_derives_the_journey_of_the_call() {
    let long = "{kind: Journey, id: code, category: transactional, sensitive: [code], max_defer: 15m,
        entry: {api: true, key: event.properties.idempotency_key},
        steps: [{id: send, message: {channel: email, template: code, vars: {code: context.code}}}]}";
    assert_eq!(digest(&parts(SEND)[0].1), digest(long));
}

#[test]
fn the_stored_texts_give_each_document_once() {
    for text in [INLINE, SEND] {
        let submitted = parse(&SourceText::new("a.yaml", text)).unwrap();
        let stored: Vec<_> = submitted.iter().flat_map(|document| parse_published(&document.source).unwrap()).collect();
        assert_eq!(DocumentDigest::from_documents(&stored), DocumentDigest::from_documents(&submitted));
    }
}

#[test]
fn a_mistake_in_a_part_has_its_position_in_the_owner() {
    assert_eq!(errors(&INLINE.replace("from:", "form:")).len(), 1);
    assert!(errors(&INLINE.replace("from:", "form:"))[0].starts_with("a.yaml:11:9: form: unknown field"));
    assert!(errors(&INLINE.replace("subject: Tips", "send: {channel: email}"))[0].contains("cannot have `send`"));
    let documents = parse(&SourceText::new("a.yaml", INLINE)).unwrap();
    assert_eq!(documents[1].position_in_file("text", 3, 8), Ok(SourcePosition { line: 15, column: 18 }));
}

#[test]
fn an_edited_template_stays_in_its_step() {
    let (name, text) = parts(INLINE).remove(0);
    let path = |field| DocumentPath::root().field(field);
    let text = edit::remove(&edit::set(&text, &path("subject"), &"Hello".into()).unwrap(), &path("from")).unwrap();
    let expected = INLINE.replace("'Welcome: 007'", "Hello").replace("        from: Shop <hello@shop.example>\n", "");
    assert_eq!(edit_part(INLINE, &name, &text), Ok(EditedOwner { text: expected, has_part: true }));
}

#[test]
fn an_edited_journey_leaves_its_template() {
    let (name, text) = parts(SEND).remove(0);
    assert_eq!(edit_part(SEND, &name, &text), Ok(EditedOwner { text: SEND.to_owned(), has_part: true }));
    let edited = edit_part(SEND, &name, &text.replace("15m", "5m")).unwrap();
    assert_eq!((edited.has_part, parts(&edited.text)), (false, Vec::new()));
}
