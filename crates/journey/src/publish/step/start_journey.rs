//! `start_journey`: an event that the other journey enters by.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{JourneyId, StepId};
use baton_model::value::Value;
use baton_rules::{RuleDocument, RulePlace};

use crate::binding::Binding;
use crate::document::DocumentKind;
use crate::document::step::start_journey::{StartJourneyDocument, WaitDocument};
use crate::journey::{EventPattern, JOURNEY_STARTED, STARTED_JOURNEY};
use crate::publish::compile_context::CompileContext;
use crate::step::emit::Emit;
use crate::step::wait_for::{Condition, Edge, OnRepeat, WaitBranch, WaitFor};
use crate::step::{OnError, Step, StepIndex, StepKind, Target};
use crate::text::path::Path;

/// The property that tells the other journey's enrolments apart.
const KEY: &str = "key";

/// The other journey hears of it in the same decision. Where the event could not be made, the journey goes on after this time.
const HEARD_WITHIN: &str = "1m";

/// The event that starts the journey.
pub(crate) fn compile(document: &StartJourneyDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Emit> {
    let journey = &document.journey;
    let known = cx.shared.names.journeys.keys().map(JourneyId::as_str);
    if cx.reporter.document(&path.field("journey"), DocumentKind::Journey, journey.as_str(), known)
        && !cx.shared.started.contains(journey)
    {
        let message = format!("`{journey}` cannot be started by a step: set `entry: {{api: true}}` in that journey");
        cx.fault(&path.field("journey"), message);
    }
    if document.context.contains_key(STARTED_JOURNEY) {
        let message = format!(
            "the name `{STARTED_JOURNEY}` is reserved for the id of the started journey: choose a different name"
        );
        cx.fault(&path.field("context").field(STARTED_JOURNEY), message);
    }
    let mut context = document.context.clone();
    if let Some(key) = &document.key
        && context.insert(KEY.to_owned(), key.clone()).is_some()
    {
        cx.fault(&path.field("key"), format!("`{KEY}` is set both here and in `context`: remove one of them"));
    }
    if document.wait == WaitDocument::UntilExit && *journey == cx.journey.id {
        cx.fault(&path.field("wait"), "a journey cannot wait for its own exit: remove `wait`");
    }
    let mut properties = cx.bindings(&context, &path.field("context"))?;
    properties.insert(STARTED_JOURNEY.to_owned(), Binding::Literal(Value::from(journey.as_str())));
    Some(Emit { event: JOURNEY_STARTED.parse().expect("it is a name"), properties })
}

/// Adds what `wait: until_exit` means: a step that waits until the other journey has heard of it, and one until the customer is not in it.
/// Whoever does not get in passes both at once.
pub(crate) fn wait(
    steps: &mut Vec<Step>,
    index: usize,
    document: &StartJourneyDocument,
    cx: &mut CompileContext<'_>,
) -> Option<()> {
    let path = Path::root().field("steps").item(index).field("start_journey");
    let id = |what: &str| StepId::new(&format!("{}/{what}", steps[index].id)).ok();
    let begun = id("begun");
    let ended = id("ended");
    let taken = [&begun, &ended].into_iter().any(|id| id.as_ref().is_none_or(|id| cx.steps.contains_key(id)));
    if taken {
        cx.fault(
            &path.field("wait"),
            "`wait: until_exit` adds the steps `<id>/begun` and `<id>/ended`, whose ids would be too long or are \
             already in use: choose a different `id` for this step",
        );
    }
    let begun = begun?;
    let ended = ended?;
    let place = u16::try_from(steps.len()).ok()?;
    let first = Target::Step(StepIndex(place));
    let second = Target::Step(StepIndex(place + 1));
    let next = std::mem::replace(&mut steps[index].next, first);
    let journey = &document.journey;
    let heard = RuleDocument::Expr(format!("event.properties.{STARTED_JOURNEY} == {}", Value::from(journey.as_str())));
    let filter = Some(cx.rule(&heard, RulePlace::WHERE, &path)?);
    let event = JOURNEY_STARTED.parse().expect("it is a name");
    let gone = RuleDocument::Not(Box::new(RuleDocument::InJourney(journey.clone())));
    let gone = cx.rule(&gone, RulePlace::WAIT, &path)?;
    let heard = Condition::Event(EventPattern { event, filter, match_key: false });
    steps.push(waits_for(begun, heard, second, Some(HEARD_WITHIN.parse().expect("it is a duration"))));
    steps.push(waits_for(ended, Condition::When(gone), next, None));
    Some(())
}

/// A wait that goes on in the same way when its time is up.
fn waits_for(id: StepId, condition: Condition, then: Target, timeout: Option<CalendarSpan>) -> Step {
    let branch =
        WaitBranch { condition, then, capture: BTreeMap::new(), on_repeat: OnRepeat::Advance, edge: Edge::Level };
    let wait = WaitFor { branches: vec![branch], timeout, on_timeout: then, grace: None };
    Step { id, name: None, next: then, on_error: OnError::Exit, kind: StepKind::WaitFor(wait) }
}
