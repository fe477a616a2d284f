//! The content of a message in a response.

use baton_api::messages::content::to_pb;
use baton_model::value::Fields;
use baton_model::value::Value;
use baton_ports::channel::{RenderedMessage, ServiceRequest, ShortMessage};
use baton_wire::json::from_pb;

/// Compares the protobuf form of `message` with the expected JSON.
fn check(message: RenderedMessage, expected: &str) {
    let content = to_pb(message, None, None);
    assert_eq!(from_pb(&content).to_string(), expected);
}

#[test]
fn each_kind_of_message_shows_its_recipient_and_content() {
    let data = Fields::from_iter([("cart".to_owned(), Value::from(820_982_911_946_154_508_i64))]);
    let note = ShortMessage {
        to: "+43 1".to_owned(),
        title: None,
        body: "Hi".to_owned(),
        data: data.clone(),
        hosted_template: None,
    };
    let login = ("authorization".to_owned(), "Bearer hunter2".to_owned());
    let call = ServiceRequest {
        method: "POST".to_owned(),
        url: "https://crm.example/ada".to_owned(),
        headers: [login].into(),
        body: data,
    };
    check(
        RenderedMessage::Note(note),
        r#"{"approximate":false,"data":{"cart":820982911946154508},"text":"Hi","to":"+43 1"}"#,
    );
    check(
        RenderedMessage::Request(call),
        r#"{"approximate":false,"data":{"cart":820982911946154508},"to":"POST https://crm.example/ada"}"#,
    );
}
