//! Lists of sends: those of one customer, the newest first, or those of all, shard by shard.

use std::ops::ControlFlow;

use baton_actors::Waiting;
use baton_governance::Ledger;
use baton_model::attempted::Attempted;
use baton_model::format::Format;
use baton_model::ids::{SendId, ShardId};
use baton_model::send::{MessageStatus, Send as SendRecord, SendState};
use baton_model::text_id::CustomerId;
use baton_ports::gateway::{AskError, MessageFilter, MessagePage, MessagePlace, SendView};
use baton_ports::record_store::Records;
use baton_storage::records::{ReadError, attempts, each_customer, load_customer};

use super::customers::unknown;
use super::{Gateway, walk_shard};

/// A send that a page may show.
pub(super) struct Found {
    pub(super) send: SendRecord,
    resend_of: Option<SendId>,
    retried_as: Option<SendId>,
}

impl Gateway {
    /// One send of a customer, if there is one.
    pub(super) async fn send_view(&self, customer: &CustomerId, send: SendId) -> Result<Option<SendView>, AskError> {
        let (shard, id) = (self.shard_of(customer), customer.clone());
        let read = move |records: &dyn Records| {
            let Some(known) = load_customer(records, &id)? else { return Ok(Vec::new()) };
            let ledger = known.sections().ledger;
            views(records, shard, &id, ledger.get(send).map(|send| found(ledger, send)).into_iter().collect())
        };
        Ok(self.read(customer, read).await?.pop())
    }

    pub(super) async fn list_messages(&self, filter: MessageFilter) -> Result<MessagePage, AskError> {
        let mut page = self.stored_messages(filter).await?;
        let waiting = self.providers.waiting.all();
        for view in &mut page.sends {
            view.attempts.extend(self.why_waiting(&waiting, &view.send));
        }
        Ok(page)
    }

    /// Why a send waits for admission. That is not stored, so it is taken from what the queues here last reported.
    pub(super) fn why_waiting(&self, waiting: &[Waiting], send: &SendRecord) -> Option<Attempted> {
        let is_its =
            |it: &&Waiting| it.channel.as_ref() == Some(&send.kind.channel) && it.category == send.kind.category;
        let obstacle =
            &waiting.iter().find(is_its).filter(|_| matches!(send.state, SendState::Released { .. }))?.obstacle;
        let (provider, answer) = (obstacle.provider.clone().unwrap_or_default(), obstacle.reason.clone());
        Some(Attempted { at: self.clock.now(), provider, outcome: Attempted::NOT_ASKED, answer, times: 1 })
    }

    async fn stored_messages(&self, filter: MessageFilter) -> Result<MessagePage, AskError> {
        let Some(customer) = &filter.customer else {
            return Ok(page(self.sends_of_all(&filter).await?, filter.limit, place_by_id));
        };
        let by_time = match filter.after {
            Some(MessagePlace::ByTime(..)) => true,
            Some(MessagePlace::ById(..)) => false,
            // Else whoever leads the shard by then may not know where the next page begins.
            None => self.system.topology().format() >= Some(Format::MESSAGES_BY_TIME),
        };
        let sends = self.sends_of(customer, &filter, by_time).await?;
        Ok(page(sends, filter.limit, if by_time { place_by_time } else { place_by_id }))
    }

    async fn sends_of(
        &self,
        customer: &CustomerId,
        filter: &MessageFilter,
        by_time: bool,
    ) -> Result<Vec<SendView>, AskError> {
        let (shard, id, filter) = (self.shard_of(customer), customer.clone(), filter.clone());
        let read = move |records: &dyn Records| {
            let Some(known) = load_customer(records, &id)? else { return Ok(None) };
            let mut sends = matching(known.sections().ledger, &filter);
            if by_time {
                sends.sort_unstable_by_key(|found| std::cmp::Reverse((found.send.decided_at, found.send.id)));
            } else {
                sends.sort_unstable_by_key(|found| found.send.id);
            }
            sends.retain(|Found { send, .. }| match &filter.after {
                Some(MessagePlace::ByTime(at, after)) => (send.decided_at, send.id) < (*at, *after),
                Some(MessagePlace::ById(_, _, after)) => send.id > *after,
                None => true,
            });
            sends.truncate(filter.limit + 1);
            views(records, shard, &id, sends).map(Some)
        };
        self.read(customer, read).await?.ok_or_else(|| unknown(customer))
    }

    /// Walks the shards that this node leads until one more than a page is found.
    async fn sends_of_all(&self, filter: &MessageFilter) -> Result<Vec<SendView>, AskError> {
        let after = match &filter.after {
            Some(MessagePlace::ById(shard, customer, send)) => Some((*shard, customer.clone(), *send)),
            Some(MessagePlace::ByTime(..)) | None => None,
        };
        let first_shard = after.as_ref().map_or(ShardId(0), |(shard, _, _)| *shard);
        let mut sends = Vec::new();
        for served in self.led().into_iter().filter(|served| served.shard >= first_shard) {
            let wanted = filter.limit + 1 - sends.len();
            if wanted == 0 {
                break;
            }
            let (shard, filter) = (served.shard, filter.clone());
            let after =
                after.clone().filter(|(after, _, _)| *after == shard).map(|(_, customer, send)| (customer, send));
            let read = move |records: &dyn Records| views_of_all(records, shard, &filter, after.as_ref(), wanted);
            sends.extend(walk_shard(&served, read).await?);
        }
        Ok(sends)
    }
}

/// The first `wanted` sends of a shard behind a place.
fn views_of_all(
    records: &dyn Records,
    shard: ShardId,
    filter: &MessageFilter,
    after: Option<&(CustomerId, SendId)>,
    wanted: usize,
) -> Result<Vec<SendView>, ReadError> {
    let (mut found, mut left) = (Vec::new(), wanted);
    each_customer(records, after.map(|(customer, _)| customer), |customer| {
        let mut sends = matching(customer.sections().ledger, filter);
        if let Some((_, after)) = after.filter(|(id, _)| id == customer.id()) {
            sends.retain(|found| found.send.id > *after);
        }
        sends.sort_unstable_by_key(|found| found.send.id);
        sends.truncate(left);
        left -= sends.len();
        if !sends.is_empty() {
            found.push((customer.id().clone(), sends));
        }
        if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    let mut all = Vec::new();
    for (customer, sends) in found {
        all.extend(views(records, shard, &customer, sends)?);
    }
    Ok(all)
}

/// The sends of a customer that a list is about.
pub(super) fn matching(ledger: &Ledger, filter: &MessageFilter) -> Vec<Found> {
    let report = MessageStatus::REPORTED.into_iter().find(|status| filter.state.as_deref() == Some(status.name()));
    let wanted = |send: &SendRecord| {
        let journey = filter.journey.as_ref().is_none_or(|journey| *journey == send.kind.journey);
        let channel = filter.channel.as_ref().is_none_or(|channel| *channel == send.kind.channel);
        let state = filter.state.as_ref().is_none_or(|state| *state == send.state.name());
        journey && channel && (state || report.is_some_and(|status| send.reached(status).is_some()))
    };
    ledger.sends().iter().filter(wanted).map(|send| found(ledger, send)).collect()
}

fn found(ledger: &Ledger, send: SendRecord) -> Found {
    let resend_of = ledger.resends().get(&send.id).map(|resend| resend.of).filter(|of| *of != send.id);
    Found { resend_of, retried_as: ledger.last_retry(send.id).map(|retry| retry.id), send }
}

/// The sends with the attempts at them.
pub(super) fn views(
    records: &dyn Records,
    shard: ShardId,
    customer: &CustomerId,
    sends: Vec<Found>,
) -> Result<Vec<SendView>, ReadError> {
    let mut attempts = attempts(records, customer, sends.iter().map(|found| &found.send))?;
    let view = |Found { send, resend_of, retried_as }| {
        let attempts = attempts.remove(&send.id).unwrap_or_default();
        SendView { shard, customer: customer.clone(), send, attempts, resend_of, retried_as }
    };
    Ok(sends.into_iter().map(view).collect())
}

/// The sends of one page, of which one more than fits may have been found.
fn page(mut sends: Vec<SendView>, limit: usize, place: fn(&SendView) -> MessagePlace) -> MessagePage {
    let fitting = MessagePage::fitting(sends.iter().map(|view| view.attempts.len())).min(limit);
    let more = sends.len() > fitting;
    sends.truncate(fitting);
    let next = sends.last().filter(|_| more).map(place);
    MessagePage { sends, next }
}

fn place_by_id(view: &SendView) -> MessagePlace {
    MessagePlace::ById(view.shard, view.customer.clone(), view.send.id)
}

fn place_by_time(view: &SendView) -> MessagePlace {
    MessagePlace::ByTime(view.send.decided_at, view.send.id)
}
