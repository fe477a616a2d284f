//! Compiles a recipe's `outcomes`, the section that describes the provider's webhooks.

use std::collections::BTreeMap;

use baton_journey::text::deserializer::read;
use baton_journey::text::node::{YamlNode, YamlValue};
use baton_journey::text::path::DocumentPath;
use baton_model::address::AddressKind;
use baton_model::send::MessageStatus;
use baton_model::taxonomy::ChannelKind;
use baton_rules::OneOrMany;
use baton_source::SignatureScheme;

use super::RecipeCompiler;
use crate::document::{OutcomesDocument, RepliesDocument, ReportRuleDocument};
use crate::expression::RecipeExpression;
use crate::recipe::AccountKeySpec;
use crate::reply::ReplyMapping;
use crate::template::StringTemplate;
use crate::variables::{KEYWORD_VARIABLES, WEBHOOK_VARIABLES};
use crate::verify::{TOKEN, VerificationMethod};
use crate::webhook_report::{ItemsPath, OriginFields, ReportRule, WebhookMapping};

impl RecipeCompiler<'_> {
    pub(super) fn outcomes(
        &mut self,
        document: OutcomesDocument,
        channel: ChannelKind,
        keys: &BTreeMap<String, AccountKeySpec>,
    ) -> Option<WebhookMapping> {
        let path = DocumentPath::root().field("outcomes");
        let verify = self.tree.get("outcomes")?.get("verify")?;
        let written = if let YamlValue::List(items) = &verify.data { items } else { std::slice::from_ref(verify) };
        let proofs: Vec<VerificationMethod> = written
            .iter()
            .filter_map(|node| self.ok_or_report(&path.field("verify"), verification_method(node)))
            .collect();
        self.require(
            !written.is_empty(),
            "outcomes.verify",
            "is empty: expected at least one method to verify that a webhook comes from the provider",
        );
        let lacks_token = proofs.contains(&VerificationMethod::Twilio) && !keys.contains_key(TOKEN);
        self.require(
            !lacks_token,
            "outcomes.verify",
            "`twilio` verifies signatures with the key `token`: add it to `needs`",
        );
        let each = self.each(document.each.as_deref(), &path);
        let lines = document.events.iter().enumerate();
        let events = lines.filter_map(|(at, line)| self.event(line, &document, at)).collect();
        let replies = document.replies.and_then(|replies| self.replies(&replies, channel));
        let subscribe_url = self.optional(document.subscribe_url.as_ref(), &path.field("subscribe_url"));
        let origin = OriginFields {
            recipient: self
                .expressions(document.recipient.as_ref().map_or(&[], |all| &all.0), &path.field("recipient")),
            user_agent: self.optional(document.user_agent.as_ref(), &path.field("user_agent")),
            machine: self.optional(document.machine.as_ref(), &path.field("machine")),
        };
        Some(WebhookMapping {
            verification_methods: proofs,
            each: each?,
            events,
            origin,
            replies,
            subscribe_url,
            webhook_response: document.answer,
        })
    }

    fn event(&mut self, line: &ReportRuleDocument, all: &OutcomesDocument, at: usize) -> Option<ReportRule> {
        let outer = DocumentPath::root().field("outcomes");
        let path = outer.field("events").item(at);
        let field_path = |is_own: bool, field: &str| if is_own { path.field(field) } else { outer.field(field) };
        if matches!(line.is, MessageStatus::Decided | MessageStatus::Failed | MessageStatus::NotSent) {
            return self.report(
                &path.field("is"),
                "is not a status that a provider can report: use `undelivered` for a message that it gave up on",
            );
        }
        let when = self.expression(&line.when, &path.field("when"), &WEBHOOK_VARIABLES);
        let of_callback = OneOrMany(vec!["ref".to_owned()]);
        let reference = line.r#ref.as_ref().or(all.r#ref.as_ref()).unwrap_or(&of_callback);
        Some(ReportRule {
            reference: self.expressions(&reference.0, &field_path(line.r#ref.is_some(), "ref")),
            id: self.optional(line.id.as_ref().or(all.id.as_ref()), &field_path(line.id.is_some(), "id")),
            at: self.optional(line.at.as_ref().or(all.at.as_ref()), &field_path(line.at.is_some(), "at")),
            detail: self
                .optional(line.detail.as_ref().or(all.detail.as_ref()), &field_path(line.detail.is_some(), "detail")),
            status: line.is,
            when: when?,
        })
    }

    fn replies(&mut self, document: &RepliesDocument, channel: ChannelKind) -> Option<ReplyMapping> {
        let path = DocumentPath::root().field("outcomes").field("replies");
        let kind = match channel {
            ChannelKind::Email => AddressKind::Email,
            ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice => AddressKind::Phone,
            _ => {
                return self.report(
                    &path,
                    "applies only to `email`, `sms`, `whatsapp` and `voice`, where customers can be found by \
                     address: remove it",
                );
            }
        };
        let each =
            document.each.iter().flat_map(|all| &all.0).filter_map(|each| self.each(Some(each), &path)).collect();
        self.require(
            document.from.is_some() || document.raw.is_some(),
            "outcomes.replies",
            "needs `from` for the sender's address, or `raw` for a whole email",
        );
        Some(ReplyMapping {
            raw: self.optional(document.raw.as_ref(), &path.field("raw")),
            fetch: document.fetch.as_ref().and_then(|url| self.ok_or_report(&path.field("fetch"), content_url(url))),
            from: self.optional(document.from.as_ref(), &path.field("from")),
            html: self.optional(document.html.as_ref(), &path.field("html")),
            attachments: self.optional(document.attachments.as_ref(), &path.field("attachments")),
            when: self.optional(document.when.as_ref(), &path.field("when")),
            id: self.optional(document.id.as_ref(), &path.field("id")),
            text: self.expressions(document.text.as_ref().map_or(&[], |text| &text.0), &path.field("text")),
            subject: self.optional(document.subject.as_ref(), &path.field("subject")),
            payload: self.expressions(document.payload.as_ref().map_or(&[], |all| &all.0), &path.field("payload")),
            email_id: self.optional(document.email_id.as_ref(), &path.field("email_id")),
            at: self.optional(document.at.as_ref(), &path.field("at")),
            confirmed: document
                .confirmed
                .as_ref()
                .and_then(|source| self.expression(source, &path.field("confirmed"), &KEYWORD_VARIABLES)),
            keyword: self.optional(document.keyword.as_ref(), &path.field("keyword")),
            automatic: self.optional(document.automatic.as_ref(), &path.field("automatic")),
            kind,
            each,
        })
    }

    fn each(&mut self, written: Option<&str>, within: &DocumentPath) -> Option<ItemsPath> {
        let mut names = written.unwrap_or("body").trim().split('.').map(str::to_owned);
        let root = names.next();
        let names: Vec<String> = names.collect();
        let is_name = |name: &String| !name.is_empty() && !name.contains([' ', '(', '[']);
        if root.as_deref() == Some("body") && names.iter().all(is_name) {
            return Some(ItemsPath(names));
        }
        self.report(&within.field("each"), "is not a field path: expected a path such as `body.entry.changes`")
    }

    fn optional(&mut self, source: Option<&String>, path: &DocumentPath) -> Option<RecipeExpression> {
        self.expression(source?, path, &WEBHOOK_VARIABLES)
    }

    fn expressions(&mut self, sources: &[String], path: &DocumentPath) -> Vec<RecipeExpression> {
        sources.iter().filter_map(|source| self.expression(source, path, &WEBHOOK_VARIABLES)).collect()
    }
}

/// The request for a reply's content has the account's credentials, so a webhook must not choose its host.
fn content_url(written: &str) -> Result<StringTemplate, String> {
    let url = StringTemplate::compile(written, &WEBHOOK_VARIABLES)?;
    if url.origin_expressions().next().is_some() || !written.starts_with("http") {
        return Err("must be a URL with a fixed host, such as `https://api.example/emails/{{ item.id }}`".to_owned());
    }
    Ok(url)
}

fn verification_method(node: &YamlNode) -> Result<VerificationMethod, String> {
    if let Some(name) = node.as_str() {
        return VerificationMethod::from_name(name);
    }
    let scheme = if node.get("signature").is_some() {
        SignatureScheme::from_ed25519(read(node).map_err(|error| error.message)?)
    } else {
        SignatureScheme::from_document(&read(node).map_err(|error| error.message)?)
    };
    scheme.map(VerificationMethod::Signature).map_err(|(field, message)| format!("`{field}` {message}"))
}
