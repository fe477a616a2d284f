//! Turns a raw email into a report or a reply, whether a mail server, a vendor or a mailbox has supplied it.

use baton_mail::{EmailReply, ReceivedEmail};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::value::Value;

use crate::email_headers::header;
use crate::reply::{InboundReply, hash_id};
use crate::unmatched::UnmatchedReason;
use crate::webhook_report::WebhookReport;

impl WebhookReport {
    /// Reads a raw email, and adds what it is.
    pub fn add_email(&mut self, raw: &[u8]) {
        match baton_mail::read(raw) {
            Some(ReceivedEmail::Report(report)) => self.email_reports.push(report),
            Some(ReceivedEmail::Reply(email)) => match reply(email) {
                Some(reply) => self.replies.push(reply),
                None => self.unmatched.push(UnmatchedReason::NoSender),
            },
            None => self.unmatched.push(UnmatchedReason::Unreadable),
        }
    }
}

/// The reply has no time, because the sender's clock may be wrong.
fn reply(EmailReply { from, subject, text, attachments, headers, is_automatic }: EmailReply) -> Option<InboundReply> {
    let pair = |(name, value)| Value::List(vec![Value::String(name), Value::String(value)]);
    let headers = Value::List(headers.into_iter().map(pair).collect());
    // Each server on the way adds headers, so the raw bytes differ between copies of one email.
    let [message_id, date] = ["message-id", "date"].map(|name| header(&headers, name).unwrap_or_default());
    let id = hash_id(&[from.as_str(), &message_id, &date, &text].join("\n"));
    let from = LookupAddress::new(AddressKind::Email, &from)?;
    let mut reply = InboundReply { text, attachments, subject, is_automatic, ..InboundReply::new(from, id) };
    reply.read_headers(&headers);
    Some(reply)
}
