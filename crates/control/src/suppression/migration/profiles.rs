//! Extracts bounces, complaints and unsubscribes from profiles that predate the suppression list (data format 8). Each
//! is attributed to the address that the customer had at the time.

use baton_customer::HistoryInput;
use baton_model::address::AddressHash;
use baton_model::profile::{ALL_TOPICS, Profile, StatedFact, Subscription};
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_storage::records::{CustomerScan, ReadRowError, ScanDetail, erasures, inputs};
use jiff::Timestamp;

use super::{BATCH_SIZE, BY};
use crate::suppression::{BY_LINK, BY_PAGE, SuppressionList};

/// How many of a customer's newest stored inputs, such as events, are searched for former addresses.
const INPUTS_MAX: usize = 2_000;

/// A customer whose opt-outs are to be migrated.
pub(super) struct LegacyCustomer {
    pub(super) id: CustomerId,
    pub(super) profile: Profile,
    /// The traits that each event set, with its time, newest first. Read only if a former address may matter.
    trait_changes: Vec<(Timestamp, Profile)>,
}

/// Reads the next page of a shard's customers.
pub(super) fn read_page(
    records: &dyn Records,
    after: Option<&CustomerId>,
) -> Result<Vec<LegacyCustomer>, ReadRowError> {
    let mut page = Vec::new();
    for customer in CustomerScan::new(records, after, ScanDetail::State).with_aliases() {
        let customer = customer?;
        let profile = Profile::clone(customer.sections().profile);
        page.push(LegacyCustomer { id: customer.id().clone(), profile, trait_changes: Vec::new() });
        if page.len() >= BATCH_SIZE {
            break;
        }
    }
    for LegacyCustomer { id, profile, trait_changes: changes } in &mut page {
        // Skip a customer whom a restore is erasing again. The erasure has already listed their opt-outs, without the
        // addresses.
        if erasures::is_pending(records, id)? {
            *profile = Profile::default();
        }
        let has_former = profile.barred.iter().any(|barred| cause(&barred.stated).is_some());
        if has_former || profile.subscriptions.values().any(is_by_link) {
            changes.extend(inputs(records, id, u64::MAX, INPUTS_MAX)?.into_iter().filter_map(|row| match row.input {
                HistoryInput::Event { traits, .. } if !traits.is_empty() => {
                    Some((row.at, Profile { traits, ..Profile::default() }))
                }
                _ => None,
            }));
        }
    }
    Ok(page)
}

impl LegacyCustomer {
    /// Returns the changes that add this customer's opt-outs to the list.
    pub(super) fn statements(&self, list: &SuppressionList, taxonomy: &Taxonomy) -> Vec<SuppressionStatement> {
        let Self { profile, .. } = self;
        let statement = |channel: &Channel, written: &str, action, at: Timestamp, detail: &str| {
            let address = list.destination(channel.kind, written, &profile.country_traits())?.address;
            Some(SuppressionStatement {
                address,
                action,
                at: Some(at),
                id: format!("{BY} {at}"),
                by: BY.to_owned(),
                detail: detail.to_owned(),
            })
        };
        let current = profile.suppressed.iter().map(|(channel, stated)| (channel, None, stated));
        let former = profile.barred.iter().map(|barred| (&barred.channel, Some(barred.address), &barred.stated));
        let bounced = current.chain(former).filter_map(|(channel, hash, stated)| {
            let channel = taxonomy.channels.get(channel)?;
            let cause = cause(stated)?;
            let written = match hash {
                Some(hash) => self.addresses(channel).find(|(_, it)| AddressHash::new(it) == hash)?.1,
                None => channel.address(profile)?.into_owned(),
            };
            statement(
                channel,
                &written,
                SuppressionAction::Suppress(cause, SuppressionScope::Everything),
                stated.at,
                &stated.source,
            )
        });
        let email = taxonomy.channels.values().find(|channel| channel.kind == ChannelKind::Email);
        let unsubscribed = self.unsubscribed(taxonomy).filter_map(|(scope, StatedFact { at, source, .. })| {
            let written = self.address_at(email?, *at)?;
            let action = list.by_customer(SuppressionAction::Suppress(SuppressionCause::Unsubscribe, scope), &self.id);
            statement(email?, &written, action, *at, source)
        });
        bounced.chain(unsubscribed).collect()
    }

    /// Returns the scopes that the customer unsubscribed from by link. Before format 8, "Unsubscribe from all" was
    /// stored only as one unsubscribe for each topic.
    fn unsubscribed(&self, taxonomy: &Taxonomy) -> impl Iterator<Item = (SuppressionScope, &StatedFact<Subscription>)> {
        let subscriptions = &self.profile.subscriptions;
        let on_page = |topic| subscriptions.get(topic).filter(|stated| is_by_link(stated) && stated.source == BY_PAGE);
        let all_topics: Option<Vec<_>> = taxonomy.topics.keys().map(on_page).collect();
        let all = all_topics
            .into_iter()
            .flatten()
            .max_by_key(|stated| stated.at)
            .map(|stated| (SuppressionScope::Marketing, stated));
        let each = subscriptions.iter().filter(|(_, stated)| is_by_link(stated)).map(|(topic, stated)| {
            (
                if topic.as_str() == ALL_TOPICS {
                    SuppressionScope::Marketing
                } else {
                    SuppressionScope::Topic(topic.clone())
                },
                stated,
            )
        });
        each.chain(all)
    }

    /// Returns the customer's address at time `at`, or else the oldest known one.
    fn address_at(&self, channel: &Channel, at: Timestamp) -> Option<String> {
        let then = self.addresses(channel).find(|(since, _)| *since <= at).or_else(|| self.addresses(channel).last());
        then.map(|(_, address)| address).or_else(|| channel.address(&self.profile).map(Into::into))
    }

    fn addresses(&self, channel: &Channel) -> impl Iterator<Item = (Timestamp, String)> {
        self.trait_changes.iter().filter_map(move |(at, traits)| Some((*at, channel.address(traits)?.into_owned())))
    }
}

/// Parses why a profile suppresses an address. Returns `None` for an unregistered push token.
fn cause(stated: &StatedFact<String>) -> Option<SuppressionCause> {
    match stated.value.as_str() {
        "unregistered" => None,
        "complained" => Some(SuppressionCause::Complaint),
        _ => Some(SuppressionCause::Bounce),
    }
}

fn is_by_link(stated: &StatedFact<Subscription>) -> bool {
    stated.value == Subscription::Unsubscribed && [BY_LINK, BY_PAGE].contains(&stated.source.as_str())
}
