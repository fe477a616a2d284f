//! Reads what a shard has about an id that is to be erased, and collects every address in it.

use std::collections::BTreeMap;

use baton_customer::{Customer, HistoryInput, RenderInputs, opt_outs_in, token_in};
use baton_journey::definitions::Definitions;
use baton_model::erasure::{ErasureId, RetainedState, Tombstone};
use baton_model::event::EventKind;
use baton_model::ids::SendId;
use baton_model::profile::Profile;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::record_store::Records;
use baton_storage::records::{
    BacklogEvent, ReadRowError, backlog, backlog_events, erasures, inputs, load_customer_lazily, render_inputs,
    salvage_customer,
};
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

/// The events that are in memory at once while a customer's history is searched for addresses.
const EVENTS_AT_ONCE: u16 = 256;

/// Everything that a shard stores about an id that is to be erased.
#[derive(Default)]
pub(super) struct ErasureInventory {
    /// The tombstone of an earlier erasure.
    pub tombstone: Option<Tombstone>,
    /// Empty if there is no customer.
    pub profile: Profile,
    /// Whether there is a customer, and not only stored events.
    pub has_customer: bool,
    /// The customer's last activity.
    pub last_active: Option<Timestamp>,
    /// Whether an erasure is in progress.
    pub is_pending: bool,
    /// Whether some of the rows cannot be read.
    pub is_corrupt: bool,
    /// The addresses and push tokens, beginning with those in the profile.
    pub addresses: Vec<(ChannelKind, String)>,
    /// The newest address, by the position of its channel.
    pub current: BTreeMap<usize, (ChannelKind, String)>,
    /// The stored messages, each with its recipient.
    pub messages: Vec<(SendId, (ChannelKind, String))>,
    /// The opt-outs among the stored events.
    pub opt_outs: RetainedState,
    pub response: pb::EraseCustomerResponse,
}

impl ErasureInventory {
    pub fn read(
        records: &dyn Records,
        customer: &CustomerId,
        id: ErasureId,
        channels: &[Channel],
    ) -> Result<Self, ReadRowError> {
        let tombstone = erasures::tombstone(records, id)?;
        let is_pending = erasures::is_pending(records, customer)?;
        let mut found = Self { tombstone, is_pending, ..Self::default() };
        match found.add_rows(records, customer, channels) {
            Err(ReadRowError::Row { .. }) => {
                found.add_state(&salvage_customer(records, customer)?, channels);
                found.is_corrupt = true;
                found.response.found = true;
            }
            added => added?,
        }
        Ok(found)
    }

    /// Adds the addresses in the traits that templates send copies to. Other traits may name other people.
    pub fn add_copies(&mut self, documents: &Definitions) {
        let emails = documents.templates.values().map(|template| &template.content.email);
        let copies: Vec<&String> = emails.flat_map(|email| email.cc.iter().chain(&email.bcc)).collect();
        for (name, value) in self.profile.traits.clone() {
            if copies.iter().any(|copy| copy.contains(&name)) {
                self.add_mentioned(&value);
            }
        }
    }

    /// Sets the trait that has an address.
    pub fn add_current(&mut self, channels: &[Channel], name: &str, address: &str) {
        let traits = Fields::from_iter([(name.to_owned(), Value::from(address))]);
        self.profile.traits.extend(traits.clone());
        let stated = self.collect_addresses(channels, traits, &EncodedFields::default());
        self.current.extend(stated);
    }

    /// Adds an address that the profile may lack, with the name of its trait.
    pub fn add_other(&mut self, channels: &[Channel], name: &str, address: &str) {
        let traits = Fields::from_iter([(name.to_owned(), Value::from(address))]);
        self.collect_addresses(channels, traits, &EncodedFields::default());
    }

    fn add_state(&mut self, known: &Customer, channels: &[Channel]) {
        let sections = known.sections();
        self.last_active = Some(sections.head.last_active());
        self.response.enrolments = sections.enrolments.live.len() as u64;
        self.response.pending_messages = sections.ledger.pending().len() as u64;
        let profile = sections.identity.handover().map_or(sections.profile, |state| &state.profile);
        self.profile = profile.clone();
        self.has_customer = true;
        self.current = self.collect_addresses(channels, profile.traits.clone(), &EncodedFields::default());
        for token in profile.devices.keys() {
            self.add(ChannelKind::Push, token);
        }
    }

    fn add_rows(
        &mut self,
        records: &dyn Records,
        customer: &CustomerId,
        channels: &[Channel],
    ) -> Result<(), ReadRowError> {
        if let Some(known) = load_customer_lazily(records, customer)? {
            self.add_state(&known, channels);
            let sections = known.sections();
            for send in sections.identity.handover().map_or(sections.ledger, |state| &state.ledger).sends().iter() {
                if let Some(rendered) = render_inputs(records, customer, send.id)? {
                    self.add_recipients(send.id, &rendered);
                }
            }
        }
        let stored = backlog(records, customer)?;
        self.response.found = self.has_customer || !stored.is_empty();
        for first in stored.step_by(EVENTS_AT_ONCE.into()) {
            let some = backlog_events(records, customer, first..first + u64::from(EVENTS_AT_ONCE))?;
            self.opt_outs.add(&opt_outs_in(some.iter().map(|stored| (&stored.event, stored.received_at))));
            self.response.events += some.len() as u64;
            // The traits of a `group` event are a company's.
            for BacklogEvent { event, .. } in some.into_iter().filter(|stored| stored.event.kind != EventKind::Group) {
                let stated = self.collect_addresses(channels, event.traits, &event.context);
                self.current.extend(stated);
            }
        }
        let mut before = self.has_customer.then_some(u64::MAX);
        while let Some(number) = before {
            let some = inputs(records, customer, number, EVENTS_AT_ONCE.into())?;
            before = some.last().map(|oldest| oldest.number.0);
            for row in some {
                if let HistoryInput::Event { event, traits, .. } | HistoryInput::Absorbed { event, traits } = row.input
                {
                    self.response.events += 1;
                    let traits = if event.kind == EventKind::Group { Fields::new() } else { traits };
                    self.collect_addresses(channels, traits, &event.context);
                }
            }
        }
        Ok(())
    }

    /// Adds the addresses in the traits and the token in the context. Returns the addresses by the position of their
    /// channel.
    fn collect_addresses(
        &mut self,
        channels: &[Channel],
        traits: Fields,
        context: &EncodedFields,
    ) -> BTreeMap<usize, (ChannelKind, String)> {
        let profile = Profile { traits, ..Profile::default() };
        let mut stated = BTreeMap::new();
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

    /// Adds the recipient of a message, and the values from which its copies can have been rendered.
    fn add_recipients(&mut self, send: SendId, rendered: &RenderInputs) {
        if let Some(kind) = rendered.channel_kind.filter(|_| !rendered.address.is_empty()) {
            self.add(kind.suppression_kind(), &rendered.address);
            self.messages.push((send, (kind.suppression_kind(), rendered.address.clone())));
        }
        let properties = rendered.event.as_ref().map_or_default(|event| event.properties.to_fields());
        for fields in [&rendered.traits, &rendered.vars, &rendered.captured, &properties] {
            fields.values().for_each(|value| self.add_mentioned(value));
        }
    }

    /// Adds the email addresses in a value.
    fn add_mentioned(&mut self, value: &Value) {
        match value {
            Value::String(text) => text
                .split([',', ';'])
                .filter(|part| part.contains('@'))
                .for_each(|part| self.add(ChannelKind::Email, part.trim())),
            Value::List(items) => items.iter().for_each(|item| self.add_mentioned(item)),
            Value::Map(fields) => fields.values().for_each(|field| self.add_mentioned(field)),
            _ => {}
        }
    }

    fn add(&mut self, kind: ChannelKind, address: &str) {
        let is_new = self.addresses.iter().all(|known| (known.0, known.1.as_str()) != (kind, address));
        if is_new && self.addresses.len() < Tombstone::HASHES_MAX {
            self.addresses.push((kind, address.to_owned()));
        }
    }
}
