//! Sample delivery attempts and a scripted SMTP relay for this crate's tests.

use std::collections::BTreeMap;

use baton_model::ids::{Epoch, SendId};
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_model::value::{Fields, Value};
use baton_ports::channel::{DeliveryAttempt, EmailMessage, RenderedMessage, ServiceRequest, ShortMessage};
use jiff::Timestamp;

pub(crate) mod relay;

/// Returns an attempt to send a push message. It has the current time, because receivers reject stale signatures.
pub(crate) fn push_message(send: u128, attempt: u32) -> DeliveryAttempt {
    let data = Fields::from_iter([("link".to_owned(), Value::from("shop://cart"))]);
    let note = ShortMessage {
        to: "device-1".to_owned(),
        title: Some("Your cart".to_owned()),
        body: "waits".to_owned(),
        data,
        hosted_template: None,
    };
    delivery(send, attempt, "push", RenderedMessage::Note(note))
}

/// Returns an attempt to send an email.
pub(crate) fn email(send: u128, attempt: u32) -> DeliveryAttempt {
    let email = EmailMessage {
        from: Some("Žofie’s Shop <hello@shop.example>".to_owned()),
        reply_to: Some("care@shop.example".to_owned()),
        to: "ada@example.org".to_owned(),
        unsubscribe: Some("https://shop.example/unsubscribe/customer-1".to_owned()),
        subject: "Your order – 3 × tea".to_owned(),
        text: Some("Dear Ada,\n.\n..\n.leading dot\nthe end\n".to_owned()),
        html: Some("<p>Dear Ada, žluťoučký</p>".to_owned().into()),
        extras: Box::default(),
    };
    delivery(send, attempt, "email", RenderedMessage::Email(email))
}

/// Returns an attempt to call `url`.
pub(crate) fn request(url: &str) -> DeliveryAttempt {
    let body = Fields::from_iter([("id".to_owned(), Value::from("customer-1"))]);
    let request = ServiceRequest { method: "POST".to_owned(), url: url.to_owned(), headers: BTreeMap::new(), body };
    delivery(1, 1, "call", RenderedMessage::Request(request))
}

#[expect(clippy::disallowed_methods, reason = "receivers compare the signature's time with their own clock")]
fn delivery(send: u128, attempt: u32, channel: &str, message: RenderedMessage) -> DeliveryAttempt {
    DeliveryAttempt {
        sensitive: SensitiveValues::default(),
        send_id: SendId(send),
        epoch: Epoch(7),
        category: Category::Marketing,
        device: None,
        tracking: None,
        attempt,
        customer_id: CustomerId::new("customer-1").unwrap(),
        journey: Some("spring sale".parse().unwrap()),
        channel: ChannelId::new(channel).unwrap(),
        attempted_at: Timestamp::now(),
        deadline: None,
        message,
    }
}
