//! Reports that the customer did not cause: those about copies of an email, and opens and clicks by machines.

use std::sync::Arc;

use baton_customer::HistoryRow;
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_ports::errors::QueryError;
use baton_storage::records::inputs;

use super::MessageService;
use super::reports::OutcomeReport;

/// A machine's open or click is not recorded again while it is among this many of the customer's newest inputs.
const RECENT_INPUTS: usize = 200;

impl MessageService {
    /// Suppresses the copies that a report calls for, and returns what it says about the message's own recipient.
    pub(super) async fn without_copies(
        &self,
        report: OutcomeReport,
        send: &OutboundMessage,
    ) -> Result<Option<OutcomeReport>, QueryError> {
        let named = &report.origin.recipients;
        let suppresses = matches!(report.status, MessageStatus::Bounced | MessageStatus::Complained);
        if (named.is_empty() && !suppresses) || (send.kind.is_to_customer() && !self.may_have_copies(send).await?) {
            return Ok(Some(report));
        }
        let content = match self.content(&report.customer, send.id).await {
            Err(QueryError::Invalid { .. }) => None,
            content => Some(content?),
        };
        if named.is_empty() {
            // Suppressing the wrong address would cost the customer every later receipt.
            let status = match report.status {
                own if content.is_some_and(|it| it.extras.is_none_or(|it| it.cc.is_empty() && it.bcc.is_empty())) => {
                    own
                }
                MessageStatus::Bounced => MessageStatus::Undelivered,
                _ => {
                    // The complaint may be the customer's, so their marketing stops for all topics.
                    let known = self.customers.customer(&report.customer).await?;
                    let mut without_topic = send.clone();
                    Arc::make_mut(&mut without_topic.kind).topic = None;
                    let unsubscribe = OutcomeReport { status: MessageStatus::Unsubscribed, ..report.clone() };
                    self.suppress_reported(&known.sections().profile.clone(), &without_topic, &unsubscribe).await?;
                    unsubscribe.status
                }
            };
            return Ok(Some(OutcomeReport { status, ..report }));
        }
        let canonical = |text: &String| Some(self.list.destination(ChannelKind::Email, text, &Fields::new())?.address);
        let own = content.and_then(|content| canonical(&content.to));
        let others: Vec<_> =
            named.iter().filter_map(canonical).filter(|address| Some(address) != own.as_ref()).collect();
        let is_own = others.len() < named.len();
        for address in others {
            self.suppress(address, send, &report).await?;
        }
        Ok(is_own.then_some(report))
    }

    async fn may_have_copies(&self, send: &OutboundMessage) -> Result<bool, QueryError> {
        let kind = send.kind.clone();
        let found = self.definitions.run_blocking(move |library, _| {
            let template = library.template(&kind);
            Ok(template.is_some_and(|it| !it.content.email.cc.is_empty() || !it.content.email.bcc.is_empty()))
        });
        found.await.map_err(QueryError::internal)
    }

    /// Returns the report, and the open or click in it if a machine has caused that. Such a report only proves
    /// the delivery. `None` if that is already recorded.
    pub(super) async fn recognise_machine(
        &self,
        mut report: OutcomeReport,
        send: &OutboundMessage,
    ) -> Result<Option<(OutcomeReport, Option<MessageStatus>)>, QueryError> {
        let at = report.at.unwrap_or_else(|| self.clock.now());
        let mut is_machine =
            report.origin.looks_automatic(at.duration_since(send.counted_at().unwrap_or(send.decided_at)));
        // A provider reports clicks later and in batches, with their times. Only Baton's own links arrive as they are
        // followed.
        if !is_machine
            && report.status == MessageStatus::Clicked
            && report.at.is_none()
            && report.origin.user_agent.is_some()
        {
            report.at = Some(at);
            is_machine = self.clicks.is_in_burst(send.id, &report.detail).await;
        }
        let is_open = matches!(report.status, MessageStatus::Opened | MessageStatus::Clicked);
        let caused = (is_machine && is_open).then_some(report.status);
        if caused.is_none() {
            return Ok(Some((report, caused)));
        }
        let customer = report.customer.clone();
        let id = send.id;
        let is_same = move |row: &HistoryRow| row.report().is_some_and(|it| it.send == id && it.by_machine == caused);
        let is_known = self.customers.read(&report.customer, move |records| {
            Ok(inputs(records, &customer, u64::MAX, RECENT_INPUTS)?.iter().any(is_same))
        });
        Ok((!is_known.await?).then_some((OutcomeReport { status: MessageStatus::Delivered, ..report }, caused)))
    }
}
