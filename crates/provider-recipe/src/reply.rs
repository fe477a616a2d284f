//! A message from a customer, as read from one item of a webhook.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::email_reply::message_ids;
use baton_model::value::Value;
use jiff::Timestamp;
use ring::digest::{SHA256, digest};

use crate::expression::Expression;
use crate::keyword::Keyword;
use crate::mail_headers::is_automatic;
use crate::webhook_report::{Each, time};

/// What somebody wrote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// Who.
    pub from: LookupAddress,
    /// The same each time that the provider tells of it.
    pub id: String,
    /// Empty if it has none, as a picture.
    pub text: String,
    /// Of a mail.
    pub subject: Option<String>,
    /// The id of the button that was pressed.
    pub payload: Option<String>,
    /// The `Message-ID` of an email.
    pub email_id: Option<String>,
    /// The ids of the earlier emails in its thread.
    pub references: Option<String>,
    /// When, if the provider says.
    pub at: Option<Timestamp>,
    /// The provider's own verdict, or else the keyword that the text of an SMS or a chat message is. The text of a mail is never one.
    pub keyword: Option<Keyword>,
    /// If it is a keyword, the provider has answered it.
    pub is_confirmed: bool,
    /// A program wrote it, as with an out-of-office notice.
    pub is_automatic: bool,
}

/// The compiled `replies` of a recipe.
#[derive(Debug, Clone)]
pub(crate) struct Replies {
    pub kind: AddressKind,
    pub each: Option<Each>,
    pub when: Option<Expression>,
    pub from: Expression,
    pub id: Option<Expression>,
    pub text: Vec<Expression>,
    pub subject: Option<Expression>,
    pub payload: Option<Expression>,
    pub email_id: Option<Expression>,
    pub at: Option<Expression>,
    pub confirmed: Option<Expression>,
    pub keyword: Option<Expression>,
    pub automatic: Option<Expression>,
}

impl Replies {
    /// `None` if the item has no sender address.
    pub(crate) fn reply(&self, values: [&Value; 4]) -> Option<Reply> {
        let text = |expression: &Option<Expression>| expression.as_ref()?.text(&values);
        let from = self.from.text(&values)?;
        // `Ada <ada@example.org>`
        let from = from.rsplit_once('<').map_or(from.as_str(), |(_, address)| address.trim_end().trim_end_matches('>'));
        let [body, headers, reference, item] = values;
        let written = self.text(&values);
        let at = time(self.at.as_ref(), &values);
        let word = Value::String(written.trim().to_lowercase());
        // Sender, time and text may come from outside the item.
        let contents = || format!("{item}\n{from}\n{}\n{written}", text(&self.at).unwrap_or_default());
        let verdict = text(&self.keyword).and_then(|verdict| Keyword::of(&verdict));
        let automatic = self.automatic.as_ref().and_then(|automatic| automatic.value(&values));
        let header = |name| crate::mail_headers::header(automatic.as_ref()?, name);
        let valid = |ids: Option<String>| Some(message_ids(&ids?)).filter(|ids| !ids.is_empty());
        Some(Reply {
            from: LookupAddress::new(self.kind, from)?,
            id: name(&text(&self.id).filter(|id| !id.trim().is_empty()).unwrap_or_else(contents)),
            subject: text(&self.subject),
            payload: text(&self.payload),
            email_id: valid(text(&self.email_id).or_else(|| header("message-id"))),
            references: valid(header("references").or_else(|| header("in-reply-to"))),
            at,
            keyword: verdict.or_else(|| Keyword::of(&written).filter(|_| self.kind == AddressKind::Phone)),
            is_confirmed: self
                .confirmed
                .as_ref()
                .is_some_and(|confirmed| confirmed.holds(&[body, headers, reference, item, &word])),
            is_automatic: automatic.is_some_and(|value| is_automatic(&value)),
            text: written,
        })
    }

    /// The first of the texts that is not empty.
    pub(crate) fn text(&self, values: &[&Value]) -> String {
        self.text.iter().filter_map(|text| text.text(values)).find(|text| !text.is_empty()).unwrap_or_default()
    }
}

/// Short, whatever the provider's ids are like.
fn name(id: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(&digest(&SHA256, id.as_bytes()).as_ref()[..18])
}
