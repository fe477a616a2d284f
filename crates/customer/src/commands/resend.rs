//! Lets an operator resend an accepted message, or retry a failed one. Either creates a new send of the same step,
//! rendered from the original entry event and context.

use std::sync::Arc;

use baton_governance::{ChannelStrategy, EnrolmentData, MessageLookup, Provenance, SendLedger};
use baton_journey::document::DocumentKind;
use baton_journey::step::StepKind;
use baton_journey::step::call::CALL_CHANNEL;
use baton_journey::template::Template;
use baton_journey::text::path::DocumentPath;
use baton_model::decision::DecisionCause;
use baton_model::event::EventKind;
use baton_model::event::EventOrigin;
use baton_model::history::{HistorySource, StoredEvent};
use baton_model::ids::SendId;
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::sensitive::placeholders;

use baton_model::text_id::Owner;

use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::unsigned::is_country;
use crate::{CommandResponse, HistoryInput};

/// The operator who requests the resend, and their reason.
#[derive(Debug, Clone)]
pub(crate) struct ResendArgs {
    pub by: Owner,
    pub reason: String,
}

/// Sends a copy of `send` with the id `new_send`, which is a retry if that id is [`SendId::retry`]. It is idempotent.
pub(super) fn run(
    turn: &mut Turn<'_>,
    send: SendId,
    new_send: SendId,
    enrolment_data: Option<EnrolmentData>,
    request: &ResendArgs,
) -> Result<CommandResponse, AbortReason> {
    if turn.state.ledger.get(new_send).is_some() {
        return Err(AbortReason::NoChange);
    }
    let Some(original) = turn.state.ledger.get(send) else {
        return Err(AbortReason::Unknown);
    };
    if original.kind.is_reply() {
        return Err(AbortReason::Refused(
            "the message is an agent's reply: write a new one in the conversation".to_owned(),
        ));
    }
    let is_retry = new_send == send.retry();
    if is_retry { check_retry(turn, &original) } else { check_resend(turn, &original) }
        .map_err(AbortReason::Refused)?;
    if turn.state.ledger.pending().len() >= SendLedger::PENDING_MAX {
        let why = format!("the customer already has {} pending messages: try again later", SendLedger::PENDING_MAX);
        return Err(AbortReason::Refused(why));
    }
    let Some(enrolment_data) = enrolment_data else {
        let why = "cannot render the message again: its enrolment has ended and its context is no longer stored";
        return Err(AbortReason::Refused(why.to_owned()));
    };
    let journey = turn.current.journeys.get(&original.kind.journey);
    let is_sensitive =
        |name: &&str| journey.is_some_and(|journey| journey.sensitive.iter().any(|marked| marked == name));
    if let Some(name) = placeholders(enrolment_data.context()).find(is_sensitive) {
        let why = format!("cannot render the message again: `{name}` is sensitive and is not kept; send a new message");
        return Err(AbortReason::Refused(why));
    }
    if enrolment_data.size_bytes() > turn.state.remaining_bytes() {
        let why = "cannot render the message again: the customer's stored state has reached its size limit";
        return Err(AbortReason::Refused(why.to_owned()));
    }
    fire_timers::fire_due(turn);
    let ResendArgs { by, reason } = request.clone();
    let detail = if is_retry { format!("retried by {by}") } else { format!("sent again by {by}: {reason}") };
    turn.open_input(
        DecisionCause::Operator(by.as_str().to_owned()),
        HistoryInput::Resent { send, new_send, enrolment_data: enrolment_data.clone(), by, reason },
    );
    let enrolment_data =
        EnrolmentData { event: with_corrected_address(turn, &original, &enrolment_data.event), ..enrolment_data };
    let version = turn.current.version;
    let decided = turn.govern(|ledger, policy_context, _| {
        if is_retry {
            baton_governance::retry_failed(&original, version, enrolment_data, &detail, ledger, policy_context)
        } else {
            baton_governance::resend(send, new_send, enrolment_data, &detail, ledger, policy_context)
        }
    });
    turn.record_send_decisions(decided);
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}

/// Returns the entry event for a resend, without the event's own address if that has been corrected since. A correction
/// by support always counts. One by an `identify` counts unless the message failed for a reason unrelated to its
/// address.
pub(super) fn with_corrected_address(
    turn: &Turn<'_>,
    send: &OutboundMessage,
    event: &Arc<StoredEvent>,
) -> Arc<StoredEvent> {
    let mut provenance = Provenance::from_event(event);
    let profile = &turn.state.profile;
    let channel = turn.current.taxonomy.channels.get(&send.kind.channel);
    let channel = channel.filter(|channel| !provenance.is_guest() && provenance.overrides_address(channel, profile));
    let Some(name) = channel.and_then(|channel| channel.address_trait()) else { return Arc::clone(event) };
    let stated_at = profile.trait_times.others.get(name).or(profile.trait_times.most);
    let may_be_wrong = !matches!(send.state, SendState::Dead { .. } | SendState::RenderError { .. });
    let by_support = format!("correct {name}:");
    let is_correction = |other: &Arc<StoredEvent>| {
        let is_later = (other.received_at, other.number) > (event.received_at, event.number);
        let is_by_support =
            other.origin() == EventOrigin::Support && other.message_id.as_str().starts_with(&by_support);
        other.kind == EventKind::Identify
            && is_later
            && (is_by_support || (may_be_wrong && Some(other.occurred_at) == stated_at))
    };
    if turn.log.events().all().any(is_correction) {
        provenance.traits.retain(|known, _| known != name && !(name == "phone" && is_country(known)));
    }
    provenance.attach(event)
}

/// Fails with an explanation if the message cannot be retried. The customer must not get it twice, on any channel.
fn check_retry(turn: &Turn<'_>, send: &OutboundMessage) -> Result<(), String> {
    let ledger = &turn.state.ledger;
    let kind = &send.kind;
    let may_arrive = |send: &OutboundMessage| send.may_arrive() || ledger.unknown().contains_key(&send.id);
    // A retry that a check has refused can be retried too: its cause may have been fixed since.
    let is_retry = ledger.is_resend_or_retry(send.id) && !ledger.is_resend(send.id);
    if may_arrive(send) || !(send.state.is_failure() || send.state.is_suppressed() || is_retry) {
        return Err("cannot retry the message: it may have been delivered".to_owned());
    }
    if !turn.current.journeys.contains_key(&kind.journey) {
        let journey = &kind.journey;
        return Err(format!("cannot retry the message: journey `{journey}` was deleted; publish it again first"));
    }
    if turn.current.is_cancelled(&kind.journey) {
        return Err(format!("cannot retry the message: broadcast `{}` was cancelled; resume it first", kind.journey));
    }
    let message = turn.messages.message(turn.current.version, &kind.journey, &kind.step);
    let Some(message) = message.filter(|message| message.channels.contains(&kind.channel)) else {
        let step = &kind.step;
        let channel = &kind.channel;
        return Err(format!("cannot retry the message: step `{step}` no longer sends on channel `{channel}`"));
    };
    if kind.channel.as_str() == CALL_CHANNEL {
        return Err("cannot retry a call to a service: only messages can be retried".to_owned());
    }
    let replaces =
        |other: &OutboundMessage| other.kind.channel == kind.channel || message.strategy != ChannelStrategy::All;
    let mut others = ledger.visit_sends_and_resends(send.enrolment, &kind.step, send.visit).filter(replaces);
    others.find(may_arrive).map_or(Ok(()), |OutboundMessage { id, kind, state, .. }| {
        Err(format!("cannot retry the message: its copy {id} on channel `{}` is {}", kind.channel, state.name()))
    })
}

/// Fails with an explanation if the message cannot be resent.
fn check_resend(turn: &Turn<'_>, send: &OutboundMessage) -> Result<(), String> {
    if let SendState::Dead { .. } = send.state {
        return Err("the message is dead: retry it instead, which keeps its id".to_owned());
    }
    if send.state.is_failure() {
        return Err(format!("the message's state is {}: fix the cause, then use `baton message retry`", send.state));
    }
    if !matches!(send.state, SendState::Accepted { .. } | SendState::Unknown { .. }) {
        return Err(format!("the message's state is {}: only accepted messages can be resent", send.state));
    }
    let ledger = &turn.state.ledger;
    if let Some(other) = ledger.pending().find(|other| ledger.original(other.id) == ledger.original(send.id)) {
        return Err(format!("the message is already being resent as {}", other.id));
    }
    let definitions = turn.environment.library.version(send.kind.version);
    let journey = definitions.and_then(|definitions| definitions.journeys.get(&send.kind.journey));
    match journey.and_then(|journey| journey.find(&send.kind.step)).map(|(_, step)| &step.kind) {
        Some(StepKind::Message(_)) => deleted_document(turn, send).map_or(Ok(()), |name| {
            Err(format!("cannot resend the message: it uses {name}, which was deleted; publish that again first"))
        }),
        Some(_) => Err("cannot resend a call to a service: only messages can be resent".to_owned()),
        None => Err("cannot resend the message: its version is no longer available".to_owned()),
    }
}

/// Returns the name of a document that the message depends on, and that has been deleted. Without it, a guard or a
/// policy would not be enforced.
pub(super) fn deleted_document(turn: &Turn<'_>, send: &OutboundMessage) -> Option<String> {
    let current = &turn.current;
    let earlier = turn.environment.library.version(send.kind.version)?;
    let journey = earlier.journeys.get(&send.kind.journey)?;
    let (index, step) = journey.find(&send.kind.step)?;
    let StepKind::Message(_) = &step.kind else { return None };
    // Without a segment, a live enrolment may also have taken the wrong branch, or missed its exit.
    let is_live = !send.is_final()
        && !turn.state.ledger.is_resend_or_retry(send.id)
        && send.kind.category != Category::Transactional;
    let scope = if is_live { DocumentPath::root() } else { DocumentPath::root().field("steps").item(index.0.into()) };
    let name = (DocumentKind::Journey, journey.id.to_string());
    let segment = earlier.references.referenced_documents(&name).find_map(|(location, (kind, id))| {
        let is_deleted = kind == DocumentKind::Segment && !current.contains(kind, &id) && earlier.contains(kind, &id);
        (is_deleted && location.path.is_within(&scope)).then_some(id)
    });
    let policy = journey.policies.iter().find(|id| !current.policies.contains_key(*id));
    let mut lookups = turn.environment.library.template(&send.kind).into_iter().flat_map(Template::lookups);
    let catalog = lookups.find(|(_, id)| !current.catalogs.contains_key(*id));
    let channel = Some(&send.kind.channel).filter(|id| !current.taxonomy.channels.contains_key(*id));
    (segment.map(|id| format!("Segment/{id}")))
        .or(policy.map(|id| format!("Policy/{id}")))
        .or(catalog.map(|(_, id)| format!("Catalog/{id}")))
        .or(channel.map(|id| format!("Channel/{id}")))
}
