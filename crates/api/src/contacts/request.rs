//! Parses a request to import contacts.

use baton_control::suppression::SuppressionList;
use baton_customer::ImportedConsent;
use baton_journey::definitions::Definitions;
use baton_model::address::{AddressKind, LookupAddress, is_email};
use baton_model::printable::one_line;
use baton_model::profile::{Profile, Subscription};
use baton_model::suppression::{CanonicalAddress, SuppressionCause};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::TopicId;
use baton_model::value::Fields;
use baton_rpc::request::{RequestError, invalid_field, parse_optional_timestamp};
use baton_wire::fields;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

const SOURCE_CHARS_MAX: usize = 200;

/// A contact without its id and traits, whose problems must not prevent an opt-out.
pub(super) struct ParsedContact {
    /// The email address, or else the phone number.
    pub(super) address: LookupAddress,
    pub(super) canonical: CanonicalAddress,
    /// The address as a new customer gets it.
    pub(super) text: String,
    pub(super) is_create_only: bool,
    pub(super) has_declined: bool,
    pub(super) declined_channels: Vec<ChannelKind>,
    /// The contact's phone number on each of those channels.
    pub(super) declined_numbers: Vec<CanonicalAddress>,
    pub(super) is_subscribed: bool,
    pub(super) accepts_sms: Option<bool>,
    pub(super) opt_outs: Vec<SuppressionCause>,
    /// The topics that they get besides those of the request, and those that they have left.
    pub(super) topics: Vec<TopicId>,
    pub(super) left_topics: Vec<TopicId>,
    /// The contact's phone number on each type of channel, if they have left a topic.
    pub(super) numbers: Vec<CanonicalAddress>,
    pub(super) update_time: Option<Timestamp>,
    pub(super) consent_time: Option<Timestamp>,
    pub(super) opt_out_time: Option<Timestamp>,
}

impl ParsedContact {
    pub(super) fn parse(
        contact: &pb::Contact,
        request: &pb::ImportContactsRequest,
        list: &SuppressionList,
    ) -> Result<Self, RequestError> {
        let number_on = |kind| {
            let profile = Profile { traits: traits_of(contact).ok()?, ..Profile::default() };
            Some(list.destination_of(&Channel::placeholder(kind), &profile)?.address)
        };
        let (kind, text, canonical) = if let Some(number) =
            contact.email.is_empty().then(|| number_on(ChannelKind::Sms)).flatten()
        {
            (AddressKind::Phone, number.text.clone(), Some(number))
        } else {
            let email = contact.email.trim().to_lowercase();
            let destination = list.destination(ChannelKind::Email, &email, &Fields::new()).filter(|_| is_email(&email));
            (AddressKind::Email, email, destination.map(|destination| destination.address))
        };
        let (address, canonical) = LookupAddress::new(kind, &text).zip(canonical).ok_or_else(|| {
            invalid_field("email", "expected one address, such as `ada@example.org`, or the trait `phone`")
        })?;
        let channel =
            |name: &String| [ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().find(|kind| kind.name() == name);
        let declined_channels: Vec<_> = contact
            .declined_channels
            .iter()
            .map(channel)
            .collect::<Option<_>>()
            .ok_or_else(|| invalid_field("declined_channels", "expected `sms` or `whatsapp`"))?;
        let causes = [SuppressionCause::Unsubscribe, SuppressionCause::Complaint, SuppressionCause::Bounce];
        let opt_outs: Vec<_> =
            causes.into_iter().filter(|cause| contact.opt_outs.iter().any(|name| name == cause.name())).collect();
        let answered = |field, id: &str| {
            let topic = id.parse().ok().filter(|_| request.answered_topics.iter().any(|known| known == id));
            topic.ok_or_else(|| invalid_field(field, format!("`{}` is not in `answered_topics`", one_line(id, 100))))
        };
        let left = contact.opt_outs.iter().filter_map(|name| name.strip_prefix("topic:"));
        let left_topics: Vec<_> = left.map(|id| answered("opt_outs", id)).collect::<Result<_, _>>()?;
        if opt_outs.len() + left_topics.len() < contact.opt_outs.len() {
            return Err(invalid_field(
                "opt_outs",
                "expected `unsubscribe`, `complaint`, `bounce` or `topic:ID`, each at most once",
            ));
        }
        let phone_kinds = [ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().filter(|_| !left_topics.is_empty());
        Ok(Self {
            address,
            canonical,
            text,
            is_create_only: contact.create_only,
            has_declined: contact.declined,
            declined_numbers: declined_channels.iter().copied().filter_map(number_on).collect(),
            declined_channels,
            is_subscribed: contact.subscribed && opt_outs.is_empty(),
            accepts_sms: contact.sms_subscribed,
            opt_outs,
            topics: contact.topics.iter().map(|id| answered("topics", id)).collect::<Result<_, _>>()?,
            numbers: phone_kinds.filter_map(number_on).collect(),
            left_topics,
            update_time: parse_optional_timestamp("update_time", contact.update_time)?,
            consent_time: parse_optional_timestamp("consent_time", contact.consent_time)?,
            opt_out_time: parse_optional_timestamp("opt_out_time", contact.opt_out_time)?,
        })
    }
}

pub(super) fn traits_of(contact: &pb::Contact) -> Result<Fields, String> {
    if contact.traits_json.is_empty() {
        return Ok(Fields::new());
    }
    Ok(fields::pack_json(&contact.traits_json).map_err(|error| format!("traits: {error}"))?.to_fields())
}

/// Whether a topic is sent only by SMS.
pub(super) fn is_sms_topic(topic: &str, taxonomy: &Taxonomy) -> bool {
    let is_sms = |id| taxonomy.channels.get(id).is_some_and(|channel| channel.kind == ChannelKind::Sms);
    taxonomy.topics.get(topic).is_some_and(|topic| !topic.channels.is_empty() && topic.channels.iter().all(is_sms))
}

/// Replaces each contact's answer about email with their answer about SMS, if the request names only topics for SMS.
/// Returns whether it does.
pub(super) fn use_sms_answers(request: &mut pb::ImportContactsRequest, taxonomy: &Taxonomy) -> bool {
    let is_for_sms = !request.topics.is_empty() && request.topics.iter().all(|topic| is_sms_topic(topic, taxonomy));
    for contact in request.contacts.iter_mut().filter(|_| is_for_sms) {
        if let Some(answer) = contact.sms_subscribed {
            contact.subscribed = answer;
            contact.declined = false;
        }
    }
    is_for_sms
}

/// Parses the consent that the request's contacts give or decline. A default is used only where there is no choice, and
/// only subscribers need one.
pub(super) fn parse_consent(
    request: &pb::ImportContactsRequest,
    definitions: &Definitions,
) -> Result<ImportedConsent, RequestError> {
    let published = || definitions.taxonomy.topics.keys().cloned().collect();
    choose("answered_topics", &request.answered_topics, published(), Vec::new(), false)?;
    let is_needed = request.contacts.iter().any(|contact| contact.subscribed);
    if !is_needed && !request.contacts.iter().any(|contact| contact.declined) {
        return Ok(ImportedConsent::default());
    }
    let Taxonomy { topics, purposes, .. } = &definitions.taxonomy;
    if purposes.is_empty() && is_needed {
        return Err(invalid_field(
            "purposes",
            "subscribers consent to a purpose, but none is published: publish a `Purpose`, or name your list in the console's first steps",
        ));
    }
    let is_listed = |id| definitions.topic_texts.get(id).is_none_or(|texts| !texts.hidden);
    let opt_in = topics
        .values()
        .filter(|topic| topic.default == Subscription::Unsubscribed)
        .map(|topic| &topic.id)
        .filter(|id| is_listed(*id) && request.answered_topics.is_empty());
    let source =
        if request.source.trim().is_empty() { format!("import of {}", request.name) } else { request.source.clone() };
    Ok(ImportedConsent {
        purposes: choose(
            "purposes",
            &request.purposes,
            purposes.keys().cloned().collect(),
            purposes.keys().cloned().collect(),
            is_needed,
        )?,
        topics: choose("topics", &request.topics, published(), opt_in.cloned().collect(), is_needed)?,
        source: one_line(&source, SOURCE_CHARS_MAX),
        time: None,
        import: None,
    })
}

/// The named ids, or else the candidates if there is at most one.
fn choose<Id: ToString>(
    field: &'static str,
    named: &[String],
    mut published: Vec<Id>,
    candidates: Vec<Id>,
    is_needed: bool,
) -> Result<Vec<Id>, RequestError> {
    let known: Vec<_> = published.iter().map(Id::to_string).collect();
    if let Some(unknown) = named.iter().find(|name| !known.contains(name)) {
        return Err(invalid_field(
            field,
            format!("`{}` is not published: expected one of {}", one_line(unknown, 100), known.join(", ")),
        ));
    }
    if named.is_empty() && candidates.len() > 1 && is_needed {
        return Err(invalid_field(
            field,
            format!("name those that the subscribers agreed to, out of {}", known.join(", ")),
        ));
    }
    published.retain(|id| named.contains(&id.to_string()));
    Ok(if named.is_empty() && candidates.len() == 1 { candidates } else { published })
}
