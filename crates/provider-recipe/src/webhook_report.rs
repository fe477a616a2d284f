//! Parses a provider's webhook into delivery reports and customers' replies.

use std::borrow::Cow;
use std::collections::BTreeMap;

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
use crate::verify::{ProviderWebhook, VerificationError, VerificationMethod, WebhookTrust};

/// The parsed contents of one webhook request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookReport {
    /// The delivery reports, in request order.
    pub reports: Vec<ProviderStatusReport>,
    /// The replies, in request order.
    pub replies: Vec<InboundReply>,
    /// The number of items that match no rule of the recipe, or identify none of our messages.
    pub ignored: usize,
    /// How many replies have a text but no sender address. They reach no customer, even if they are an opt-out.
    pub without_sender: usize,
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
        let body = webhook.body().map_err(VerificationError::Malformed)?;
        let headers = webhook.signed.headers.iter().map(|(name, text)| (name.clone(), Value::from(text.as_str())));
        let headers = Value::Map(headers.collect());
        let reference = webhook.reference.map_or(Value::Null, Value::from);
        let mut parsed = WebhookReport::default();
        for item in self.each.items(&body) {
            let values = [&body, &headers, &reference, &*item];
            let report = self.matching_rule(&values).and_then(|rule| rule.report(&values, &self.origin));
            match (report, webhook.reference.filter(|_| trust == WebhookTrust::OneMessage)) {
                (Some(report), Some(only)) => {
                    parsed.reports.push(ProviderStatusReport {
                        message: ReportedMessageRef::Reference(only.to_owned()),
                        ..report
                    });
                }
                (Some(report), None) => parsed.reports.push(report),
                (None, _) => parsed.ignored += 1,
            }
        }
        if trust == WebhookTrust::Provider {
            self.add_replies([&body, &headers, &reference], &mut parsed);
            parsed.subscribe_url =
                self.subscribe_url.as_ref().and_then(|url| url.text(&[&body, &headers, &reference, &body]));
        }
        Ok(parsed)
    }

    fn matching_rule(&self, values: &[&Value]) -> Option<&ReportRule> {
        self.events.iter().find(|rule| rule.when.is_true(values))
    }

    /// Without an `each` of its own, `replies` reads the body, and if that is no reply, the items of `outcomes`. The
    /// body comes first because some providers wrap their reports but not their replies.
    fn add_replies(&self, [body, headers, reference]: [&Value; 3], parsed: &mut WebhookReport) {
        let Some(replies) = &self.replies else { return };
        let whole = ItemsPath(Vec::new());
        let first = replies.each.as_ref().unwrap_or(&whole);
        let inherited = (replies.each.is_none() && self.each != whole).then_some(&self.each);
        for each in [first].into_iter().chain(inherited) {
            parsed.without_sender = 0;
            for item in each.items(body) {
                let values = [body, headers, reference, &*item];
                let is_reply = match &replies.when {
                    Some(when) => when.is_true(&values),
                    // Reports often have a `from` too.
                    None => each == first || self.matching_rule(&values).is_none(),
                };
                if is_reply {
                    match replies.reply(values) {
                        Some(reply) => parsed.replies.push(reply),
                        None => parsed.without_sender += usize::from(!replies.text(&values).is_empty()),
                    }
                }
            }
            if *each == self.each {
                // These items were counted as ignored, because they are not reports.
                parsed.ignored = parsed.ignored.saturating_sub(parsed.replies.len());
            }
            if !parsed.replies.is_empty() {
                return;
            }
        }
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

fn flatten<'v>(value: &'v Value, found: &mut Vec<&'v Value>) {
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
