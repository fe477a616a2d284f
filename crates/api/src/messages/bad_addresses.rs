//! Reports that put an address on the suppression list: bounces, complaints and unsubscribes. No decision of the
//! customer is needed.

use baton_control::suppression::StatingCustomer;
use baton_customer::{HistoryInput, opt_out_event};
use baton_governance::Provenance;
use baton_model::address::AddressHash;
use baton_model::erasure::RetainedOptOut;
use baton_model::event::Event;
use baton_model::permission::Preference;
use baton_model::profile::{Profile, StatedFact, Subscription};
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::suppression::{
    CanonicalAddress, SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::{CustomerId, TopicId};
use baton_model::value::Fields;
use baton_ports::errors::QueryError;
use baton_ports::events::ParkedEventPolicy;
use baton_ports::record_store::Records;
use baton_storage::records::{erasures, has_customer, inputs};

use jiff::SignedDuration;

use super::MessageService;
use super::reports::OutcomeReport;

/// How many of a customer's newest inputs are searched for an address that the customer no longer has.
const INPUTS_MAX: usize = 20_000;

/// A suspected bounce stops only marketing. It stops all messages if its message was sent this long after an earlier
/// one bounced, because a rate limit or a fault of the sender would have passed by then.
const SECOND_BOUNCE_AFTER: SignedDuration = SignedDuration::from_hours(24);

impl MessageService {
    /// Adds the entry that a report calls for, if any, for the address that the message went to. Returns its scope.
    pub(super) async fn suppress_reported(
        &self,
        profile: &Profile,
        send: &OutboundMessage,
        report: &OutcomeReport,
    ) -> Result<Option<SuppressionScope>, QueryError> {
        // The unsubscribe page has already updated the list, and knows the scope better.
        if action(send.kind.topic.as_ref(), report).is_none() || report.origin.stored_choice.is_some() {
            return Ok(None);
        }
        let id = send.kind.channel.clone();
        let version = send.kind.version;
        let channel = self.definitions.run_blocking(move |library, _| Ok(library.channel(&id, version).cloned())).await;
        let Some(channel) = channel.map_err(QueryError::internal)? else {
            return Ok(None);
        };

        let current =
            channel.address(profile).filter(|address| send.went_to.is_none_or(|it| it == AddressHash::new(address)));
        let rendered = self.render_inputs(&report.customer, send.id).await?;
        let mut traits = Fields::new();
        if send.kind.is_to_customer() {
            traits = profile.trusted().traits;
            traits.extend(
                rendered
                    .iter()
                    .filter_map(|inputs| inputs.event.as_deref())
                    .flat_map(|event| Provenance::from_event(event).traits),
            );
        }
        let written = match (rendered, current, send.went_to) {
            (Some(inputs), ..) => Some(inputs.address),
            _ if !send.kind.is_to_customer() => None,
            (None, None, Some(went_to)) => {
                match profile.former_addresses.iter().find(|former| AddressHash::new(&former.address) == went_to) {
                    Some(former) => Some(former.address.clone()),
                    None => self.former_address(&report.customer, channel.clone(), went_to).await?,
                }
            }
            (None, current, _) => current.map(Into::into),
        };
        match written.and_then(|written| self.list.destination(channel.kind, &written, &traits)) {
            Some(destination) => self.suppress(destination.address, send, report).await,
            None => Ok(None),
        }
    }

    /// Adds the entry that a report calls for, if any, for that address. Returns its scope.
    pub(super) async fn suppress(
        &self,
        address: CanonicalAddress,
        send: &OutboundMessage,
        report: &OutcomeReport,
    ) -> Result<Option<SuppressionScope>, QueryError> {
        let Some(SuppressionAction::Suppress(cause, mut scope)) = action(send.kind.topic.as_ref(), report) else {
            return Ok(None);
        };
        let unavailable = |error| QueryError::unavailable(self.customers.shard_of(&report.customer), error);
        if report.is_suspected_bounce() {
            let record = self.list.record(address.clone()).await.map_err(unavailable)?;
            let first = record.entry(cause, &scope).filter(|entry| entry.is_active);
            let first_at = first.map(SuppressionEntry::first_at);
            if first_at
                .zip(send.counted_at())
                .is_some_and(|(first, sent)| sent.duration_since(first) >= SECOND_BOUNCE_AFTER)
            {
                scope = SuppressionScope::Everything;
            }
        }
        let mut action = SuppressionAction::Suppress(cause, scope.clone());
        if send.kind.is_to_customer() {
            action = self.list.by_customer(action, &report.customer);
        }
        let statement = SuppressionStatement {
            address,
            action,
            at: report.at,
            id: format!("message {}", send.id),
            by: "report".to_owned(),
            detail: report.detail.clone(),
        };
        self.list.write_statements(vec![statement]).await.map_err(unavailable)?;
        Ok(Some(scope))
    }

    /// Lists what a report has unsubscribed the customer from for their ids and their other addresses.
    pub(super) async fn list_own_opt_outs(&self, report: &OutcomeReport) -> Result<(), QueryError> {
        if report.status != MessageStatus::Unsubscribed || report.origin.stored_choice.is_some() {
            return Ok(());
        }
        let id = &report.customer;
        let name = id.clone();
        let customer = self.customers.read(id, move |records| StatingCustomer::read(records, name)).await?;
        let listed = Box::pin(self.list.list_opt_outs(vec![customer])).await;
        listed.map_err(|error| QueryError::unavailable(self.customers.shard_of(id), error))
    }

    /// Lists the addresses of a report whose message was erased with its customer. For any other message, returns
    /// `missing`.
    pub(super) async fn report_after_erasure(
        &self,
        report: &OutcomeReport,
        missing: QueryError,
    ) -> Result<(), QueryError> {
        let Some(action) = action(None, report) else { return Err(missing) };
        let unavailable = |error| QueryError::unavailable(self.customers.shard_of(&report.customer), error);
        let id = self.list.hasher().map_err(unavailable)?.erasure_id(&report.customer);
        let customer = report.customer.clone();
        let read =
            move |records: &dyn Records| Ok((erasures::tombstone(records, id)?, has_customer(records, &customer)?));
        let (tombstone, has_returned) = self.customers.read(&report.customer, read).await?;
        if report.origin.stored_choice.is_some() {
            return Err(missing);
        }
        let Some(tombstone) = tombstone else {
            // The erased id may have returned, and have been merged into this customer.
            let linked = self.list.report_on_linked_message(report.send, action, report.at).await;
            let address = linked.map_err(unavailable)?.ok_or(missing)?;
            return self.list.link_reported(id, &[], vec![address]).await.map_err(unavailable);
        };
        let hasher = self.list.hasher().map_err(unavailable)?;
        let named = self.statements_for_recipients(report);
        let is_named = !named.is_empty();
        let mut reported: Vec<_> =
            named.iter().map(|it| (it.address.kind, hasher.address(it.address.kind, &it.address.text))).collect();
        if is_named {
            self.list.write_concealed_statements(named).await.map_err(unavailable)?;
        } else {
            let linked = self.list.report_on_linked_message(report.send, action.clone(), report.at);
            reported.extend(linked.await.map_err(unavailable)?);
        }
        let is_listed = !reported.is_empty();
        if report.status != MessageStatus::Bounced {
            if is_listed && self.list.has_authors() {
                let last: Vec<_> = tombstone.last_addresses().map(|address| address.key).collect();
                return self.list.link_reported(id, &last, reported).await.map_err(unavailable);
            }
            if tombstone.allowed.is_none() || has_returned {
                // The tombstone keeps this for the id's return. For an allowed id that has not returned, it would
                // create a customer.
                let opt_out = self.email_opt_out(report);
                match self.events.ingest_one(&report.customer, opt_out, ParkedEventPolicy::Store).await {
                    Ok(_) | Err(QueryError::Invalid { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        if is_named {
            return Ok(());
        }
        // The report may be about any of the last addresses. Marketing can stop at all of them, but receipts must not.
        let SuppressionAction::Suppress(cause @ (SuppressionCause::Complaint | SuppressionCause::Unsubscribe), _) =
            action
        else {
            return if is_listed { Ok(()) } else { Err(missing) };
        };
        let opt_out = RetainedOptOut {
            cause,
            scope: SuppressionScope::Marketing,
            at: report.at.unwrap_or_else(|| self.clock.now()),
        };
        self.list.add_after_erasure(tombstone, &[opt_out]).await.map_err(unavailable)
    }

    /// The event that unsubscribes the customer of a report from all topics by email.
    pub(crate) fn email_opt_out(&self, report: &OutcomeReport) -> Event {
        let all = Preference::Subscription(ChannelKind::Email.all_topics(), Subscription::Unsubscribed);
        let at = report.at.unwrap_or_else(|| self.clock.now());
        opt_out_event(&StatedFact::new(all, at, format!("message {}", report.send)))
    }

    /// The entries that a report calls for if its message is not known, for the email addresses that it names.
    pub(crate) fn statements_for_recipients(&self, report: &OutcomeReport) -> Vec<SuppressionStatement> {
        let statement = |written: &String| {
            Some(SuppressionStatement {
                address: self.list.destination(ChannelKind::Email, written, &Fields::new())?.address,
                action: action(None, report)?,
                at: report.at,
                id: format!("message {}", report.send),
                by: "report".to_owned(),
                detail: String::new(),
            })
        };
        // A phone number would be listed as an email address, where it stops nothing.
        report.origin.recipients.iter().filter(|written| written.contains('@')).filter_map(statement).collect()
    }

    /// Searches the customer's events for an address that the profile has forgotten. The send keeps only its hash.
    async fn former_address(
        &self,
        customer: &CustomerId,
        channel: Channel,
        went_to: AddressHash,
    ) -> Result<Option<String>, QueryError> {
        let id = customer.clone();
        let is_it = move |traits: Fields| {
            let profile = Profile { traits, ..Profile::default() };
            channel.address(&profile).filter(|address| AddressHash::new(address) == went_to).map(Into::into)
        };
        let search = self.customers.read(customer, move |records| {
            let mut inputs = inputs(records, &id, u64::MAX, INPUTS_MAX)?.into_iter();
            Ok(inputs.find_map(|row| {
                if let HistoryInput::Event { traits, .. } | HistoryInput::Absorbed { traits, .. } = row.input {
                    is_it(traits)
                } else {
                    None
                }
            }))
        });
        search.await
    }
}

fn action(topic: Option<&TopicId>, report: &OutcomeReport) -> Option<SuppressionAction> {
    Some(match report.status {
        _ if report.is_suspected_bounce() => {
            SuppressionAction::Suppress(SuppressionCause::Bounce, SuppressionScope::Marketing)
        }
        MessageStatus::Bounced => SuppressionAction::Suppress(SuppressionCause::Bounce, SuppressionScope::Everything),
        MessageStatus::Complained => {
            SuppressionAction::Suppress(SuppressionCause::Complaint, SuppressionScope::Everything)
        }
        MessageStatus::Unsubscribed => SuppressionAction::Suppress(
            SuppressionCause::Unsubscribe,
            topic.cloned().map_or(SuppressionScope::Marketing, SuppressionScope::Topic),
        ),
        _ => return None,
    })
}
