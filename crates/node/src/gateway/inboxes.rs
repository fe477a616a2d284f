//! Inboxes. A key seals when it ends and whose inbox it opens.
//!
//! A key that was requested with an API key also seals the hash of that key's secret, which is checked on every use. The name would not do:
//! a revoked key can be created again under the same name, and rotating a leaked secret must end the inbox keys that it issued.

use std::cmp::Reverse;
use std::time::Duration;

use baton_customer::Command;
use baton_model::access::{KeyHash, Principal, Refusal, Role};
use baton_model::event::{Event, EventKind};
use baton_model::format::Format;
use baton_model::ids::SendId;
use baton_model::inbox::{DISMISSED, DISMISSED_ID, InboxMessage};
use baton_model::send::{MessageStatus, Send};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Packed, Value};
use baton_ports::gateway::{
    AskError, EventAnswer, Events, InboxAct, InboxHolder, InboxKeyError, Inboxes, IngestEvent, WhenParked,
};
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use jiff::Timestamp;

use super::Gateway;
use crate::access::{hash, signed_links};

/// What keys without an issuer are sealed as.
const KIND: &str = "inbox keys";

/// What keys with an issuer are sealed as.
const ISSUED_KIND: &str = "issued inbox keys";

/// The length of a [`KeyHash`].
const ISSUER_BYTES: usize = 32;

/// So many acts wait for their customer at once, which leaves room for events.
const ACTS_AT_ONCE: usize = 16;

impl Inboxes for Gateway {
    fn key(
        &self,
        customer: &CustomerId,
        lifetime: Duration,
        issuer: Option<&str>,
    ) -> Result<(String, Timestamp), AskError> {
        let not_yet = || AskError::NotYet { reason: "the cluster has no key to sign with yet: ask again".to_owned() };
        let end = self.clock.wall_now().saturating_add(lifetime).unwrap_or(Timestamp::MAX);
        let (kind, issuer) = match issuer.filter(|_| self.check_format(Format::ISSUED_INBOX_KEYS).is_ok()) {
            Some(secret) => (ISSUED_KIND, hash(secret).0),
            None => (KIND, Vec::new()),
        };
        let contents = [&issuer[..], &end.as_millisecond().to_be_bytes(), customer.as_str().as_bytes()].concat();
        Ok((self.links.signer(kind).ok_or_else(not_yet)?.seal(&contents), end))
    }

    fn holder(&self, key: &str) -> Result<InboxHolder, InboxKeyError> {
        let open = |kind| self.links.signer(kind)?.open(key);
        let issued = || {
            let contents = open(ISSUED_KIND)?;
            let (issuer, rest) = contents.split_at_checked(ISSUER_BYTES)?;
            Some((Some(KeyHash(issuer.to_vec())), rest.to_vec()))
        };
        let (issuer, contents) = issued().or_else(|| Some((None, open(KIND)?))).ok_or(InboxKeyError::Unknown)?;
        let (end, customer) = contents.split_first_chunk().ok_or(InboxKeyError::Unknown)?;
        if i64::from_be_bytes(*end) <= self.clock.wall_now().as_millisecond() {
            return Err(InboxKeyError::Expired);
        }
        let has_links = match issuer.map(|secret| self.guard.admit_issuer(secret)) {
            None => true,
            Some(Ok(issuer)) => matches!(issuer, Principal::Key(key) if key.has(Role::Ingest)),
            Some(Err(Refusal::OutOfTouch)) => return Err(InboxKeyError::OutOfTouch),
            Some(Err(_)) => return Err(InboxKeyError::Revoked),
        };
        let customer = str::from_utf8(customer).ok().and_then(|id| id.parse().ok()).ok_or(InboxKeyError::Unknown)?;
        Ok(InboxHolder { customer, has_links })
    }

    fn inbox(
        &self,
        InboxHolder { customer, has_links }: InboxHolder,
        mut acts: Vec<(SendId, InboxAct)>,
    ) -> BoxFuture<'_, Result<Vec<(Send, InboxMessage)>, AskError>> {
        let inbox = async move {
            let before = self.filed(&customer, has_links).await?;
            let is_news = |send: &Send, act| status(act).is_none_or(|status| send.reached(status).is_none());
            acts.retain(|(id, act)| before.iter().any(|(send, _)| send.id == *id && is_news(send, *act)));
            acts.sort_unstable();
            acts.dedup();
            if acts.is_empty() {
                return Ok(before);
            }
            for some in acts.chunks(ACTS_AT_ONCE) {
                try_join_all(some.iter().map(|(send, act)| self.act(customer.clone(), *send, *act))).await?;
            }
            self.filed(&customer, has_links).await
        };
        inbox.boxed()
    }
}

impl Gateway {
    async fn filed(&self, customer: &CustomerId, has_links: bool) -> Result<Vec<(Send, InboxMessage)>, AskError> {
        let known = match self.customer(customer).await {
            Err(AskError::NotFound { .. }) => return Ok(Vec::new()),
            known => known?,
        };
        let ledger = known.sections().ledger;
        let with_send = |(id, message): (&SendId, &InboxMessage)| Some((ledger.get(*id)?, message.clone()));
        let mut filed: Vec<_> = ledger.contents().inbox.iter().filter_map(with_send).collect();
        // Retention removes them some weeks later at the latest.
        let (now, retention) = (self.clock.now(), self.decision_settings().history_retention);
        filed.retain(|(send, _)| now.duration_since(send.counted_at().unwrap_or(send.decided_at)) <= retention);
        filed.sort_by_key(|(send, _)| Reverse((send.counted_at(), send.decided_at)));
        if !has_links {
            let links = signed_links(&self.config);
            for (_, message) in &mut filed {
                links.hide(&mut message.title);
                links.hide(&mut message.text);
            }
        }
        Ok(filed)
    }

    async fn act(&self, customer: CustomerId, send: SendId, act: InboxAct) -> Result<(), AskError> {
        if let Some(status) = status(act) {
            let (at, detail) = (self.clock.now(), String::new());
            return self.done(customer, Command::Report { send, status, at, detail, attempted: true }).await;
        }
        match self.ingest(vec![IngestEvent { customer, event: dismissal(send) }], WhenParked::Retry).await.pop() {
            Some(EventAnswer::Accepted(_) | EventAnswer::Duplicate) => Ok(()),
            _ => Err(AskError::Unknown),
        }
    }
}

/// What the send has reached by an act.
fn status(act: InboxAct) -> Option<MessageStatus> {
    match act {
        InboxAct::Seen => Some(MessageStatus::Opened),
        InboxAct::Clicked => Some(MessageStatus::Clicked),
        InboxAct::Dismissed => None,
    }
}

fn dismissal(send: SendId) -> Event {
    Event {
        message_id: format!("dismissed-{send}").parse().expect("it is an id"),
        former_message_id: None,
        kind: EventKind::Track,
        name: DISMISSED.parse().expect("it is a name"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: [(DISMISSED_ID.to_owned(), Value::String(send.to_string()))].into_iter().collect(),
        context: Packed::default(),
        traits: Fields::new(),
    }
}
