//! Compiles a `start_journey` step into a step that emits the other journey's entry event.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{JourneyId, StepId};
use baton_model::value::Value;
use baton_rules::{RuleDocument, RuleSite};

use crate::binding::ValueBinding;
use crate::document::DocumentKind;
use crate::document::step::start_journey::{StartJourneyDocument, StartJourneyWaitDocument};
use crate::journey::{EventPattern, JOURNEY_PROPERTY, JOURNEY_STARTED};
use crate::publish::compile_context::CompileContext;
use crate::step::emit::EmitStep;
use crate::step::wait_for::{OnRepeat, WaitBranch, WaitCondition, WaitEdge, WaitForStep};
use crate::step::{JourneyStep, OnStepError, StepIndex, StepKind, StepTarget};
use crate::text::path::DocumentPath;

/// The event property that carries the other journey's correlation key.
const KEY: &str = "key";

/// How long to wait for the start event if it could not be emitted. Normally it arrives within the same decision.
const START_TIMEOUT: &str = "1m";

/// Compiles the event that starts the other journey.
pub(crate) fn compile(
    document: &StartJourneyDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<EmitStep> {
    let journey = &document.journey;
    let known = cx.shared.names.journeys.keys().map(JourneyId::as_str);
    if cx.reporter.check_document_reference(&path.field("journey"), DocumentKind::Journey, journey.as_str(), known)
        && !cx.shared.api_journeys.contains(journey)
    {
        let message = format!("`{journey}` cannot be started by a step: set `entry: {{api: true}}` in that journey");
        cx.error(&path.field("journey"), message);
    }
    if document.context.contains_key(JOURNEY_PROPERTY) {
        let message = format!(
            "the name `{JOURNEY_PROPERTY}` is reserved for the id of the started journey: choose a different name"
        );
        cx.error(&path.field("context").field(JOURNEY_PROPERTY), message);
    }
    let mut context = document.context.clone();
    if let Some(key) = &document.key
        && context.insert(KEY.to_owned(), key.clone()).is_some()
    {
        cx.error(&path.field("key"), format!("`{KEY}` is set both here and in `context`: remove one of them"));
    }
    if document.wait == StartJourneyWaitDocument::UntilExit && *journey == cx.journey.id {
        cx.error(&path.field("wait"), "a journey cannot wait for its own exit: remove `wait`");
    }
    let mut properties = cx.bindings(&context, &path.field("context"))?;
    properties.insert(JOURNEY_PROPERTY.to_owned(), ValueBinding::Literal(Value::from(journey.as_str())));
    Some(EmitStep { event: JOURNEY_STARTED.parse().expect("the built-in name is valid"), properties })
}

/// Implements `wait: until_exit` by adding two steps: one waits for the start event, and the other until the customer
/// is no longer in the other journey. A customer who does not enter passes both immediately.
pub(crate) fn add_wait_steps(
    steps: &mut Vec<JourneyStep>,
    index: usize,
    document: &StartJourneyDocument,
    cx: &mut CompileContext<'_>,
) -> Option<()> {
    let path = DocumentPath::root().field("steps").item(index).field("start_journey");
    let id = |what: &str| StepId::new(&format!("{}/{what}", steps[index].id)).ok();
    let begun = id("begun");
    let ended = id("ended");
    let taken = [&begun, &ended].into_iter().any(|id| id.as_ref().is_none_or(|id| cx.steps.contains_key(id)));
    if taken {
        cx.error(
            &path.field("wait"),
            "`wait: until_exit` adds the steps `<id>/begun` and `<id>/ended`, whose ids would be too long or are \
             already in use: choose a different `id` for this step",
        );
    }
    let begun = begun?;
    let ended = ended?;
    let first_index = u16::try_from(steps.len()).ok()?;
    let first = StepTarget::Step(StepIndex(first_index));
    let second = StepTarget::Step(StepIndex(first_index + 1));
    let next = std::mem::replace(&mut steps[index].next, first);
    let journey = &document.journey;
    let started =
        RuleDocument::Expr(format!("event.properties.{JOURNEY_PROPERTY} == {}", Value::from(journey.as_str())));
    let filter = Some(cx.rule(&started, RuleSite::WHERE, &path)?);
    let event = JOURNEY_STARTED.parse().expect("the built-in name is valid");
    let exited = RuleDocument::Not(Box::new(RuleDocument::InJourney(journey.clone())));
    let exited = cx.rule(&exited, RuleSite::WAIT, &path)?;
    let started = WaitCondition::Event(EventPattern { event, filter, match_key: false });
    steps.push(wait_step(begun, started, second, Some(START_TIMEOUT.parse().expect("the built-in duration is valid"))));
    steps.push(wait_step(ended, WaitCondition::When(exited), next, None));
    Some(())
}

/// Creates a wait step that continues at `then`, whether its condition is met or it times out.
fn wait_step(id: StepId, condition: WaitCondition, then: StepTarget, timeout: Option<CalendarSpan>) -> JourneyStep {
    let branch =
        WaitBranch { condition, then, capture: BTreeMap::new(), on_repeat: OnRepeat::Advance, edge: WaitEdge::Level };
    let wait = WaitForStep { branches: vec![branch], timeout, on_timeout: then, grace: None };
    JourneyStep { id, name: None, next: then, on_error: OnStepError::Exit, kind: StepKind::WaitFor(wait) }
}
