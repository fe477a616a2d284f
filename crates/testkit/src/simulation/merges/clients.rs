//! The clients and operators of the merge simulation. Each repeats a call until it has a final response.

use baton_customer::{CommandResponse, CustomerCommand, IngestVerdict, MergeCause, MergeStep};
use baton_model::event::{Event, EventKind};
use baton_model::identity::{ANONYMOUS_ID, with_merged_from};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, EventName, Owner};
use baton_model::value::{EncodedFields, Value};
use baton_storage::records::merged_into;

use super::jobs::RETRY_WAIT_MS;
use super::node::{MergeNode, SimCallError};
use crate::simulation::documents::{message, sign_up};

/// Each sign-up leads to two messages, under a frequency cap.
pub(super) const DOCUMENTS: &str = "kind: Channel
id: app
type: webhook
---
kind: Topic
id: news
default: subscribed
---
kind: Purpose
id: offers
legal_basis: consent
---
kind: Template
id: note
subject: Hello
text: Hello
---
kind: Policy
id: cap
applies_to: all
checks:
  - frequency_cap: {scope: global, limit: 2, window: rolling 3s}
---
kind: Journey
id: greetings
category: marketing
purpose: offers
topic: news
entry: {event: Signed Up, key: event.properties.key}
reentry: {max_concurrent: 50}
steps:
  - {id: now, message: {channel: app, template: note}}
  - {id: wait, delay: {for: PT1S}}
  - {id: later, message: {channel: app, template: note}}
";

/// The limit of that cap, and its window in milliseconds.
pub(super) const CAP: (usize, i64) = (2, 3_000);

/// An event of this size fills one batch of transferred history, so the merge needs another one.
const LARGE_BYTES: usize = 256 * 1024;

/// One call, with the ids that it names.
#[derive(Debug, Clone, Copy)]
pub(super) enum MergeClientAction {
    /// Grants consent, and starts the journey.
    SignUp(&'static str),
    /// Sends a large event that starts no journey.
    Upload(&'static str),
    /// Merges the first id, a visitor, into the second by an event.
    Identify(&'static str, &'static str),
    /// An operator merges the first id into the second.
    Merge(&'static str, &'static str),
    Erase(&'static str),
}

impl MergeNode {
    pub async fn perform(self, number: usize, act: MergeClientAction) {
        let (MergeClientAction::SignUp(id)
        | MergeClientAction::Upload(id)
        | MergeClientAction::Identify(_, id)
        | MergeClientAction::Merge(_, id)
        | MergeClientAction::Erase(id)) = act;
        let named = CustomerId::new(id).unwrap();
        let mut id = named.clone();
        loop {
            match self.remote(|node| node.handle_action(number, act, named.clone(), id.clone())).await {
                Ok(Some(primary)) => id = primary,
                Ok(None) => break,
                Err(SimCallError) => {
                    id = named.clone();
                    self.sleep(RETRY_WAIT_MS).await;
                }
            }
        }
        if let MergeClientAction::Erase(_) = act {
            self.cluster().oracle.erasure_acknowledged(&named);
        }
    }

    /// Handles a call at the customer `id`. If that is an alias, returns the primary to which the call must go.
    async fn handle_action(
        self,
        number: usize,
        act: MergeClientAction,
        named: CustomerId,
        id: CustomerId,
    ) -> Result<Option<CustomerId>, SimCallError> {
        let field = |name: &str, value: &str| EncodedFields::default().with(name, Value::from(value));
        let name = |name| EventName::new(name).unwrap();
        let event = sign_up(&message(0, number));
        let event = match act {
            MergeClientAction::SignUp(_) => {
                let properties = field("purpose", "offers").with("status", Value::from("granted"));
                let consent = Event { name: name("Consent Changed"), properties, ..sign_up(&message(1, number)) };
                if let Some(primary) = self.ingest(consent, &named, &id).await? {
                    return Ok(Some(primary));
                }
                event
            }
            MergeClientAction::Upload(_) => {
                Event { name: name("Uploaded"), properties: field("file", &"x".repeat(LARGE_BYTES)), ..event }
            }
            MergeClientAction::Identify(visitor, _) => {
                let context = field(ANONYMOUS_ID, visitor);
                Event { kind: EventKind::Identify, name: name("identify"), context, ..event }
            }
            MergeClientAction::Merge(secondary, _) => {
                return self.merge_here(CustomerId::new(secondary).unwrap(), &id).await;
            }
            MergeClientAction::Erase(_) => return self.erase_here(id).await,
        };
        self.ingest(event, &named, &id).await
    }

    async fn ingest(
        &self,
        mut event: Event,
        named: &CustomerId,
        id: &CustomerId,
    ) -> Result<Option<CustomerId>, SimCallError> {
        if id != named {
            event.context = with_merged_from(&event.context, named);
        }
        match self.command(id, CustomerCommand::Ingest(Box::new(event.clone()))).await? {
            CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) if rejection.reason == ReasonCode::Merged => {
                return Ok(Some(CustomerId::new(&rejection.detail).unwrap()));
            }
            CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) if rejection.reason == ReasonCode::Erased => {}
            CommandResponse::Ingest(
                verdict @ (IngestVerdict::Accepted | IngestVerdict::Warned(_) | IngestVerdict::Duplicate(_)),
            ) => {
                if id != named && matches!(verdict, IngestVerdict::Duplicate(_)) {
                    self.record_case("an event under an alias is a duplicate");
                }
                self.cluster().oracle.acknowledged.insert(event.message_id, (named.clone(), event.name));
            }
            other => panic!("unexpected response to an event: {other:?}"),
        }
        Ok(None)
    }

    /// Merges `secondary` into `primary`. The product also previews the merge, but that result may be outdated by the
    /// time of the claim.
    async fn merge_here(
        &self,
        secondary: CustomerId,
        primary: &CustomerId,
    ) -> Result<Option<CustomerId>, SimCallError> {
        if let Some((into, is_confirmed)) = self.read(primary, |rows| merged_into(rows, primary)).await {
            return if is_confirmed { Ok(Some(into)) } else { Err(SimCallError) };
        }
        if secondary == *primary {
            return Ok(None);
        }
        let cause = MergeCause::Operator { by: Owner::new("operator").unwrap(), reason: String::new() };
        let response = self.decide(primary, MergeStep::Claim { secondary, cause }).await?;
        Ok(if let CommandResponse::Moved(into) = response { Some(into) } else { None })
    }
}
