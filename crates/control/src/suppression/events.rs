//! Updates the suppression list from events: an opt-out is listed for the customer's ids and addresses, an opt-in lifts
//! an older opt-out, and a push token moves to the customer who registers it.
//!
//! The list is updated after the event is applied and before it is acknowledged. If the update fails, the sender
//! retries. The customer then ignores the event as a duplicate, but the update is attempted again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::address::AddressHash;

use baton_model::event::{Event, EventWarning};
use baton_model::identity::is_from_visitor;
use baton_model::permission::{ContactIntent, ContactTarget, PreferenceStatement, RecipientSuppressions, may_contact};
use baton_model::profile::StatedFact;
use baton_model::suppression::{
    OptOutAuthor, SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope,
    SuppressionStatement,
};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::CustomerId;
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::replica::{ReplicaPort, read_rows};
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::suppression_list::{self as rows, SuppressionChange, SuppressionEffect, TokenOwner};
use baton_storage::records::{ReadRowError, backlog};
use futures::future::join_all;
use jiff::Timestamp;

use super::stating_customer::{SHARED_KINDS, statement};
use super::{StatingCustomer, SuppressionError, SuppressionList};

/// An event that may change the list.
#[derive(Clone)]
pub struct RelevantEvent {
    /// The event's index in its request.
    index: usize,
    customer: CustomerId,
    subject: EventSubject,
}

/// What an event registers or states.
#[derive(Clone)]
enum EventSubject {
    /// A push token, with the event's own timestamp if it has one.
    Token(String, Option<Timestamp>),
    Statement(PreferenceStatement),
}

/// An event that grants a consent or subscribes, with its customer after it was applied.
struct OptIn {
    index: usize,
    customer: StatingCustomer,
    stated: PreferenceStatement,
}

impl OptIn {
    fn subject(&self) -> SuppressionScope {
        SuppressionScope::of_preference(&self.stated.value)
    }

    /// Returns whether the list permits the messages that the event is about, disregarding the profile.
    fn is_permitted(&self, channel: &Channel, listed: &RecipientSuppressions) -> bool {
        let recipient = ContactTarget { channel, person: None, suppressions: listed };
        may_contact(&ContactIntent::marketing_in(&self.subject()), recipient, &Taxonomy::default(), &mut Vec::new())
            .is_ok()
    }

    /// Returns the warning about the entries that remain after [`Self::reverse`].
    fn warning(
        &self,
        effective: &StatedFact<()>,
        channel: &Channel,
        mut listed: RecipientSuppressions,
    ) -> EventWarning {
        for record in listed.own.iter_mut().chain(&mut listed.former) {
            record.entries.retain(|entry| !effective.reverses(&StatedFact::new((), entry.at, "")));
        }
        // An opt-in that is new enough to reverse them all lacks only the proof.
        if !self.is_permitted(channel, &listed) {
            return EventWarning::opt_out_kept();
        }
        let proof = if channel.kind == ChannelKind::Email && !self.customer.recipient().id.is_visitor() {
            "send `email_verified: true` if you have verified it, or ask for a double opt-in"
        } else {
            "ask for a double opt-in"
        };
        let message = format!(
            "the {} address has an opt-out that only its proven holder can reverse, so the opt-out stays: {proof}",
            channel.kind.name()
        );
        EventWarning { message, ..EventWarning::opt_out_kept() }
    }

    /// Removes the entries that `effective`, the customer's opt-in, reverses. Returns the action that lifts them.
    fn reverse(
        &self,
        effective: &StatedFact<()>,
        channel: &Channel,
        listed: &mut RecipientSuppressions,
    ) -> SuppressionAction {
        let person = self.customer.recipient();
        let subject = self.subject();
        let is_identified = person.opted_in_at(&subject, channel.kind).is_some();
        let is_holder = is_identified && listed.speaks_for_address(person, effective, channel.kind);
        let is_own = |entry: &SuppressionEntry| self.customer.takes_back(entry, &subject, channel.kind);
        let own = listed.own.iter().flat_map(|record| &record.entries).filter(|entry| is_own(entry));
        let author = own.max_by_key(|entry| entry.scope == subject).and_then(|entry| entry.author);
        for (records, reverses_others) in [(&mut listed.own, is_holder), (&mut listed.former, is_identified)] {
            let is_reversed = |entry: &SuppressionEntry| {
                is_own(entry) || (reverses_others && effective.reverses(&StatedFact::new((), entry.at, "")))
            };
            for record in records {
                record.entries.retain(|entry| !is_reversed(entry));
            }
        }
        if is_holder || listed.lacks_authors {
            return SuppressionAction::Lift(vec![SuppressionCause::Unsubscribe], Some(subject));
        }
        SuppressionAction::TakeBack(
            subject,
            author.unwrap_or_else(|| OptOutAuthor::new(person.id, effective.authority)),
        )
    }
}

impl SuppressionList {
    /// Selects the events to pass to [`Self::follow_up`]. Most requests have none.
    pub fn relevant_events(&self, events: &[IngestEvent]) -> Vec<RelevantEvent> {
        let now = self.clock.now();
        let subject = |event: &Event| {
            let token =
                baton_customer::registered_device(event).map(|token| EventSubject::Token(token, event.timestamp));
            token.into_iter().chain(statement_in(event, now).map(EventSubject::Statement))
        };
        let relevant = events.iter().enumerate().flat_map(|(index, IngestEvent { customer, event })| {
            subject(event).map(move |subject| RelevantEvent { index, customer: customer.clone(), subject })
        });
        relevant.collect()
    }

    /// Call before a shard applies the events. An entry from before data format 11 gets its author from the same
    /// opt-out in a profile, which an opt-in would replace before the migration has seen it.
    pub async fn prepare(
        &self,
        shard: &Arc<dyn ReplicaPort>,
        relevant: &[RelevantEvent],
    ) -> Result<(), SuppressionError> {
        let opted_in = |event: &RelevantEvent| match &event.subject {
            EventSubject::Statement(stated) if !stated.value.is_opt_out() => Some(event.customer.clone()),
            _ => None,
        };
        let ids: BTreeSet<_> = relevant.iter().filter_map(opted_in).collect();
        if ids.is_empty() || !self.system.topology().has_unlisted_opt_outs {
            return Ok(());
        }
        // An unreadable customer must not hold up the others.
        let customers = read_rows(Arc::clone(shard), |records| {
            ids.into_iter().filter_map(|id| StatingCustomer::read(records, id).ok()).collect()
        });
        self.attribute_opt_outs(customers.await.map_err(SuppressionError::new)?).await
    }

    /// Updates the list for events that one shard has applied. On failure, their results become `Unknown`.
    pub async fn follow_up(
        &self,
        shard: &Arc<dyn ReplicaPort>,
        mut relevant: Vec<RelevantEvent>,
        results: &mut [EventOutcome],
    ) {
        relevant.retain(|event| matches!(results[event.index], EventOutcome::Accepted(_) | EventOutcome::Duplicate(_)));
        if relevant.is_empty() {
            return;
        }
        let indices: Vec<usize> = relevant.iter().map(|event| event.index).collect();
        if let Err(error) = self.apply_events(shard, relevant, results).await {
            tracing::warn!(
                %error,
                "events were applied, but will not be acknowledged until the suppression list is updated"
            );
            for index in indices {
                results[index] = EventOutcome::Unknown;
            }
        }
    }

    /// Transfers those `tokens` that `from` owns to `to`, before `from` is merged into `to`.
    pub async fn hand_over_tokens(
        &self,
        tokens: Vec<String>,
        from: CustomerId,
        to: CustomerId,
    ) -> Result<(), SuppressionError> {
        if tokens.is_empty() {
            return Ok(());
        }
        self.catch_up().await?;
        let changes = self.read(move |records, hasher| {
            let mut changes = Vec::new();
            for token in tokens.iter().map(|token| hasher.token(token)) {
                let owner = rows::token_owner(records, token)?.filter(|owner| owner.customer == from);
                changes.extend(
                    owner.map(|owner| SuppressionChange::Claim(token, TokenOwner { customer: to.clone(), ..owner })),
                );
            }
            Ok(changes)
        });
        let changes = changes.await?;
        if changes.is_empty() { Ok(()) } else { self.write(changes).await.map(drop) }
    }

    /// Records who registered tokens, and removes each device from the customer who loses it.
    pub(super) async fn claim_tokens(&self, claims: Vec<(String, TokenOwner)>) -> Result<(), SuppressionError> {
        let hasher = self.hasher()?;
        let changes =
            claims.iter().map(|(token, owner)| SuppressionChange::Claim(hasher.token(token), owner.clone())).collect();
        let lost = self.write(changes).await?.into_iter().zip(claims).filter_map(|(effect, (token, _))| match effect {
            SuppressionEffect::TokenLost(customer, at) => Some(self.notify_token_lost(customer, token, at)),
            SuppressionEffect::None | SuppressionEffect::Toggled | SuppressionEffect::BroadcastTaken => None,
        });
        join_all(lost).await;
        Ok(())
    }

    async fn apply_events(
        &self,
        shard: &Arc<dyn ReplicaPort>,
        relevant: Vec<RelevantEvent>,
        results: &mut [EventOutcome],
    ) -> Result<(), SuppressionError> {
        // Skip tokens that the customer already owns. That is nearly all, because apps include the token in every
        // event.
        let pending = self.read(move |records, hasher| {
            let keep_if_pending = |event: RelevantEvent| {
                let EventSubject::Token(token, _) = &event.subject else { return Ok(Some(event)) };
                let owner = rows::token_owner(records, hasher.token(token))?;
                Ok(owner.is_none_or(|owner| owner.customer != event.customer).then_some(event))
            };
            relevant
                .into_iter()
                .filter_map(|event| keep_if_pending(event).transpose())
                .collect::<Result<Vec<_>, ReadRowError>>()
        });
        let pending = pending.await?;
        if pending.is_empty() {
            return Ok(());
        }
        // Use the profile, which has the effective timestamps and reflects any later event that overrides this one.
        let customers = read_rows(Arc::clone(shard), move |records| {
            let with_customer = |event: RelevantEvent| {
                let is_parked = !backlog(records, &event.customer)?.is_empty();
                Ok((StatingCustomer::read(records, event.customer.clone())?, is_parked, event))
            };
            pending.into_iter().map(with_customer).collect::<Result<Vec<_>, ReadRowError>>()
        });
        let mut claims = Vec::new();
        let mut opt_ins = Vec::new();
        let mut opted_out = BTreeMap::new();
        let now = self.clock.now();
        for (known, is_parked, RelevantEvent { index, customer, subject }) in
            customers.await.map_err(SuppressionError::new)?.map_err(SuppressionError::new)?
        {
            match subject {
                EventSubject::Token(token, stated_at) => {
                    // The profile lacks the device if the customer is parked (suspended after failures), because their
                    // events are stored but not applied. The event's time is used then.
                    let profile = &known.profile;
                    let is_stored = !matches!(results[index], EventOutcome::Duplicate(_))
                        && profile.barred.iter().all(|barred| barred.address != AddressHash::new(&token));
                    let event_time = is_stored.then(|| stated_at.unwrap_or(now).min(now));
                    let at = profile.devices.get(token.as_str()).map(|device| device.seen_at).or(event_time);
                    claims.extend(at.map(|at| (token, TokenOwner { customer, at })));
                }
                EventSubject::Statement(stated) if stated.value.is_opt_out() => {
                    let known = opted_out.entry(customer).or_insert(known);
                    known.opted_out_at = Some(known.opted_out_at.map_or(stated.at, |earlier| earlier.min(stated.at)));
                    if is_parked && matches!(results[index], EventOutcome::Accepted(_)) {
                        known.profile.record(stated);
                    }
                }
                EventSubject::Statement(stated) => {
                    // A consent that arrives after its refusal makes that a withdrawal.
                    if known.profile.has_opted_out(&stated.value) {
                        opted_out.entry(customer).or_insert_with(|| known.clone());
                    }
                    opt_ins.push(OptIn { index, customer: known, stated });
                }
            }
        }
        self.claim_tokens(claims).await?;
        self.list_opt_outs(opted_out.into_values().collect()).await?;
        let opted_in: BTreeMap<_, _> = opt_ins.iter().map(|it| (it.customer.recipient().id, &it.customer)).collect();
        let opted_in = opted_in.into_values().cloned().collect();
        self.list_under_ids(opted_in, SuppressionRecord::unlisted_reversals).await?;
        self.resubscribe(&opt_ins, results).await
    }

    /// Lifts the opt-outs that opt-ins reverse, and warns about those that stay. Opting in puts no address on the list.
    async fn resubscribe(&self, opt_ins: &[OptIn], results: &mut [EventOutcome]) -> Result<(), SuppressionError> {
        let channels = SHARED_KINDS.map(Channel::placeholder);
        let mut pairs = Vec::new();
        for opt_in in opt_ins {
            let usable = channels.iter().filter(|channel| channel.address(&opt_in.customer.profile).is_some());
            pairs.extend(usable.map(|channel| (opt_in, channel)));
        }
        let addresses = pairs.iter().map(|(opt_in, channel)| self.addresses_of(channel, opt_in.customer.recipient()));
        let all = self.listed(addresses.collect()).await?;
        let mut lifts = Vec::new();
        for ((opt_in, channel), mut listed) in pairs.into_iter().zip(all) {
            let subject = opt_in.subject();
            let Some(effective) = opt_in.customer.recipient().opt_in(&subject, channel.kind) else { continue };
            // A repeated event says nothing about an address that the customer has got since.
            let address_since = channel.address_trait().and_then(|name| opt_in.customer.profile.address_since(name));
            if matches!(results[opt_in.index], EventOutcome::Duplicate(_)) && address_since > Some(effective.at) {
                continue;
            }
            for record in &mut listed.own {
                record.entries.retain(|entry| entry.cause == SuppressionCause::Unsubscribe);
            }
            if matches!(subject, SuppressionScope::Purpose(_)) {
                for record in listed.own.iter_mut().chain(&mut listed.former) {
                    record.entries.retain(|entry| matches!(entry.scope, SuppressionScope::Purpose(_)));
                }
            }
            if opt_in.is_permitted(channel, &listed) {
                continue;
            }
            let action = opt_in.reverse(&effective, channel, &mut listed);
            if opt_in.is_permitted(channel, &listed) {
                let destination = self.destination_of(channel, &opt_in.customer.profile);
                lifts.extend(destination.map(|destination| SuppressionStatement {
                    at: Some(effective.at),
                    ..statement(&destination.address, action, &opt_in.stated)
                }));
            } else if let EventOutcome::Accepted(accepted) = &mut results[opt_in.index]
                && accepted.warnings.iter().all(|warning| warning.reason != EventWarning::OPT_OUT_KEPT)
            {
                accepted.warnings.push(opt_in.warning(&effective, channel, listed));
            }
        }
        self.audit_lifts(&lifts, Some(&AuditActor::component("event"))).await?;
        self.write_statements(lifts).await.map(drop)
    }
}

/// Returns what an event states if it arrives `now`. An opt-in from a merged visitor's browser lifts nothing.
fn statement_in(event: &Event, now: Timestamp) -> Option<PreferenceStatement> {
    let stated = baton_customer::statement_of(event, event.timestamp.unwrap_or(now).min(now)).ok()??;
    (stated.value.is_opt_out() || !is_from_visitor(&event.context)).then_some(stated)
}
