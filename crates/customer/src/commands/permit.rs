//! Handles requests for a *permit*, which allows one attempt to deliver a send and has the data needed to render it. A
//! *guard* is a condition that a message step checks before each attempt. A *guest* is a recipient other than the
//! customer.

pub(crate) mod addresses;
pub(crate) mod correction;
pub(crate) mod own_items;

use std::sync::Arc;

use baton_governance::{AttemptId, EnrolmentData, PermitVerdict, Provenance, StepValues};
use baton_journey::step::StepKind;
use baton_journey::step::message::MessageStep;
use baton_journey::template::Template;
use baton_model::budget::BudgetCharge;
use baton_model::decision::DecisionCause;
use baton_model::history::StoredEvent;
use baton_model::ids::{Epoch, SendId};
use baton_model::language::Language;
use baton_model::money::Money;
use baton_model::profile::{Consent, Device};
use baton_model::queue::DeliveryRoute;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::taxonomy::ChannelKind;
use baton_model::tracking::Tracking;
use baton_model::value::{Fields, Value};

use self::addresses::{other_recipient, with_trusted_addresses};
use self::own_items::add_own_items;
use super::resend::deleted_document;
use crate::response::RevealedFields;

use crate::phases::exits::{self, EnrolmentExit};
use crate::phases::{fire_timers, pass};
use crate::steps::call;
use crate::stimulus::Stimulus;
use crate::turn::evaluate::EvaluationView;
use crate::turn::{AbortReason, Turn};
use crate::{
    CommandResponse, DecisionEnvironment, DeliveryPermit, DeliveryPlan, Enrolment, HistoryInput, HttpCall,
    PermitResponse, invariants,
};

/// Grants or refuses a permit. Requests from another epoch (one leader's period of serving the shard) are ignored.
pub(super) fn run(turn: &mut Turn<'_>, send: SendId, epoch: Epoch) -> Result<CommandResponse, AbortReason> {
    if epoch != turn.environment.epoch || turn.state.ledger.get(send).is_none() {
        return Err(AbortReason::Unknown);
    }
    fire_timers::fire_due(turn);
    turn.open_input(DecisionCause::Permit(send), HistoryInput::Permit { send, epoch });
    correction::apply(turn, send);
    let outdated =
        turn.state.ledger.pending().find(|pending| pending.id == send && pending.kind.version < turn.current.version);
    if let Some(name) = outdated.and_then(|pending| deleted_document(turn, pending)) {
        // A send can outlive a document that it uses: an operator may retry a failed send after the deletion, and an
        // enrolment or a retry may begin while the document is being deleted.
        let reason = Reason::new(ReasonCode::WorkflowChanged, format!("it uses {name}, which was deleted"));
        cancel(turn, send, &reason);
        pass::react(turn, Stimulus::FactsChanged);
        return Ok(CommandResponse::Permit(PermitResponse::Refused(reason)));
    }
    let enrolment_data = enrolment_data(turn, send);
    let preview = preview_for_checks(turn, send);
    let values = StepValues {
        context: enrolment_data.as_ref().map(EnrolmentData::context),
        vars: preview.as_ref().filter(|preview| !preview.lacks_items).map(|preview| &preview.vars),
        lacks_recipient: preview
            .as_ref()
            .is_some_and(|preview| !preview.is_to_customer() && preview.address.is_empty()),
    };
    let before = Arc::clone(&turn.state.ledger);
    let permit = turn.govern(|ledger, policy_context, budget| {
        baton_governance::permit(send, values, ledger, policy_context, budget)
    });
    // `turn.budget` limits the work of evaluating expressions in one decision.
    let failures = turn.budget.failures();
    let mut response = match permit.verdict {
        PermitVerdict::Granted { attempt, is_at_most_once, deadline } => {
            if let Some(granted) = turn.state.ledger.pending().find(|pending| pending.id == send) {
                invariants::permit_respects_opt_outs(&granted.kind, &turn.state.profile, &turn.current.taxonomy);
            }
            let mut response = prepare_permit(turn, send, enrolment_data.as_ref(), attempt, is_at_most_once);
            if let PermitResponse::Given(permitted) = &mut response {
                permitted.deadline = deadline;
            }
            response
        }
        PermitVerdict::Refused { reason, .. } => PermitResponse::Refused(reason),
        PermitVerdict::Gone => PermitResponse::Gone,
    };
    if let (PermitResponse::Given(permitted), Some(enrolment_data)) = (&mut response, &enrolment_data) {
        permitted.revealed = revealed_fields(turn, permitted, enrolment_data);
    }
    if turn.budget.failures() == failures {
        turn.record_send_decisions(permit.decision);
    } else if let Some(OutboundMessage { enrolment, .. }) = before.get(send) {
        // A variable was too expensive to evaluate, so the permit is revoked.
        let reason = EnrolmentExit::too_expensive().reason;
        turn.state.ledger = before;
        if !turn.state.ledger.is_resend_or_retry(send) {
            exits::exit(turn, enrolment, EnrolmentExit::too_expensive());
        }
        cancel(turn, send, &reason);
        response = PermitResponse::Refused(reason);
    }
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Permit(response))
}

/// Evaluates a permit's variables with the real values of the event's sensitive properties, which otherwise appear as
/// placeholders. Returns `None` if there are none. Also returns `None` where the values could end up in storage: for an
/// inbox message, and for an HTTP call, whose stored response may echo them.
fn revealed_fields(
    turn: &mut Turn<'_>,
    permitted: &DeliveryPermit,
    enrolment_data: &EnrolmentData,
) -> Option<Box<RevealedFields>> {
    let values = Provenance::from_event(&enrolment_data.event).sensitive;
    if values.0.is_empty()
        || permitted.call.is_some()
        || turn.current.taxonomy.channels.get(&permitted.channel)?.kind == ChannelKind::Inbox
    {
        return None;
    }
    let event = StoredEvent {
        properties: values.reveal(&enrolment_data.event.properties),
        ..StoredEvent::clone(&enrolment_data.event)
    };
    let enrolment_data = EnrolmentData {
        event: Arc::new(event),
        context: enrolment_data.context.as_ref().map(|context| values.reveal(context)),
    };
    let PermitResponse::Given(revealed) =
        prepare_permit(turn, permitted.send, Some(&enrolment_data), permitted.attempt, false)
    else {
        return None;
    };
    Some(Box::new(RevealedFields { values, event: revealed.event, context: revealed.context, vars: revealed.vars }))
}

/// What a permit would contain, if the checks of its step need that.
fn preview_for_checks(turn: &mut Turn<'_>, send: SendId) -> Option<DeliveryPermit> {
    let (message, _) = step_and_template(turn, send)?;
    let is_needed = message.to.is_some() || message.guard.as_ref().is_some_and(|guard| guard.reads().vars);
    is_needed.then(|| preview_permit(turn, send))?
}

/// Returns whether the step's guard is false. A guard that reads the template's `vars` is not evaluated, because they
/// may include catalog items that have not been fetched yet.
pub(crate) fn is_guard_false(turn: &mut Turn<'_>, send: SendId) -> bool {
    let guard = step_and_template(turn, send)
        .and_then(|(message, _)| message.guard.as_ref())
        .filter(|guard| !guard.reads().vars);
    guard.is_some_and(|guard| {
        let enrolment_data = enrolment_data(turn, send);
        !turn
            .evaluate(
                guard,
                EvaluationView {
                    context: enrolment_data.as_ref().map(EnrolmentData::context),
                    ..EvaluationView::default()
                },
            )
            .value
    })
}

fn step_and_template<'t>(turn: &Turn<'t>, send: SendId) -> Option<(&'t MessageStep, &'t Template)> {
    let kind = &turn.state.ledger.pending().find(|pending| pending.id == send)?.kind;
    let library = turn.environment.library;
    library.message_step(kind.version, &kind.journey, &kind.step).zip(library.template(kind))
}

/// Cancels one send, and not its enrolment.
fn cancel(turn: &mut Turn<'_>, send: SendId, reason: &Reason) {
    let decided = turn.govern(|ledger, policy_context, _| {
        baton_governance::cancel_where(|pending| pending.id == send, reason, ledger, policy_context)
    });
    turn.record_send_decisions(decided);
}

/// Returns the entry event and context that a message is rendered from. A *detached* send, such as a resend, has its
/// own copy, and other sends use their enrolment's.
pub(super) fn enrolment_data(turn: &Turn<'_>, send: SendId) -> Option<EnrolmentData> {
    if let Some(resend) = turn.state.ledger.detached().get(&send) {
        return resend.enrolment_data.clone();
    }
    turn.enrolment(turn.state.ledger.get(send)?.enrolment).map(Enrolment::render_data)
}

/// Returns what a permit would contain now, without checking whether the send may go out.
pub(crate) fn preview_permit(turn: &mut Turn<'_>, send: SendId) -> Option<DeliveryPermit> {
    let attempt = AttemptId { epoch: turn.environment.epoch, number: 1, failed: 0 };
    let enrolment_data = enrolment_data(turn, send);
    match prepare_permit(turn, send, enrolment_data.as_ref(), attempt, false) {
        PermitResponse::Given(permitted) => Some(*permitted),
        PermitResponse::Refused(_) | PermitResponse::Gone => None,
    }
}

/// Returns a send's route and deadline, or `None` if it certainly gets no permit now.
pub(crate) fn plan(turn: &mut Turn<'_>, id: SendId) -> Option<DeliveryPlan> {
    correction::apply(turn, id);
    let send = turn.state.ledger.get(id).filter(|_| !turn.is_parked())?;
    let deadline = turn.govern(|_, policy_context, _| baton_governance::permit_deadline(&send, policy_context));
    let deadline = deadline.filter(|deadline| turn.at <= *deadline)?;
    let providers = providers(turn, &send);
    let device = device(turn, &send);
    let category = send.kind.category;
    let channel = send.kind.channel.clone();
    let route = DeliveryRoute {
        category,
        channel,
        journey: Some(send.kind.journey.clone()),
        providers,
        platform: device.map(|(_, device)| device.kind),
        was_rejected_temporarily: false,
        avoided: None,
    };
    Some(DeliveryPlan { route, deadline, lacks_items: lacks_items(turn, &send) })
}

/// The providers that the step names, else those of the channel's document.
fn providers(turn: &Turn<'_>, send: &OutboundMessage) -> Vec<String> {
    let journey =
        turn.environment.library.version(send.kind.version).and_then(|it| it.journeys.get(&send.kind.journey));
    let channel = turn.current.taxonomy.channels.get(&send.kind.channel);
    match journey.and_then(|journey| journey.find(&send.kind.step)).map(|(_, step)| &step.kind) {
        Some(StepKind::Message(message)) if !message.providers.is_empty() => message.providers.clone(),
        _ => channel.map_or_default(|channel| channel.providers.clone()),
    }
}

/// The token and the device of a push message.
fn device(turn: &mut Turn<'_>, send: &OutboundMessage) -> Option<(String, Device)> {
    if turn.state.profile.devices.is_empty() {
        return None;
    }
    turn.govern(|ledger, policy_context, _| {
        baton_governance::target_device(send, ledger, policy_context)
            .map(|(token, device)| (token.to_owned(), device.clone()))
    })
}

/// Returns whether the template needs catalog items or attachments that have not been fetched yet.
fn lacks_items(turn: &Turn<'_>, send: &OutboundMessage) -> bool {
    let template = turn.environment.library.template(&send.kind);
    template.is_some_and(|template| template.has_items() || !template.content.email.attachments.is_empty())
        && !turn.state.ledger.contents().items.contains_key(&send.id)
}

/// Builds a permit, without letting untrusted values determine its addresses.
fn prepare_permit(
    turn: &mut Turn<'_>,
    id: SendId,
    enrolment_data: Option<&EnrolmentData>,
    attempt: AttemptId,
    is_at_most_once: bool,
) -> PermitResponse {
    with_trusted_addresses(turn, step_and_template(turn, id), enrolment_data, |turn, enrolment_data| {
        assemble(turn, id, enrolment_data, attempt, is_at_most_once)
    })
}

fn assemble(
    turn: &mut Turn<'_>,
    id: SendId,
    enrolment_data: Option<&EnrolmentData>,
    attempt: AttemptId,
    is_at_most_once: bool,
) -> PermitResponse {
    let Some(send) = turn.state.ledger.get(id) else {
        return PermitResponse::Gone;
    };
    let provenance = addresses::provenance(turn, &send, enrolment_data);
    let library = turn.environment.library;
    let journey = library.version(send.kind.version).and_then(|own| own.journeys.get(&send.kind.journey)).cloned();
    let definitions = library.version(send.kind.template_version());
    let template = definitions.and_then(|definitions| definitions.templates.get(&send.kind.template));
    let defaults = template.map_or_default(defaults);
    let items = turn.state.ledger.contents().items.get(&id).cloned();
    let lacks_items = lacks_items(turn, &send);
    let consent = |tracking: &&Tracking| turn.state.profile.consents.get(&tracking.consent).map(|stated| stated.value);
    let tracking = template.and_then(|template| template.tracking.as_ref());
    let tracking = tracking
        .filter(|tracking| {
            !provenance.is_guest() && send.kind.is_to_customer() && consent(tracking) == Some(Consent::Granted)
        })
        .cloned();
    if journey.is_none() && !send.kind.is_reply() {
        return PermitResponse::Refused(Reason::new(
            ReasonCode::Internal,
            "the message's version is no longer available",
        ));
    }
    let step = journey.as_ref().and_then(|journey| journey.find(&send.kind.step)).map(|(_, step)| &step.kind);
    let mut vars = defaults;
    let mut other = None;
    if let Some(StepKind::Message(message)) = step {
        let view = EvaluationView {
            journey: journey.as_deref(),
            provenance: Some(&provenance),
            context: enrolment_data.map(EnrolmentData::context),
            ..EvaluationView::default()
        };
        vars.extend(variables(turn, message, view));
        other = other_recipient(turn, message, view);
    }
    if let Some(items) = items {
        vars.extend(items.to_fields());
    } else if let Some((definitions, template)) = definitions.zip(template).filter(|_| !provenance.is_guest()) {
        add_own_items(turn, definitions, template, &mut vars);
    }
    let call = match step {
        Some(StepKind::Call(call)) => {
            journey.as_ref().map(|journey| call::request(turn, call, journey, send.enrolment))
        }
        _ => None,
    };
    let providers = providers(turn, &send);
    let (token, device) = device(turn, &send).unzip();
    let channel = turn.current.taxonomy.channels.get(&send.kind.channel);
    let address = other
        .or(token)
        .or_else(|| Some(provenance.address(channel?, &turn.state.profile)?.into_owned()))
        .unwrap_or_default();
    let contents = PermitContents {
        attempt,
        is_at_most_once,
        address,
        device,
        providers,
        enrolment_data: enrolment_data.cloned(),
        vars,
        lacks_items,
        tracking,
        call,
    };
    PermitResponse::Given(Box::new(build_permit(turn, &send, contents, provenance)))
}

/// The fields of a permit that are not copied from the send or the profile.
struct PermitContents {
    attempt: AttemptId,
    is_at_most_once: bool,
    address: String,
    device: Option<Device>,
    providers: Vec<String>,
    enrolment_data: Option<EnrolmentData>,
    vars: Fields,
    lacks_items: bool,
    tracking: Option<Tracking>,
    call: Option<HttpCall>,
}

fn build_permit(
    turn: &Turn<'_>,
    send: &OutboundMessage,
    contents: PermitContents,
    provenance: Provenance,
) -> DeliveryPermit {
    let kind = &*send.kind;
    let is_to_customer = kind.is_to_customer();
    let topic = kind.topic.clone().filter(|_| !provenance.is_guest());
    let journey = turn.environment.library.version(kind.version).and_then(|it| it.journeys.get(&kind.journey));
    let own_zone = turn.state.zone.get().filter(|_| is_to_customer && !provenance.is_guest());
    let zone = own_zone.or_else(|| journey?.timezone.as_ref()).unwrap_or(&turn.environment.settings.fallback_zone);
    let recipient = addresses::recipient(&turn.state.profile, provenance);
    DeliveryPermit {
        send: send.id,
        enrolment: send.enrolment,
        attempt: contents.attempt,
        is_at_most_once: contents.is_at_most_once,
        deadline: None,
        journey: kind.journey.clone(),
        step: kind.step.clone(),
        visit: send.visit,
        channel: kind.channel.clone(),
        address: contents.address,
        device: contents.device,
        version: kind.version,
        template_version: kind.template_version(),
        template: kind.template.clone(),
        category: kind.category,
        role: kind.role.clone(),
        topic,
        purpose: kind.purpose.clone(),
        country_traits: if is_to_customer { recipient.country_traits() } else { Fields::new() },
        profile: (kind.category != Category::Transactional && is_to_customer).then(|| Arc::clone(&turn.state.profile)),
        providers: contents.providers,
        customer: recipient.traits.clone(),
        language: Language::from_profile(&recipient).filter(|_| is_to_customer),
        zone: zone.clone(),
        event: contents.enrolment_data.as_ref().map_or_default(|data| event_fields(&data.event)),
        context: contents.enrolment_data.as_ref().map_or_default(|data| data.context().to_fields()),
        enrolment_data: contents.enrolment_data,
        vars: contents.vars,
        lacks_items: contents.lacks_items,
        needs_claim: journey.is_some_and(|journey| journey.entry.broadcast().is_some()) && needs_claim(turn, send),
        tracking: contents.tracking,
        call: contents.call,
        charge: charge(turn, send),
        revealed: None,
        at: turn.at,
    }
}

/// Returns whether a broadcast's message is limited to one customer for each address. A notice that nobody can opt out
/// of is about an account, and a customer who has had a message of the broadcast on this channel gets the later ones.
fn needs_claim(turn: &Turn<'_>, send: &OutboundMessage) -> bool {
    // An unknown outcome does not count, because a restore gives that to messages which have made no claim.
    let has_arrived = |other: OutboundMessage| {
        matches!(other.state, SendState::Accepted { .. })
            && other.kind.channel == send.kind.channel
            && other.kind.is_to_customer()
    };
    send.kind.is_to_customer()
        && send.kind.contact_intent().is_optional()
        && !turn.state.ledger.sends().for_enrolment(send.enrolment).any(has_arrived)
}

/// Returns the money that an attempt takes from the journey's spending budget. The step's own cost is due once per
/// *visit* (one pass of an enrolment through the step), so it is included until one send of that visit has gone out.
fn charge(turn: &Turn<'_>, send: &OutboundMessage) -> Option<BudgetCharge> {
    let DecisionEnvironment { library, settings, .. } = turn.environment;
    let budget = library.budget(&send.kind)?;
    let (sending, step) = library.costs(&send.kind);
    let mut sends = turn.state.ledger.sends().for_enrolment(send.enrolment);
    let is_paid = sends
        .any(|other| (&other.kind.step, other.visit) == (&send.kind.step, send.visit) && other.counted_at().is_some());
    let cost = if is_paid { sending } else { sending.plus(step) };
    let account = budget.account(&send.kind.journey, turn.at, settings.zone_at(turn.at));
    (cost > Money::ZERO).then_some(BudgetCharge { account, budget, cost })
}

/// Returns the default values of a template's variables.
pub(crate) fn defaults(template: &Template) -> Fields {
    let variables = template.variables.iter();
    variables.filter_map(|(name, variable)| Some((name.clone(), variable.default.clone()?))).collect()
}

/// Evaluates the `vars` of a message step, omitting those without a value.
pub(crate) fn variables(turn: &mut Turn<'_>, message: &MessageStep, view: EvaluationView<'_>) -> Fields {
    let values = message.vars.iter();
    values.filter_map(|(name, binding)| Some((name.clone(), turn.binding_value(binding, view)?))).collect()
}

/// An event as templates see it.
pub(crate) fn event_fields(event: &StoredEvent) -> Fields {
    let mut context = event.context.to_fields();
    context.remove(Provenance::FIELD);
    Fields::from_iter([
        ("name".to_owned(), Value::from(event.name.as_str())),
        ("message_id".to_owned(), Value::from(event.message_id.as_str())),
        ("timestamp".to_owned(), Value::String(event.occurred_at.to_string())),
        ("properties".to_owned(), Value::Map(event.properties.to_fields())),
        ("context".to_owned(), Value::Map(context)),
    ])
}
