//! Builds an RFC 5322 email from a rendered message. The same attempt always gives the same bytes.
//!
//! The Message-ID is derived from the send id, so that servers and clients that deduplicate messages drop a repeated
//! attempt. It also has the signed reference, which bounces and replies quote. The send id, epoch and attempt number
//! have their own headers.

use std::time::SystemTime;

use baton_model::send::Category;
use baton_ports::channel::{DeliveryAttempt, EmailAttachment, EmailMessage};
use lettre::Message;
use lettre::address::{AddressError, Envelope};
use lettre::message::header::{ContentDisposition, ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, MessageBuilder, MultiPart, SinglePart};

use super::html_body;
use crate::payload::content_type;

/// The header with the send id.
pub const HEADER_SEND_ID: &str = "X-Baton-Send-Id";
/// The header with the epoch (a leader's activation of the shard) that permitted the attempt.
pub const HEADER_EPOCH: &str = "X-Baton-Epoch";
/// The header with the attempt's number within its epoch, from 1.
pub const HEADER_ATTEMPT: &str = "X-Baton-Attempt";

/// The header by whose fields Gmail's Postmaster Tools break down the rate of complaints.
const FEEDBACK_ID: &str = "Feedback-ID";

/// Why an email cannot be built.
#[derive(Debug, thiserror::Error)]
pub(super) enum BuildEmailError {
    #[error("{field} `{text}` is not a valid email address")]
    Mailbox { field: &'static str, text: String },
    #[error("`{0}` is not a valid header name")]
    Header(String),
    #[error("the email has neither a text nor an HTML body")]
    Empty,
    #[error("cannot build the email: {0}")]
    Build(#[from] lettre::error::Error),
}

pub(super) fn build(
    email: &EmailMessage,
    delivery: &DeliveryAttempt,
    from: &Mailbox,
    reference: Option<&str>,
) -> Result<Message, BuildEmailError> {
    let from = match &email.from {
        Some(text) => mailbox("from", text)?,
        None => from.clone(),
    };
    let send = delivery.send_id;
    // The sender's domain, and not the node's: another node may make the next attempt.
    let message_id = baton_mail::reference::message_id(&send.to_string(), reference, from.email.domain());
    let to = mailbox("to", &email.to)?;
    let sender = from.email.clone();
    let mut recipients = vec![to.email.clone()];
    let mut builder = Message::builder()
        .from(from)
        .to(to)
        .subject(email.subject.as_str())
        .message_id(Some(message_id))
        .date(SystemTime::try_from(delivery.attempted_at).expect("Unix can represent every timestamp"));
    if let Some(text) = &email.reply_to {
        builder = builder.reply_to(mailbox("reply_to", text)?);
    }
    for address in &email.extras.cc {
        let copy = mailbox("cc", address)?;
        recipients.push(copy.email.clone());
        builder = builder.cc(copy);
    }
    for address in &email.extras.bcc {
        recipients.push(mailbox("bcc", address)?.email);
    }
    // Without an envelope, lettre would parse the headers again to derive one.
    let builder = builder.envelope(Envelope::new(Some(sender), recipients)?);
    let mut message = with_body(builder, email, &send.to_string())?;
    for (name, value) in &email.extras.headers {
        let name = HeaderName::new_from_ascii(name.clone()).map_err(|_| BuildEmailError::Header(name.clone()))?;
        message.headers_mut().insert_raw(HeaderValue::new(name, value.clone()));
    }
    let mut add = |name, value| {
        let name = HeaderName::new_from_ascii_str(name);
        message.headers_mut().insert_raw(HeaderValue::new(name, value));
    };
    add(HEADER_SEND_ID, send.to_string());
    add(HEADER_EPOCH, delivery.epoch.to_string());
    add(HEADER_ATTEMPT, delivery.attempt.to_string());
    if !email.extras.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(FEEDBACK_ID))
        && let Some(id) = feedback_id(delivery)
    {
        add(FEEDBACK_ID, id);
    }
    if let Some(url) = &email.unsubscribe {
        add("List-Unsubscribe", format!("<{url}>"));
        add("List-Unsubscribe-Post", "List-Unsubscribe=One-Click".to_owned());
    }
    Ok(message)
}

/// Returns `JOURNEY:CHANNEL:CATEGORY:baton`. Gmail requires the last field to be the same in all of a sender's emails.
fn feedback_id(delivery: &DeliveryAttempt) -> Option<String> {
    let field = |id: &str| id.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"_.".contains(letter), "-");
    let [journey, channel] = [delivery.journey.as_ref()?.as_str(), delivery.channel.as_str()].map(field);
    let category = match delivery.category {
        Category::Marketing => "marketing",
        Category::Service => "service",
        Category::Transactional => "transactional",
    };
    Some(format!("{journey}:{channel}:{category}:baton"))
}

/// Adds the body. MIME boundaries are derived from the send id, because lettre's would be random.
fn with_body(builder: MessageBuilder, email: &EmailMessage, send: &str) -> Result<Message, BuildEmailError> {
    let files = &email.extras.attachments;
    let mixed = MultiPart::mixed().boundary(format!("=_files_{send}"));
    // SMTP forbids a carriage return without a line feed (RFC 5321 §2.3.8), and lettre converts only line feeds.
    let text = email.text.as_ref().map(|text| SinglePart::plain(text.replace("\r\n", "\n").replace('\r', "\n")));
    let html = email.html.as_ref().map(|html| SinglePart::html(html_body::encode(html)));
    let mixed = match (text, html) {
        (Some(text), Some(html)) => {
            let both = MultiPart::alternative().boundary(format!("=_{send}")).singlepart(text).singlepart(html);
            if files.is_empty() {
                return Ok(builder.multipart(both)?);
            }
            mixed.multipart(both)
        }
        (Some(only), None) | (None, Some(only)) if files.is_empty() => return Ok(builder.singlepart(only)?),
        (Some(only), None) | (None, Some(only)) => mixed.singlepart(only),
        (None, None) => return Err(BuildEmailError::Empty),
    };
    Ok(builder.multipart(files.iter().map(attachment_part).fold(mixed, MultiPart::singlepart))?)
}

/// Encodes an attachment, always in base64, because other encodings let relays change line endings.
fn attachment_part(file: &EmailAttachment) -> SinglePart {
    SinglePart::builder()
        .header(ContentType::parse(&content_type(file)).unwrap_or(ContentType::TEXT_PLAIN))
        .header(ContentDisposition::attachment(&file.name))
        .header(ContentTransferEncoding::Base64)
        .body(file.content.to_vec())
}

/// The domain is written in Punycode, so that only a non-ASCII local part needs a relay with SMTPUTF8.
fn mailbox(field: &'static str, text: &str) -> Result<Mailbox, BuildEmailError> {
    let invalid = || BuildEmailError::Mailbox { field, text: text.to_owned() };
    let mut mailbox: Mailbox = text.parse().map_err(|_: AddressError| invalid())?;
    if !mailbox.email.domain().is_ascii() {
        let domain = idna::domain_to_ascii(mailbox.email.domain()).map_err(|_| invalid())?;
        mailbox.email = lettre::Address::new(mailbox.email.user(), domain).map_err(|_| invalid())?;
    }
    Ok(mailbox)
}
