//! What a webhook of a provider tells: what became of messages, and what customers wrote.

use std::borrow::Cow;
use std::collections::BTreeMap;

use baton_model::send::MessageStatus;
use baton_model::tracking::ReportOrigin;
use baton_model::value::Value;
use baton_source::{Signed, instant};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;

use crate::account::Account;
use crate::document::ReceiptDocument;
use crate::expression::Expression;
use crate::recipe::Recipe;
use crate::reply::{Replies, Reply};
use crate::verify::{Disbelief, Proof, Trust, Webhook};

/// All that one webhook tells.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookReport {
    /// In their order.
    pub reports: Vec<Report>,
    /// In their order.
    pub replies: Vec<Reply>,
    /// How many items say nothing that the recipe asks for, or nothing about a message of ours.
    pub ignored: usize,
    /// How many replies have a text but no sender address. They reach no customer, even if they are an opt-out.
    pub without_sender: usize,
    /// What an operator has to open before more comes.
    pub subscribe_url: Option<String>,
}

/// What became of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Which.
    pub message: Named,
    /// What.
    pub status: MessageStatus,
    /// When, if the provider says.
    pub at: Option<Timestamp>,
    /// In the provider's words.
    pub detail: String,
    /// Who caused it.
    pub origin: ReportOrigin,
}

/// How a provider names a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Named {
    /// By the `ref` that it was given.
    Reference(String),
    /// By its own id.
    Id(String),
}

#[derive(Debug, Clone)]
pub(crate) struct Outcomes {
    pub proofs: Vec<Proof>,
    pub each: Each,
    pub events: Vec<EventLine>,
    pub origin: OriginFields,
    pub replies: Option<Replies>,
    pub subscribe_url: Option<Expression>,
    pub receipt: Option<ReceiptDocument>,
}

/// Where an item says who caused it.
#[derive(Debug, Clone)]
pub(crate) struct OriginFields {
    pub recipient: Vec<Expression>,
    pub user_agent: Option<Expression>,
    pub machine: Option<Expression>,
}

impl OriginFields {
    fn read(&self, values: &[&Value]) -> ReportOrigin {
        let named = self.recipient.iter().find_map(|field| field.value(values));
        let mut recipients = Vec::new();
        flatten(named.as_deref().unwrap_or(&Value::Null), &mut recipients);
        ReportOrigin {
            recipients: recipients.into_iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            user_agent: self.user_agent.as_ref().and_then(|field| field.text(values)),
            is_machine: self.machine.as_ref().is_some_and(|field| field.holds(values)),
        }
    }
}

/// The fields from the body to its items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Each(pub Vec<String>);

#[derive(Debug, Clone)]
pub(crate) struct EventLine {
    pub when: Expression,
    pub status: MessageStatus,
    /// Its parts.
    pub reference: Vec<Expression>,
    pub id: Option<Expression>,
    pub at: Option<Expression>,
    pub detail: Option<Expression>,
}

impl Account {
    /// Whether the provider tells anything later.
    pub fn has_webhook(&self) -> bool {
        self.recipe.outcomes.is_some()
    }

    /// Whether it may name messages by its own ids.
    pub fn reports_by_id(&self) -> bool {
        self.recipe.outcomes.iter().flat_map(|outcomes| &outcomes.events).any(|line| line.id.is_some())
    }

    /// The media type and the body that a webhook is to be answered with, if the provider cares.
    pub fn receipt(&self) -> Option<(&str, &str)> {
        let ReceiptDocument { content_type, body } = self.recipe.outcomes.as_ref()?.receipt.as_ref()?;
        Some((content_type, body))
    }

    /// What a webhook tells, if it is the provider's.
    pub fn news(&self, webhook: &Webhook<'_>, now: Timestamp) -> Result<WebhookReport, Disbelief> {
        let outcomes = self.recipe.outcomes.as_ref().ok_or(Disbelief::NoWebhook)?;
        let trust = self.believe(&outcomes.proofs, webhook, now)?;
        outcomes.news(webhook, trust)
    }
}

impl Recipe {
    /// What a webhook would tell if it were verified. If the request sends `callback`, it counts as a call to such an address.
    pub fn unverified_news(&self, headers: &BTreeMap<String, String>, body: &[u8]) -> Result<WebhookReport, Disbelief> {
        let reference = self.request.names("callback").then_some("(of the callback URL)");
        let webhook = Webhook { signed: Signed { url: "", headers, body }, reference, password: None };
        self.outcomes.as_ref().ok_or(Disbelief::NoWebhook)?.news(&webhook, Trust::Provider)
    }
}

impl Outcomes {
    fn news(&self, webhook: &Webhook<'_>, trust: Trust) -> Result<WebhookReport, Disbelief> {
        let body = webhook.body().map_err(Disbelief::Unreadable)?;
        let headers = webhook.signed.headers.iter().map(|(name, text)| (name.clone(), Value::from(text.as_str())));
        let headers = Value::Map(headers.collect());
        let reference = webhook.reference.map_or(Value::Null, Value::from);
        let mut news = WebhookReport::default();
        for item in self.each.items(&body) {
            let values = [&body, &headers, &reference, &*item];
            let report = self.line(&values).and_then(|line| line.report(&values, &self.origin));
            match (report, webhook.reference.filter(|_| trust == Trust::OneMessage)) {
                (Some(report), Some(only)) => {
                    news.reports.push(Report { message: Named::Reference(only.to_owned()), ..report });
                }
                (Some(report), None) => news.reports.push(report),
                (None, _) => news.ignored += 1,
            }
        }
        if trust == Trust::Provider {
            self.add_replies([&body, &headers, &reference], &mut news);
            news.subscribe_url =
                self.subscribe_url.as_ref().and_then(|url| url.text(&[&body, &headers, &reference, &body]));
        }
        Ok(news)
    }

    fn line(&self, values: &[&Value]) -> Option<&EventLine> {
        self.events.iter().find(|line| line.when.holds(values))
    }

    /// Without an `each` of its own, `replies` reads the body, and if that is no reply, the items of `outcomes`. The body comes first
    /// because some providers wrap their reports but not their replies.
    fn add_replies(&self, [body, headers, reference]: [&Value; 3], news: &mut WebhookReport) {
        let Some(replies) = &self.replies else { return };
        let whole = Each(Vec::new());
        let first = replies.each.as_ref().unwrap_or(&whole);
        let inherited = (replies.each.is_none() && self.each != whole).then_some(&self.each);
        for each in [first].into_iter().chain(inherited) {
            news.without_sender = 0;
            for item in each.items(body) {
                let values = [body, headers, reference, &*item];
                let is_reply = match &replies.when {
                    Some(when) => when.holds(&values),
                    // Reports often have a `from` too.
                    None => each == first || self.line(&values).is_none(),
                };
                if is_reply {
                    match replies.reply(values) {
                        Some(reply) => news.replies.push(reply),
                        None => news.without_sender += usize::from(!replies.text(&values).is_empty()),
                    }
                }
            }
            if *each == self.each {
                // They were no reports.
                news.ignored = news.ignored.saturating_sub(news.replies.len());
            }
            if !news.replies.is_empty() {
                return;
            }
        }
    }
}

impl Each {
    /// What the path leads to, through every list on its way. At its end a text that is JSON counts as that.
    fn items<'b>(&self, body: &'b Value) -> Vec<Cow<'b, Value>> {
        let mut found = Vec::new();
        flatten(body, &mut found);
        for name in &self.0 {
            for inner in std::mem::take(&mut found).into_iter().filter_map(|outer| field(outer, name)) {
                flatten(inner, &mut found);
            }
        }
        found.into_iter().map(opened).collect()
    }
}

fn opened(item: &Value) -> Cow<'_, Value> {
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

impl EventLine {
    /// `None` if it does not say of which message: somebody else may send by the same account.
    fn report(&self, values: &[&Value], origin: &OriginFields) -> Option<Report> {
        let reference: String = self.reference.iter().filter_map(|part| part.text(values)).collect();
        let message =
            if reference.is_empty() { Named::Id(self.id.as_ref()?.text(values)?) } else { Named::Reference(reference) };
        let detail = self.detail.as_ref().and_then(|detail| detail.text(values)).unwrap_or_default();
        Some(Report {
            message,
            status: self.status,
            at: time(self.at.as_ref(), values),
            detail,
            origin: origin.read(values),
        })
    }
}

/// The time that an expression gives: anything that a source takes as a timestamp, or an RFC 2822 date as in a mail.
pub(crate) fn time(at: Option<&Expression>, values: &[&Value]) -> Option<Timestamp> {
    const RFC_2822: DateTimeParser = DateTimeParser::new().relaxed_weekday(true);
    let value = at?.value(values)?;
    instant(&value).or_else(|| RFC_2822.parse_timestamp(value.as_str()?.trim()).ok())
}
