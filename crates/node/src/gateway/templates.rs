//! Templates before they go out: as they would to a customer, and to people who want to see how they arrive.

use std::sync::Arc;

use baton_content::{TemplateSet, mailbox};
use baton_customer::{Customer, Environment, SampleOf, Settings};
use baton_journey::definitions::Definitions;
use baton_journey::library::Library;
use baton_journey::nearest::nearest;
use baton_journey::step::StepKind;
use baton_model::audit::Change;
use baton_model::catalogue::{Channel, ChannelKind};
use baton_model::event::Event;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{ClusterId, Epoch, SendId};
use baton_model::language::Language;
use baton_model::queue::Route;
use baton_model::send::Category;
use baton_model::suppression::Subject;
use baton_model::text_id::{ChannelId, JourneyId, StepId, TemplateId};
use baton_model::value::{Fields, Value};
use baton_ports::channel::{Delivery, Email, Form, Note, Outcome, RenderRequest, Rendered, Variables};
use baton_ports::courier::{BRIEFLY, Courier, Screening};
use baton_ports::gateway::{
    AskError, ClusterError, MessageKind, SimulateError, TemplatePreview, TemplateRequest, TestError, TestMessage,
    Tested,
};
use jiff::Timestamp;

use super::Gateway;
use crate::definitions::template_source;
use crate::system::audit::Call;

impl Gateway {
    /// A template as it would go out to a customer.
    pub(super) async fn look_at_template(&self, request: TemplateRequest) -> Result<TemplatePreview, SimulateError> {
        let customer = self.customer(&request.customer).await?;
        let library = if request.sources.is_empty() {
            self.definitions.newest()
        } else {
            let mut changed = Arc::unwrap_or_clone(self.definitions.changed(None, &request.sources).await?);
            // Whoever may look at a template may not have the cluster ask where they like.
            let published = self.definitions.newest();
            for (id, catalog) in &mut changed.catalogs {
                catalog.service = published.current().catalogs.get(id).and_then(|known| known.service.clone());
            }
            let mut library = Library::clone(&self.definitions.newest());
            library.insert(Arc::new(changed));
            Arc::new(library)
        };
        let settings = self.decision_settings();
        let (cluster, at, link) = (self.cluster, self.clock.now(), self.links.of_a_test());
        let look = Look { library: Arc::clone(&library), settings, cluster, at, link };
        // As much work as a decision, then as a message, and nobody else on these threads.
        let lost = |error: tokio::task::JoinError| AskError::Internal { detail: error.to_string() };
        let mut draft = tokio::task::spawn_blocking(move || look.at(customer, request)).await.map_err(lost)??;
        let RenderRequest { template, variables, .. } = &mut draft.request;
        let items = self.items.read(library.current(), template, &variables.vars).await;
        variables.vars.extend(items.map_err(|error| AskError::Invalid { field: "vars", message: error.to_string() })?);
        Ok(tokio::task::spawn_blocking(move || draft.written(library.current())).await.map_err(lost)??)
    }

    /// Sends a message to somebody who is no customer for once.
    pub(super) async fn deliver_test(&self, test: TestMessage) -> Result<Tested, TestError> {
        let TestMessage { template, customer, preview, to, by } = test;
        let Some(channel) = preview.channel.clone() else {
            let message = "no document names one: publish a channel, or write which".to_owned();
            return Err(AskError::Invalid { field: "channel", message }.into());
        };
        let known = self.definitions.newest().current().catalogue.channels.get(&channel).cloned();
        if known.as_ref().is_some_and(|known| known.kind == ChannelKind::Inbox) {
            let message = "is an inbox, which only customers have: look at the template's preview".to_owned();
            return Err(AskError::Invalid { field: "channel", message }.into());
        }
        let message = rendered(preview, to.clone())?;
        let change = Change {
            what: format!("{channel} to {to}"),
            before: String::new(),
            after: format!("as it would go out to {customer}"),
        };
        let noted = self.system.note(Call::new(format!("send-test {template}"), by), vec![change]).await;
        noted.map_err(|error| ClusterError::Unavailable { reason: error.to_string() })?;
        let delivery = Delivery {
            send_id: SendId(uuid::Uuid::new_v4().as_u128()),
            epoch: Epoch(0),
            attempt: 1,
            customer_id: customer,
            channel: channel.clone(),
            category: Category::Transactional,
            device: None,
            tracking: None,
            attempted_at: self.clock.wall_now(),
            message,
        };
        let destination = known.as_ref().and_then(|known| self.list.destination(known.kind, &to, &Fields::new()));
        let subject = Subject { category: delivery.category, topic: None, subscribed_at: None };
        let screening = Screening { journey: None, destination, subject };
        let (courier, route) =
            (self.courier.clone(), Route::urgent(channel, known.map(|known| known.providers).unwrap_or_default()));
        // What has begun ends, also if nobody waits for it any more.
        let attempt = tokio::spawn(async move {
            let Some(mut admission) = courier.admit(route.clone(), 1, BRIEFLY).await.pop() else {
                return Ok(courier.obstacle(&route).into());
            };
            admission.pace().await;
            admission.attempt(delivery, screening).await
        });
        let attempted = attempt.await.map_err(|error| AskError::Internal { detail: error.to_string() })?;
        let outcome =
            attempted.map_or_else(|suppressed| Outcome::OptedOut { reason: suppressed.detail }, |it| it.outcome);
        Ok(Tested { outcome: outcome.name(), answer: answer(outcome) })
    }
}

/// What a preview is made with.
struct Look {
    library: Arc<Library>,
    settings: Settings,
    cluster: ClusterId,
    at: Timestamp,
    /// Where nobody unsubscribes.
    link: Option<String>,
}

/// A preview before it is written.
struct Draft {
    request: RenderRequest,
    channel: Option<ChannelId>,
    step: Option<(JourneyId, StepId)>,
    event: String,
}

impl Draft {
    fn written(self, definitions: &Definitions) -> Result<TemplatePreview, AskError> {
        let Self { request, channel, step, event } = self;
        let templates = TemplateSet::for_template(&request.template, &|id| template_source(definitions, id));
        let message = templates.preview(&request);
        let message = message.map_err(|error| AskError::Invalid { field: "template", message: error.to_string() })?;
        let kind = if request.form == Form::Note { MessageKind::Note } else { MessageKind::Email };
        Ok(TemplatePreview { message, channel, kind, to: request.to, step, event, vars: request.variables.vars })
    }
}

impl Look {
    fn at(&self, mut customer: Customer, request: TemplateRequest) -> Result<Draft, AskError> {
        let TemplateRequest { template, channel, journey, step, language, event, context, vars, .. } = request;
        let current = self.library.current();
        let Some(known) = current.templates.get(&template) else { return Err(no_template(&template, current)) };
        let (library, settings, cluster, at) = (&*self.library, &self.settings, self.cluster, self.at);
        let environment = Environment { library, cluster, settings, epoch: Epoch(0), at };
        let is_narrowed = journey.is_some() || step.is_some();
        let event = event.map(|event| taken(event, at));
        let sample = customer.sample(&template, SampleOf { journey, step, event, context, vars }, &environment);
        if is_narrowed && sample.step.is_none() {
            let message = format!("there is no such step that sends the template `{template}`");
            return Err(AskError::Invalid { field: "journey", message });
        }
        let channel = self.channel(channel.as_ref(), sample.channels.first(), known.texts.subject.is_some())?;
        let is_mail = channel.map_or(known.texts.subject.is_some(), |channel| channel.kind == ChannelKind::Email);
        let profile = customer.sections().profile;
        let to = channel.and_then(|channel| channel.address(profile)).unwrap_or_default().into_owned();
        let id = Value::from(customer.id().as_str());
        let message =
            message_fields(channel, sample.step.as_ref().map(|(journey, step)| [journey.as_str(), step.as_str()]), at);
        let event = sample.event.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
        let request = RenderRequest {
            version: current.version,
            template,
            form: if is_mail { Form::Email { from: None } } else { Form::Note },
            to,
            language: language.or_else(|| Language::of(profile)),
            unsubscribe: self.link.clone().filter(|_| sample.step.as_ref().is_none_or(|step| has_topic(current, step))),
            variables: Variables {
                customer: std::iter::once(("id".to_owned(), id)).chain(profile.traits.clone()).collect(),
                event: sample.event,
                context: sample.context,
                vars: sample.vars,
                message,
            },
        };
        Ok(Draft { request, channel: channel.map(|channel| channel.id.clone()), step: sample.step, event })
    }

    /// The channel that was asked for, else that of the step, else one that fits.
    fn channel(
        &self,
        asked: Option<&ChannelId>,
        of_step: Option<&ChannelId>,
        has_subject: bool,
    ) -> Result<Option<&Channel>, AskError> {
        let channels = &self.library.current().catalogue.channels;
        let Some(asked) = asked.or(of_step) else {
            return Ok(channels.values().find(|channel| (channel.kind == ChannelKind::Email) == has_subject));
        };
        let known: Vec<&str> = channels.keys().map(ChannelId::as_str).collect();
        channels.get(asked).map(Some).ok_or_else(|| unknown("channel", asked.as_str(), &known))
    }
}

/// Whether customers can unsubscribe from what a step sends.
fn has_topic(current: &Definitions, (journey, step): &(JourneyId, StepId)) -> bool {
    let steps = current.journeys.get(journey).into_iter().flat_map(|journey| &journey.steps);
    steps.filter(|known| known.id == *step).any(|step| match &step.kind {
        StepKind::Message(message) => message.topic.is_some(),
        _ => false,
    })
}

fn no_template(template: &TemplateId, current: &Definitions) -> AskError {
    let known: Vec<&str> = current.templates.keys().map(TemplateId::as_str).collect();
    unknown("template", template.as_str(), &known)
}

pub(super) fn unknown(what: &'static str, id: &str, known: &[&str]) -> AskError {
    let id = id.to_owned();
    match nearest(&id, known) {
        Some(meant) => AskError::Misspelt { what, meant: meant.to_owned(), id },
        None => AskError::NotFound { what, id },
    }
}

/// What templates call `message`, as far as there is one.
fn message_fields(channel: Option<&Channel>, step: Option<[&str; 2]>, at: Timestamp) -> Fields {
    let [journey, step] = step.map_or([None, None], |names| names.map(Some));
    let (id, at) = (SendId(0).to_string(), at.to_string());
    let fields = [
        ("id", Some(id.as_str())),
        ("channel", channel.map(|channel| channel.id.as_str())),
        ("journey", journey),
        ("step", step),
        ("time", Some(at.as_str())),
    ];
    fields.into_iter().filter_map(|(name, text)| Some((name.to_owned(), Value::from(text?)))).collect()
}

/// An event as if its customer had taken it now.
fn taken(event: Event, at: Timestamp) -> StoredEvent {
    let Event { message_id, kind, name, timestamp, properties, context, .. } = event;
    StoredEvent {
        number: InputNumber(0),
        message_id,
        client_timestamp: None,
        kind,
        name,
        occurred_at: timestamp.unwrap_or(at),
        received_at: at,
        historical: false,
        properties,
        context,
    }
}

/// A preview as a message to that address.
fn rendered(preview: TemplatePreview, to: String) -> Result<Rendered, AskError> {
    let TemplatePreview { message, kind, vars, .. } = preview;
    if kind == MessageKind::Note {
        let body = message.text.unwrap_or_default();
        return Ok(Rendered::Note(Note { to, title: message.subject, body, data: vars, held: message.held }));
    }
    Ok(Rendered::Email(Email {
        from: message.from,
        reply_to: message.reply_to,
        to: mailbox(&to).map_err(|message| AskError::Invalid { field: "to", message })?,
        unsubscribe: None,
        subject: message.subject.unwrap_or_default(),
        text: message.text,
        html: message.html,
    }))
}

/// What the provider said.
fn answer(outcome: Outcome) -> String {
    match outcome {
        Outcome::Accepted { provider_message_id } => provider_message_id.unwrap_or_default(),
        Outcome::Answered { status, .. } => status.to_string(),
        outcome => outcome.reason().to_owned(),
    }
}
