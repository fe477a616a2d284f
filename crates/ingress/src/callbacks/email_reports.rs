//! Applies a bounce or a complaint that has arrived as an email. Anyone can send one, so it counts only with a valid
//! reference, and only for the recipients of that message.

use baton_api::internal_client::InternalCallError;
use baton_api::messages::reports::OutcomeReport;
use baton_mail::{EmailReport, RecipientOutcome, RecipientStatus};
use baton_model::ids::SendId;
use baton_model::send::MessageStatus;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_provider_recipe::UnmatchedReason;

use super::{CALL_TIMEOUT, ItemResult, ProviderCallbacks, retry};
use crate::holders::holders;

/// The most addresses of one report whose holders are looked up.
const ADDRESSES_MAX: usize = 10;

impl ProviderCallbacks {
    /// Returns a result for each of the report's recipients.
    pub(super) async fn apply_email_report(&self, report: EmailReport) -> Result<Vec<ItemResult>, InternalCallError> {
        if report.recipients.is_empty() {
            return Ok(vec![Err(UnmatchedReason::NoRule)]);
        }
        let (customer, send) = match self.reported_message(&report).await? {
            Ok(message) => message,
            Err(reason) => return Ok(vec![Err(reason)]),
        };
        let recipients = self.recipients(&customer, send).await?;
        let mut results = Vec::new();
        for status in report.recipients {
            results.push(match self.outcome(customer.clone(), send, status, &recipients) {
                Some(outcome) => self.record(Some(outcome)).await?,
                None => Err(UnmatchedReason::OtherRecipient),
            });
        }
        Ok(results)
    }

    /// A short reference lacks the customer, who is therefore looked for among the holders of the named addresses.
    async fn reported_message(
        &self,
        report: &EmailReport,
    ) -> Result<Result<(CustomerId, SendId), UnmatchedReason>, InternalCallError> {
        if let Some(message) = report.references.iter().find_map(|reference| self.links.open_reference(reference)) {
            return Ok(Ok(message));
        }
        let Some(send) = report.short_reference.as_ref().and_then(|short| self.links.open_short_reference(short))
        else {
            return Ok(Err(UnmatchedReason::NoReference));
        };
        let named = report.recipients.iter().flat_map(|status| &status.addresses).chain(&report.original_recipients);
        let named: Vec<_> = named.filter_map(|address| self.canonical_email(address)).take(ADDRESSES_MAX).collect();
        for address in named {
            for customer in holders(&self.list, &self.calls, &address).await? {
                if retry(|| self.calls.sent_message(&customer, send)).await?.is_some() {
                    return Ok(Ok((customer, send)));
                }
            }
        }
        Ok(Err(UnmatchedReason::UnknownMessage))
    }

    /// The addresses to which a message went. Once its content has expired, only the customer's own is known.
    async fn recipients(
        &self,
        customer: &CustomerId,
        send: SendId,
    ) -> Result<Vec<CanonicalAddress>, InternalCallError> {
        let mut written = retry(|| self.calls.recipients_of(customer, send)).await?;
        if written.is_empty() {
            let traits = retry(|| self.calls.customer(customer, CALL_TIMEOUT)).await?.traits;
            written.extend(traits.get("email").and_then(Value::as_str).map(str::to_owned));
        }
        Ok(written.iter().filter_map(|address| self.canonical_email(address)).collect())
    }

    /// Returns `None` if the status is about someone else, such as an address to which the email was forwarded.
    fn outcome(
        &self,
        customer: CustomerId,
        send: SendId,
        RecipientStatus { addresses, outcome, detail }: RecipientStatus,
        recipients: &[CanonicalAddress],
    ) -> Option<OutcomeReport> {
        let named: Vec<_> = addresses.iter().filter_map(|address| self.canonical_email(address)).collect();
        let matching: Vec<_> = recipients.iter().filter(|recipient| named.contains(recipient)).collect();
        // Mailbox providers redact who has complained.
        if matching.is_empty() && !addresses.is_empty() && outcome != RecipientOutcome::Complaint {
            return None;
        }
        let status = match outcome {
            RecipientOutcome::DeadAddress | RecipientOutcome::SuspectedDeadAddress if matching.len() <= 1 => {
                MessageStatus::Bounced
            }
            RecipientOutcome::DeadAddress | RecipientOutcome::SuspectedDeadAddress | RecipientOutcome::Undelivered => {
                MessageStatus::Undelivered
            }
            RecipientOutcome::Delayed => MessageStatus::Accepted,
            RecipientOutcome::Delivered => MessageStatus::Delivered,
            RecipientOutcome::Complaint => MessageStatus::Complained,
        };
        let mut report = OutcomeReport { detail, ..OutcomeReport::new(customer, send, status) };
        report.origin.is_suspected = outcome == RecipientOutcome::SuspectedDeadAddress;
        report.origin.recipients = matching.into_iter().map(|address| address.text.clone()).collect();
        Some(report)
    }

    fn canonical_email(&self, written: &str) -> Option<CanonicalAddress> {
        Some(self.list.destination(ChannelKind::Email, written, &Fields::new())?.address)
    }
}
