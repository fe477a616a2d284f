//! Validates and compiles the `message` step of a journey.

use baton_model::confirmation::{Confirmation, proven_trait};
use baton_model::send::{Category, SendAttributes};
use baton_model::span::CalendarSpan;
use baton_model::survey::SurveyQuestion;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::{ChannelId, PurposeId, TemplateId, TopicId};
use baton_rules::{HasReferences, ReferenceTarget, Rule, RuleSite};

use crate::binding::ValueBinding;
use crate::document::DocumentKind;
use crate::document::binding::BindingDocument;
use crate::document::step::message::{
    AdvanceDocument, CHANNELS_MAX, MessageDocument, ON_BLOCKED_DEFAULT, ON_UNDELIVERABLE_DEFAULT, OnRefusalDocument,
    SendTimeDocument, StrategyDocument,
};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::message::{ChannelStrategy, MessageAdvance, MessageStep, OnNotSent};
use crate::suggestions::one_of;
use crate::template::TemplateVariable;
use crate::text::path::DocumentPath;

pub(crate) fn compile(
    document: &MessageDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<MessageStep> {
    let channels = channels(document, path, cx);
    check_channels(document, &channels, path, cx);
    if let Some(role) = &document.role {
        cx.check_word(&path.field("role"), role);
        if role == SendAttributes::OTHER_RECIPIENT {
            cx.error(&path.field("role"), format!("the role `{role}` is reserved: set `to`, or use another role"));
        }
    }
    let guard = cx.optional_rule(document.guard.as_ref(), RuleSite::GUARD, &path.field("guard"));
    check_template(document, &channels, guard.as_ref().ok().and_then(Option::as_ref), path, cx);
    if let Some(confirm) = &document.confirm {
        check_confirmation(confirm, &channels, &path.field("confirm"), cx);
    }
    let to = recipient(document, &channels, path, cx);
    let topic = if has_own_recipient(document) { None } else { topic(document, &channels, path, cx) };
    let vars = cx.bindings(&document.vars, &path.field("vars"));
    let refusals = [
        ("on_capped", &document.on_capped, ON_BLOCKED_DEFAULT),
        ("on_suppressed", &document.on_suppressed, ON_BLOCKED_DEFAULT),
        ("on_unreachable", &document.on_unreachable, ON_UNDELIVERABLE_DEFAULT),
        ("on_failed", &document.on_failed, ON_UNDELIVERABLE_DEFAULT),
    ];
    let [on_capped, on_suppressed, on_unreachable, on_failed] = refusals
        .map(|(field, written, default)| on_refusal(written.as_ref().unwrap_or(&default), &path.field(field), cx));
    if matches!(document.on_failed, Some(OnRefusalDocument::Defer)) {
        cx.error(
            &path.field("on_failed"),
            "a message that failed permanently cannot be deferred: expected `drop`, `alternate`, `exit` or `goto`",
        );
    }
    Some(MessageStep {
        channels: channels.into_iter().map(|(_, channel)| channel).collect(),
        strategy: match document.strategy {
            None | Some(StrategyDocument::FirstReachable) => ChannelStrategy::FirstReachable,
            Some(StrategyDocument::Preferred) => ChannelStrategy::Preferred,
            Some(StrategyDocument::Affinity) => ChannelStrategy::Affinity,
            Some(StrategyDocument::All) => ChannelStrategy::All,
        },
        devices: document.devices.unwrap_or_default(),
        to,
        expires_after: document.expires_after,
        template: document.template.clone(),
        vars: vars?,
        role: role(document).map(str::to_owned),
        topic,
        guard: guard.ok()?,
        send_within: send_within(document, path, cx),
        providers: document.providers.clone(),
        cost: document.cost.unwrap_or_default(),
        question: document.ask.as_ref().map(|ask| question(ask, &path.field("ask"), cx)),
        confirm: document.confirm.clone(),
        advance: advance(document, path, cx),
        on_capped,
        on_suppressed,
        on_unreachable,
        on_failed,
    })
}

fn is_form_confirmation(document: &MessageDocument) -> bool {
    document.confirm.as_ref().is_some_and(|confirm| confirm.form)
}

fn has_own_recipient(document: &MessageDocument) -> bool {
    document.to.is_some() || is_form_confirmation(document)
}

fn role(document: &MessageDocument) -> Option<&str> {
    if has_own_recipient(document) { Some(SendAttributes::OTHER_RECIPIENT) } else { document.role.as_deref() }
}

/// Compiles `to`, and rejects the fields that apply only when the customer is the recipient.
fn recipient(
    document: &MessageDocument,
    channels: &[(DocumentPath, ChannelId)],
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<ValueBinding> {
    if document.to.is_none() && is_form_confirmation(document) {
        return cx.binding(&BindingDocument::Expression("context.email".to_owned()), &path.field("confirm"));
    }
    let to = document.to.as_ref()?;
    let at = path.field("to");
    let MessageDocument { role, topic, send_time, ask, confirm, .. } = document;
    let others = [
        ("channels", channels.len() > 1),
        ("role", role.is_some()),
        ("topic", topic.is_some()),
        ("send_time", send_time.is_some()),
        ("ask", ask.is_some()),
        ("confirm", confirm.is_some()),
    ];
    for (field, _) in others.into_iter().filter(|(_, is_set)| *is_set) {
        cx.error(&path.field(field), format!("`{field}` cannot be combined with `to`: remove one of them"));
    }
    let mut known = channels.iter().filter_map(|(_, id)| cx.shared.names.taxonomy.channels.get(id));
    if known.any(|channel| !baton_model::suppression::SUPPRESSIBLE_KINDS.contains(&channel.kind)) {
        cx.error(&at, "`to` needs a channel of type `email`, `sms`, `whatsapp` or `chat`");
    }
    if let BindingDocument::Expression(text) = to
        && text.contains(['@', '#'])
        && !text.contains(['"', '\''])
    {
        cx.error(&at, format!("`to` is an expression: for a fixed address, write `{{value: \"{text}\"}}`"));
        return None;
    }
    cx.binding(to, &at)
}

fn question(ask: &SurveyQuestion, path: &DocumentPath, cx: &mut CompileContext<'_>) -> SurveyQuestion {
    cx.check_word(&path.field("question"), &ask.question);
    if !matches!(ask.scale[..], [lowest, highest] if lowest < highest && highest <= SurveyQuestion::ANSWER_MAX) {
        let highest = SurveyQuestion::ANSWER_MAX;
        let message =
            format!("invalid scale: expected the lowest and the highest answer, from 0 to {highest}, such as `[1, 7]`");
        cx.error(&path.field("scale"), message);
    }
    ask.clone()
}

fn check_confirmation(
    confirm: &Confirmation,
    channels: &[(DocumentPath, ChannelId)],
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) {
    let taxonomy = cx.shared.names.taxonomy;
    let Confirmation { purpose, topic, form, ask_name, redirect } = confirm;
    if !form && (*ask_name || redirect.is_some()) {
        cx.error(path, "`ask_name` and `redirect` belong to a sign-up form: add `form: true`");
    }
    let is_url = |url: &str| {
        matches!(url.split_once("://"), Some(("http" | "https", rest)) if !rest.is_empty())
            && url.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if redirect.as_deref().is_some_and(|url| !is_url(url)) {
        cx.error(&path.field("redirect"), "expected a percent-encoded URL, such as `https://shop.example/thanks`");
    }
    let is_email = matches!(
        channels,
        [(_, id)] if taxonomy.channels.get(id).is_none_or(|channel| channel.kind == ChannelKind::Email)
    );
    if *form && (topic.is_none() || !is_email || !cx.shared.api_journeys.contains(&cx.journey.id)) {
        cx.error(
            &path.field("form"),
            "a sign-up form needs a `topic`, one channel of type `email`, and `entry: {api: true}`",
        );
    }

    cx.reporter.check_document_reference(
        &path.field("purpose"),
        DocumentKind::Purpose,
        purpose.as_str(),
        taxonomy.purposes.keys().map(PurposeId::as_str),
    );

    if let Some(topic) = topic {
        cx.reporter.check_document_reference(
            &path.field("topic"),
            DocumentKind::Topic,
            topic.as_str(),
            taxonomy.topics.keys().map(TopicId::as_str),
        );
    }
    if channels
        .iter()
        .filter_map(|(_, id)| taxonomy.channels.get(id))
        .any(|channel| proven_trait(channel.kind).is_none())
    {
        cx.error(path, "a confirmation proves an address: use a channel of type `email`, `sms` or `whatsapp`");
    }
    if cx.journey.category != Category::Transactional {
        cx.error(
            path,
            "the message must reach customers who have not consented or subscribed: use `category: transactional`",
        );
    }
}

/// The channels that the message names, each with its path.
fn channels(
    document: &MessageDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Vec<(DocumentPath, ChannelId)> {
    match (&document.channel, &document.channels) {
        (Some(channel), None) => {
            if document.strategy.is_some() {
                cx.error(&path.field("strategy"), "`strategy` can only be used with `channels`: remove it");
            }
            vec![(path.field("channel"), channel.clone())]
        }
        (None, Some(channels)) => {
            let list = path.field("channels");
            cx.check_len(&list, channels.len(), "channels", CHANNELS_MAX);
            if document.strategy.is_none() && channels.len() > 1 {
                cx.error(
                    path,
                    "a message with several channels needs a `strategy`: `first_reachable`, `preferred`, `affinity` or \
                     `all`",
                );
            }
            channels.iter().enumerate().map(|(index, channel)| (list.item(index), channel.clone())).collect()
        }
        (None, None) | (Some(_), Some(_)) => {
            cx.error(path, "a message needs exactly one of `channel` or `channels`");
            Vec::new()
        }
    }
}

/// Checks that each channel exists, is listed once and allows the message's role.
fn check_channels(
    document: &MessageDocument,
    channels: &[(DocumentPath, ChannelId)],
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) {
    let known = &cx.shared.names.taxonomy.channels;
    for (index, (at, id)) in channels.iter().enumerate() {
        cx.reporter.check_document_reference(
            at,
            DocumentKind::Channel,
            id.as_str(),
            known.keys().map(ChannelId::as_str),
        );
        let Some(channel) = known.get(id) else {
            continue;
        };
        if channels[..index].iter().any(|(_, other)| other == id) {
            cx.error(at, format!("channel `{id}` is listed twice: remove the duplicate"));
        }
        if let Some(message) = role_error(channel, role(document)) {
            cx.error(path, message);
        }
    }
    let may_be = |kind| channels.iter().any(|(_, id)| known.get(id).is_none_or(|channel| channel.kind == kind));
    check_positive(document.expires_after, &path.field("expires_after"), cx);
    if document.expires_after.is_some() && !may_be(ChannelKind::Inbox) {
        cx.error(
            &path.field("expires_after"),
            "`expires_after` can only be used with a channel of type `inbox`: remove it",
        );
    }
    if document.devices.is_some() && !may_be(ChannelKind::Push) {
        cx.error(&path.field("devices"), "`devices` can only be used with a channel of type `push`: remove it");
    }
}

/// Returns an error message if the channel does not allow the role.
fn role_error(channel: &Channel, role: Option<&str>) -> Option<String> {
    let is_role_allowed =
        channel.roles.is_empty() || role.is_some_and(|role| channel.roles.iter().any(|known| known == role));
    (!is_role_allowed).then(|| {
        if let Some(role @ SendAttributes::OTHER_RECIPIENT) = role {
            return format!(
                "channel `{}` only carries certain roles: add `{role}` to its `roles` to allow `to`",
                channel.id
            );
        }
        let roles = one_of(&channel.roles.iter().map(String::as_str).collect::<Vec<_>>());
        let has =
            role.map_or("the message has no role".to_owned(), |role| format!("the message has the role `{role}`"));
        format!(
            "channel `{}` only carries messages with certain roles, but {has}: set `role` to {roles}, or use another \
             channel",
            channel.id
        )
    })
}

/// Checks that the template exists, that its variables are supplied, and that an email has a subject.
fn check_template(
    document: &MessageDocument,
    channels: &[(DocumentPath, ChannelId)],
    guard: Option<&Rule>,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) {
    let templates = cx.shared.templates;
    let at = path.field("template");
    cx.reporter.check_document_reference(
        &at,
        DocumentKind::Template,
        document.template.as_str(),
        templates.keys().map(TemplateId::as_str),
    );
    let Some(template) = templates.get(&document.template) else {
        return;
    };
    let given = &document.vars;
    for name in
        template.variables.iter().filter(|(name, variable)| variable.is_required() && !given.contains_key(*name))
    {
        let message = format!(
            "the template needs the variable `{0}`: add `vars: {{{0}: ...}}`, or give the variable a default in \
             the template",
            name.0
        );
        cx.error(&at, message);
    }
    for name in given.keys().filter(|name| !template.variables.contains_key(*name)) {
        cx.report_unknown(
            &path.field("vars").field(name),
            "variable",
            name,
            template.variables.keys().map(String::as_str),
        );
    }
    let is_filled = |name: &&String| template.variables.get(*name).is_some_and(TemplateVariable::is_filled_by_baton);
    for name in given.keys().filter(is_filled) {
        cx.error(&path.field("vars").field(name), format!("the template fills `{name}` itself: remove it here"));
    }
    if has_own_recipient(document) && template.codes().next().is_some() {
        cx.error(&at, "a single-use code is for the customer, and this message goes to someone else: remove the code");
    }
    // A misspelt variable would make the guard false for every customer.
    for reference in guard.into_iter().flat_map(HasReferences::references) {
        if let ReferenceTarget::Variable(name) = &reference.referent
            && !template.variables.contains_key(name)
        {
            cx.report_unknown(&path.field("guard"), "variable", name, template.variables.keys().map(String::as_str));
        }
    }
    let known = &cx.shared.names.taxonomy.channels;
    let is_email =
        |(_, id): &&(DocumentPath, ChannelId)| known.get(id).is_some_and(|channel| channel.kind == ChannelKind::Email);
    if template.content.subject.is_none() && channels.iter().any(|channel| is_email(&channel)) {
        cx.error(&at, format!("an email needs a subject: add `subject` to template `{}`", template.id));
    }
}

/// Returns the topic of the step, or else of the journey. Checks that a marketing message has a topic and a purpose,
/// and that the topic allows the channels.
fn topic(
    document: &MessageDocument,
    channels: &[(DocumentPath, ChannelId)],
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<TopicId> {
    let taxonomy = cx.shared.names.taxonomy;
    let topic = document.topic.as_ref().or(cx.journey.topic.as_ref()).cloned();
    if let Some(own) = &document.topic {
        cx.reporter.check_document_reference(
            &path.field("topic"),
            DocumentKind::Topic,
            own.as_str(),
            taxonomy.topics.keys().map(TopicId::as_str),
        );
    }
    if cx.journey.category == Category::Marketing {
        if topic.is_none() {
            cx.error(path, "a marketing message needs a topic: add `topic` to the message or to the journey");
        }
        if cx.journey.purpose.is_none() {
            cx.error(path, "a marketing message needs a purpose: add `purpose` to its topic or to the journey");
        }
    }
    let known = topic.as_ref().and_then(|topic| taxonomy.topics.get(topic));
    for (at, id) in channels {
        if let Some(topic) = known.filter(|topic| !topic.channels.is_empty() && !topic.channels.contains(id)) {
            cx.error(
                at,
                format!(
                    "topic `{}` does not allow channel `{id}`: use one of the topic's channels, or a separate topic and \
                     purpose, because customers have not agreed to this channel",
                    topic.id
                ),
            );
        }
    }
    topic
}

/// Compiles `send_time`. Only marketing messages can wait for a better hour.
fn send_within(document: &MessageDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<CalendarSpan> {
    let SendTimeDocument::Optimise { within } = document.send_time.unwrap_or_default() else { return None };
    check_positive(Some(within), &path.join("send_time.optimise.within"), cx);
    if cx.journey.category != Category::Marketing {
        let message =
            "only marketing messages can wait for a better send time: set `category: marketing`, or remove `send_time`";
        cx.error(&path.field("send_time"), message);
    }
    Some(within)
}

fn advance(document: &MessageDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> MessageAdvance {
    match document.advance.clone().unwrap_or_default() {
        AdvanceDocument::OnAccepted => MessageAdvance::OnAccepted,
        AdvanceDocument::OnDecision => MessageAdvance::OnDecision,
        AdvanceDocument::OnDelivered { timeout } => {
            check_positive(Some(timeout), &path.join("advance.on_delivered.timeout"), cx);
            MessageAdvance::OnDelivered { timeout }
        }
    }
}

fn on_refusal(document: &OnRefusalDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> OnNotSent {
    match document {
        OnRefusalDocument::Defer => OnNotSent::Defer,
        OnRefusalDocument::Drop => OnNotSent::Drop,
        OnRefusalDocument::Alternate => OnNotSent::Alternate,
        OnRefusalDocument::Exit => OnNotSent::Exit,
        OnRefusalDocument::Goto(id) => OnNotSent::Goto(cx.target(id, path)),
    }
}
