//! Erases a customer, and allows their id again.
//!
//! The suppression list is changed before the shard, because afterwards nothing knows the customer's addresses. If the call fails in
//! between, the caller repeats it.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_customer::{Command, Input, opt_outs_in, token_in};
use baton_model::erasure::{ErasureId, Expiry, HashedAddress, Kept, Tombstone};
use baton_model::event::EventKind;
use baton_model::ids::DefinitionsVersion;
use baton_model::profile::Profile;
use baton_model::suppression::Destination;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::time::{saturating_add, to_millis};
use baton_model::value::{Fields, Packed};
use baton_ports::errors::{AskError, ClusterError};
use baton_ports::record_store::Records;
use baton_rpc::forward::PeerError;
use baton_rpc::method;
use baton_rpc::request::{note, owner};
use baton_rpc::status::Failure;
use baton_storage::records::suppression_list::is_copied;
use baton_storage::records::{
    Deferred, ReadError, backlog, deferred, erasures, identity_of, inputs, load_customer_at_rest,
};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use jiff::{SignedDuration, Timestamp};
use tokio::time::sleep;
use tonic::{Code, Request};

use super::CustomerService;

/// The events that are in memory at once while a customer's history is searched for addresses.
const EVENTS_AT_ONCE: u16 = 256;

/// How often, and how many times, a call checks whether the opt-outs of an older data format have been copied to the suppression list.
const COPIED_CHECK_EVERY: Duration = Duration::from_millis(100);
const COPIED_CHECKS_MAX: u32 = 50;

/// What a shard has about one id.
#[derive(Default)]
struct Found {
    /// Of an earlier erasure.
    tombstone: Option<Tombstone>,
    /// Empty if there is no customer.
    profile: Profile,
    /// Whether there is a customer, and not only stored events.
    has_customer: bool,
    /// The customer's last activity.
    last_active: Option<Timestamp>,
    /// Whether an erasure is in progress.
    is_pending: bool,
    /// The addresses and push tokens, beginning with those in the profile.
    addresses: Vec<(ChannelKind, String)>,
    /// The newest address, by the position of its channel.
    current: BTreeMap<usize, (ChannelKind, String)>,
    /// The opt-outs among the stored events.
    opt_outs: Kept,
    response: pb::EraseCustomerResponse,
}

impl CustomerService {
    pub(super) async fn erase_here(
        &self,
        request: pb::EraseCustomerRequest,
        customer: CustomerId,
    ) -> Result<pb::EraseCustomerResponse, Failure> {
        // An alias, or an id that waits to become one, refers to its primary, whose erasure covers all ids of the person.
        let id = customer.clone();
        let identity = self.customers.read(&customer, move |records| identity_of(records, &id)).await?;
        if let Some((into, _)) = identity.claimed_by
            && Box::pin(self.is_merging(&into, &customer)).await?
        {
            return Err(AskError::Merged { into }.into());
        }
        let is_preview = request.dry_run;
        let response = self.erase_id(request, &customer, None, &Kept::default(), None).await?;
        if !is_preview && !self.wait_for_requests(&customer, None).await? {
            return Err(ClusterError::unavailable(
                "the customer is erased, but their other ids are still being erased",
            )
            .into());
        }
        Ok(response)
    }

    /// Whether the primary has the id, or a claim on it. After a restore it may have neither, and erasing it would leave the id.
    async fn is_merging(&self, primary: &CustomerId, id: &CustomerId) -> Result<bool, Failure> {
        let request = Request::new(pb::GetCustomerRequest { customer_id: primary.to_string(), ..Default::default() });
        let (here, there) = (|request, id| self.overview(request, id), method!(CustomerServiceClient::get));
        match self.forwarder.for_new_call().ask_leader_of(primary.clone(), request, here, there).await {
            Ok(found) => Ok(found.get_ref().aliases.iter().any(|alias| alias.customer_id == id.as_str())),
            Err(status) if status.code() == Code::NotFound => Ok(false),
            Err(status) => Err(PeerError::Answered(Box::new(status)).into()),
        }
    }

    /// Erases another id of a person who has that tombstone. It gets their opt-outs too.
    pub(super) async fn erase_alias(
        &self,
        alias: CustomerId,
        alias_of: Option<CustomerId>,
        primary: &Tombstone,
    ) -> Result<(), Failure> {
        let id = self.erasure_view()?.hasher.erasure_id(&alias);
        let known = self.customers.shard_with(&alias)?.read(move |records| erasures::tombstone(records, id)).await?;
        // After a restore, the id may have been erased and allowed again already.
        if known.is_some_and(|known| known.allowed.is_some_and(|(at, _)| at > primary.erased_at)) {
            return Ok(());
        }
        let (by, reason, suppress) = (primary.by.to_string(), primary.reason.clone(), primary.suppressed_at.is_some());
        let request = pb::EraseCustomerRequest { by, reason, suppress, ..Default::default() };
        // If this request is repeated, the id may have returned as another customer.
        let cutoff = primary.expiry.map(|_| primary.erased_at);
        self.erase_id(request, &alias, alias_of, &primary.kept, cutoff).await.map(drop)
    }

    /// With a `cutoff`, this is an expiry: it spares a customer who was active since then, and the id is allowed at once.
    pub(super) async fn erase_id(
        &self,
        request: pb::EraseCustomerRequest,
        customer: &CustomerId,
        alias_of: Option<CustomerId>,
        inherited: &Kept,
        cutoff: Option<Timestamp>,
    ) -> Result<pb::EraseCustomerResponse, Failure> {
        let (by, reason, hasher) = (owner(&request.by)?, note(request.reason)?, self.erasure_view()?.hasher);
        let (id, name, channels) = (hasher.erasure_id(customer), customer.clone(), self.address_channels());
        if !request.dry_run {
            self.wait_for_copied_opt_outs().await?;
        }
        let found = self
            .customers
            .shard_with(customer)?
            .read(move |records| Found::read(records, &name, id, &channels))
            .await?;
        if request.dry_run {
            return Ok(pb::EraseCustomerResponse { erasure: self.find_erasure(customer).await?, ..found.response });
        }
        // The customer decides this too, but by then the suppression list has been changed.
        if cutoff.is_some() && cutoff <= found.last_active {
            return Ok(found.response);
        }
        let (now, addresses) = (to_millis(self.clock.now()), self.hashed_addresses(&found).await?);
        let tokens = found.addresses.iter().filter(|(kind, _)| *kind == ChannelKind::Push);
        let (tokens, kept) = (tokens.map(|(_, token)| hasher.token(token).0).collect(), found.opt_outs);
        let expiry = cutoff.map(|cutoff| Expiry { cutoff, is_first: found.tombstone.is_none() });
        let allowed = expiry.map(|_| (now, by.clone()));
        let new =
            Tombstone { id, erased_at: now, by, reason, allowed, suppressed_at: None, kept, addresses, tokens, expiry };
        let complete = found.tombstone.clone().filter(|_| !found.is_pending && !found.response.found);
        let mut tombstone = match found.tombstone {
            Some(known) if known.allowed.is_none() => known,
            Some(earlier) => following(earlier, new, found.has_customer),
            None => new,
        };
        tombstone.kept.add(inherited);
        // The list has the other opt-outs already, or has lifted them since an earlier erasure.
        let mut for_list = tombstone.clone();
        for_list.addresses.iter_mut().for_each(|address| address.opt_outs.clear());
        if request.suppress {
            if tombstone.suppressed_at.is_none() {
                tombstone.suppress(now);
            }
            for_list.suppress(now);
        }
        self.list.erase(vec![for_list]).await.map_err(ClusterError::from)?;
        // Repeating a complete erasure would write the id to the log again, and so need another scrub.
        if complete.as_ref() != Some(&tombstone) {
            self.customers.erase(customer.clone(), alias_of.clone(), tombstone.clone()).await?;
        }
        if expiry.is_some() {
            return Ok(found.response);
        }
        let mut erasure = self.erasure_of(customer).await?;
        if request.suppress && erasure.suppress_time.is_none() {
            // This call has only waited for another one.
            self.customers.erase(customer.clone(), alias_of, tombstone).await?;
            erasure = self.erasure_of(customer).await?;
        }
        Ok(pb::EraseCustomerResponse { erasure: Some(erasure), ..found.response })
    }

    pub(super) async fn allow_here(
        &self,
        request: pb::AllowCustomerRequest,
        customer: CustomerId,
    ) -> Result<pb::Erasure, Failure> {
        let (at, by) = (to_millis(self.clock.now()), owner(&request.by)?);
        self.erasure_of(&customer).await?;
        self.customers.command(customer.clone(), Command::Allow { at, by }).await?;
        self.erasure_of(&customer).await
    }

    /// One channel for each place in a profile that can hold an address.
    pub(super) fn address_channels(&self) -> Vec<Channel> {
        let kinds = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp];
        let usual = kinds.into_iter().filter_map(|kind| Some(Channel::new(kind.name().parse().ok()?, kind)));
        let library = self.definitions.newest();
        let chats = library.current().taxonomy.channels.values().filter(|channel| channel.kind == ChannelKind::Chat);
        usual.chain(chats.cloned()).collect()
    }

    /// Where a message to the address goes, without the numbers of other countries that have the same national digits.
    pub(super) fn own_destination(&self, kind: ChannelKind, written: &str, country: &Fields) -> Option<Destination> {
        Some(Destination { national_digits: Vec::new(), ..self.list.destination(kind, written, country)? })
    }

    async fn erasure_of(&self, customer: &CustomerId) -> Result<pb::Erasure, Failure> {
        let missing = || AskError::NotFound { what: "an erasure of customer", id: customer.to_string() };
        Ok(self.find_erasure(customer).await?.ok_or_else(missing)?)
    }

    async fn find_erasure(&self, customer: &CustomerId) -> Result<Option<pb::Erasure>, Failure> {
        let view = self.erasure_view()?;
        let id = view.hasher.erasure_id(customer);
        let read = move |records: &dyn Records| {
            erasures::tombstone(records, id)?.map(|tombstone| view.to_pb(records, &tombstone)).transpose()
        };
        Ok(self.customers.read(customer, read).await?)
    }

    async fn hashed_addresses(&self, found: &Found) -> Result<Vec<HashedAddress>, ClusterError> {
        let country = found.profile.country_traits();
        let destination = |address @ (kind, written): &(ChannelKind, String)| {
            let is_current = found.current.values().any(|current| current == address);
            Some((self.own_destination(*kind, written, &country)?, is_current))
        };
        let destinations: Vec<(Destination, bool)> = found.addresses.iter().filter_map(destination).collect();
        self.list.catch_up().await?;
        let hashed = self.list.read(move |records, hasher| {
            let each = destinations.iter().map(|(one, is_current)| hasher.hashed(records, one, *is_current));
            each.collect::<Result<Vec<_>, _>>()
        });
        Ok(hashed.await?.concat())
    }

    /// After an upgrade or a restore, a profile may have the only copy of a bounce or a complaint.
    async fn wait_for_copied_opt_outs(&self) -> Result<(), ClusterError> {
        for _ in 0..COPIED_CHECKS_MAX {
            if self.definitions.version() == DefinitionsVersion(0)
                || self.list.read(|records, _| is_copied(records, None)).await?
            {
                return Ok(());
            }
            sleep(COPIED_CHECK_EVERY).await;
        }
        Err(ClusterError::unavailable(
            "opt-outs are still being copied to the suppression list after an upgrade or a restore",
        ))
    }
}

/// The tombstone of a further erasure of an id. It includes the earlier one, because a backup from before that may still be restored.
fn following(earlier: Tombstone, mut new: Tombstone, has_returned: bool) -> Tombstone {
    new.erased_at = new.erased_at.max(saturating_add(earlier.erased_at, SignedDuration::from_millis(1)));
    for old in earlier.addresses {
        if new.addresses.len() < Tombstone::HASHES_MAX && new.addresses.iter().all(|known| known.key != old.key) {
            new.addresses.push(HashedAddress { is_current: old.is_current && !has_returned, ..old });
        }
    }
    new.tokens.extend(earlier.tokens);
    new.tokens.truncate(Tombstone::HASHES_MAX);
    new
}

impl Found {
    fn read(
        records: &dyn Records,
        customer: &CustomerId,
        id: ErasureId,
        channels: &[Channel],
    ) -> Result<Self, ReadError> {
        let (tombstone, is_pending) = (erasures::tombstone(records, id)?, erasures::is_pending(records, customer)?);
        let mut found = Self { tombstone, is_pending, ..Self::default() };
        if let Some(known) = load_customer_at_rest(records, customer)? {
            let sections = known.sections();
            found.last_active = Some(sections.head.last_active());
            found.response.enrolments = sections.enrolments.live.len() as u64;
            found.response.pending_messages = sections.ledger.pending().len() as u64;
            let profile = sections.identity.handover().map_or(sections.profile, |state| &state.profile);
            (found.profile, found.has_customer) = (profile.clone(), true);
            found.current = found.note(channels, profile.traits.clone(), &Packed::default());
            for token in profile.devices.keys() {
                found.add(ChannelKind::Push, token);
            }
        }
        let stored = backlog(records, customer)?;
        found.response.found = found.has_customer || !stored.is_empty();
        for first in stored.step_by(EVENTS_AT_ONCE.into()) {
            let some = deferred(records, customer, first..first + u64::from(EVENTS_AT_ONCE))?;
            found.opt_outs.add(&opt_outs_in(some.iter().map(|stored| (&stored.event, stored.received_at))));
            found.response.events += some.len() as u64;
            // The traits of a `group` event are a company's.
            for Deferred { event, .. } in some.into_iter().filter(|stored| stored.event.kind != EventKind::Group) {
                let stated = found.note(channels, event.traits, &event.context);
                found.current.extend(stated);
            }
        }
        let mut before = found.has_customer.then_some(u64::MAX);
        while let Some(number) = before {
            let some = inputs(records, customer, number, EVENTS_AT_ONCE.into())?;
            before = some.last().map(|oldest| oldest.number.0);
            for row in some {
                if let Input::Event { event, traits, .. } | Input::Absorbed { event, traits } = row.input {
                    found.response.events += 1;
                    let traits = if event.kind == EventKind::Group { Fields::new() } else { traits };
                    found.note(channels, traits, &event.context);
                }
            }
        }
        Ok(found)
    }

    /// Adds the addresses in the traits and the token in the context. Returns the addresses by the position of their channel.
    fn note(
        &mut self,
        channels: &[Channel],
        traits: Fields,
        context: &Packed,
    ) -> BTreeMap<usize, (ChannelKind, String)> {
        let (profile, mut stated) = (Profile { traits, ..Profile::default() }, BTreeMap::new());
        for (position, channel) in channels.iter().enumerate() {
            if let Some(address) = channel.address(&profile) {
                self.add(channel.kind, &address);
                stated.insert(position, (channel.kind, address.into_owned()));
            }
        }
        if let Some(token) = token_in(context) {
            self.add(ChannelKind::Push, &token);
        }
        stated
    }

    fn add(&mut self, kind: ChannelKind, address: &str) {
        let is_new = self.addresses.iter().all(|known| (known.0, known.1.as_str()) != (kind, address));
        if is_new && self.addresses.len() < Tombstone::HASHES_MAX {
            self.addresses.push((kind, address.to_owned()));
        }
    }
}
