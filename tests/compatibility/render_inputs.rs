//! What a send was rendered from, of format 8.

use baton_customer::{HistoryInput, HttpCall, RenderInputs};
use baton_model::language::Language;
use baton_model::taxonomy::ChannelKind;
use baton_model::value::{Fields, Value};
use baton_storage::records;

use crate::golden::golden;
use crate::samples::{RELEASED, full_customer};
use crate::{stored, text};

#[test]
fn render_inputs_match_golden_bytes() {
    let (customer, decision) = full_customer();
    let event = decision.history.iter().find_map(|row| match &row.input {
        HistoryInput::Event { event, .. } => Some(event.clone()),
        _ => None,
    });
    let fields = |name: &str| Fields::from_iter([(name.to_owned(), Value::from(1))]);
    let headers = [("accept".to_owned(), "*/*".to_owned())].into();
    let inputs = RenderInputs {
        at: decision.at,
        channel_kind: Some(ChannelKind::Email),
        address: "ana@example.org".to_owned(),
        providers: vec!["relay".to_owned()],
        language: Language::new("de-AT"),
        traits: fields("trait"),
        event,
        captured: fields("captured"),
        vars: fields("var"),
        lacks_items: true,
        call: Some(HttpCall { method: "PUT".to_owned(), url: "/a".to_owned(), headers, body: fields("body") }),
    };
    let written = [text(&records::render_inputs_write(customer.id(), RELEASED, Some(&inputs)))];
    assert_eq!(written.as_slice(), golden("render-inputs-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let read = records::render_inputs(stored(&directory, "render-inputs-1.txt").as_ref(), customer.id(), RELEASED);
    assert_eq!(read.unwrap(), Some(inputs));
}
