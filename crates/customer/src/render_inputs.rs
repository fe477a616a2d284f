//! The data that a message was rendered from, kept so that it can be shown and resent without replaying the history. It
//! is taken from the *permit*, which allows one delivery attempt.

use std::sync::Arc;

use baton_governance::{AttemptId, EnrolmentData, Provenance};
use baton_journey::binding::ValueBinding;
use baton_journey::correction::PinnedStep;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::message::MessageStep;
use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::language::Language;
use baton_model::selection::FieldSelection;
use baton_model::send::{OutboundMessage, SendAttributes};
use baton_model::sensitive::{SensitiveValues, placeholders_in};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::TemplateId;
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::commands::permit::event_fields;
use crate::{DeliveryPermit, HttpCall};

/// The name under which the resolved time zone is stored among the traits, if the template reads it.
const ZONE_TRAIT: &str = "$timezone";

/// How many earlier forms of a corrected template are tried. What they read is stored with each message. If all fail,
/// so does the message, because an older text may have been wrong.
const FALLBACKS_MAX: usize = 8;

/// The part of a permit that the message depends on.
#[derive(Clone, PartialEq)]
pub struct RenderInputs {
    /// When the permit was given.
    pub at: Timestamp,
    /// The type that the channel had then.
    pub channel_kind: Option<ChannelKind>,
    /// The recipient.
    pub address: String,
    /// The providers that were to be tried.
    pub providers: Vec<String>,
    /// The customer's language.
    pub language: Option<Language>,
    /// The traits that the template reads.
    pub traits: Fields,
    /// The event of the enrolment, with only those fields that the template or the step reads.
    pub event: Option<Arc<StoredEvent>>,
    /// The context values that steps added or changed. No other row has them, so all are kept for a retry, which may
    /// use another template.
    pub captured: Fields,
    /// The variables of the step, with their catalog items.
    pub vars: Fields,
    /// The catalog items were not read, because the message was dropped as already sent after a restore.
    pub lacks_items: bool,
    /// The request of a `call` step.
    pub call: Option<HttpCall>,
}

impl DeliveryPermit {
    /// Renders the message. A corrected template that fails, for example because it prints a property which the entry
    /// event did not have yet, gives way to the newest of its earlier forms that works.
    pub fn render<T, E>(
        self,
        library: &DefinitionsLibrary,
        mut render: impl FnMut(Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let corrected = (self.template_version != self.version).then(|| self.clone());
        render(self).or_else(|error| {
            let Some(permit) = corrected else { return Err(error) };
            let earlier = |template_version| render(Self { template_version, ..permit.clone() }).ok();
            permit.fallbacks(library).into_iter().find_map(earlier).ok_or(error)
        })
    }

    /// Returns what [`Self::render`] may read, given what a template reads in each version.
    pub fn reads(
        &self,
        library: &DefinitionsLibrary,
        reads: impl Fn(DefinitionsVersion, &TemplateId) -> FieldSelection,
    ) -> FieldSelection {
        let mut all = reads(self.template_version, &self.template);
        for version in self.fallbacks(library) {
            all.merge(&reads(version, &self.template));
        }
        all
    }

    /// Returns the versions with the earlier forms of a corrected template whose variables the permit has, newest
    /// first.
    fn fallbacks(&self, library: &DefinitionsLibrary) -> Vec<DefinitionsVersion> {
        let template = |version| library.load(version).ok()??.templates.get(&self.template);
        let Some(corrected) =
            (self.template_version != self.version).then(|| template(self.template_version)).flatten()
        else {
            return Vec::new();
        };
        let pinned =
            PinnedStep { version: self.version, journey: &self.journey, step: &self.step, channel: &self.channel };
        let between = library.corrections(pinned, self.template_version).skip(1).map(|earlier| earlier.version);
        let has_variables = |version: &_| template(*version).is_some_and(|earlier| corrected.has_variables_of(earlier));
        between.chain([self.version]).take(FALLBACKS_MAX).filter(has_variables).collect()
    }

    /// Returns the name of a sensitive property whose value is missing, so that the recipient would see its
    /// placeholder. Inbox messages are exempt, because they are stored and always keep placeholders.
    pub fn missing_sensitive_value<'l>(
        &self,
        library: &'l DefinitionsLibrary,
        reads: impl FnOnce() -> FieldSelection,
    ) -> Option<&'l str> {
        let versions = library.version(self.version).into_iter().chain([library.current()]);
        let mut names = versions.flat_map(|definitions| definitions.index.sensitive_names()).peekable();
        names.peek()?;
        let reads = reads();
        let vars = match library.current().taxonomy.channels.get(&self.channel)?.kind {
            ChannelKind::Inbox => return None,
            ChannelKind::Email => reads.field("vars"),
            _ => &FieldSelection::All,
        };
        let used = [
            vars.apply(&self.vars),
            reads.field("event").apply(&self.event),
            reads.field("context").apply(&self.context),
        ];
        let texts: Vec<_> = used.into_iter().flat_map(|fields| SensitiveValues(fields).texts()).collect();
        names.find(|name| texts.iter().flat_map(|text| placeholders_in(text)).any(|found| found == *name))
    }
}

impl RenderInputs {
    /// Takes from a permit what its template `reads`.
    pub fn from_permit(permitted: &DeliveryPermit, reads: &FieldSelection, library: &DefinitionsLibrary) -> Self {
        let channel_kind = library.current().taxonomy.channels.get(&permitted.channel).map(|channel| channel.kind);
        let enrolment_data = permitted.enrolment_data.as_ref().filter(|_| permitted.call.is_none());
        let mut captured = Fields::new();
        if let Some(EnrolmentData { event, context: Some(_) }) = enrolment_data {
            captured.clone_from(&permitted.context);
            captured.retain(|name, value| event.properties.get(name).as_ref() != Some(value));
        }
        let event = enrolment_data.map(|EnrolmentData { event, .. }| {
            let step = library.message_step(permitted.version, &permitted.journey, &permitted.step);
            let (properties, context) = event_reads(step, reads);
            let select = |selection: &FieldSelection, field: &str| match permitted.event.get(field) {
                Some(Value::Map(fields)) => EncodedFields::from(selection.apply(fields)),
                _ => EncodedFields::default(),
            };
            Provenance::from_event(event).without_sensitive().attach(&Arc::new(StoredEvent {
                client_timestamp: None,
                properties: select(&properties, "properties"),
                context: select(&context, "context"),
                ..StoredEvent::clone(event)
            }))
        });
        let mut traits =
            if permitted.call.is_some() { Fields::new() } else { reads.field("customer").apply(&permitted.customer) };
        if *reads.field("message").field("timezone") == FieldSelection::All {
            let zone = baton_model::time::zone_name(&permitted.zone).into_owned();
            traits.insert(ZONE_TRAIT.to_owned(), Value::String(zone));
        }
        // Every channel but email delivers the variables themselves, as data.
        let is_text_only = channel_kind == Some(ChannelKind::Email) && !permitted.lacks_items;
        Self {
            at: permitted.at,
            channel_kind,
            address: permitted.address.clone(),
            providers: permitted.providers.clone(),
            language: permitted.language.clone(),
            traits,
            event,
            captured,
            vars: if is_text_only { reads.field("vars") } else { &FieldSelection::All }.apply(&permitted.vars),
            lacks_items: permitted.lacks_items,
            call: permitted.call.clone(),
        }
    }

    /// Whether the event fields that were stored for a failed send include all that its retry reads, under the current
    /// documents.
    pub fn suffice_for_retry(
        failed: &SendAttributes,
        library: &DefinitionsLibrary,
        reads: impl Fn(DefinitionsVersion, &TemplateId) -> FieldSelection,
    ) -> bool {
        let step = |version| library.message_step(version, &failed.journey, &failed.step);
        let current = library.current().version;
        // If the step no longer exists, another check refuses the retry.
        let Some(current_step) = step(current) else { return true };
        let stored = event_reads(step(failed.version), &reads(failed.template_version(), &failed.template));
        let mut both = event_reads(Some(current_step), &reads(current, &current_step.template));
        both.0.merge(&stored.0);
        both.1.merge(&stored.1);
        both == stored
    }

    /// Whether `full_event` is the event of which some fields were stored.
    pub fn matches_event(&self, full_event: &StoredEvent) -> bool {
        self.event
            .as_ref()
            .is_some_and(|stored| (full_event.number, &full_event.message_id) == (stored.number, &stored.message_id))
    }

    /// Rebuilds the enrolment's event and context. `full_event` is [its event](Self::matches_event) with all fields,
    /// if that is still stored.
    pub fn to_enrolment_data(&self, full_event: Option<Arc<StoredEvent>>) -> Option<EnrolmentData> {
        let stored = self.event.as_ref()?;
        let event = full_event
            .map_or_else(|| Arc::clone(stored), |full_event| Provenance::from_event(stored).attach(&full_event));
        let context = (!self.captured.is_empty()).then(|| {
            let mut context = event.properties.to_fields();
            context.extend(self.captured.clone());
            context.into()
        });
        Some(EnrolmentData { event, context })
    }

    /// A permit that renders the same message. It is only for showing: it lacks what delivery needs.
    pub fn into_permit(mut self, send: &OutboundMessage) -> DeliveryPermit {
        let kind = &*send.kind;
        let enrolment_data = self.to_enrolment_data(None);
        let zone = self.traits.remove(ZONE_TRAIT).and_then(|zone| baton_model::time::zone(zone.as_str()?));
        DeliveryPermit {
            send: send.id,
            enrolment: send.enrolment,
            attempt: AttemptId { epoch: Epoch(0), number: 1, failed: 0 },
            is_at_most_once: false,
            deadline: None,
            journey: kind.journey.clone(),
            step: kind.step.clone(),
            visit: send.visit,
            channel: kind.channel.clone(),
            address: self.address,
            device: None,
            version: kind.version,
            template_version: kind.template_version(),
            template: kind.template.clone(),
            category: kind.category,
            role: kind.role.clone(),
            topic: kind.topic.clone(),
            purpose: kind.purpose.clone(),
            profile: None,
            country_traits: Fields::new(),
            providers: self.providers,
            customer: self.traits,
            language: self.language,
            zone: zone.unwrap_or(TimeZone::UTC),
            event: enrolment_data.as_ref().map_or_default(|data| event_fields(&data.event)),
            context: enrolment_data.as_ref().map_or_default(|data| data.context().to_fields()),
            enrolment_data,
            vars: self.vars,
            lacks_items: self.lacks_items,
            needs_claim: false,
            tracking: None,
            call: self.call,
            charge: None,
            revealed: None,
            at: self.at,
        }
    }
}

impl std::fmt::Debug for RenderInputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { at, traits, event, captured, vars, call, .. } = self;
        let mut fields = f.debug_struct("RenderInputs");
        fields.field("at", at).field("traits", traits).field("event", event).field("captured", captured);
        fields.field("vars", vars).field("call", call).finish_non_exhaustive()
    }
}

/// What a step and its template read of an event's properties, and of the event's own context.
fn event_reads(step: Option<&MessageStep>, reads: &FieldSelection) -> (FieldSelection, FieldSelection) {
    let mut properties = step.map_or(FieldSelection::All, context_read_by_step);
    properties.merge(reads.field("context"));
    properties.merge(reads.field("event").field("properties"));
    (properties, reads.field("event").field("context").clone())
}

/// The context that the variables and the guard of the step may read. A resend evaluates them again.
fn context_read_by_step(message: &MessageStep) -> FieldSelection {
    if message.guard.as_ref().is_some_and(|guard| guard.reads().context) {
        return FieldSelection::All;
    }
    let mut selection = FieldSelection::default();
    for binding in message.vars.values().chain(&message.to) {
        if let ValueBinding::Expression(expression) = binding {
            expression.select_context(&mut selection);
        }
    }
    selection
}
