//! A message from a customer, as read from one item of a webhook.

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use baton_mail::{html_to_text, reference};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::email_reply::message_ids;
use baton_model::value::Value;
use jiff::Timestamp;
use ring::digest::{SHA256, digest};

use crate::account::ProviderAccount;
use crate::email_headers::{header, is_automatic};
use crate::expression::RecipeExpression;
use crate::keyword::ReplyKeyword;
use crate::request::escape_for_url;
use crate::template::StringTemplate;
use crate::webhook_report::{ItemsPath, flatten, time};

/// The most files of a reply, and the most references that are tried. Further ones are ignored.
const ITEMS_MAX: usize = 20;

/// A message that a person sent to us through a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboundReply {
    /// The sender's address.
    pub from: LookupAddress,
    /// The address in an email's `Reply-To`.
    pub reply_to: Option<LookupAddress>,
    /// An id that stays the same when the provider repeats the webhook.
    pub id: String,
    /// The text, which may be empty, as for a picture.
    pub text: String,
    /// The text with the quotations that the provider has stripped from it, if there are any.
    pub full_text: Option<String>,
    /// The names of its files.
    pub attachments: Vec<String>,
    /// The URL of its content, if that is still missing.
    pub content_url: Option<String>,
    /// The subject of an email.
    pub subject: Option<String>,
    /// The id of the button that was pressed.
    pub payload: Option<String>,
    /// The `Message-ID` of an email.
    pub email_id: Option<String>,
    /// The ids of the earlier emails in its thread.
    pub references: Option<String>,
    /// The signed references in those ids, the one of the email that it answers first.
    pub answers: Vec<String>,
    /// The time of the reply, if the provider reports it.
    pub at: Option<Timestamp>,
    /// The keyword that the provider detected, or else the one that an SMS or chat message consists of. The text of an
    /// email is never parsed as one.
    pub keyword: Option<ReplyKeyword>,
    /// Whether the provider has already replied to the keyword.
    pub is_confirmed: bool,
    /// Whether a program wrote the reply, as with an out-of-office notice.
    pub is_automatic: bool,
}

/// The compiled `replies` of a recipe.
#[derive(Debug, Clone)]
pub(crate) struct ReplyMapping {
    pub kind: AddressKind,
    pub each: Vec<ItemsPath>,
    pub when: Option<RecipeExpression>,
    pub raw: Option<RecipeExpression>,
    pub fetch: Option<StringTemplate>,
    pub from: Option<RecipeExpression>,
    pub id: Option<RecipeExpression>,
    pub text: Vec<RecipeExpression>,
    pub html: Option<RecipeExpression>,
    pub attachments: Option<RecipeExpression>,
    pub subject: Option<RecipeExpression>,
    pub payload: Vec<RecipeExpression>,
    pub email_id: Option<RecipeExpression>,
    pub at: Option<RecipeExpression>,
    pub confirmed: Option<RecipeExpression>,
    pub keyword: Option<RecipeExpression>,
    pub automatic: Option<RecipeExpression>,
}

impl InboundReply {
    pub(crate) fn new(from: LookupAddress, id: String) -> Self {
        Self {
            from,
            reply_to: None,
            id,
            text: String::new(),
            full_text: None,
            attachments: Vec::new(),
            content_url: None,
            subject: None,
            payload: None,
            email_id: None,
            references: None,
            answers: Vec::new(),
            at: None,
            keyword: None,
            is_confirmed: false,
            is_automatic: false,
        }
    }

    /// Reads the place of an email in its thread, and whether it is automatic.
    pub(crate) fn read_headers(&mut self, headers: &Value) {
        let [earlier, parent] = ["references", "in-reply-to"].map(|name| header(headers, name));
        let ids = [&earlier, &parent].into_iter().flatten().flat_map(|ids| reference::in_message_ids(ids));
        self.answers = ids.rev().take(ITEMS_MAX).map(str::to_owned).collect();
        self.email_id = self.email_id.take().or_else(|| valid_ids(header(headers, "message-id")));
        self.references = valid_ids(earlier.or(parent));
        self.reply_to =
            header(headers, "reply-to").and_then(|it| LookupAddress::new(AddressKind::Email, bare_address(&it)));
        self.is_automatic |= is_automatic(headers);
    }
}

impl ProviderAccount {
    /// Whether the content of a reply has to be fetched.
    pub fn fetches_replies(&self) -> bool {
        self.replies().is_some_and(|replies| replies.fetch.is_some())
    }

    /// Completes a reply with the JSON that its [URL](InboundReply::content_url) has returned.
    pub fn complete_reply(&self, reply: &mut InboundReply, response: &[u8]) -> Option<()> {
        let content: Value = serde_json::from_slice(response).ok()?;
        self.replies()?.read_content(&[&content, &Value::Null, &Value::Null, &content], reply);
        Some(())
    }

    fn replies(&self) -> Option<&ReplyMapping> {
        self.recipe.outcomes.as_ref()?.replies.as_ref()
    }
}

impl ReplyMapping {
    /// Returns the whole email, if the item has it.
    pub(crate) fn raw_email(&self, values: &[&Value]) -> Option<Vec<u8>> {
        let text = self.raw.as_ref()?.text(values).filter(|text| !text.is_empty())?;
        // An email has a colon, which base64 does not.
        Some(BASE64_STANDARD.decode(&text).unwrap_or_else(|_| text.into_bytes()))
    }

    /// Reads a reply from the values of `body`, `headers`, `ref` and `item`. Returns `None` if it has no sender
    /// address.
    pub(crate) fn reply(&self, values: [&Value; 4]) -> Option<InboundReply> {
        let text = |expression: &Option<RecipeExpression>| expression.as_ref()?.text(&values);
        let from = text(&self.from)?;
        let from = bare_address(&from);
        let [body, headers, reference, item] = values;
        let written = self.text(&values);
        let word = Value::String(written.trim().to_lowercase());
        // Sender, time and text may come from outside the item.
        let contents = || format!("{item}\n{from}\n{}\n{written}", text(&self.at).unwrap_or_default());
        let id = hash_id(&text(&self.id).filter(|id| !id.trim().is_empty()).unwrap_or_else(contents));
        let payload = self.payload.iter().find_map(|payload| payload.text(&values));
        let verdict = text(&self.keyword).and_then(|verdict| ReplyKeyword::parse(&verdict));
        // The label of a button is our own text, so only its payload says what the person means.
        let parsed = payload.as_deref().map_or_else(|| ReplyKeyword::parse(&written), ReplyKeyword::from_button);
        let mut reply = InboundReply {
            content_url: self.fetch.as_ref().and_then(|url| url.render(&values, escape_for_url)),
            subject: text(&self.subject),
            payload,
            email_id: valid_ids(text(&self.email_id)),
            at: time(self.at.as_ref(), &values),
            keyword: verdict.or(parsed.filter(|_| self.kind == AddressKind::Phone)),
            is_confirmed: self
                .confirmed
                .as_ref()
                .is_some_and(|confirmed| confirmed.is_true(&[body, headers, reference, item, &word])),
            ..InboundReply::new(LookupAddress::new(self.kind, from)?, id)
        };
        self.read_content(&values, &mut reply);
        Some(reply)
    }

    /// Returns the first non-empty value of the `text` expressions.
    pub(crate) fn text(&self, values: &[&Value]) -> String {
        self.texts(values).next().unwrap_or_default()
    }

    fn texts(&self, values: &[&Value]) -> impl Iterator<Item = String> {
        self.text.iter().filter_map(|text| text.text(values)).filter(|text| !text.trim().is_empty())
    }

    fn read_content(&self, values: &[&Value], reply: &mut InboundReply) {
        let mut texts = self.texts(values);
        let from_html = || self.html.as_ref()?.text(values).map(|html| html_to_text(&html));
        reply.text = texts.next().or_else(from_html).unwrap_or_default();
        if self.kind == AddressKind::Email {
            reply.full_text = texts.find(|text| text.trim().len() > reply.text.trim().len());
        }
        let files = self.attachments.as_ref().and_then(|names| names.value(values));
        let mut names = Vec::new();
        flatten(files.as_deref().unwrap_or(&Value::Null), &mut names);
        let names = names.into_iter().filter_map(Value::as_str).flat_map(str::lines);
        reply.attachments = names.take(ITEMS_MAX).map(str::to_owned).collect();
        if let Some(headers) = self.automatic.as_ref().and_then(|automatic| automatic.value(values)) {
            reply.read_headers(&headers);
        }
    }
}

/// Takes the address out of `Ada <ada@example.org>`.
pub fn bare_address(mailbox: &str) -> &str {
    mailbox.rsplit_once('<').map_or(mailbox, |(_, address)| address.trim_end().trim_end_matches('>'))
}

fn valid_ids(header: Option<String>) -> Option<String> {
    header.map(|ids| message_ids(&ids)).filter(|ids| !ids.is_empty())
}

/// Hashes a provider's id to a short, fixed length.
pub(crate) fn hash_id(id: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(&digest(&SHA256, id.as_bytes()).as_ref()[..18])
}
