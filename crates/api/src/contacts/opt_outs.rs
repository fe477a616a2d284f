//! The entries of the suppression list that a contact causes. Each covers only what the contact's file says.

use baton_customer::ImportedConsent;
use baton_model::profile::{Profile, Subscription};
use baton_model::suppression::{
    CanonicalAddress, SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_wire::pb::v1 as pb;

use super::ContactService;
use super::request::ParsedContact;

impl ContactService {
    /// The entries for the contact's own addresses, which need no customer.
    pub(super) fn stated_opt_outs(
        contact: &ParsedContact,
        request: &pb::ImportContactsRequest,
    ) -> Vec<SuppressionStatement> {
        let causes = contact.opt_outs.iter().map(|cause| (&contact.canonical, *cause));
        let numbers = contact.declined_numbers.iter().map(|number| (number, SuppressionCause::Unsubscribe));
        let others = contact.numbers.iter().filter(|number| **number != contact.canonical);
        let topics = others.chain([&contact.canonical]).flat_map(|address| left_topics(address, contact, request));
        causes
            .chain(numbers)
            .map(|(address, cause)| statement(address, cause, cause.default_scope(), contact, request))
            .chain(topics)
            .collect()
    }

    /// The entries for those of the customer's addresses that the contact lacks, about the topics that they have left.
    pub(super) fn topics_left_by_customer(
        &self,
        profile: &Profile,
        contact: &ParsedContact,
        request: &pb::ImportContactsRequest,
    ) -> Vec<SuppressionStatement> {
        let kinds = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp];
        let kinds = kinds.into_iter().filter(|_| !contact.left_topics.is_empty());
        let own = kinds.filter_map(|kind| self.0.list.destination_of(&Channel::placeholder(kind), profile));
        let others = own.filter(|own| own.address != contact.canonical && !contact.numbers.contains(&own.address));
        others.flat_map(|own| left_topics(&own.address, contact, request)).collect()
    }

    /// The entries for the customer's address, if the contact has opted out under another one or has said no.
    pub(super) fn opt_outs_of_customer(
        &self,
        profile: &Profile,
        contact: &ParsedContact,
        consent: &ImportedConsent,
        request: &pb::ImportContactsRequest,
    ) -> Vec<SuppressionStatement> {
        let has_opted_out = contact.opt_outs.iter().any(|cause| *cause != SuppressionCause::Bounce);
        if !has_opted_out && !contact.has_declined {
            return Vec::new();
        }
        let Some(own) = self.0.list.destination_of(&Channel::placeholder(contact.canonical.kind), profile) else {
            return Vec::new();
        };
        let scopes = if has_opted_out {
            Vec::from_iter((own.address != contact.canonical).then_some(SuppressionScope::Marketing))
        } else {
            declined_scopes(profile, consent)
        };
        scopes
            .into_iter()
            .map(|scope| statement(&own.address, SuppressionCause::Unsubscribe, scope, contact, request))
            .collect()
    }

    /// The entries for the customer's phone number on the declined channels, if the contact has another number or none.
    pub(super) fn opt_outs_of_number(
        &self,
        profile: &Profile,
        contact: &ParsedContact,
        request: &pb::ImportContactsRequest,
    ) -> Vec<SuppressionStatement> {
        let numbers = contact
            .declined_channels
            .iter()
            .filter_map(|kind| self.0.list.destination_of(&Channel::placeholder(*kind), profile));
        numbers
            .filter(|own| !contact.declined_numbers.contains(&own.address))
            .map(|own| {
                statement(&own.address, SuppressionCause::Unsubscribe, SuppressionScope::Marketing, contact, request)
            })
            .collect()
    }
}

/// What a "no" ends: the import's topics, or else all marketing, as far as the customer gets them because of an import.
fn declined_scopes(profile: &Profile, consent: &ImportedConsent) -> Vec<SuppressionScope> {
    let has_imported_consent = profile.consents.iter().any(|(purpose, stated)| {
        stated.authority.is_imported() && (consent.purposes.is_empty() || consent.purposes.contains(purpose))
    });
    let mut topics = consent.topics.clone();
    if topics.is_empty() {
        if profile
            .subscriptions
            .values()
            .all(|stated| stated.authority.is_imported() || stated.value == Subscription::Unsubscribed)
        {
            return Vec::from_iter(has_imported_consent.then_some(SuppressionScope::Marketing));
        }
        topics.extend(profile.subscriptions.keys().cloned());
    }
    topics.retain(|topic| {
        profile.subscription(Some(topic)).map_or(has_imported_consent, |stated| stated.authority.is_imported())
    });
    topics.into_iter().map(SuppressionScope::Topic).collect()
}

fn left_topics(
    address: &CanonicalAddress,
    contact: &ParsedContact,
    request: &pb::ImportContactsRequest,
) -> Vec<SuppressionStatement> {
    let scopes = contact.left_topics.iter().cloned().map(SuppressionScope::Topic);
    scopes.map(|scope| statement(address, SuppressionCause::Unsubscribe, scope, contact, request)).collect()
}

fn statement(
    address: &CanonicalAddress,
    cause: SuppressionCause,
    scope: SuppressionScope,
    contact: &ParsedContact,
    request: &pb::ImportContactsRequest,
) -> SuppressionStatement {
    SuppressionStatement {
        address: address.clone(),
        action: SuppressionAction::Suppress(cause, scope),
        at: contact.opt_out_time,
        id: request.name.clone(),
        by: request.by.clone(),
        detail: "imported with the contact".to_owned(),
    }
}
