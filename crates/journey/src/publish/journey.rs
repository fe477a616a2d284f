//! Validates and compiles one journey: its top-level fields, exit rules and steps.

use baton_model::format::DataFormat;
use baton_model::language::{Language, TranslatedText};
use baton_model::reason::ReasonCode;
use baton_model::send::Category;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{PolicyId, PurposeId, TopicId};
use baton_rules::{Expression, HasReferences, ReferenceTarget, RuleSite};
use jiff::tz::TimeZone;
use std::collections::BTreeMap;

use crate::design::ExperimentDesigns;
use crate::digest::DocumentDigest;
use crate::document::journey::{
    COMPARED_MAX, EXITS_MAX, ExitMeaning, ExitRuleDocument, JourneyDocument, MAX_DEFER_DEFAULT, POLICIES_MAX,
    PRIORITY_DEFAULT, PRIORITY_MAX, SENSITIVE_MAX, STEPS_MAX,
};
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::DocumentErrors;
use crate::journey::{
    EnrolmentLimits, ExitRule, ExitTrigger, JOURNEY_PROPERTY, Journey, JourneyEntry, ReentryPolicy, ReentryRules,
    ValidityPeriod,
};
use crate::publish::compile_context::{CompileContext, ReportedError};
use crate::publish::pattern::{self, EventPatternDocument};
use crate::publish::{goal, graph, step};
use crate::text::path::DocumentPath;

mod entry;
mod running;

/// Compiles a journey. Returns `None` if it has errors.
pub(crate) fn compile(body: &JourneyDocument, cx: &mut CompileContext<'_>) -> Option<Journey> {
    let before = cx.error_count();
    let root = DocumentPath::root();
    cx.check_len(&root.field("steps"), body.steps.len(), "steps", STEPS_MAX);
    cx.check_at_most(&root.field("exit"), body.exit.len(), "exit rules", EXITS_MAX);
    if cx.error_count() > before {
        return None;
    }
    check_top_level_fields(body, cx);
    let holdout = goal::holdout(body, cx);
    let entry = entry::compile(body, cx);
    let running = running::compile(body, cx);
    let audience = cx.optional_rule(body.audience.as_ref(), RuleSite::ENTRY, &root.field("audience"));
    let exits: Vec<_> = body
        .exit
        .iter()
        .enumerate()
        .map(|(index, exit)| exit_rule(exit, &root.field("exit").item(index), cx))
        .collect();
    let goal = body.goal.as_ref().map(|goal| goal::compile(goal, cx).ok_or(ReportedError)).transpose();
    let timezone = timezone(body.timezone.as_deref(), &root.field("timezone"), cx);
    let steps = step::compile_all(&body.steps, cx);
    let steps = steps.filter(|_| cx.error_count() == before)?;
    graph::check(&steps, body.limits.max_visits.is_some(), cx);
    if cx.error_count() > before {
        return None;
    }
    let max_defer = body.max_defer.or_else(|| MAX_DEFER_DEFAULT.parse().ok())?;
    let entry = entry?;
    Some(Journey {
        id: body.id.clone(),
        owner: body.owner.clone(),
        category: body.category,
        topic: body.topic.clone(),
        purpose: body.purpose.clone(),
        priority: body.priority.unwrap_or(PRIORITY_DEFAULT).try_into().ok()?,
        reentry: reentry(body, &entry, cx),
        entry,
        audience: audience.ok()?,
        holdout,
        exits: exits.into_iter().collect::<Option<_>>()?,
        goal: goal.ok()?,
        compare: body.compare.clone(),
        budget: body.budget.filter(|_| body.category != Category::Transactional),
        why: why(body, cx),
        sensitive: body.sensitive.clone(),
        policies: body.policies.clone(),
        limits: EnrolmentLimits { max_visits: body.limits.max_visits, max_age: body.limits.max_age },
        valid: ValidityPeriod { from: body.valid.from, until: body.valid.until },
        timezone,
        max_defer,
        running,
        digest: DocumentDigest::default(),
        designs: ExperimentDesigns::default(),
        written_steps: body.steps.iter().map(|step| step.id.clone()).collect(),
        steps_without_next: body.steps.iter().filter(|step| step.next.is_none()).map(|step| step.id.clone()).collect(),
        steps,
    })
}

/// Checks the top-level fields other than rules.
fn check_top_level_fields(body: &JourneyDocument, cx: &mut CompileContext<'_>) {
    let root = DocumentPath::root();
    if let Some(priority) = body.priority.filter(|priority| !(0..=PRIORITY_MAX).contains(priority)) {
        cx.error(
            &root.field("priority"),
            format!("invalid priority `{priority}`: expected a number from 0 to {PRIORITY_MAX}"),
        );
    }
    check_names(body, cx);
    check_sensitive(body, cx);
    let spans = [
        ("reentry.min_interval", body.reentry.min_interval),
        ("limits.max_age", body.limits.max_age),
        ("max_defer", body.max_defer),
        ("goal.within", body.goal.as_ref().and_then(|goal| goal.within)),
    ];
    for (path, span) in spans {
        check_positive(span, &root.join(path), cx);
    }
    for (path, count) in
        [("limits.max_visits", body.limits.max_visits), ("reentry.max_concurrent", body.reentry.max_concurrent)]
    {
        if count == Some(0) {
            cx.error(&root.join(path), "a limit of 0 would block every customer: use 1 or more, or remove the field");
        }
    }
    if let (Some(from), Some(until)) = (body.valid.from, body.valid.until)
        && from.instant(&TimeZone::UTC) >= until.instant(&TimeZone::UTC)
    {
        cx.error(&root.join("valid.until"), "`until` must be later than `from`, or no customer could enter");
    }
}

fn check_sensitive(body: &JourneyDocument, cx: &mut CompileContext<'_>) {
    if body.sensitive.is_empty() {
        return;
    }
    let path = DocumentPath::root().field("sensitive");
    cx.check_at_most(&path, body.sensitive.len(), "properties", SENSITIVE_MAX);
    if body.entry.event.is_none() && body.entry.api != Some(true) {
        cx.error(&path, "only properties of an event can be sensitive: use `entry.event` or `entry.api`");
    }
    if body.steps.iter().any(|step| step.digest.is_some()) {
        cx.error(&path, "a digest cannot collect sensitive values: send them from a journey without a digest");
    }
    for (index, name) in body.sensitive.iter().enumerate() {
        let path = path.item(index);
        cx.check_word(&path, name);

        if name.contains('.') {
            cx.error(&path, format!("`{name}` is a path: write the name of a top-level property, such as `code`"));
        } else if is_in_key(body, name) || (name == JOURNEY_PROPERTY && body.entry.api == Some(true)) {
            cx.error(
                &path,
                format!("`{name}` identifies the enrolment, so it is shown: put the secret in another property"),
            );
        }
    }
}

/// Checks that no correlation key reads a sensitive property. Marking a property hides it from every journey that the
/// event triggers.
pub(super) fn check_sensitive_keys(documents: &[Document], errors: &mut DocumentErrors) {
    let journeys = || {
        documents.iter().filter_map(|document| match &document.body {
            DocumentBody::Journey(body) if body.entry.event.is_some() => Some((document, body)),
            _ => None,
        })
    };
    for (marking, marks) in journeys().filter(|(_, body)| !body.sensitive.is_empty()) {
        let shares_event =
            |body: &JourneyDocument| body.entry.events().iter().any(|event| marks.entry.events().contains(event));
        for (document, body) in journeys().filter(|(other, body)| other.id != marking.id && shares_event(body)) {
            if let Some(name) = marks.sensitive.iter().find(|name| is_in_key(body, name)) {
                let message = format!(
                    "journey `{}` marks `{name}` as sensitive, so all keys would be equal: use another property",
                    marking.id
                );
                super::reporter(document, errors).add(&DocumentPath::root().field("entry").field("key"), message);
            }
        }
    }
}

fn is_in_key(body: &JourneyDocument, property: &str) -> bool {
    let key = body.entry.key.as_ref().and_then(|key| Expression::compile(key, RuleSite::ENTRY).ok());
    key.iter()
        .flat_map(HasReferences::references)
        .any(|it| matches!(it.referent, ReferenceTarget::Property(name) if name == property))
}

fn why(body: &JourneyDocument, cx: &mut CompileContext<'_>) -> Option<TranslatedText> {
    let root = DocumentPath::root();
    cx.reporter.require_format(DataFormat::PASTED_EMAILS, &root, &["languages"]);
    let mut languages = BTreeMap::new();
    for (name, translation) in &body.languages {
        let path = root.field("languages").field(name);
        cx.check_word(&path.field("why"), &translation.why);
        match Language::new(name) {
            _ if body.why.is_none() => cx.error(&path, "there is nothing to translate: add `why` to the journey"),
            None => cx.error(&path, format!("invalid language `{name}`: expected a code such as `de` or `fr-CA`")),
            Some(language) if languages.contains_key(&language) => {
                cx.error(&path, format!("the language `{language}` is listed twice: remove one of them"));
            }
            Some(language) => drop(languages.insert(language, translation.why.clone())),
        }
    }
    let original = body.why.clone()?;
    cx.check_word(&root.field("why"), &original);
    Some(TranslatedText { original, languages })
}

/// Checks that the documents which the top-level fields refer to exist.
fn check_names(body: &JourneyDocument, cx: &mut CompileContext<'_>) {
    let root = DocumentPath::root();
    let taxonomy = cx.shared.names.taxonomy;
    if let Some(topic) = &body.topic {
        let known = taxonomy.topics.keys().map(TopicId::as_str);
        cx.reporter.check_document_reference(&root.field("topic"), DocumentKind::Topic, topic.as_str(), known);
    }
    if let Some(purpose) = &body.purpose {
        let path = root.field("purpose");

        cx.reporter.check_document_reference(
            &path,
            DocumentKind::Purpose,
            purpose.as_str(),
            taxonomy.purposes.keys().map(PurposeId::as_str),
        );

        if body.category != Category::Marketing {
            let message = "only marketing journeys check consent: set `category: marketing`, or remove `purpose`";
            cx.error(&path, message);
        }
    }
    cx.check_at_most(&root.field("compare"), body.compare.len(), "segments", COMPARED_MAX);
    for (index, segment) in body.compare.iter().enumerate() {
        let path = root.field("compare").item(index);
        if cx.check_segment(segment, &path) && body.compare[..index].contains(segment) {
            cx.error(&path, format!("segment `{segment}` is listed twice: remove the duplicate"));
        }
    }
    cx.check_at_most(&root.field("policies"), body.policies.len(), "policies", POLICIES_MAX);
    let policies = cx.shared.policies;
    for (index, policy) in body.policies.iter().enumerate() {
        let path = root.field("policies").item(index);
        cx.reporter.check_document_reference(
            &path,
            DocumentKind::Policy,
            policy.as_str(),
            policies.iter().map(PolicyId::as_str),
        );
    }
}

/// Reports a duration that is not positive.
pub(crate) fn check_positive(span: Option<CalendarSpan>, path: &DocumentPath, cx: &mut CompileContext<'_>) {
    if let Some(span) = span.filter(|span| !span.is_positive()) {
        cx.error(path, format!("invalid duration `{}`: expected a positive duration such as `1d`", span.short_form()));
    }
}

/// Resolves the name of a time zone.
pub(crate) fn timezone(name: Option<&str>, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<TimeZone> {
    let name = name?;
    let zone = baton_model::time::zone(name);
    if zone.is_none() {
        cx.error(path, format!("unknown time zone `{name}`: expected an IANA name such as `Europe/Berlin`"));
    }
    zone
}

fn reentry(body: &JourneyDocument, entry: &JourneyEntry, cx: &CompileContext<'_>) -> ReentryRules {
    let reentry = &body.reentry;
    ReentryRules {
        policy: if entry.broadcast().is_some() { ReentryPolicy::Never } else { reentry.policy },
        min_interval: reentry.min_interval,
        max_concurrent: reentry.max_concurrent,
        on_duplicate_key: cx
            .reporter
            .tree
            .find(&DocumentPath::root().join("reentry.on_duplicate_key"))
            .map(|_| reentry.on_duplicate_key),
        is_default: cx.reporter.tree.get("reentry").is_none(),
    }
}

fn exit_rule(exit: &ExitRuleDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<ExitRule> {
    if let Some(reason) = &exit.reason {
        cx.check_word(&path.field("reason"), reason);
    }
    let goal = exit.meaning == Some(ExitMeaning::Goal);
    let (trigger, name) = match (&exit.event, &exit.when) {
        (Some(event), None) => {
            let pattern = EventPatternDocument { event, filter: exit.filter.as_ref(), matching: exit.matching, path };
            (ExitTrigger::Event(pattern::compile(&pattern, cx)?), event.as_str())
        }
        (None, Some(_)) if exit.filter.is_some() || exit.matching.is_some() => {
            cx.error(
                path,
                "`where` and `match` can only be used with `event`: use `event`, or move the whole condition into \
                 `when`",
            );
            return None;
        }
        (None, Some(when)) => {
            let rule = cx.rule(when, RuleSite::WAIT, &path.field("when"))?;
            (ExitTrigger::When(rule), ReasonCode::ExitRule.as_str())
        }
        (None, None) | (Some(_), Some(_)) => {
            cx.error(path, "an exit rule needs exactly one of `event` or `when`");
            return None;
        }
    };
    let reason = exit.reason.as_deref().unwrap_or(if goal { "goal" } else { name });
    Some(ExitRule { trigger, reason: reason.to_owned(), goal })
}
