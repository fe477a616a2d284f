//! Sends, and what became of them.

use baton_customer::{Command, Customer, was_attempted};
use baton_model::attempted::Attempted;
use baton_model::catalogue::ChannelKind;
use baton_model::format::Format;
use baton_model::ids::SendId;
use baton_model::opt_out::{Number, OptOut};
use baton_model::profile::Profile;
use baton_model::send::{MessageStatus, Send as SendRecord, SendState};
use baton_model::text_id::{CustomerId, Owner};
use baton_model::value::Fields;
use baton_ports::gateway::{
    AskError, ClusterError, FoundSends, MessageContent, MessageFilter, MessagePage, Messages, OptOutRequest,
    OutcomeReport, Redelivery, ResendRequest, SendView,
};
use baton_ports::record_store::Records;
use baton_storage::records::{attempts, send_of};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::{Gateway, read_shard};

impl Messages for Gateway {
    fn list(&self, filter: MessageFilter) -> BoxFuture<'_, Result<MessagePage, AskError>> {
        self.list_messages(filter).boxed()
    }

    fn content(&self, customer: CustomerId, send: SendId) -> BoxFuture<'_, Result<MessageContent, AskError>> {
        async move { self.message_content(&customer, send).await }.boxed()
    }

    fn report(&self, report: OutcomeReport) -> BoxFuture<'_, Result<(), AskError>> {
        let OutcomeReport { customer, send, status, at, detail } = report.clone();
        let take = async move {
            if matches!(status, MessageStatus::Undelivered | MessageStatus::Unsubscribed) {
                self.check_format(Format::PROVIDER_OUTCOMES)?;
            }
            let known = self.customer(&customer).await?;
            let Some(record) = known.sections().ledger.get(send) else {
                return Err(AskError::NotFound { what: "message", id: send.to_string() });
            };
            if status == MessageStatus::Accepted && matches!(record.state, SendState::Accepted { .. }) {
                return Ok(());
            }
            // A mail is opened, and its link to unsubscribe is followed, any number of times, and each report would be kept.
            let is_known = record.reached(status).is_some_and(|first| at.is_none_or(|at| first <= at));
            if is_known
                && matches!(status, MessageStatus::Opened | MessageStatus::Clicked | MessageStatus::Unsubscribed)
            {
                return Ok(());
            }
            let (channel, shard) = (record.kind.channel.clone(), self.shard_of(&customer));
            let sent_at = record.counted_at().filter(|_| record.reached(status).is_none());
            let attempted = was_attempted(&record.state) || self.is_attempt_known(&customer, record.clone()).await?;
            if attempted {
                let profile = Profile::clone(known.sections().profile);
                self.suppress_reported(&profile, &record, &report).await?;
            }
            let at = at.unwrap_or_else(|| self.clock.now());
            self.done(customer, Command::Report { send, status, at, detail, attempted }).await?;
            if let Some(sent_at) = sent_at {
                self.providers.reputation.reported(&channel, shard, sent_at, status);
            }
            Ok(())
        };
        take.boxed()
    }

    fn find(&self, provider: String, ids: Vec<String>) -> BoxFuture<'_, Result<FoundSends, AskError>> {
        let find = async move {
            let (mut found, now) = (FoundSends::default(), self.clock.now());
            for served in self.led() {
                let (provider, ids) = (provider.clone(), ids.clone());
                let search = move |records: &dyn Records| {
                    let known =
                        |id: String| send_of(records, &provider, &id, now).map(|send| Some((id, send?))).transpose();
                    ids.into_iter().filter_map(known).collect::<Result<Vec<_>, _>>()
                };
                found.sends.extend(read_shard(served.shard, &served, search).await?);
                found.shards.push(served.shard);
            }
            Ok(found)
        };
        find.boxed()
    }

    fn opt_out(&self, number: Number) -> BoxFuture<'_, Result<Option<OptOut>, ClusterError>> {
        self.read_opt_out(number).boxed()
    }

    fn set_opt_out(&self, request: OptOutRequest) -> BoxFuture<'_, Result<(OptOut, bool), ClusterError>> {
        self.write_opt_out(request).boxed()
    }

    fn completed(&self, phone: &str) -> Option<String> {
        self.list.destination(ChannelKind::Sms, phone, &Fields::new())?.corrected
    }

    fn redeliver(&self, request: Redelivery) -> BoxFuture<'_, Result<Option<(SendView, bool)>, AskError>> {
        let Redelivery { customer, send, retry, by } = request;
        let decide = async move {
            let known = self.customer(&customer).await?;
            let Some(record) = known.sections().ledger.get(send) else {
                return Err(AskError::NotFound { what: "message", id: send.to_string() });
            };
            if retry && record.state.is_failure() {
                return self.retry_failed(known, record, by).await.map(Some);
            }
            if !matches!(record.state, SendState::Dead { .. }) {
                let allowed = if retry {
                    "failed, render_error or dead message can be retried"
                } else {
                    "dead message can be dropped"
                };
                let message = format!("is {}: only a {allowed}", record.state.name());
                return Err(AskError::Invalid { field: "message_id", message });
            }
            self.done(customer, Command::Redeliver { send, retry, by }).await.map(|()| None)
        };
        decide.boxed()
    }

    fn resend(&self, request: ResendRequest) -> BoxFuture<'_, Result<SendView, AskError>> {
        let ResendRequest { customer, send, request_id, by, reason } = request;
        let again = send.again(&request_id);
        let resend = async move {
            self.check_format(Format::SUPPORT_ACTS)?;
            let known = self.customer(&customer).await?;
            let ledger = known.sections().ledger;
            let Some(record) = ledger.get(send) else {
                return Err(AskError::NotFound { what: "message", id: send.to_string() });
            };
            if ledger.get(again).is_none() {
                // The customer says no to all others.
                let carried = match record.state {
                    SendState::Accepted { .. } | SendState::Unknown { .. } => self.carried_of(known, record).await?,
                    _ => None,
                };
                self.done(customer.clone(), Command::Resend { send, again, carried, by, reason }).await?;
            }
            self.new_send(&customer, again).await
        };
        resend.boxed()
    }
}

impl Gateway {
    /// Returns the retry of a failed message, and whether it existed already. A further retry is made only if the last one is known not
    /// to have been sent. Its id is derived from that one's, so concurrent calls make the same retry.
    async fn retry_failed(&self, known: Customer, failed: SendRecord, by: Owner) -> Result<(SendView, bool), AskError> {
        self.check_format(Format::FAILED_RETRIES)?;
        let (customer, last) = (known.id().clone(), known.sections().ledger.last_retry(failed.id).unwrap_or(failed));
        if last.may_arrive() {
            return Ok((self.new_send(&customer, last.id).await?, true));
        }
        let (send, again, carried) = (last.id, last.id.retry(), self.carried_of(known, last).await?);
        self.done(customer.clone(), Command::Resend { send, again, carried, by, reason: String::new() }).await?;
        Ok((self.new_send(&customer, again).await?, false))
    }

    /// The send that a resend or a retry has made.
    async fn new_send(&self, customer: &CustomerId, send: SendId) -> Result<SendView, AskError> {
        let view = self.send_view(customer, send).await?;
        view.ok_or_else(|| AskError::Internal { detail: format!("message {send} was not made") })
    }

    /// Whether the end of an attempt is on record that got as far as a provider.
    pub(super) async fn is_attempt_known(&self, customer: &CustomerId, send: SendRecord) -> Result<bool, AskError> {
        let id = customer.clone();
        let attempts = self.read(customer, move |records| attempts(records, &id, [&send])).await?;
        let reached = |attempt: &Attempted| ![Attempted::NOT_ASKED, Attempted::RENDER_ERROR].contains(&attempt.outcome);
        Ok(attempts.into_values().flatten().any(|attempt| reached(&attempt)))
    }
}
