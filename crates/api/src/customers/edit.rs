//! Edits a customer's traits and tags by hand. An edit never changes where a message goes, or what is permitted.

use baton_control::system::audit::AuditedCall;
use baton_journey::annual_day::is_day;
use baton_model::plural::counted;
use baton_model::printable::one_line;
use baton_model::profile::Profile;
use baton_model::tags::TagChanges;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::errors::ClusterError;
use baton_ports::events::ParkedEventPolicy;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{RequestError, invalid_field, validate_reason};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::profile::UNEDITABLE_TRAITS;

use super::CustomerService;
use super::contact::support_event;
use crate::audit::audit_support;

/// The most traits, added tags and removed tags of one edit. A larger edit is refused.
const CHANGES_MAX: usize = 100;

/// A longer tag is refused, because lists could not show it.
const TAG_CHARS_MAX: usize = 100;

/// The names of the traits are cut to this length in the audit log, so that they fit where a reason does.
const NAMES_CHARS_MAX: usize = 200;

impl CustomerService {
    pub(super) async fn edit_profile(
        &self,
        request: &pb::UpdateContactRequest,
        edit: &pb::ProfileEdit,
        customer: &CustomerId,
        by: &AuditActor,
    ) -> Result<(), RpcError> {
        let tags = parse_tags(edit)?;
        let identify = pb::Event {
            r#type: pb::EventType::Identify.into(),
            traits_json: edit.traits_json.clone(),
            ..Default::default()
        };
        let mut event = support_event(request, "edit", &by.owner()?, identify)?;
        check_traits(&event.traits, &self.definitions.newest().current().taxonomy)?;
        if event.traits.is_empty() && tags.is_empty() {
            return Err(invalid_field("edit", "is empty: set `traits_json`, `add_tags` or `remove_tags`").into());
        }
        let reason = match request.reason.as_str() {
            "" => describe(&event.traits, &tags),
            reason => validate_reason(reason.to_owned())?,
        };

        let known = self.customers.customer(customer).await?;
        if known.parked(self.definitions.version()).is_some() {
            return Err(
                ClusterError::refused("the customer is parked: resume their processing, and then edit them").into()
            );
        }
        self.check_number_stays(known.sections().profile, &event.traits)?;
        check_dates(&known.sections().profile.traits, &event.traits)?;
        audit_support(&self.system, AuditedCall::new("customer edit", by), customer, &reason).await?;
        event.context = tags.add_to_context(event.context);
        self.events.ingest_one(customer, event, ParkedEventPolicy::Store).await?;
        Ok(())
    }

    /// A country or a locale completes a national phone number, so another one could make it a stranger's number.
    fn check_number_stays(&self, profile: &Profile, traits: &Fields) -> Result<(), RequestError> {
        let sms = Channel::placeholder(ChannelKind::Sms);
        let number = |profile| self.list.destination_of(&sms, profile).map(|destination| destination.address);
        let mut edited = profile.clone();
        edited.update_traits(traits, self.clock.now());
        if number(profile) == number(&edited) {
            return Ok(());
        }
        Err(invalid_field(
            "traits",
            "this would change the country of the phone number: first correct that number, with `+` and its country code",
        ))
    }
}

fn check_traits(traits: &Fields, taxonomy: &Taxonomy) -> Result<(), RequestError> {
    if traits.len() > CHANGES_MAX {
        return Err(invalid_field("traits", format!("set at most {CHANGES_MAX} traits at a time")));
    }
    let addresses = taxonomy.channels.values().filter_map(Channel::address_trait);
    let addresses = addresses.map(|name| (name, "it is an address, so change it with an `identify` event"));
    let mut refused = UNEDITABLE_TRAITS.into_iter().chain(addresses);
    if let Some((name, advice)) = refused.find(|(name, _)| traits.contains_key(*name)) {
        return Err(invalid_field("traits", format!("`{name}` cannot be edited: {advice}")));
    }
    match traits.get("timezone") {
        Some(zone) if *zone != Value::Null && zone.as_str().and_then(baton_model::time::zone).is_none() => {
            Err(invalid_field("traits", "`timezone` is not a time zone: expected a name such as `Europe/Berlin`"))
        }
        _ => Ok(()),
    }
}

/// Refuses other text in place of a date, because the journeys that follow the date would silently stop.
fn check_dates(known: &Fields, edited: &Fields) -> Result<(), RequestError> {
    // Shorter forms, such as `0310` or `10-12`, are more often a postcode or a size.
    let is_date = |name: &str| {
        name == "birthday"
            || known.get(name).and_then(Value::as_str).is_some_and(|it| it.matches('-').count() > 1 && is_day(it))
    };
    let is_other_text = |value: &Value| value.as_str().is_some_and(|text| !is_day(text));
    match edited.iter().find(|(name, value)| is_date(name) && is_other_text(value)) {
        Some((name, _)) => Err(invalid_field(
            "traits",
            format!("`{name}` is a date: write it as `1990-03-24`, or as `--03-24` without a year, or remove it"),
        )),
        None => Ok(()),
    }
}

fn parse_tags(edit: &pb::ProfileEdit) -> Result<TagChanges, RequestError> {
    for (field, tags) in [("add_tags", &edit.add_tags), ("remove_tags", &edit.remove_tags)] {
        if tags.len() > CHANGES_MAX {
            return Err(invalid_field(field, format!("name at most {CHANGES_MAX} tags at a time")));
        }
    }
    let mut add = Vec::new();
    for tag in edit.add_tags.iter().map(|tag| tag.trim()) {
        if !(1..=TAG_CHARS_MAX).contains(&tag.chars().count()) || tag.contains(char::is_control) {
            let advice = format!("a tag must be one line of 1 to {TAG_CHARS_MAX} characters, such as `VIP`");
            return Err(invalid_field("add_tags", advice));
        }
        if edit.remove_tags.iter().any(|removed| removed == tag) {
            return Err(invalid_field("add_tags", format!("`{tag}` is both added and removed: choose one")));
        }
        add.push(tag.into());
    }
    Ok(TagChanges { add, remove: edit.remove_tags.iter().map(|tag| tag.as_str().into()).collect() })
}

/// Describes an edit without its values, because an erasure does not change the audit log.
fn describe(traits: &Fields, tags: &TagChanges) -> String {
    let names = one_line(&traits.keys().map(String::as_str).collect::<Vec<_>>().join(", "), NAMES_CHARS_MAX);
    let parts = [
        (!traits.is_empty()).then(|| format!("changed {names}")),
        (!tags.add.is_empty()).then(|| format!("added {}", counted(tags.add.len(), "tag"))),
        (!tags.remove.is_empty()).then(|| format!("removed {}", counted(tags.remove.len(), "tag"))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}
