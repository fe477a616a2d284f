//! A message from a customer, as read from one item of a webhook.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::email_reply::message_ids;
use baton_model::value::Value;
use jiff::Timestamp;
use ring::digest::{SHA256, digest};

use crate::email_headers::is_automatic;
use crate::expression::RecipeExpression;
use crate::keyword::ReplyKeyword;
use crate::webhook_report::{ItemsPath, time};

/// A message that a person sent to us through a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboundReply {
    /// The sender's address.
    pub from: LookupAddress,
    /// An id that stays the same when the provider repeats the webhook.
    pub id: String,
    /// The text, which may be empty, as for a picture.
    pub text: String,
    /// The subject of an email.
    pub subject: Option<String>,
    /// The id of the button that was pressed.
    pub payload: Option<String>,
    /// The `Message-ID` of an email.
    pub email_id: Option<String>,
    /// The ids of the earlier emails in its thread.
    pub references: Option<String>,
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
    pub each: Option<ItemsPath>,
    pub when: Option<RecipeExpression>,
    pub from: RecipeExpression,
    pub id: Option<RecipeExpression>,
    pub text: Vec<RecipeExpression>,
    pub subject: Option<RecipeExpression>,
    pub payload: Option<RecipeExpression>,
    pub email_id: Option<RecipeExpression>,
    pub at: Option<RecipeExpression>,
    pub confirmed: Option<RecipeExpression>,
    pub keyword: Option<RecipeExpression>,
    pub automatic: Option<RecipeExpression>,
}

impl ReplyMapping {
    /// Reads a reply from the values of `body`, `headers`, `ref` and `item`. Returns `None` if it has no sender
    /// address.
    pub(crate) fn reply(&self, values: [&Value; 4]) -> Option<InboundReply> {
        let text = |expression: &Option<RecipeExpression>| expression.as_ref()?.text(&values);
        let from = self.from.text(&values)?;
        // Take the address out of `Ada <ada@example.org>`.
        let from = from.rsplit_once('<').map_or(from.as_str(), |(_, address)| address.trim_end().trim_end_matches('>'));
        let [body, headers, reference, item] = values;
        let written = self.text(&values);
        let at = time(self.at.as_ref(), &values);
        let word = Value::String(written.trim().to_lowercase());
        // Sender, time and text may come from outside the item.
        let contents = || format!("{item}\n{from}\n{}\n{written}", text(&self.at).unwrap_or_default());
        let verdict = text(&self.keyword).and_then(|verdict| ReplyKeyword::parse(&verdict));
        let automatic = self.automatic.as_ref().and_then(|automatic| automatic.value(&values));
        let header = |name| crate::email_headers::header(automatic.as_ref()?, name);
        let valid = |ids: Option<String>| Some(message_ids(&ids?)).filter(|ids| !ids.is_empty());
        Some(InboundReply {
            from: LookupAddress::new(self.kind, from)?,
            id: hash_id(&text(&self.id).filter(|id| !id.trim().is_empty()).unwrap_or_else(contents)),
            subject: text(&self.subject),
            payload: text(&self.payload),
            email_id: valid(text(&self.email_id).or_else(|| header("message-id"))),
            references: valid(header("references").or_else(|| header("in-reply-to"))),
            at,
            keyword: verdict.or_else(|| ReplyKeyword::parse(&written).filter(|_| self.kind == AddressKind::Phone)),
            is_confirmed: self
                .confirmed
                .as_ref()
                .is_some_and(|confirmed| confirmed.is_true(&[body, headers, reference, item, &word])),
            is_automatic: automatic.is_some_and(|value| is_automatic(&value)),
            text: written,
        })
    }

    /// Returns the first non-empty value of the `text` expressions.
    pub(crate) fn text(&self, values: &[&Value]) -> String {
        self.text.iter().filter_map(|text| text.text(values)).find(|text| !text.is_empty()).unwrap_or_default()
    }
}

/// Hashes a provider's id to a short, fixed length.
fn hash_id(id: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(&digest(&SHA256, id.as_bytes()).as_ref()[..18])
}
