//! A template as it would go out to a customer, rendered by the node that leads the customer's shard. Nothing is sent
//! or stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_api::email_extras;
use baton_api::provider_template;
use baton_control::definitions::template_source;
use baton_customer::{Customer, SampleOptions};
use baton_delivery::links::MessageLinks;
use baton_governance::destination;
use baton_jobs::blocking;
use baton_jobs::unknown_id_error;
use baton_journey::definitions::Definitions;
use baton_journey::journey::VIEW_URL;
use baton_model::event::Event;
use baton_model::form_link::FormLink;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::SendId;
use baton_model::language::Language;
use baton_model::send::Category;
use baton_model::sms;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, StepId, TemplateId, TopicId};
use baton_model::value::{Fields, Value};
use baton_ports::channel::{MessageFormat, RenderRequest, TemplateVariables};
use baton_ports::errors::QueryError;
use baton_ports::preview::{MessagePreview, PreviewProblem};
use baton_rpc::method;
use baton_rpc::request::{RequestError, invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_templates::TemplateSet;
use baton_wire::event::CustomerEvent;
use baton_wire::fields;
use baton_wire::pb::google::Struct;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::definition_service_client::DefinitionServiceClient;
use baton_worker::customers::EnvironmentSnapshot;
use jiff::Timestamp;
use tonic::{Request, Response, Status};

use super::DefinitionService;

/// The message id of the hypothetical event of a preview.
const NO_MESSAGE_ID: &str = "preview";

/// The most characters outside the GSM alphabet that are listed. That is enough to find stray ones: a message with more
/// uses another alphabet.
const NON_GSM_SHOWN_MAX: usize = 20;

/// A parsed request to preview a template.
struct TemplateRequest {
    /// The recipient.
    customer: CustomerId,
    /// The customer is not read, and has no data.
    is_sample: bool,
    template: TemplateId,
    /// Draft documents that replace or add to the published ones.
    sources: Vec<pb::DocumentFile>,
    /// Defaults to the channel of the step that sends the template.
    channel: Option<ChannelId>,
    /// Considers only the steps of this journey.
    journey: Option<JourneyId>,
    /// Considers only this step.
    step: Option<StepId>,
    /// Overrides the customer's language.
    language: Option<Language>,
    /// Overrides the entry event.
    event: Option<Event>,
    /// Overrides values in the enrolment's context.
    context: Fields,
    /// Overrides the step's variables.
    vars: Fields,
}

impl DefinitionService {
    pub(super) async fn route_template_preview(
        &self,
        request: Request<pb::PreviewTemplateRequest>,
    ) -> Result<Response<pb::TemplatePreview>, Status> {
        let here = |request, customer| async move { self.preview_here(parse(request, customer)?).await };
        self.forwarder.serve_for_customer(request, here, method!(DefinitionServiceClient::preview_template)).await
    }

    /// Renders a template as it would be sent to the customer.
    async fn preview_here(&self, request: TemplateRequest) -> Result<pb::TemplatePreview, RpcError> {
        let customer = if request.is_sample {
            Customer::new(request.customer.clone())
        } else {
            self.customers.customer(&request.customer).await?
        };
        let library = if request.sources.is_empty() {
            self.definitions.newest()
        } else {
            self.journeys.snapshot_with_drafts(&request.sources).await?.library
        };
        let preview_context = PreviewContext {
            snapshot: EnvironmentSnapshot { library: Arc::clone(&library), ..self.customers.environment_snapshot() },
            links: self.links.clone(),
        };
        let mut draft = blocking(move || preview_context.prepare(customer, request)).await??;
        let RenderRequest { template, variables, .. } = &mut draft.request;
        let items = self.items.read(library.current(), template, &variables.vars).await;
        variables
            .vars
            .extend(items.map_err(|error| QueryError::Invalid { field: "vars", message: error.to_string() })?);
        Ok(blocking(move || draft.render(library.current())).await??)
    }
}

/// The documents, settings and links with which a preview is prepared.
struct PreviewContext {
    snapshot: EnvironmentSnapshot,
    links: MessageLinks,
}

/// The inputs of a preview, ready to be rendered.
struct PreparedPreview {
    request: RenderRequest,
    channel: Option<ChannelId>,
    step: Option<(JourneyId, StepId)>,
    event: String,
    links: MessageLinks,
    customer: CustomerId,
    /// The step's topic and the recipient's address determine the length of the real links.
    topic: Option<TopicId>,
    address: Option<CanonicalAddress>,
}

impl PreparedPreview {
    fn render(self, definitions: &Definitions) -> Result<pb::TemplatePreview, QueryError> {
        let Self { request, channel, step, event, links, customer, topic, address } = self;
        let templates = TemplateSet::for_template(&request.template, &|id| template_source(definitions, id));
        let message = templates.preview(&request);
        let message = message.map_err(|error| QueryError::Invalid { field: "template", message: error.to_string() })?;
        let to = request.to;
        let vars = request.variables.vars;
        let MessagePreview {
            language,
            from,
            reply_to,
            subject,
            text,
            html,
            hosted_template: held,
            extras,
            problems: holes,
        } = message;
        let (journey, step) = step.map_or_default(|(journey, step)| (journey.to_string(), step.to_string()));
        let hole = |PreviewProblem { part, variable, reason }| pb::Hole { part, variable, reason };
        let kind = channel.as_ref().and_then(|id| definitions.taxonomy.channels.get(id)).map(|channel| channel.kind);
        let sms = text.as_deref().filter(|_| kind == Some(ChannelKind::Sms));
        Ok(pb::TemplatePreview {
            sms: sms.map(|text| sms_size(&links.with_real_lengths(text, &customer, topic.as_ref(), address.as_ref()))),
            holes: holes.into_iter().map(hole).collect(),
            from: from.unwrap_or_default(),
            reply_to: reply_to.unwrap_or_default(),
            to,
            subject: subject.unwrap_or_default(),
            text: text.unwrap_or_default(),
            html: html.unwrap_or_default(),
            extras: email_extras::to_pb(extras),
            held: held.map(provider_template::to_pb),
            language: language.map_or_default(|language| language.to_string()),
            channel: channel.map_or_default(|channel| channel.to_string()),
            is_mail: request.form != MessageFormat::Note,
            journey,
            step,
            event,
            vars: (!vars.is_empty()).then(|| fields::to_pb(&vars)),
        })
    }
}

impl PreviewContext {
    fn prepare(&self, mut customer: Customer, request: TemplateRequest) -> Result<PreparedPreview, QueryError> {
        let TemplateRequest { template, channel, journey, step, language, event, context, vars, .. } = request;
        let current = self.snapshot.library.current();
        let Some(known) = current.templates.get(&template) else { return Err(no_template(&template, current)) };
        let environment = self.snapshot.environment();
        let at = self.snapshot.at;
        let is_narrowed = journey.is_some() || step.is_some();
        let event = event.map(|event| as_stored_event(event, at));
        let sample = customer.sample(&template, SampleOptions { journey, step, event, context, vars }, &environment);
        if is_narrowed && sample.step.is_none() {
            let message = format!("no matching step sends the template `{template}`");
            return Err(QueryError::Invalid { field: "journey", message });
        }
        let channel = self.channel(channel.as_ref(), sample.channels.first(), known.content.subject.is_some())?;
        let is_mail = channel.map_or(known.content.subject.is_some(), |channel| channel.kind == ChannelKind::Email);
        let journey = sample.step.as_ref().and_then(|(id, _)| current.journeys.get(id));
        let zone = if sample.to.is_some() {
            journey.and_then(|journey| journey.timezone.as_ref()).unwrap_or(&environment.settings.fallback_zone).clone()
        } else {
            customer.explain_zone(journey.map(|journey| &journey.id), &environment)
        };
        let profile = customer.sections().profile;
        let language = language.or_else(|| Language::from_profile(profile).filter(|_| sample.to.is_none()));
        let to = sample.to.or_else(|| Some(channel?.address(profile)?.into_owned())).unwrap_or_default();
        let id = Value::from(customer.id().as_str());
        let mut message =
            message_fields(channel, sample.step.as_ref().map(|(journey, step)| [journey.as_str(), step.as_str()]), at);
        message.extend(current.locale_fields(&zone));
        let has_view = is_mail && known.has_browser_view;
        if let Some((journey, (_, step))) = journey.zip(sample.step.as_ref()) {
            let translation = known.translation_for(language.as_ref());
            let link = |form| self.links.test_form_link(form);
            message.extend(journey.message_fields(step, translation.as_ref(), has_view, link));
        } else if has_view {
            message.extend(
                self.links.test_form_link(FormLink::BrowserView).map(|url| (VIEW_URL.to_owned(), url.as_str().into())),
            );
        }
        // Without a step, the template can be sent under any topic.
        let topic = match &sample.step {
            Some((journey, step)) => topic_of(current, journey, step),
            None => current.taxonomy.topics.keys().max_by_key(|id| id.as_str().len()).cloned(),
        };
        let country = environment.settings.default_country.as_deref();
        let address =
            channel.and_then(|channel| destination::from_address(channel.kind, &to, &profile.traits, country));
        let event = sample.event.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
        let is_marketing = journey.is_some_and(|journey| journey.category == Category::Marketing);
        let unsubscribe_label = current.unsubscribe_label(&template, language.as_ref()).filter(|_| is_marketing);
        let request = RenderRequest {
            version: current.version,
            template,
            form: if is_mail { MessageFormat::Email { from: None } } else { MessageFormat::Note },
            to,
            language,
            unsubscribe: self.links.test_link().filter(|_| sample.step.is_none() || topic.is_some()),
            unsubscribe_label,
            variables: TemplateVariables {
                customer: std::iter::once(("id".to_owned(), id)).chain(profile.traits.clone()).collect(),
                event: sample.event,
                context: sample.context,
                vars: sample.vars,
                message,
            },
        };
        Ok(PreparedPreview {
            request,
            channel: channel.map(|channel| channel.id.clone()),
            step: sample.step,
            event,
            links: self.links.clone(),
            customer: customer.id().clone(),
            topic,
            address: address.map(|destination| destination.address),
        })
    }

    /// Returns the requested channel, or else the step's channel, or else one that suits the template.
    fn channel(
        &self,
        requested: Option<&ChannelId>,
        step_channel: Option<&ChannelId>,
        has_subject: bool,
    ) -> Result<Option<&Channel>, QueryError> {
        let channels = &self.snapshot.library.current().taxonomy.channels;
        let Some(requested) = requested.or(step_channel) else {
            return Ok(channels.values().find(|channel| (channel.kind == ChannelKind::Email) == has_subject));
        };
        let known: Vec<&str> = channels.keys().map(ChannelId::as_str).collect();
        channels.get(requested).map(Some).ok_or_else(|| unknown_id_error("channel", requested.as_str(), &known))
    }
}

fn sms_size(text: &str) -> pb::SmsSize {
    let others: BTreeSet<char> = text.chars().filter(|character| !sms::is_gsm(*character)).collect();
    pb::SmsSize {
        encoding: if others.is_empty() { "GSM-7" } else { "UCS-2" }.to_owned(),
        parts: sms::parts(text),
        non_gsm_characters: others.into_iter().take(NON_GSM_SHOWN_MAX).collect(),
    }
}

/// The topic from which the recipients of a step's message can unsubscribe.
fn topic_of(current: &Definitions, journey: &JourneyId, step: &StepId) -> Option<TopicId> {
    current.journeys.get(journey)?.messages().find(|(id, _)| *id == step)?.1.topic.clone()
}

fn no_template(template: &TemplateId, current: &Definitions) -> QueryError {
    let known: Vec<&str> = current.templates.keys().map(TemplateId::as_str).collect();
    unknown_id_error("template", template.as_str(), &known)
}

/// Builds the template variable `message`, with the fields that a preview can know.
fn message_fields(channel: Option<&Channel>, step: Option<[&str; 2]>, at: Timestamp) -> Fields {
    let [journey, step] = step.map_or([None, None], |names| names.map(Some));
    let id = SendId(0).to_string();
    let at = at.to_string();
    let fields = [
        ("id", Some(id.as_str())),
        ("channel", channel.map(|channel| channel.id.as_str())),
        ("journey", journey),
        ("step", step),
        ("time", Some(at.as_str())),
    ];
    fields.into_iter().filter_map(|(name, text)| Some((name.to_owned(), Value::from(text?)))).collect()
}

/// Converts an event as if it had been ingested at `at`.
fn as_stored_event(event: Event, at: Timestamp) -> StoredEvent {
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
        origin: None,
        properties,
        context,
    }
}

fn parse(request: pb::PreviewTemplateRequest, customer: CustomerId) -> Result<TemplateRequest, RequestError> {
    let pb::PreviewTemplateRequest { template, files, channel, journey, step, language, event, context, vars, .. } =
        request;
    let event = event.map(|event| {
        let message_id = Some(event.message_id).filter(|id| !id.is_empty()).unwrap_or_else(|| NO_MESSAGE_ID.to_owned());
        let event = pb::Event { customer_id: customer.to_string(), message_id, ..event };
        CustomerEvent::try_from(event).map(|event| event.event).map_err(|error| invalid_field("event", error))
    });
    Ok(TemplateRequest {
        template: TemplateId::new(&template).map_err(|error| invalid_field("template", error))?,
        sources: files,
        is_sample: request.sample_customer,
        channel: parse_optional_id("channel", &channel, ChannelId::new)?,
        journey: parse_optional_id("journey", &journey, JourneyId::new)?,
        step: parse_optional_id("step", &step, StepId::new)?,
        language: parse_language(&language)?,
        event: event.transpose()?,
        context: parse_fields("context", context)?,
        vars: parse_fields("vars", vars)?,
        customer,
    })
}

fn parse_language(language: &str) -> Result<Option<Language>, RequestError> {
    let unknown = || {
        invalid_field(
            "language",
            format!("`{language}` is not a valid language: expected a code such as `de` or `fr-CA`"),
        )
    };
    if language.is_empty() { Ok(None) } else { Language::new(language).map(Some).ok_or_else(unknown) }
}

pub(super) fn parse_fields(field: &'static str, object: Option<Struct>) -> Result<Fields, RequestError> {
    let packed = fields::pack(&object.unwrap_or_default()).map_err(|error| invalid_field(field, error))?;
    Ok(packed.to_fields())
}
