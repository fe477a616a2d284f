//! Parses a request to import contacts.

use baton_customer::ImportedConsent;
use baton_journey::definitions::Definitions;
use baton_model::address::{AddressKind, LookupAddress, is_email};
use baton_model::printable::one_line;
use baton_model::profile::Subscription;
use baton_model::suppression::SuppressionCause;
use baton_model::taxonomy::Taxonomy;
use baton_rpc::request::{RequestError, invalid_field, parse_optional_timestamp};
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

const SOURCE_CHARS_MAX: usize = 200;

/// A contact without its id and traits, whose problems must not prevent an opt-out.
pub(super) struct ParsedContact {
    pub(super) email: LookupAddress,
    pub(super) is_subscribed: bool,
    pub(super) opt_outs: Vec<SuppressionCause>,
    pub(super) update_time: Option<Timestamp>,
    pub(super) consent_time: Option<Timestamp>,
    pub(super) opt_out_time: Option<Timestamp>,
}

impl ParsedContact {
    pub(super) fn parse(contact: &pb::Contact) -> Result<Self, RequestError> {
        let email = LookupAddress::new(AddressKind::Email, &contact.email).filter(|email| is_email(email.as_str()));
        let causes = [SuppressionCause::Unsubscribe, SuppressionCause::Complaint, SuppressionCause::Bounce];
        let opt_outs: Vec<_> =
            causes.into_iter().filter(|cause| contact.opt_outs.iter().any(|name| name == cause.name())).collect();
        if opt_outs.len() < contact.opt_outs.len() {
            return Err(invalid_field(
                "opt_outs",
                "expected `unsubscribe`, `complaint` or `bounce`, each at most once",
            ));
        }
        Ok(Self {
            email: email.ok_or_else(|| invalid_field("email", "expected one address, such as `ada@example.org`"))?,
            is_subscribed: contact.subscribed && opt_outs.is_empty(),
            opt_outs,
            update_time: parse_optional_timestamp("update_time", contact.update_time)?,
            consent_time: parse_optional_timestamp("consent_time", contact.consent_time)?,
            opt_out_time: parse_optional_timestamp("opt_out_time", contact.opt_out_time)?,
        })
    }
}

/// Parses the consent that the request's subscribers give. A default is used only where there is no choice.
pub(super) fn parse_consent(
    request: &pb::ImportContactsRequest,
    definitions: &Definitions,
) -> Result<ImportedConsent, RequestError> {
    if !request.contacts.iter().any(|contact| contact.subscribed) {
        return Ok(ImportedConsent::default());
    }
    let Taxonomy { topics, purposes, .. } = &definitions.taxonomy;
    if purposes.is_empty() {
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
        .filter(|id| is_listed(*id));
    let source =
        if request.source.trim().is_empty() { format!("import of {}", request.name) } else { request.source.clone() };
    Ok(ImportedConsent {
        purposes: choose(
            "purposes",
            &request.purposes,
            purposes.keys().cloned().collect(),
            purposes.keys().cloned().collect(),
        )?,
        topics: choose("topics", &request.topics, topics.keys().cloned().collect(), opt_in.cloned().collect())?,
        source: one_line(&source, SOURCE_CHARS_MAX),
        time: None,
    })
}

/// The named ids, or else the candidates if there is at most one.
fn choose<Id: ToString>(
    field: &'static str,
    named: &[String],
    mut published: Vec<Id>,
    candidates: Vec<Id>,
) -> Result<Vec<Id>, RequestError> {
    let known: Vec<_> = published.iter().map(Id::to_string).collect();
    if let Some(unknown) = named.iter().find(|name| !known.contains(name)) {
        return Err(invalid_field(
            field,
            format!("`{}` is not published: expected one of {}", one_line(unknown, 100), known.join(", ")),
        ));
    }
    if named.is_empty() && candidates.len() > 1 {
        return Err(invalid_field(
            field,
            format!("name those that the subscribers agreed to, out of {}", known.join(", ")),
        ));
    }
    published.retain(|id| named.contains(&id.to_string()));
    Ok(if named.is_empty() { candidates } else { published })
}
