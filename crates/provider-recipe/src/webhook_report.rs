//! Parses a provider's webhook into delivery reports and customers' replies.

use std::borrow::Cow;
use std::collections::BTreeMap;

use baton_mail::EmailReport;
use baton_model::send::MessageStatus;
use baton_model::tracking::ReportOrigin;
use baton_model::value::Value;
use baton_source::{SignedRequest, parse_timestamp};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;

use crate::account::ProviderAccount;
use crate::document::WebhookResponseDocument;
use crate::expression::RecipeExpression;
use crate::recipe::Recipe;
use crate::reply::{InboundReply, ReplyMapping};
use crate::unmatched::UnmatchedReason;
use crate::verify::{ProviderWebhook, VerificationError, VerificationMethod, WebhookTrust};

/// The parsed contents of one webhook request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookReport {
    /// The delivery reports, in request order.
    pub reports: Vec<ProviderStatusReport>,
    /// The bounces and complaints that arrived as emails.
    pub email_reports: Vec<EmailReport>,
    /// The replies, in request order.
    pub replies: Vec<InboundReply>,
    /// For each of the other items, why it has no effect.
    pub unmatched: Vec<UnmatchedReason>,
    /// A URL that an operator must open before the provider sends more webhooks.
    pub subscribe_url: Option<String>,
}

/// A provider's report of a message's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderStatusReport {
    /// The message that the report is about.
    pub message: ReportedMessageRef,
    /// The reported status.
    pub status: MessageStatus,
    /// The time of the status change, if the provider reports it.
    pub at: Option<Timestamp>,
    /// The provider's description of the status.
    pub detail: String,
    /// The recipient or client that caused the report.
    pub origin: ReportOrigin,
}

/// How a report identifies its message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReportedMessageRef {
    /// By the `ref` that Baton sent with the message.
    Reference(String),
    /// By the provider's message id.
    Id(String),
}

/// The compiled `outcomes` section of a recipe.
#[derive(Debug, Clone)]
pub(crate) struct WebhookMapping {
    pub verification_methods: Vec<VerificationMethod>,
    pub each: ItemsPath,
    pub events: Vec<ReportRule>,
    pub origin: OriginFields,
    pub replies: Option<ReplyMapping>,
    pub subscribe_url: Option<RecipeExpression>,
    pub webhook_response: Option<WebhookResponseDocument>,
}

/// The expressions that read from an item who caused the report.
#[derive(Debug, Clone)]
pub(crate) struct OriginFields {
    pub recipient: Vec<RecipeExpression>,
    pub user_agent: Option<RecipeExpression>,
    pub machine: Option<RecipeExpression>,
}

impl OriginFields {
    fn read(&self, values: &[&Value]) -> ReportOrigin {
        let named = self.recipient.iter().find_map(|field| field.value(values));
        let mut recipients = Vec::new();
        flatten(named.as_deref().unwrap_or(&Value::Null), &mut recipients);
        ReportOrigin {
            recipients: recipients.into_iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            user_agent: self.user_agent.as_ref().and_then(|field| field.text(values)),
            is_machine: self.machine.as_ref().is_some_and(|field| field.is_true(values)),
            ..ReportOrigin::default()
        }
    }
}

/// The path of field names from a webhook's body to its items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ItemsPath(pub Vec<String>);

/// A compiled entry of `outcomes.events`, which turns matching items into reports.
#[derive(Debug, Clone)]
pub(crate) struct ReportRule {
    pub when: RecipeExpression,
    pub status: MessageStatus,
    /// Expressions for the parts of the message's reference.
    pub reference: Vec<RecipeExpression>,
    pub id: Option<RecipeExpression>,
    pub at: Option<RecipeExpression>,
    pub detail: Option<RecipeExpression>,
}

impl ProviderAccount {
    /// Whether the recipe defines a webhook.
    pub fn has_webhook(&self) -> bool {
        self.recipe.outcomes.is_some()
    }

    /// Whether reports may identify messages by the provider's own ids.
    pub fn reports_by_id(&self) -> bool {
        self.recipe.outcomes.iter().flat_map(|outcomes| &outcomes.events).any(|rule| rule.id.is_some())
    }

    /// Returns the media type and body of the response to a webhook, if the provider requires one.
    pub fn webhook_response(&self) -> Option<(&str, &str)> {
        let WebhookResponseDocument { content_type, body } =
            self.recipe.outcomes.as_ref()?.webhook_response.as_ref()?;
        Some((content_type, body))
    }

    /// Verifies and parses a webhook request.
    pub fn parse_webhook(
        &self,
        webhook: &ProviderWebhook<'_>,
        now: Timestamp,
    ) -> Result<WebhookReport, VerificationError> {
        let outcomes = self.recipe.outcomes.as_ref().ok_or(VerificationError::NoWebhook)?;
        let trust = self.verify_webhook(&outcomes.verification_methods, webhook, now)?;
        outcomes.parse(webhook, trust)
    }
}

impl Recipe {
    /// Parses a webhook without verifying it. If the recipe's request uses `callback`, the webhook is treated as a call
    /// to that URL.
    pub fn parse_webhook_unverified(
        &self,
        headers: &BTreeMap<String, String>,
        body: &[u8],
    ) -> Result<WebhookReport, VerificationError> {
        let reference = self.request.mentions("callback").then_some("(of the callback URL)");
        let webhook = ProviderWebhook { signed: SignedRequest { url: "", headers, body }, reference, password: None };
        self.outcomes.as_ref().ok_or(VerificationError::NoWebhook)?.parse(&webhook, WebhookTrust::Provider)
    }
}

impl WebhookMapping {
    fn parse(&self, webhook: &ProviderWebhook<'_>, trust: WebhookTrust) -> Result<WebhookReport, VerificationError> {
        let body = webhook.body().map_err(|error| VerificationError::Malformed(error.to_string()))?;
        let headers = webhook.signed.headers.iter().map(|(name, text)| (name.clone(), Value::from(text.as_str())));
        let headers = Value::Map(headers.collect());
        let reference = webhook.reference.map_or(Value::Null, Value::from);
        let mut parsed = WebhookReport::default();
        let is_trusted = trust == WebhookTrust::Provider;
        let replies = self.replies.as_ref().filter(|_| is_trusted);
        let has_own_replies = replies.is_some_and(|it| it.add_all([&body, &headers, &reference], &mut parsed));
        // Without an `each` of its own, `replies` reads the body, and if that is no reply, the items of `outcomes`. The
        // body comes first because some providers wrap their reports but not their replies.
        let inherited = replies.filter(|it| it.each.is_empty() && !has_own_replies && !self.each.0.is_empty());
        let is_reply_path = replies.is_some_and(|it| it.paths().contains(&self.each));
        for item in self.each.items(&body) {
            let values = [&body, &headers, &reference, &*item];
            let rule = self.matching_rule(&values);
            // Reports often have a `from` too.
            let is_reply =
                inherited.is_some_and(|it| it.selects(&values, rule.is_none()) && it.add(values, &mut parsed));
            match (rule.map(|rule| rule.report(&values, &self.origin)), webhook.reference.filter(|_| !is_trusted)) {
                (Some(Some(report)), Some(only)) => {
                    let message = ReportedMessageRef::Reference(only.to_owned());
                    parsed.reports.push(ProviderStatusReport { message, ..report });
                }
                (Some(Some(report)), None) => parsed.reports.push(report),
                _ if is_reply || (is_reply_path && has_own_replies) => {}
                (Some(None), _) => parsed.unmatched.push(UnmatchedReason::UnknownMessage),
                (None, _) => parsed.unmatched.push(UnmatchedReason::NoRule),
            }
        }
        if is_trusted {
            parsed.subscribe_url =
                self.subscribe_url.as_ref().and_then(|url| url.text(&[&body, &headers, &reference, &body]));
        }
        if parsed == WebhookReport::default() {
            parsed.unmatched.push(UnmatchedReason::NoRule);
        }
        Ok(parsed)
    }

    fn matching_rule(&self, values: &[&Value]) -> Option<&ReportRule> {
        self.events.iter().find(|rule| rule.when.is_true(values))
    }
}

impl ReplyMapping {
    /// Reads the items at its own paths. Returns whether any was a reply.
    fn add_all(&self, [body, headers, reference]: [&Value; 3], parsed: &mut WebhookReport) -> bool {
        let mut has_reply = false;
        for item in self.paths().iter().flat_map(|each| each.items(body)) {
            let values = [body, headers, reference, &*item];
            has_reply |= self.selects(&values, true) && self.add(values, parsed);
        }
        has_reply
    }

    fn paths(&self) -> Cow<'_, [ItemsPath]> {
        if self.each.is_empty() { vec![ItemsPath(Vec::new())].into() } else { self.each.as_slice().into() }
    }

    fn selects(&self, values: &[&Value], without_when: bool) -> bool {
        self.when.as_ref().map_or(without_when, |when| when.is_true(values))
    }

    /// Adds an item. Returns `false` if it has neither a sender nor a text, and so is not a reply.
    fn add(&self, values: [&Value; 4], parsed: &mut WebhookReport) -> bool {
        if let Some(raw) = self.raw_email(&values) {
            parsed.add_email(&raw);
        } else if let Some(reply) = self.reply(values) {
            parsed.replies.push(reply);
        } else if self.text(&values).is_empty() {
            return false;
        } else {
            parsed.unmatched.push(UnmatchedReason::NoSender);
        }
        true
    }
}

impl WebhookReport {
    /// How many replies have a text but no sender address. They reach no customer, even if they are an opt-out.
    pub fn without_sender(&self) -> usize {
        self.unmatched.iter().filter(|reason| **reason == UnmatchedReason::NoSender).count()
    }

    /// How many other items match no rule of the recipe, or identify no message.
    pub fn ignored(&self) -> usize {
        self.unmatched.len() - self.without_sender()
    }
}

impl ItemsPath {
    /// Returns the values at the path, flattening every list along it. A final string that contains JSON is parsed.
    fn items<'b>(&self, body: &'b Value) -> Vec<Cow<'b, Value>> {
        let mut found = Vec::new();
        flatten(body, &mut found);
        for name in &self.0 {
            for inner in std::mem::take(&mut found).into_iter().filter_map(|outer| field(outer, name)) {
                flatten(inner, &mut found);
            }
        }
        found.into_iter().map(parse_embedded_json).collect()
    }
}

fn parse_embedded_json(item: &Value) -> Cow<'_, Value> {
    item.as_str().and_then(|text| serde_json::from_str(text).ok()).map_or(Cow::Borrowed(item), Cow::Owned)
}

fn field<'v>(object: &'v Value, name: &str) -> Option<&'v Value> {
    if let Value::Map(fields) = object { fields.get(name) } else { None }
}

pub(crate) fn flatten<'v>(value: &'v Value, found: &mut Vec<&'v Value>) {
    match value {
        Value::List(items) => items.iter().for_each(|item| flatten(item, found)),
        other => found.push(other),
    }
}

impl ReportRule {
    /// Returns `None` if the item identifies no message, as happens when another application uses the same account.
    fn report(&self, values: &[&Value], origin: &OriginFields) -> Option<ProviderStatusReport> {
        let reference: String = self.reference.iter().filter_map(|part| part.text(values)).collect();
        let message = if reference.is_empty() {
            ReportedMessageRef::Id(self.id.as_ref()?.text(values)?)
        } else {
            ReportedMessageRef::Reference(reference)
        };
        let detail = self.detail.as_ref().and_then(|detail| detail.text(values)).unwrap_or_default();
        Some(ProviderStatusReport {
            message,
            status: self.status,
            at: time(self.at.as_ref(), values),
            detail,
            origin: origin.read(values),
        })
    }
}

/// Evaluates `at` as a time: any timestamp that a source accepts, or an RFC 2822 email date.
pub(crate) fn time(at: Option<&RecipeExpression>, values: &[&Value]) -> Option<Timestamp> {
    const RFC_2822: DateTimeParser = DateTimeParser::new().relaxed_weekday(true);
    let value = at?.value(values)?;
    parse_timestamp(&value).or_else(|| RFC_2822.parse_timestamp(value.as_str()?.trim()).ok())
}
